/* SPDX-License-Identifier: MIT
**
** timeout.h - deadlines of calls, and members that do not respond. */

#ifndef RAFT_CLIENT_TIMEOUT_H
#define RAFT_CLIENT_TIMEOUT_H

#include "client/client.h"

/* An attempt times out if nothing arrives on its connection for the request's
** silence timeout plus two round trips. The silence timeout starts at a quarter
** of the time allowed for the call, clamped between the minimum and maximum
** below. Members send keep-alives at a shorter interval. The maximum is low so
** that the client soon gives up on a failed leader. The silence timeout doubles
** whenever an attempt times out, because the member may just be slow. */
#define CLIENT_SILENCE_MIN (250 * RAFT_MILLISECOND)
#define CLIENT_SILENCE_MAX (400 * RAFT_MILLISECOND)
#define CLIENT_SILENCE_DOUBLED_MAX (30 * RAFT_SECOND)
/* A tunnel or proxy accepts a connection at once, and so hides the round trip.
** Each connection therefore has a patience, which is a lower bound for the
** silence timeouts of all its requests. Until the first message arrives, that
** is the timeout of a request that has met silence twice, since new requests
** would otherwise close every connection too early. From then on it is twice
** the shortest time that the member has needed to respond. */
#define CLIENT_PATIENCE_MAX (2 * RAFT_SECOND)
/* The client avoids a member that stopped responding for about as long as a few
** elections take. This time is limited to half of the request's remaining time.
** So the request can still try that member again, in case it is the leader. */
#define CLIENT_AVOID_US (1600 * RAFT_MILLISECOND)
/* Decides which error a call reports at its deadline. If the last attempt has
** been unanswered for at least this long, the call reports a timeout instead of
** the error of an earlier attempt. */
#define CLIENT_SLOW_US (100 * RAFT_MILLISECOND)

/* Returns the time at which a sent request times out if nothing arrives on its
** connection. */
raft_time client_silence_end (const struct client *client,
                              const struct client_call *request);
/* These keep the patience of a connection up to date. */
void client_patience_on_send (struct client *client,
                              const struct client_call *request);
void client_patience_on_message (struct client *client, unsigned endpoint);
void client_patience_on_answer (struct client *client, unsigned endpoint,
                                const struct client_call *request);
/* Returns the time at which a sent request reaches its deadline or its
** connection has to be checked for silence, whichever is earlier. */
raft_time client_sent_due (const struct client_call *request);
/* Ends or retries the calls whose time has come. */
void client_calls_on_time (struct client *client);

#endif
