/* SPDX-License-Identifier: MIT
**
** lanes.c - keeps commands out of the log while the machine is behind, since
** no command can pass another in the log. They wait in a "lane" for each
** connection, and the lanes take turns. replies/work.h says when there is room.
**
** Rule: the proposals of one connection enter the log in their order, unless it
**       gives up commands under overload (replies/overload.h), or asks that one
**       may pass (WIRE_PASS_METHOD).
** Rule: a command is dropped only if it was cancelled, and has met an overload.
** Rule: a lane outlives its connection, since a client may send and leave.
** Invariant: no lane is empty. */

#include "replica/requests/lanes.h"

#include <string.h>

#include "base/checksum.h"
#include "raft/old_rules.h"
#include "replica/common/activity.h"
#include "replica/inside.h"
#include "replica/log/log.h"
#include "replica/machine/machine.h"
#include "replica/replies/work.h"
#include "replica/requests/inside.h"
#include "session/keys.h"

/* After an overload, the lanes in 'left' go first in one of this many rounds,
** since other callers may never leave any room. */
#define LEFT_ROUNDS 16

struct held {
  struct held *next;
  struct replica_caller caller;
  struct wire_entry entry; /* points into 'bytes' */
  uint64_t name;           /* in 'attempts'; 0: it has no session or key */
  /* Earlier attempts of this command are at or below this index.
  ** RAFT_INDEX_MAX: one was still in a lane. */
  raft_index earlier;
  raft_time cancelled_at; /* RAFT_TIME_MAX: never */
  uint16_t work_class;
  uint8_t bytes[];
};

struct replica_lane {
  struct replica_lane *next, *previous;
  struct held *first, *last;
  bool has_left; /* it is in the list 'left' */
};

/* Inserts 'lane' before 'next', or at the end if that is NULL. */
static void insert_lane (struct lane_list *list, struct replica_lane *lane,
                         struct replica_lane *next) {
  lane->next = next;
  lane->previous = next != NULL ? next->previous : list->last;
  *(next != NULL ? &next->previous : &list->last) = lane;
  *(lane->previous != NULL ? &lane->previous->next : &list->first) = lane;
  list->count++;
}

static void remove_lane (struct lane_list *list, struct replica_lane *lane) {
  *(lane->next != NULL ? &lane->next->previous : &list->last) = lane->previous;
  *(lane->previous != NULL ? &lane->previous->next : &list->first) = lane->next;
  list->count--;
}

static struct lane_list *list_of (struct replica *replica,
                                  const struct replica_lane *lane) {
  struct replica_lanes *lanes = &replica->requests->lanes;
  return lane->has_left ? &lanes->left : &lanes->turns;
}

/* ---- attempts of one command ------------------------------------------- */

static uint64_t name_of (const struct replica *replica,
                         const struct wire_entry *entry) {
  if (entry->kind != RAFT_ENTRY_COMMAND
      || (replica->options.old_rules & RAFT_OLD_OVERLOAD) != 0) {
    return 0;
  }
  return entry->key.size > 0
           ? raft_checksum (entry->key.data, entry->key.size, 0) | 1
           : entry->session;
}

static void count_attempt (struct replica *replica, struct held *held) {
  struct replica_commands *attempts = &replica->requests->lanes.attempts;
  struct replica_command *command;
  replica_commands_add (attempts, held->name, held->entry.sequence, 0);
  command = replica_commands_find (attempts, held->name, held->entry.sequence);
  held->earlier = replica_last (replica)
                  + replica->requests->queue.proposal_count;
  if (command->index++ > 0) {
    held->earlier = RAFT_INDEX_MAX;
  }
}

/* Returns whether an earlier attempt has been applied, or may still be. */
static bool may_be_retry (const struct replica *replica,
                          const struct held *held) {
  const struct session_table *table = replica_sessions (replica);
  const struct wire_entry *entry = &held->entry;
  if (held->name == 0) {
    return false;
  }
  return replica_applied (replica) < held->earlier
         || (entry->key.size > 0
               ? replica_keys_find (table, entry)
               : replica_session_applied (table, entry->session,
                                          entry->sequence)) != NULL;
}

/* ---- joining a lane ---------------------------------------------------- */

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

/* Adds a copy of 'given' to *lane, which is made if it is NULL. */
static int hold (struct replica *replica, struct replica_lane **lane,
                 const struct held *given, bool is_first) {
  struct replica_lanes *lanes = &replica->requests->lanes;
  const struct wire_entry *entry = &given->entry;
  struct held *held;
  uint8_t *end;
  if (given->name != 0
      && replica_commands_reserve (&lanes->attempts, 1) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  held = raft_allocate (replica->memory, size_of_held (entry));
  if (held == NULL) {
    return RAFT_ENOMEM;
  }
  *held = *given;
  if (*lane == NULL) {
    *lane = raft_allocate (replica->memory, sizeof **lane);
    if (*lane == NULL) {
      raft_release (replica->memory, held, size_of_held (entry));
      return RAFT_ENOMEM;
    }
    **lane = (struct replica_lane){ .first = held, .last = held };
    insert_lane (&lanes->turns, *lane, NULL);
  } else if (is_first) {
    held->next = (*lane)->first;
    (*lane)->first = held;
  } else {
    (*lane)->last->next = held;
    (*lane)->last = held;
  }
  if (replica_overload_is_crowded (replica, OVERLOAD_COMMANDS)) {
    struct lane_list *list = list_of (replica, *lane);
    remove_lane (list, *lane);
    insert_lane (list, *lane, list->first);
  }
  end = move_to (held->bytes, &held->entry.payload, entry->payload_size);
  end = move_to (end, &held->entry.client.data, entry->client.size);
  (void)move_to (end, &held->entry.key.data, entry->key.size);
  if (held->name != 0) {
    count_attempt (replica, held);
  }
  lanes->count++;
  lanes->bytes += wire_entry_weight (entry);
  return RAFT_OK;
}

int replica_lanes_propose (struct replica *replica,
                           struct replica_caller *caller,
                           const struct wire_entry *entry) {
  struct replica_requests *requests = replica->requests;
  struct replica_lane **lane = replica_connection_lane (replica, caller);
  bool is_first
    = *lane == NULL || replica_may_pass (replica, caller)
      || (entry->kind != RAFT_ENTRY_SESSION_CLOSE
          && replica_overload_reorders (replica, caller, OVERLOAD_COMMANDS));
  uint16_t class = 0;
  if (entry->kind == RAFT_ENTRY_COMMAND) {
    class = replica_work_class (replica, entry->payload, entry->payload_size);
  }
  if (is_first && replica_work_has_room (replica, class)) {
    replica_work_add (replica, caller, class);
    return replica_queue_propose (&requests->queue, caller, entry);
  }
  if (requests->lanes.bytes >= replica->options.limits.unapplied_bytes) {
    return RAFT_EOVERLOADED;
  }
  return hold (replica, lane,
               &(struct held){ .caller = *caller, .entry = *entry,
                               .name = name_of (replica, entry),
                               .cancelled_at = RAFT_TIME_MAX,
                               .work_class = class },
               is_first);
}

uint64_t replica_lanes_bytes (const struct replica *replica) {
  return replica->requests->lanes.bytes;
}

/* ---- leaving a lane ---------------------------------------------------- */

/* Frees the proposal after 'previous', or the first one if that is NULL. The
** lane ends with its last proposal. Returns whether the lane remains. */
static bool take_out (struct replica *replica, struct replica_lane *lane,
                      struct held *previous) {
  struct replica_lanes *lanes = &replica->requests->lanes;
  struct held **link = previous != NULL ? &previous->next : &lane->first;
  struct held *held = *link;
  struct replica_command *command = replica_commands_find (
    &lanes->attempts, held->name, held->entry.sequence);
  bool remains = previous != NULL || held->next != NULL;
  *link = held->next;
  if (lane->last == held) {
    lane->last = previous;
  }
  if (!remains) {
    struct replica_lane **own = replica_connection_lane (replica,
                                                         &held->caller);
    if (own != NULL) {
      *own = NULL;
    }
    remove_lane (list_of (replica, lane), lane);
    raft_release (replica->memory, lane, sizeof *lane);
  }
  if (command != NULL && --command->index == 0) {
    replica_commands_remove (&lanes->attempts, command);
  }
  lanes->count--;
  lanes->bytes -= wire_entry_weight (&held->entry);
  raft_release (replica->memory, held, size_of_held (&held->entry));
  return remains;
}

/* Frees the first proposal of a lane, which then waits for its next turn. */
static void end_turn (struct replica *replica, struct replica_lane *lane) {
  if (take_out (replica, lane, NULL)) {
    remove_lane (list_of (replica, lane), lane);
    insert_lane (list_of (replica, lane), lane, NULL);
  }
}

/* Answers 'held' if it is to be dropped, and returns whether it is. */
static bool maybe_drop (struct replica *replica, const struct held *held) {
  if (replica->now < held->cancelled_at
      || !replica_overload_met (replica, OVERLOAD_COMMANDS,
                                held->caller.arrived)) {
    return false;
  }
  if (may_be_retry (replica, held)) {
    replica_answer_error (replica, &held->caller, RAFT_EUNKNOWN,
                          "this member is overloaded and has dropped the "
                          "request, but an earlier attempt may be applied");
  } else {
    replica_answer_error (replica, &held->caller, RAFT_EOVERLOADED,
                          "more commands arrive than the machine can apply: "
                          "this one was given up, and is not applied");
  }
  return true;
}

static struct replica_lane *lane_of_caller (
  const struct replica *replica, const struct replica_caller *caller) {
  struct replica_lane **lane = replica_connection_lane (replica, caller);
  return lane != NULL ? *lane : NULL;
}

size_t replica_lanes_cancel (struct replica *replica,
                             const struct cancelled *cancelled) {
  struct replica_lane *lane = lane_of_caller (replica, &cancelled->sender);
  struct held *held = lane != NULL ? lane->first : NULL;
  size_t count = 0;
  for (; held != NULL; held = held->next) {
    if (held->entry.kind == RAFT_ENTRY_COMMAND && held->cancelled_at > 0
        && replica_is_cancelled (cancelled, &held->caller)) {
      held->cancelled_at = 0;
      replica_count_give_up (replica, &held->caller, OVERLOAD_COMMANDS);
      count++;
    }
  }
  return count;
}

void replica_lanes_cancel_at (struct replica *replica,
                              const struct replica_caller *caller,
                              raft_time at) {
  struct replica_lane *lane = lane_of_caller (replica, caller);
  struct held *held = lane != NULL ? lane->first : NULL;
  for (; held != NULL; held = held->next) {
    if (held->entry.kind == RAFT_ENTRY_COMMAND && at < held->cancelled_at) {
      held->cancelled_at = at;
    }
  }
}

void replica_lanes_drop (struct replica *replica,
                         const struct replica_caller *caller) {
  struct replica_lane *lane = lane_of_caller (replica, caller);
  struct held *previous = NULL, *held = lane != NULL ? lane->first : NULL;
  while (held != NULL) {
    struct held *next = held->next;
    if (maybe_drop (replica, held)) {
      (void)take_out (replica, lane, previous);
    } else {
      previous = held;
    }
    held = next;
  }
}

/* A retry may have passed this attempt, on a new connection or under overload.
** Once the retry's idempotency key has expired, the command would be applied a
** second time. */
static bool is_outdated (const struct replica *replica,
                         const struct held *held) {
  return held->entry.key.size > 0
         && replica->now - held->caller.arrived
              > replica->options.limits.key_expire_us / 2
         && (replica_connection_lane (replica, &held->caller) == NULL
             || replica_overload_met (replica, OVERLOAD_COMMANDS,
                                      held->caller.arrived));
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

/* Returns false if the lane's first proposal must go on waiting. */
static bool take_turn (struct replica *replica, struct replica_lane *lane) {
  if (!maybe_drop (replica, lane->first)) {
    if (!replica_work_has_room (replica, lane->first->work_class)) {
      return false;
    }
    release (replica, lane->first);
  }
  end_turn (replica, lane);
  return true;
}

static void serve_left (struct replica *replica) {
  const struct lane_list *left = &replica->requests->lanes.left;
  while (left->first != NULL && take_turn (replica, left->first)) {
  }
}

static void take_turns (struct replica *replica) {
  struct replica_lanes *lanes = &replica->requests->lanes;
  struct replica_lane *blocked = NULL; /* the last lane that found no room */
  struct replica_lane *lane;
  if (++lanes->rounds % LEFT_ROUNDS == 0
      && !replica_overload_met (replica, OVERLOAD_COMMANDS, replica->now)) {
    serve_left (replica);
  }
  while ((lane = blocked != NULL ? blocked->next : lanes->turns.first)
         != NULL) {
    if (replica_overload_demotes (replica, &lane->first->caller,
                                  OVERLOAD_COMMANDS)) {
      remove_lane (&lanes->turns, lane);
      lane->has_left = true;
      insert_lane (&lanes->left, lane, NULL);
    } else if (!take_turn (replica, lane)) {
      blocked = lane;
    }
  }
  serve_left (replica);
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

static struct replica_lane *any_lane (const struct replica *replica) {
  const struct replica_lanes *lanes = &replica->requests->lanes;
  return lanes->turns.first != NULL ? lanes->turns.first : lanes->left.first;
}

void replica_lanes_refuse (struct replica *replica, int status) {
  struct replica_lane *lane;
  while ((lane = any_lane (replica)) != NULL) {
    replica_answer_refused (replica, &lane->first->caller, status, NULL);
    end_turn (replica, lane);
  }
}

void replica_lanes_free (struct replica *replica) {
  struct replica_lane *lane;
  while ((lane = any_lane (replica)) != NULL) {
    end_turn (replica, lane);
  }
  replica_commands_free (&replica->requests->lanes.attempts);
}
