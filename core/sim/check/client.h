/* SPDX-License-Identifier: MIT
**
** client.h - what the checks learn from the responses that clients receive. */

#ifndef RAFT_SIM_CHECK_CLIENT_H
#define RAFT_SIM_CHECK_CLIENT_H

#include "sim/client/client.h"

/* To be called before the client handles the message 'bytes'. */
void sim_check_reply (const struct sim_client *client, struct wire_view bytes);

#endif
