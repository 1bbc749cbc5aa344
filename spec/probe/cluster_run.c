/* SPDX-License-Identifier: MIT
**
** cluster_run.c - advances the test cluster: delivers messages, runs disks and
** state machines, and handles deadlines. */

#include <stdlib.h>
#include <string.h>

#include "base/panic.h"
#include "bindings/compat.h"
#include "spec/probe/cluster.h"
#include "spec/probe/cluster_machine.h"

/* More steps than this at one instant indicate an endless loop. */
#define CLUSTER_STEPS_MAX 2000000

void raft_probe_cluster_run (lua_State *L);

void raft_probe_cluster_run (lua_State *L) {
  (void)L; /* the cluster's Lua functions are in replica.c */
}

static void flush (struct cluster *cluster, struct cluster_member *member) {
  struct raft_guard guard;
  if (member->replica != NULL && !cluster->holds_flushes) {
    CLUSTER_CALL (cluster, guard, replica_flush (member->replica));
  }
}

int cluster_request (struct cluster *cluster, raft_id id, uint64_t connection,
                     const struct wire_view *bytes, bool is_admin) {
  struct cluster_member *member = &cluster->members[id];
  struct raft_guard guard;
  volatile int status = RAFT_ECLOSED;
  if (member->state == CLUSTER_UP && member->client.name[0] != '\0') {
    CLUSTER_CALL (cluster, guard,
                  status = replica_on_client (member->replica, connection,
                                              &member->client, bytes->data,
                                              bytes->size));
    member->client.name[0] = '\0';
  } else if (member->state == CLUSTER_UP) {
    CLUSTER_CALL (cluster, guard,
                  status = (is_admin ? replica_on_admin : replica_on_request) (
                    member->replica, connection, bytes->data, bytes->size));
  }
  return status;
}

void cluster_hang_up (struct cluster *cluster, raft_id id,
                      uint64_t connection) {
  struct cluster_member *member = &cluster->members[id];
  struct raft_guard guard;
  if (member->state == CLUSTER_UP) {
    CLUSTER_CALL (cluster, guard,
                  replica_on_disconnect (member->replica, connection));
  }
}

/* Exchanges greetings after 'from' has dialled 'to'. Either member may refuse
** the greeting that it receives. */
static void exchange_greetings (struct cluster *cluster,
                                struct cluster_member *from,
                                struct cluster_member *to) {
  struct replica_origin dialler = { RAFT_ID_NONE, "a dial" };
  struct replica_origin dialled = { to->id, "the cluster" };
  struct wire_greeting mine, theirs;
  struct wire_refusal refusal;
  replica_greeting (from->replica, RAFT_ID_NONE, &mine);
  if (replica_check_greeting (to->replica, &mine, &dialler, &refusal)
      != RAFT_OK) {
    cluster->refused++;
    replica_on_refused (from->replica, &dialled, &refusal);
    return;
  }
  replica_greeting (to->replica, from->id, &theirs);
  if (replica_check_greeting (from->replica, &theirs, &dialled, &refusal)
      == RAFT_OK) {
    replica_on_link_up (from->replica, to->id, theirs.incarnation);
  } else {
    cluster->refused++;
  }
}

/* Connects member 'a' to member 'b' and exchanges their greetings, so that 'a'
** can send messages to 'b'. Returns false if they are already connected, or if
** 'a' cannot or does not want to connect. */
static bool link_pair (struct cluster *cluster, raft_id a, raft_id b) {
  struct cluster_member *from = &cluster->members[a];
  struct cluster_member *to = &cluster->members[b];
  struct raft_guard guard;
  if (a == b || from->is_linked[b] || !from->is_wanted[b]
      || from->state != CLUSTER_UP || to->state != CLUSTER_UP
      || cluster->is_cut[a][b] || cluster->is_cut[b][a]) {
    return false;
  }
  from->is_linked[b] = true;
  CLUSTER_CALL (cluster, guard, exchange_greetings (cluster, from, to));
  return true;
}

static int handle_greeting (struct cluster_member *member,
                            const struct wire_rpc *rpc,
                            const struct replica_origin *origin) {
  struct wire_greeting greeting;
  struct wire_refusal refusal;
  int status;
  if (wire_rpc_is_refusal (rpc)) {
    status = wire_refusal_decode (rpc->params, &refusal);
    if (status == RAFT_OK) {
      replica_on_refused (member->replica, origin, &refusal);
    }
    return status;
  }
  status = wire_greeting_decode (rpc->params, &greeting, NULL);
  if (status == RAFT_OK) {
    status = replica_check_greeting (member->replica, &greeting, origin,
                                     &refusal);
  }
  return status;
}

int cluster_greet (struct cluster *cluster, raft_id id, const uint8_t *data,
                   size_t size, raft_id dialled) {
  struct replica_origin origin = { dialled, "the cluster" };
  struct raft_guard guard;
  struct wire_rpc rpc;
  int status = wire_rpc_decode (data, size, &rpc);
  if (status == RAFT_OK) {
    CLUSTER_CALL (cluster, guard,
                  status = handle_greeting (&cluster->members[id], &rpc,
                                            &origin));
  }
  return status;
}

static bool link_all (struct cluster *cluster) {
  raft_id a, b;
  bool moved = false;
  for (a = 1; a <= cluster->count; a++) {
    for (b = 1; b <= cluster->count; b++) {
      moved = link_pair (cluster, a, b) || moved;
    }
  }
  return moved;
}

static bool deliver_one (struct cluster *cluster) {
  struct cluster_message *queued = cluster_queue_take (&cluster->messages);
  struct cluster_member *to;
  struct raft_guard guard;
  if (queued == NULL) {
    return false;
  }
  to = &cluster->members[queued->to];
  if (queued->to != 0 && to->state == CLUSTER_UP
      && !cluster->is_cut[queued->from][queued->to]) {
    CLUSTER_CALL (cluster, guard,
                  if (replica_on_message (to->replica, queued->from,
                                          queued->bytes,
                                          queued->size) != RAFT_OK) {
                    cluster->refused++;
                  });
    flush (cluster, to);
  }
  free (queued);
  return true;
}

bool cluster_step_machine (struct cluster *cluster, raft_id id) {
  struct cluster_member *member = &cluster->members[id];
  struct machine_request *request;
  struct raft_guard guard;
  if (member->request_count == 0) {
    return false;
  }
  request = member->requests[0];
  member->request_count--;
  memmove (member->requests, member->requests + 1,
           member->request_count * sizeof member->requests[0]);
  cluster_machine_perform (member, request);
  CLUSTER_CALL (cluster, guard, request->done (request));
  flush (cluster, member);
  return true;
}

bool cluster_step_disk (struct cluster *cluster, raft_id id) {
  struct cluster_member *member = &cluster->members[id];
  struct raft_guard guard;
  if (sim_disk_pending (member->disk) == 0) {
    return false;
  }
  CLUSTER_CALL (cluster, guard, (void)sim_disk_step (member->disk));
  flush (cluster, member);
  return true;
}

void cluster_finish_disk (struct cluster *cluster, raft_id id) {
  struct cluster_member *member = &cluster->members[id];
  struct raft_guard guard;
  while (cluster->panic[0] == '\0' && sim_disk_pending (member->disk) > 0) {
    CLUSTER_CALL (cluster, guard, (void)sim_disk_step (member->disk));
    flush (cluster, member);
  }
}

static bool settle_once (struct cluster *cluster) {
  bool moved = link_all (cluster);
  raft_id id;
  for (id = 1; id <= cluster->count; id++) {
    struct cluster_member *member = &cluster->members[id];
    flush (cluster, member);
    if (!member->disk_held) {
      moved = cluster_step_disk (cluster, id) || moved;
    }
    if (!member->machine_held) {
      moved = cluster_step_machine (cluster, id) || moved;
    }
  }
  return deliver_one (cluster) || moved;
}

void cluster_settle (struct cluster *cluster) {
  unsigned steps = 0;
  while (cluster->panic[0] == '\0' && settle_once (cluster)) {
    if (++steps > CLUSTER_STEPS_MAX) {
      memcpy (cluster->panic, "the cluster never settles", 26);
    }
  }
}

static raft_time next_deadline (struct cluster *cluster) {
  raft_time deadline = RAFT_TIME_MAX;
  raft_id id;
  for (id = 1; id <= cluster->count; id++) {
    const struct cluster_member *member = &cluster->members[id];
    if (member->replica != NULL && member->state == CLUSTER_UP) {
      raft_time due = replica_deadline (member->replica);
      deadline = due < deadline ? due : deadline;
    }
  }
  return deadline;
}

static void handle_deadline (struct cluster *cluster,
                             struct cluster_member *member) {
  struct raft_guard guard;
  if (member->state == CLUSTER_UP
      && replica_deadline (member->replica) <= cluster->now) {
    CLUSTER_CALL (cluster, guard, replica_on_time (member->replica));
    flush (cluster, member);
  }
}

static void handle_deadlines (struct cluster *cluster) {
  raft_id id;
  for (id = 1; id <= cluster->count; id++) {
    handle_deadline (cluster, &cluster->members[id]);
  }
}

void cluster_run (struct cluster *cluster, raft_time length) {
  raft_time end = cluster->now + length;
  unsigned steps = 0;
  cluster_settle (cluster);
  while (cluster->panic[0] == '\0') {
    raft_time due = next_deadline (cluster);
    if (due > end) {
      break;
    }
    cluster->now = due > cluster->now ? due : cluster->now;
    handle_deadlines (cluster);
    cluster_settle (cluster);
    if (++steps > CLUSTER_STEPS_MAX) {
      memcpy (cluster->panic, "a deadline does not move", 25);
    }
  }
  cluster->now = end;
}
