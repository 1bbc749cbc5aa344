/* SPDX-License-Identifier: MIT
**
** denied.h - connections on which one side refuses the other's certificate. */

#ifndef RAFT_CLIENT_DENIED_H
#define RAFT_CLIENT_DENIED_H

#include "client/client.h"

/* Handles a connection that ended because a certificate was refused. Implements
** client_on_denied. */
void client_deny (struct client *client, unsigned endpoint, const char *reason);

#endif
