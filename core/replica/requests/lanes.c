/* SPDX-License-Identifier: MIT
**
** lanes.c - keeps commands out of the log while the machine is behind, since
** no command can pass another in the log. They wait in a "lane" for each
** connection, and the lanes take turns. replies/work.h says when there is room.
**
** Rule: the proposals of one connection enter the log in their order.
** Rule: a lane outlives its connection, since a client may send and leave.
** Invariant: no lane is empty. */

#include "replica/requests/lanes.h"

#include <string.h>

#include "replica/common/activity.h"
#include "replica/inside.h"
#include "replica/replies/work.h"
#include "replica/requests/inside.h"

struct held {
  struct held *next;
  struct replica_caller caller;
  struct wire_entry entry; /* points into 'bytes' */
  uint16_t work_class;
  uint8_t bytes[];
};

struct replica_lane {
  struct replica_lane *next;
  struct held *first, *last;
};

static void push_lane (struct lane_list *list, struct replica_lane *lane) {
  lane->next = NULL;
  if (list->first == NULL) {
    list->first = lane;
  } else {
    list->last->next = lane;
  }
  list->last = lane;
}

static struct replica_lane *pop_lane (struct lane_list *list) {
  struct replica_lane *lane = list->first;
  if (lane != NULL) {
    list->first = lane->next;
  }
  return lane;
}

static size_t size_of_held (const struct wire_entry *entry) {
  return sizeof (struct held) + entry->payload_size + entry->client.size
         + entry->key.size;
}

/* Copies *data to 'to', and points it there. Returns the end of the copy. */
static uint8_t *move_to (uint8_t *to, const uint8_t **data, size_t size) {
  if (size > 0) {
    memcpy (to, *data, size);
  }
  *data = to;
  return to + size;
}

/* Appends a copy of 'given' to *lane, which is made if it is NULL. */
static int hold (struct replica *replica, struct replica_lane **lane,
                 const struct held *given) {
  struct replica_lanes *lanes = &replica->requests->lanes;
  const struct wire_entry *entry = &given->entry;
  struct held *held = raft_allocate (replica->memory, size_of_held (entry));
  uint8_t *end;
  if (held == NULL) {
    return RAFT_ENOMEM;
  }
  if (*lane == NULL) {
    *lane = raft_allocate (replica->memory, sizeof **lane);
    if (*lane == NULL) {
      raft_release (replica->memory, held, size_of_held (entry));
      return RAFT_ENOMEM;
    }
    (*lane)->first = held;
    push_lane (&lanes->turns, *lane);
  } else {
    (*lane)->last->next = held;
  }
  (*lane)->last = held;
  *held = *given;
  end = move_to (held->bytes, &held->entry.payload, entry->payload_size);
  end = move_to (end, &held->entry.client.data, entry->client.size);
  (void)move_to (end, &held->entry.key.data, entry->key.size);
  lanes->count++;
  lanes->bytes += wire_entry_weight (entry);
  return RAFT_OK;
}

int replica_lanes_propose (struct replica *replica,
                           struct replica_caller *caller,
                           const struct wire_entry *entry) {
  struct replica_requests *requests = replica->requests;
  struct replica_lane **lane = replica_connection_lane (replica, caller);
  uint16_t class = 0;
  if (entry->kind == RAFT_ENTRY_COMMAND) {
    class = replica_work_class (entry->payload, entry->payload_size);
  }
  if (*lane == NULL && replica_work_has_room (replica, class)) {
    replica_work_add (replica, caller, class);
    return replica_queue_propose (&requests->queue, caller, entry);
  }
  if (requests->lanes.bytes >= replica->options.limits.unapplied_bytes) {
    return RAFT_EOVERLOADED;
  }
  return hold (replica, lane, &(struct held){ NULL, *caller, *entry, class });
}

uint64_t replica_lanes_bytes (const struct replica *replica) {
  return replica->requests->lanes.bytes;
}

/* ---- leaving a lane ---------------------------------------------------- */

/* Frees the first proposal of a lane that has been popped. The lane then waits
** for its next turn, or ends. */
static void end_turn (struct replica *replica, struct replica_lane *lane) {
  struct replica_lanes *lanes = &replica->requests->lanes;
  struct held *held = lane->first;
  lane->first = held->next;
  if (lane->first != NULL) {
    push_lane (&lanes->turns, lane);
  } else {
    struct replica_lane **own = replica_connection_lane (replica,
                                                         &held->caller);
    if (own != NULL) {
      *own = NULL;
    }
    raft_release (replica->memory, lane, sizeof *lane);
  }
  lanes->count--;
  lanes->bytes -= wire_entry_weight (&held->entry);
  raft_release (replica->memory, held, size_of_held (&held->entry));
}

/* A retry on a new connection may have passed this attempt. Once the retry's
** idempotency key has expired, the command would be applied a second time. */
static bool is_outdated (const struct replica *replica,
                         const struct held *held) {
  return held->entry.key.size > 0
         && replica->now - held->caller.arrived
              > replica->options.limits.key_expire_us / 2
         && replica_connection_lane (replica, &held->caller) == NULL;
}

static void release (struct replica *replica, struct held *held) {
  int status = RAFT_EOVERLOADED;
  replica_work_add (replica, &held->caller, held->work_class);
  if (!is_outdated (replica, held)) {
    status = replica_queue_propose (&replica->requests->queue, &held->caller,
                                    &held->entry);
  }
  if (status != RAFT_OK) {
    replica_answer_refused (replica, &held->caller, status, NULL);
  } else {
    replica->requests->lanes.needs_flush = true;
  }
}

static void take_turns (struct replica *replica) {
  struct replica_lanes *lanes = &replica->requests->lanes;
  struct lane_list blocked = { NULL, NULL };
  struct replica_lane *lane;
  while ((lane = pop_lane (&lanes->turns)) != NULL) {
    if (replica_work_has_room (replica, lane->first->work_class)) {
      release (replica, lane->first);
      end_turn (replica, lane);
    } else {
      push_lane (&blocked, lane);
    }
  }
  lanes->turns = blocked;
}

bool replica_process_lanes (struct replica *replica) {
  struct replica_lanes *lanes = &replica->requests->lanes;
  if (lanes->count == 0) {
    return false;
  }
  if (replica->role != RAFT_LEADER) {
    replica_lanes_refuse (replica, RAFT_ENOT_LEADER);
  } else if (lanes->work_changes != replica_work_changes (replica)) {
    lanes->work_changes = replica_work_changes (replica);
    take_turns (replica);
  }
  return false;
}

/* Pending work also runs after the flush, and so needs another iteration. */
raft_time replica_lanes_deadline (const struct replica *replica) {
  const struct replica_requests *requests = replica->requests;
  if (requests->lanes.needs_flush && requests->queue.proposal_count > 0
      && !replica_holds_proposals (replica)) {
    return replica->now;
  }
  return RAFT_TIME_MAX;
}

void replica_lanes_refuse (struct replica *replica, int status) {
  struct replica_lane *lane;
  while ((lane = pop_lane (&replica->requests->lanes.turns)) != NULL) {
    replica_answer_refused (replica, &lane->first->caller, status, NULL);
    end_turn (replica, lane);
  }
}

void replica_lanes_free (struct replica *replica) {
  struct replica_lane *lane;
  while ((lane = pop_lane (&replica->requests->lanes.turns)) != NULL) {
    end_turn (replica, lane);
  }
}
