/* SPDX-License-Identifier: MIT
**
** reconnect.h - leaves a connection that fails one kind of call.
** docs/reference/protocol.md has the rule, in "When to connect again".
**
** If calls still need that connection, it is "parked": it moves with them to an
** endpoint that gets no new calls, and is closed after the last of them. */

#ifndef RAFT_CLIENT_RECONNECT_H
#define RAFT_CLIENT_RECONNECT_H

#include "client/client.h"

/* A kind of call is an enum wire_read, or this. */
#define CLIENT_WRITES (WIRE_READ_FOLLOWER + 1)

unsigned client_kind_of (const struct client_call *request);
void client_on_served (struct client *client, unsigned kind);
/* Called when the member at this endpoint cannot serve this kind of call. */
void client_on_unserved (struct client *client, unsigned endpoint,
                         unsigned kind);
void client_on_slow (struct client *client, unsigned endpoint);
/* Closes or parks a silent connection. Returns false if it has to stay. */
bool client_leave_silent (struct client *client, unsigned endpoint);
/* Returns false while the client is leaving the endpoint's connection, and new
** calls must wait so that they overtake none of its recent commands. */
bool client_finish_leaving (struct client *client, unsigned endpoint);
/* Closes the parked connections that no call needs any more. */
void client_close_parked (struct client *client);

#endif
