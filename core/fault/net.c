/* SPDX-License-Identifier: MIT
**
** net.c - losing, damaging and delaying messages.
**
**   send ─► blocked? lost? ─► damaged? ─► delayed? ─► below
**                                          └─► a copy, later
**
** Delayed messages to one member keep their order, except for duplicates and
** messages that the setting 'reorder' selects. This file wraps a port_net
** ('below'). It takes its random numbers from port_clock, and draws none for a
** fault whose probability is 0. */

#include "fault/net.h"

#include <string.h>

#include "base/checksum.h"
#include "base/error.h"
#include "base/memory.h"

#define PERMILLE 1000

struct fault_peer {
  raft_id id;
  bool is_cut;       /* messages to the peer are dropped */
  bool is_deaf;      /* messages from the peer are dropped */
  raft_time slow_us;
  /* arrival time of the latest message that was not reordered */
  raft_time arrived;
};

/* A delayed message. */
struct fault_late {
  struct fault_late *next; /* ordered by time */
  raft_time at;
  raft_id member;          /* FAULT_NET_CLIENTS: a reply to a client */
  enum net_class class_;
  uint64_t connection;
  struct raft_slice message;
};

struct fault_net {
  struct port_net port; /* must be the first field */
  struct port_net *below;
  struct port_clock *clock;
  struct fault_hits *hits; /* may be NULL */
  bool (*is_exempt) (struct port_net *below, uint64_t connection);
  struct fault_peer peers[FAULT_NET_PEERS_MAX];
  size_t peer_count;
  struct fault_late *late;
  size_t late_count;
#define X(name, unit) uint64_t name;
  FAULT_NET_SETTINGS (X)
#undef X
};

static struct fault_net *of_port (struct port_net *port) {
  return (struct fault_net *)(void *)port;
}

/* Returns the fault settings of a peer, or NULL if the peer is not in the table
** yet. */
static struct fault_peer *find (struct fault_net *fault, raft_id id) {
  for (size_t i = 0; i < fault->peer_count; i++) {
    if (fault->peers[i].id == id) {
      return &fault->peers[i];
    }
  }
  return NULL;
}

/* Returns a free slot, or that of a peer without faults and without delayed
** messages, such as a former member. Returns NULL if there is neither. */
static struct fault_peer *take_slot (struct fault_net *fault) {
  if (fault->peer_count < FAULT_NET_PEERS_MAX) {
    return &fault->peers[fault->peer_count++];
  }
  for (size_t i = 0; i < fault->peer_count; i++) {
    struct fault_peer *peer = &fault->peers[i];
    if (!peer->is_cut && !peer->is_deaf && peer->slow_us == 0
        && peer->arrived <= fault->clock->now (fault->clock)) {
      return peer;
    }
  }
  return NULL;
}

static struct fault_peer *find_or_add (struct fault_net *fault, raft_id id) {
  struct fault_peer *peer = find (fault, id);
  if (peer == NULL) {
    peer = take_slot (fault);
    if (peer != NULL) {
      *peer = (struct fault_peer){ .id = id };
    }
  }
  return peer;
}

/* ---- random numbers ---------------------------------------------------- */

static uint64_t draw (struct fault_net *fault, uint64_t bound) {
  return bound == 0 ? 0 : fault->clock->random (fault->clock) % bound;
}

static bool happens (struct fault_net *fault, enum raft_hit hit,
                     uint64_t permille) {
  return fault_hit (fault->hits, hit, 0, 0,
                    permille > 0 && draw (fault, PERMILLE) < permille);
}

/* Returns a random extra delay of at most tail_us, for the few messages that
** the setting 'tail' selects. As in the simulator, for any time t, a delay
** above 2t is about half as likely as a delay above t. */
static raft_time draw_tail (struct fault_net *fault) {
  return fault->tail_us / (1 + draw (fault, 1000));
}

/* ---- delayed messages -------------------------------------------------- */

static void pass_on (struct fault_net *fault, const struct fault_late *late) {
  if (late->member == FAULT_NET_CLIENTS) {
    fault->below->reply (fault->below, late->connection, late->message);
  } else {
    fault->below->send (fault->below, late->member, late->class_,
                        late->message);
  }
}

/* Queues a message until the time 'at', or sends it at once if that time has
** come. Takes ownership of the message, and drops it if the queue is full. */
static void put (struct fault_net *fault, const struct fault_late *given,
                 raft_time at) {
  struct fault_late **place = &fault->late;
  struct fault_late *late;
  if (at <= fault->clock->now (fault->clock)) {
    fault_net_on_time (fault); /* overdue messages go first */
    pass_on (fault, given);
    return;
  }
  late = fault->late_count < FAULT_NET_LATE_MAX
           ? raft_allocate_zeroed (&raft_memory_plain, sizeof *late)
           : NULL;
  if (late == NULL) {
    struct raft_slice lost = given->message;
    raft_slice_release (&lost);
    return;
  }
  *late = *given;
  late->at = at;
  while (*place != NULL && (*place)->at <= at) {
    place = &(*place)->next;
  }
  late->next = *place;
  *place = late;
  fault->late_count++;
}

/* Returns the arrival time of a message. A message to a member does not
** overtake earlier ones, unless the setting 'reorder' selects it. Replies to
** clients may overtake each other, because they go to many different
** connections. */
static raft_time arrival (struct fault_net *fault, struct fault_peer *peer,
                          raft_time now) {
  raft_time time = now + (peer != NULL ? peer->slow_us : 0);
  if (fault->delay_max_us > 0) {
    uint64_t least = fault->delay_min_us < fault->delay_max_us
                       ? fault->delay_min_us
                       : fault->delay_max_us;
    time += least + draw (fault, fault->delay_max_us - least + 1);
  }
  if (happens (fault, RAFT_HIT_REORDER, fault->reorder)) {
    return time + draw (fault, fault->reorder_us + 1);
  }
  if (happens (fault, RAFT_HIT_TAIL, fault->tail)) {
    time += draw_tail (fault);
  }
  if (peer != NULL && peer->id != FAULT_NET_CLIENTS) {
    time = time > peer->arrived ? time : peer->arrived;
    peer->arrived = time;
  }
  return time;
}

/* Flips one bit in a copy of the message. The original bytes may be shared and
** must not change. */
static void damage (struct fault_net *fault, struct raft_slice *message) {
  struct raft_block *block
    = message->size > 0 ? raft_block_new (&raft_memory_plain, message->size)
                        : NULL;
  uint64_t bit;
  if (block == NULL) {
    return;
  }
  bit = draw (fault, (uint64_t)message->size * 8);
  memcpy (block->bytes, message->data, message->size);
  block->bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
  raft_slice_release (message);
  *message = raft_slice_of (block, 0, block->size);
}

/* Applies the faults to a message and sends it, unless it is dropped. Takes
** ownership of the message. */
static void send_with_faults (struct fault_net *fault,
                              struct fault_late *late) {
  struct fault_peer *peer = find_or_add (fault, late->member);
  raft_time now = fault->clock->now (fault->clock);
  raft_time time;
  if (fault_hit (fault->hits, RAFT_HIT_CUT, FAULT_SELF, late->member,
                 peer != NULL && peer->is_cut)
      || happens (fault, RAFT_HIT_LOSS, fault->loss)) {
    raft_slice_release (&late->message);
    return;
  }
  if (late->member != FAULT_NET_CLIENTS
      && happens (fault, RAFT_HIT_CORRUPT, fault->corrupt)) {
    damage (fault, &late->message);
  }
  fault_hit (fault->hits, RAFT_HIT_SLOW_LINK, FAULT_SELF, late->member,
             peer != NULL && peer->slow_us > 0);
  time = arrival (fault, peer, now);
  if (happens (fault, RAFT_HIT_DUPLICATE, fault->duplicate)) {
    struct fault_late copy = *late;
    copy.message = raft_slice_retain (late->message);
    put (fault, &copy, time + 1 + draw (fault, fault->reorder_us + 1));
  }
  put (fault, late, time);
}

/* ---- implementation of port_net ---------------------------------------- */

static void send_message (struct port_net *port, raft_id member,
                          enum net_class class_, struct raft_slice message) {
  struct fault_late late
    = { .member = member, .class_ = class_, .message = message };
  send_with_faults (of_port (port), &late);
}

static void reply (struct port_net *port, uint64_t connection,
                   struct raft_slice message) {
  struct fault_net *fault = of_port (port);
  struct fault_late late = { .member = FAULT_NET_CLIENTS,
                             .connection = connection,
                             .message = message };
  if (fault->is_exempt (fault->below, connection)) {
    fault->below->reply (fault->below, connection, message);
  } else {
    send_with_faults (fault, &late);
  }
}

static bool is_congested (struct port_net *port, uint64_t connection) {
  struct port_net *below = of_port (port)->below;
  return below->is_congested (below, connection);
}

static void hang_up (struct port_net *port, uint64_t connection) {
  struct fault_net *fault = of_port (port);
  fault->below->hang_up (fault->below, connection);
}

static void know (struct port_net *port, raft_id member,
                  const char *address) {
  struct fault_net *fault = of_port (port);
  fault->below->set_address (fault->below, member, address);
}

/* ---- construction and fault settings ----------------------------------- */

struct fault_net *fault_net_new (struct port_net *below,
                                 struct port_clock *clock,
                                 bool (*is_exempt) (struct port_net *below,
                                                    uint64_t connection)) {
  struct fault_net *fault
    = raft_allocate_zeroed (&raft_memory_plain, sizeof *fault);
  if (fault != NULL) {
    fault->port.send = send_message;
    fault->port.reply = reply;
    fault->port.is_congested
      = below->is_congested != NULL ? is_congested : NULL;
    fault->port.hang_up = hang_up;
    fault->port.set_address = know;
    fault->below = below;
    fault->clock = clock;
    fault->is_exempt = is_exempt;
  }
  return fault;
}

static struct fault_late *take (struct fault_net *fault) {
  struct fault_late *late = fault->late;
  fault->late = late->next;
  fault->late_count--;
  return late;
}

void fault_net_free (struct fault_net *fault, bool release) {
  if (fault == NULL) {
    return;
  }
  while (fault->late != NULL) {
    struct fault_late *late = take (fault);
    if (release) {
      raft_slice_release (&late->message);
    }
    raft_release (&raft_memory_plain, late, sizeof *late);
  }
  raft_release (&raft_memory_plain, fault, sizeof *fault);
}

void fault_net_watch (struct fault_net *fault, struct fault_hits *hits) {
  fault->hits = hits;
}

struct port_net *fault_net_port (struct fault_net *fault) {
  return &fault->port;
}

void fault_net_block_outgoing (struct fault_net *fault, raft_id id,
                               bool is_cut) {
  struct fault_peer *peer = find_or_add (fault, id);
  if (peer != NULL) {
    peer->is_cut = is_cut;
  }
}

void fault_net_block_incoming (struct fault_net *fault, raft_id id,
                               bool is_deaf) {
  struct fault_peer *peer = find_or_add (fault, id);
  if (peer != NULL) {
    peer->is_deaf = is_deaf;
  }
}

bool fault_net_reaches (const struct fault_net *fault, raft_id id) {
  for (size_t i = 0; i < fault->peer_count; i++) {
    if (fault->peers[i].id == id) {
      return !fault_hit (fault->hits, RAFT_HIT_CUT, FAULT_SELF, id,
                         fault->peers[i].is_cut)
             && !fault_hit (fault->hits, RAFT_HIT_CUT, id, FAULT_SELF,
                            fault->peers[i].is_deaf);
    }
  }
  return true;
}

bool fault_net_hears_client (struct fault_net *fault) {
  const struct fault_peer *peer = find (fault, FAULT_NET_CLIENTS);
  return !fault_hit (fault->hits, RAFT_HIT_CUT, FAULT_NET_CLIENTS, FAULT_SELF,
                     peer != NULL && peer->is_deaf)
         && !happens (fault, RAFT_HIT_LOSS, fault->loss);
}

void fault_net_slow (struct fault_net *fault, raft_id id, raft_time by) {
  struct fault_peer *peer = find_or_add (fault, id);
  if (peer != NULL) {
    peer->slow_us = by;
  }
}

int fault_net_set (struct fault_net *fault, const char *name,
                   uint64_t value) {
#define X(field, unit)              \
  if (strcmp (name, #field) == 0) { \
    fault->field = value;           \
    return RAFT_OK;                 \
  }
  FAULT_NET_SETTINGS (X)
#undef X
  return RAFT_ENOT_FOUND;
}

/* ---- timers ------------------------------------------------------------ */

raft_time fault_net_deadline (const struct fault_net *fault) {
  return fault->late != NULL ? fault->late->at : RAFT_TIME_MAX;
}

void fault_net_on_time (struct fault_net *fault) {
  raft_time now = fault->clock->now (fault->clock);
  while (fault->late != NULL && fault->late->at <= now) {
    struct fault_late *late = take (fault);
    pass_on (fault, late);
    raft_release (&raft_memory_plain, late, sizeof *late);
  }
}
