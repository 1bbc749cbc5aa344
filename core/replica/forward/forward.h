/* SPDX-License-Identifier: MIT
**
** forward.h - a follower passes the writes of a client that cannot reach the
** leader on to the leader, and the answers back.
**
**   client ── request ──► follower ── name, request ──► leader
**          ◄─ response ──          ◄─── response ──────
**
** The leader has an ordinary connection for each such client, so limits, flows
** and the overload rule need no special case. Reads are never forwarded: the
** follower serves them as follower reads.
**
** Rule: a request enters one channel (channel.h), once. Only its client knows
**       whether a command may be repeated.
** Rule: a request that was sent ends with the leader's response or with
**       'unknown', never with a refusal of the follower.
** Rule: requests leave in replica_flush, after the runtime's check for a long
**       pause (host.h). */

#ifndef RAFT_REPLICA_FORWARD_FORWARD_H
#define RAFT_REPLICA_FORWARD_FORWARD_H

#include "replica/replies/replies.h"
#include "wire/forward.h"

struct replica_forwarding;
struct service_request;

/* Serves a request that 'follower' has forwarded. */
typedef void replica_serve_function (struct replica *replica,
                                     struct replica_connection *connection,
                                     const struct raft_client *client,
                                     const struct wire_rpc *rpc,
                                     struct wire_view bytes, raft_id follower);

/* ---- forward.c -------------------------------------------------------- */

/* Returns NULL if memory runs out. */
struct replica_forwarding *replica_forwarding_new (
  const struct replica *replica);
/* Returns false if the message has completed a malformed record. */
bool replica_on_forward (struct replica *replica, raft_id from,
                         const struct wire_forward *message,
                         replica_serve_function *serve);
void replica_process_forwarding (struct replica *replica);
raft_time replica_forwarding_deadline (const struct replica *replica);
bool replica_forwarding_has_output (const struct replica *replica);
void replica_forwarding_flush (struct replica *replica);
/* Closes all channels. Requests that were not sent get the error 'status'. */
void replica_forwarding_fail (struct replica *replica, int status);
void replica_forwarding_free (struct replica *replica);
void replica_forwarding_map (const struct replica *replica,
                             struct status_map *map);
/* Serves the method "drain", which a member calls before it stops. It forwards
** nothing for a few seconds, and answers once no channel has work. */
void replica_admin_drain (struct replica *replica,
                          const struct replica_caller *caller,
                          struct wire_view params);

/* ---- forward.c: at the follower ---------------------------------------- */

/* Returns whether only a redirect can serve the client with this name. */
bool replica_must_redirect (const struct replica *replica,
                            struct wire_view name);
/* Queues or refuses the request whose encoding is 'bytes'. */
void replica_forward (struct replica *replica, struct service_request *request,
                      struct wire_view bytes);
/* Tells each leader that has requests of the connection 'number' that their
** client gives up. 'event' has the kind and the time. For a cancellation, its
** body has the client's params. */
void replica_forward_give_up (struct replica *replica, uint64_t number,
                              struct wire_record event);
/* Sends a response to a client that is at a follower. */
replica_relay_function replica_reply_to_follower;

#endif
