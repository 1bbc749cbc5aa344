/* SPDX-License-Identifier: MIT
**
** forward.h - lets a follower serve in the place of an unreachable leader.
**
** If a redirect names a leader that the client fails to reach, the client sends
** the follower a follower read without a query. If that succeeds, the client
** sends the notification [2, "forward", [leader]], and goes on with its search.
** The follower serves it when it comes back. The client then dials the leader
** now and then, in the background.
**
** Rule: the client asks only after that read has shown that the leader lives.
**       A command that is forwarded to a dead leader has an unknown outcome.
** Rule: on the return to the leader, no command overtakes an earlier one. */

#ifndef RAFT_CLIENT_FORWARD_H
#define RAFT_CLIENT_FORWARD_H

#include "client/client.h"

#define CLIENT_CHECK_ID (UINT32_MAX - 1) /* of that read; no call has it */

/* The latest redirect, until a member serves without forwarding. */
struct client_forward {
  unsigned leader;    /* its endpoint, or CLIENT_NO_ENDPOINT */
  raft_id member;     /* the leader's id */
  unsigned follower;  /* CLIENT_NO_ENDPOINT once it has been asked */
  raft_time probe_at; /* when the leader is dialled again */
};

/* Called when the endpoint 'follower' redirects to the endpoint 'leader'. */
void client_forward_on_redirect (struct client *client, unsigned follower,
                                 unsigned leader, raft_id member);
/* Returns when client_forward_maybe_check must be called, or RAFT_TIME_MAX. */
raft_time client_forward_deadline (const struct client *client);
void client_forward_maybe_check (struct client *client);
/* Returns whether the first check on this endpoint's connection is about to be
** sent, or any check is pending there and not yet overdue. */
bool client_forward_awaits_check (const struct client *client,
                                  unsigned endpoint);
void client_forward_on_check (struct client *client, unsigned endpoint,
                              const struct wire_rpc *rpc);
/* Called when a request that needs the leader has succeeded. */
void client_forward_on_success (struct client *client, unsigned endpoint);
/* Forgets the leader, and lets all followers redirect again. */
void client_forward_end (struct client *client);
/* Makes the leader the target once it is reachable. Returns false while
** requests must wait for the follower's last commands. */
bool client_forward_maybe_return (struct client *client);

#endif
