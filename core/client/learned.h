/* SPDX-License-Identifier: MIT
**
** learned.h - the addresses that a client has learned from members.
**
** The "round" is the addresses that the client was given. For a member's own
** client, it is the present members. Any other address may have lost its host,
** or belong to another cluster by now.
**
** Rule: at a learned address, the client sends calls only to the cluster that
**       it last met at a given address. */

#ifndef RAFT_CLIENT_LEARNED_H
#define RAFT_CLIENT_LEARNED_H

#include "client/client.h"

/* The status_due of a connection on which the member has denied the status. */
#define CLIENT_STATUS_DENIED RAFT_TIME_MAX

/* Returns the endpoint with this address, which becomes the newest. In a full
** table, it replaces the oldest learned one. Returns CLIENT_NO_ENDPOINT if the
** address is invalid, or if all endpoints are in use. */
unsigned client_learn (struct client *client, struct wire_view address);
/* Sends a status request with the id 0. */
void client_ask_status (struct client *client, unsigned endpoint);
/* Called when a call is sent. Asks for the status if the client needs it. */
void client_maybe_ask_status (struct client *client, unsigned endpoint);
void client_on_status (struct client *client, unsigned endpoint,
                       const struct wire_rpc *rpc);
/* Called when a connection ends. A member hangs up after its first answer to a
** client without a certificate. If that was the denial of the status, the calls
** behind that request get it too (answer.c). */
void client_pass_on_denial (struct client *client, unsigned endpoint);
/* Called when a member answers a call. At a given address, the member's cluster
** becomes that of the client. */
void client_meet (struct client *client, unsigned endpoint);
/* Returns whether a request waits for a response from this endpoint. */
bool client_awaits (const struct client *client, unsigned endpoint);

#endif
