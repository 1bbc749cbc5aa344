/* SPDX-License-Identifier: MIT
**
** client.h - a simulated client: core/client over the simulated network, and
** the client's random workload.
**
** The checks (check/client.c) see every operation when it starts and when it
** completes. */

#ifndef RAFT_SIM_CLIENT_CLIENT_H
#define RAFT_SIM_CLIENT_CLIENT_H

#include "base/access.h"
#include "base/memory.h"
#include "client/client.h"
#include "sim/schedule/schedule.h"
#include "sim/simulation.h"

/* A bounded read may return stale data, up to a maximum age. */
enum sim_operation_kind { SIM_WRITE, SIM_READ, SIM_STALE_READ, SIM_LEASE_READ,
                          SIM_FOLLOWER_READ, SIM_BOUNDED_READ };

/* The limits of one operation. */
struct sim_terms {
  raft_time deadline_us; /* 0: the client's default */
  raft_time max_age_us;  /* for a bounded read; 0: option max_age_us */
  raft_time wait_us;     /* how long a read may wait */
  raft_index index;      /* that a stale read needs applied; 0: any */
  struct sim_sending sending;
};

struct sim_operation {
  /* must be the first field; call.owner is the client */
  struct client_call call;
  uint64_t number;             /* sequence number within the run, from 1 */
  uint64_t nth;                /* the same among its client's operations */
  enum sim_operation_kind kind;
  /* the simulator started the operation itself, not a Lua scenario, so
  ** sim_client_take does not return it */
  bool is_random;
  bool is_refused;             /* it failed before anything was sent */
  uint64_t key;                /* checksum of the encoded key */
  uint64_t payload;            /* checksum of the encoded command */
  raft_time max_age_us;        /* limit of a bounded read; otherwise 0 */
  raft_time wait_us;
  raft_index index;
  /* Log index of the key's latest write that any client had seen when the
  ** operation began. If the operation is a write, it must get a higher index.
  ** If it is a linearizable read, it must see that write or a later one. */
  raft_index known_version;
  raft_time invoked;
  int status;
  uint8_t *bytes;              /* the result, or empty */
  size_t size;
  size_t capacity;
  struct raft_detail detail;
  /* next operation in the free list or the completed list */
  struct sim_operation *next;
  /* the operation that was allocated before this one */
  struct sim_operation *made;
};

/* The only address that clients are given with the option 'balancer'. */
#define SIM_BALANCER "balancer:1"

enum sim_endpoint_state { SIM_ENDPOINT_DOWN, SIM_ENDPOINT_DIALLING,
                          SIM_ENDPOINT_UP };

struct sim_endpoint {
  enum sim_endpoint_state state;
  raft_id member;              /* 0: no member has this address */
  uint64_t attempt;
  uint64_t connection;
};

struct sim_client {
  struct simulation *sim;
  uint32_t number;             /* from 1 */
  bool has_session;
  bool is_pinned;              /* connects to 'home' only */
  raft_id home;                /* the member that it contacts first; 0: any */
  char name[RAFT_CLIENT_NAME_MAX]; /* as from a certificate; may be empty */
  bool is_over;
  bool is_worker;              /* belongs to the random workload */
  /* The time at which the network last duplicated a message to or from this
  ** client. An operation that began at or before that time may take effect even
  ** if it was refused, because a copy of its request may still be applied. */
  raft_time copied;
  raft_time request_copied; /* the same, for requests only */
  /* Set while sim_workload_probe starts the operations that test the cluster
  ** after all faults have ended. These operations are not recorded for
  ** replay. */
  bool is_probing;
  struct raft_arena arena;
  struct client *client;
  struct port_dial dial;
  struct port_clock clock;
  struct sim_endpoint endpoints[CLIENT_ENDPOINTS_MAX];
  struct sim_event time_event;
  struct sim_event work_event; /* starts the next operation of the workload */
  struct raft_buffer scratch;
  unsigned random_outstanding;
  uint64_t invoked;               /* how many operations it has started */
  struct sim_operation *made;     /* all allocated operations, newest first */
  struct sim_operation *spare;
  /* completed operations that await sim_client_take, oldest first */
  struct sim_operation *finished;
  struct sim_operation *finished_last;
};

/* The names of the operation kinds, such as "write". The list ends with
** NULL. */
extern const char *const sim_operation_words[];

/* Makes a client with the addresses of all members. It contacts 'home' first
** (0: any member), and no other if 'is_pinned'. Returns NULL when there are too
** many clients or no memory is left. */
struct sim_client *sim_client_new_at (struct simulation *sim,
                                      bool has_session, raft_id home,
                                      bool is_pinned);
void sim_client_free (struct sim_client *client);

/* Starts an operation with an encoded command or query. Returns its number, or
** 0 when it failed at once; then *status has the error. */
uint64_t sim_client_invoke (struct sim_client *client,
                            enum sim_operation_kind kind,
                            struct wire_view bytes, struct sim_terms terms,
                            int *status);
/* Returns N if the operation 'number' is the client's Nth latest one. May
** return 0 if it has completed. */
uint64_t sim_client_latest (const struct sim_client *client, uint64_t number);
/* Completes the client's Nth latest operation at once, if it is pending. Use
** SIM_ACTION_CANCEL, which records this. */
void sim_client_cancel (struct sim_client *client, uint64_t latest);
/* Returns the oldest completed operation, or NULL. Operations that the
** simulator started itself (is_random) are never returned. The caller releases
** the operation with sim_client_give_back. */
struct sim_operation *sim_client_take (struct sim_client *client);
void sim_client_give_back (struct sim_client *client,
                           struct sim_operation *operation);

void sim_client_handle (struct sim_client *client, struct sim_event *event);

/* Returns the member that a new connection to 'address' reaches, or 0.
** 'previous' is the result for the client's last connection there, or 0. */
raft_id sim_client_route (const struct sim_client *client, const char *address,
                          raft_id previous);

/* Makes the client issue random reads and writes, at the rates that the
** simulation's options set. */
void sim_workload_start (struct sim_client *client);
void sim_workload_on_event (struct sim_client *client);
/* Starts operations that must succeed once all faults have ended: a read, and
** with a session also a write (without a session a write may end with an
** unknown outcome). Returns how many operations were started. */
unsigned sim_workload_probe (struct sim_client *client);
/* The number of calls that have not completed, of all clients. */
unsigned sim_clients_outstanding (const struct simulation *sim);

#endif
