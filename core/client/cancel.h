/* SPDX-License-Identifier: MIT
**
** cancel.h - tells a member which calls the client has given up. */

#ifndef RAFT_CLIENT_CANCEL_H
#define RAFT_CLIENT_CANCEL_H

#include "client/client.h"

/* The cancelled calls that one endpoint has yet to hear of (cancel.c). */
struct client_cancels {
  unsigned endpoint;
  unsigned count;
  uint32_t ids[WIRE_CANCEL_MAX];
};

/* ---- cancel.c ----------------------------------------------------------- */
/* Called before a call is cancelled or times out. */
void client_cancels_add (struct client *client, const struct client_call *call);
/* Tells the member of the cancelled calls. */
void client_cancels_send (struct client *client);
/* Called before the client hangs up. It cancels the commands in flight there,
** which it could not do later. They are sent again, or end as unknown. */
void client_cancels_on_leave (struct client *client, unsigned endpoint);

#endif
