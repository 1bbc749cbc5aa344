/* SPDX-License-Identifier: MIT
**
** options.h - the options of the member that a server runs. */

#ifndef RAFT_UV_OPTIONS_H
#define RAFT_UV_OPTIONS_H

#include "replica/replica.h"

struct real_server;

/* Fills in *options, except for the owner and its callbacks. */
void real_options_fill (struct real_server *server,
                        struct replica_options *options);

#endif
