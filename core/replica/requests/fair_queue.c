/* SPDX-License-Identifier: MIT
**
** fair_queue.c - the commands that wait outside the log, and the calls that
** their clients give up.
**
** No command can pass another in the log, so one client's bulk load would delay
** everybody else. While the machine is behind (replies/work.h), the leader
** therefore keeps new commands out of the log. Those of one connection form a
** "flow", and the flows take turns, as in fair queueing. A command that still
** waits here can also be dropped when its client gives up. */

#include <string.h>

#include "base/checksum.h"
#include "base/list.h"
#include "replica/common/activity.h"
#include "replica/internal.h"
#include "replica/log/log.h"
#include "replica/machine/machine.h"
#include "replica/replies/work.h"
#include "replica/requests/internal.h"
#include "replica/requests/fair_queue.h"
#include "session/keys.h"

/* ---- flows ------------------------------------------------------------- */

/* The order in which waiting commands enter the log.
**
** Rule: the proposals of one connection enter the log in their order, unless it
**       gives up commands under overload (replies/overload.h), or asks that one
**       may pass (WIRE_PASS_METHOD).
** Rule: a command whose caller has left or has cancelled it never enters the
**       log after a command that arrived later, which may be the same caller's
**       next one. If one has passed it, it is dropped.
** Rule: without overload, later commands wait for those of callers that have
**       left, up to COURTESY_US, so that a client may send and leave.
** Rule: with REPLICA_ABANDONED_KEEP, all proposals enter the log in the order
**       of arrival. The member may learn too late that a caller has left.
** Rule: a cancelled command is also dropped if it has waited in an overload.
** Rule: a flow outlives its connection, since a client may send and leave.
** Invariant: no flow is empty.
** Invariant: proposals join a flow at its ends. So their numbers fall until the
**            oldest one, and rise after it. */

/* How long a command waits for earlier ones whose callers have left. Without a
** limit, a bulk load that was sent and left would cost other callers a lock. */
#define COURTESY_US RAFT_SECOND

struct held {
  struct held *next, *previous;
  uint64_t number; /* in the order of arrival */
  struct replica_caller caller;
  struct wire_entry entry; /* points into 'bytes' */
  uint64_t name;           /* in 'attempts'; 0: it has no session or key */
  /* Earlier attempts of this command are at or below this index.
  ** RAFT_INDEX_MAX: one was still in a flow. */
  raft_index earlier;
  raft_time cancelled_at; /* RAFT_TIME_MAX: never */
  uint16_t work_class;
  uint8_t bytes[];
};

struct replica_flow {
  struct replica_flow *next[FLOWS_LISTS], *previous[FLOWS_LISTS];
  struct held *first, *last, *oldest;
  bool is_ordered; /* it is in FLOWS_ORDERED */
};

uint64_t replica_name_of_key (struct wire_view client, struct wire_view key) {
  uint64_t salt = raft_checksum (client.data, client.size, 0);
  return raft_checksum (key.data, key.size, salt) | 1;
}

/* Inserts 'flow' before 'next', or at the end if that is NULL. */
static void insert_flow (struct replica_fair_queue *self,
                         enum flow_list_name in, struct replica_flow *flow,
                         struct replica_flow *next) {
  struct flow_list *list = &self->lists[in];
  struct replica_flow *before = next != NULL ? next->previous[in] : list->last;
  raft_assert (flow->first != NULL);
  raft_assert (flow->is_ordered == (in == FLOWS_ORDERED));
  flow->next[in] = next;
  flow->previous[in] = before;
  *(next != NULL ? &next->previous[in] : &list->last) = flow;
  *(before != NULL ? &before->next[in] : &list->first) = flow;
  list->count++;
}

static void remove_flow (struct replica_fair_queue *self,
                         enum flow_list_name in, struct replica_flow *flow) {
  struct flow_list *list = &self->lists[in];
  struct replica_flow *next = flow->next[in], *before = flow->previous[in];
  raft_assert (list->count > 0);
  *(next != NULL ? &next->previous[in] : &list->last) = before;
  *(before != NULL ? &before->next[in] : &list->first) = next;
  list->count--;
}

/* Returns the flow after 'flow', or the first one if that is NULL. */
static struct replica_flow *flow_after (const struct replica_fair_queue *self,
                                        enum flow_list_name in,
                                        const struct replica_flow *flow) {
  return flow != NULL ? flow->next[in] : self->lists[in].first;
}

static enum flow_list_name list_of (const struct replica_flow *flow) {
  return flow->is_ordered ? FLOWS_ORDERED : FLOWS_TURNS;
}

/* ---- attempts of one command ------------------------------------------- */

static uint64_t name_of (const struct wire_entry *entry) {
  if (entry->kind != RAFT_ENTRY_COMMAND) {
    return 0;
  }
  if (entry->key.size > 0) {
    return replica_name_of_key (entry->client, entry->key);
  }
  return entry->session;
}

static struct replica_command *attempts_of (const struct replica *replica,
                                            const struct held *held) {
  return replica_commands_find (&replica->requests->fair_queue.attempts,
                                held->name, held->entry.sequence);
}

static void count_attempt (struct replica *replica, struct held *held) {
  struct replica_commands *attempts = &replica->requests->fair_queue.attempts;
  struct replica_command *command;
  replica_commands_add (attempts, held->name, held->entry.sequence, 0);
  command = attempts_of (replica, held);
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
               ? session_keys_find (table, entry)
               : session_applied (table, entry->session,
                                  entry->sequence)) != NULL;
}

static bool is_cancelled (const struct replica *replica,
                          const struct held *held) {
  return replica->now >= held->cancelled_at
         || (held->name != 0
             && held->number <= attempts_of (replica, held)->cancelled_up_to);
}

/* ---- the order of arrival ---------------------------------------------- */

static bool keeps_all (const struct replica *replica) {
  return replica->options.abandoned == REPLICA_ABANDONED_KEEP;
}

static bool has_overload (const struct replica *replica) {
  return replica_was_overloaded_since (replica, OVERLOAD_COMMANDS,
                                       replica->now);
}

/* Moves a flow to its place in FLOWS_ORDERED, which is mostly at an end. */
static void order_flow (struct replica_fair_queue *self,
                        struct replica_flow *flow) {
  const struct flow_list *list = &self->lists[FLOWS_ORDERED];
  uint64_t number = flow->oldest->number;
  struct replica_flow *next = NULL, *before;
  remove_flow (self, list_of (flow), flow);
  if (!flow->is_ordered) {
    remove_flow (self, FLOWS_OLDEST, flow);
  }
  before = list->last;
  if (before != NULL && number < list->first->oldest->number) {
    next = list->first;
    before = NULL;
  }
  while (before != NULL && number < before->oldest->number) {
    next = before;
    before = before->previous[FLOWS_ORDERED];
  }
  flow->is_ordered = true;
  insert_flow (self, FLOWS_ORDERED, flow, next);
}

/* Returns whether the proposal 'number' waits for an earlier one in
** FLOWS_ORDERED. */
static bool must_wait (const struct replica *replica,
                       const struct replica_caller *caller, uint64_t number) {
  const struct replica_flow *flow
    = replica->requests->fair_queue.lists[FLOWS_ORDERED].first;
  if (flow != NULL && !keeps_all (replica)) {
    if (has_overload (replica)
        || replica->now - caller->arrived >= COURTESY_US) {
      return false;
    }
    while (flow != NULL && is_cancelled (replica, flow->oldest)) {
      flow = flow->next[FLOWS_ORDERED];
    }
  }
  return flow != NULL && flow->oldest->number < number;
}

/* Returns how many flows a new command would have to wait for. */
static uint32_t fair_queue_competing (const struct replica *replica) {
  const struct flow_list *lists = replica->requests->fair_queue.lists;
  if (has_overload (replica) && !keeps_all (replica)) {
    return lists[FLOWS_TURNS].count;
  }
  return lists[FLOWS_TURNS].count + lists[FLOWS_ORDERED].count;
}

/* ---- joining a flow ---------------------------------------------------- */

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

/* Adds a copy of 'given' to *flow, which is made if it is NULL. */
static int hold (struct replica *replica, struct replica_flow **flow,
                 const struct held *given, bool is_first) {
  struct replica_fair_queue *self = &replica->requests->fair_queue;
  const struct wire_entry *entry = &given->entry;
  struct held *held;
  uint8_t *end;
  if (given->name != 0
      && replica_commands_reserve (&self->attempts, 1) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  held = raft_allocate (replica->memory, size_of_held (entry));
  if (held == NULL) {
    return RAFT_ENOMEM;
  }
  *held = *given;
  if (*flow == NULL) {
    *flow = raft_allocate (replica->memory, sizeof **flow);
    if (*flow == NULL) {
      raft_release (replica->memory, held, size_of_held (entry));
      return RAFT_ENOMEM;
    }
    **flow
      = (struct replica_flow){ .first = held, .last = held, .oldest = held };
    insert_flow (self, FLOWS_TURNS, *flow, NULL);
    insert_flow (self, FLOWS_OLDEST, *flow, NULL);
  } else if (is_first) {
    RAFT_LIST_PUSH ((*flow)->first, held);
  } else {
    RAFT_DEQUE_APPEND ((*flow)->first, (*flow)->last, held);
  }
  if (keeps_all (replica) || replica_has_left (replica, &held->caller)) {
    order_flow (self, *flow);
  } else if (replica_overload_is_crowded (replica, OVERLOAD_COMMANDS)) {
    remove_flow (self, FLOWS_TURNS, *flow);
    insert_flow (self, FLOWS_TURNS, *flow, self->lists[FLOWS_TURNS].first);
  }
  end = move_to (held->bytes, &held->entry.payload, entry->payload_size);
  end = move_to (end, &held->entry.client.data, entry->client.size);
  (void)move_to (end, &held->entry.key.data, entry->key.size);
  if (held->name != 0) {
    count_attempt (replica, held);
  }
  self->count++;
  self->bytes += wire_entry_weight (entry);
  return RAFT_OK;
}

static void note_turn (struct replica_fair_queue *self,
                       const struct wire_entry *entry, uint64_t number) {
  if (entry->kind == RAFT_ENTRY_COMMAND && number > self->newest_queued) {
    self->newest_queued = number;
  }
}

int replica_fair_queue_propose (struct replica *replica,
                                struct replica_caller *caller,
                                const struct wire_entry *entry) {
  struct replica_requests *requests = replica->requests;
  struct replica_flow **flow = replica_connection_flow (replica, caller);
  bool may_pass = replica_may_pass (replica, caller);
  bool is_first
    = *flow == NULL || may_pass
      || (entry->kind != RAFT_ENTRY_SESSION_CLOSE
          && replica_overload_reorders (replica, caller, OVERLOAD_COMMANDS));
  uint64_t number = ++requests->fair_queue.arrivals;
  uint16_t class = 0;
  if (entry->kind == RAFT_ENTRY_COMMAND) {
    class = replica_work_class (replica, entry->payload, entry->payload_size);
  }
  if (is_first && (may_pass || !must_wait (replica, caller, number))
      && replica_work_has_room (replica, class)) {
    replica_work_add (replica, caller, class);
    note_turn (&requests->fair_queue, entry, number);
    return replica_queue_propose (&requests->queue, caller, entry);
  }
  if (requests->fair_queue.bytes >= replica->options.limits.unapplied_bytes) {
    return RAFT_EOVERLOADED;
  }
  return hold (replica, flow,
               &(struct held){ .caller = *caller, .entry = *entry,
                               .name = name_of (entry),
                               .cancelled_at = RAFT_TIME_MAX,
                               .work_class = class, .number = number },
               is_first);
}

uint64_t replica_fair_queue_bytes (const struct replica *replica) {
  return replica->requests->fair_queue.bytes;
}

/* ---- leaving a flow ---------------------------------------------------- */

static struct held *older_of (struct held *a, struct held *b) {
  return a == NULL || (b != NULL && b->number < a->number) ? b : a;
}

/* Frees a proposal. The flow ends with its last one. Returns whether the flow
** remains. */
static bool take_out (struct replica *replica, struct replica_flow *flow,
                      struct held *held) {
  struct replica_fair_queue *self = &replica->requests->fair_queue;
  struct held *next = held->next, *previous = held->previous;
  struct replica_command *command = attempts_of (replica, held);
  bool remains = previous != NULL || next != NULL;
  raft_assert (flow->oldest->number <= held->number);
  raft_assert ((command != NULL) == (held->name != 0));
  RAFT_DEQUE_REMOVE (flow->first, flow->last, held);
  if (flow->oldest == held) {
    flow->oldest = older_of (previous, next);
  }
  if (!remains) {
    struct replica_flow **own = replica_connection_flow (replica,
                                                         &held->caller);
    if (own != NULL) {
      *own = NULL;
    }
    remove_flow (self, list_of (flow), flow);
    if (!flow->is_ordered) {
      remove_flow (self, FLOWS_OLDEST, flow);
    }
    raft_release (replica->memory, flow, sizeof *flow);
  } else if (flow->is_ordered) {
    order_flow (self, flow);
  }
  if (command != NULL && --command->index == 0) {
    replica_commands_remove (&self->attempts, command);
  }
  self->count--;
  self->bytes -= wire_entry_weight (&held->entry);
  raft_assert (self->count > 0 || self->bytes == 0);
  raft_release (replica->memory, held, size_of_held (&held->entry));
  return remains;
}

/* Frees a proposal. Its flow then waits for its next turn. */
static void end_turn (struct replica *replica, struct replica_flow *flow,
                      struct held *held) {
  struct replica_fair_queue *self = &replica->requests->fair_queue;
  if (held == flow->oldest && !flow->is_ordered) {
    remove_flow (self, FLOWS_OLDEST, flow);
    insert_flow (self, FLOWS_OLDEST, flow, NULL);
  }
  if (take_out (replica, flow, held) && !flow->is_ordered) {
    remove_flow (self, FLOWS_TURNS, flow);
    insert_flow (self, FLOWS_TURNS, flow, NULL);
  }
}

static bool is_unwanted (const struct replica *replica,
                         const struct held *held) {
  bool is_passed = held->entry.kind == RAFT_ENTRY_COMMAND
                   && held->number
                        < replica->requests->fair_queue.newest_queued;
  if (is_cancelled (replica, held)) {
    return is_passed
           || replica_was_overloaded_since (replica, OVERLOAD_COMMANDS,
                                            held->caller.arrived);
  }
  return is_passed && !keeps_all (replica)
         && replica_has_left (replica, &held->caller);
}

/* Answers 'held' if it is to be dropped, and returns whether it is. */
static bool maybe_drop (struct replica *replica, const struct held *held) {
  if (!is_unwanted (replica, held)) {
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

static struct replica_flow *flow_of_caller (
  const struct replica *replica, const struct replica_caller *caller) {
  struct replica_flow **flow = replica_connection_flow (replica, caller);
  return flow != NULL ? *flow : NULL;
}

/* Counts a caller that gives up a call of this kind (replies/overload.h). */
static void count_give_up (struct replica *replica,
                           const struct replica_caller *caller,
                           enum overload_kind kind) {
  const struct replica_requests *requests = replica->requests;
  replica_overload_on_give_up (replica, caller, kind,
                               kind == OVERLOAD_COMMANDS
                                 ? fair_queue_competing (replica)
                                 : requests->reads.turns.count);
}

/* Marks the waiting commands that 'cancelled' names. Returns their number. */
static size_t fair_queue_cancel (struct replica *replica,
                                 const struct cancelled *cancelled) {
  struct replica_flow *flow = flow_of_caller (replica, &cancelled->sender);
  struct held *held = flow != NULL ? flow->first : NULL;
  size_t count = 0;
  for (; held != NULL; held = held->next) {
    if (held->entry.kind == RAFT_ENTRY_COMMAND && held->cancelled_at > 0
        && replica_is_cancelled (cancelled, &held->caller)) {
      held->cancelled_at = 0;
      count_give_up (replica, &held->caller, OVERLOAD_COMMANDS);
      count++;
    }
  }
  return count;
}

void replica_fair_queue_cancel_key (struct replica *replica, uint64_t name) {
  const struct replica_fair_queue *self = &replica->requests->fair_queue;
  struct replica_command *command
    = replica_commands_find (&self->attempts, name, 0);
  if (command != NULL) {
    command->cancelled_up_to = self->arrivals;
  }
}

/* Marks all waiting commands of the caller's connection, from the time 'at'. */
static void fair_queue_cancel_at (struct replica *replica,
                                  const struct replica_caller *caller,
                                  raft_time at) {
  struct replica_flow *flow = flow_of_caller (replica, caller);
  struct held *held = flow != NULL ? flow->first : NULL;
  for (; held != NULL; held = held->next) {
    if (held->entry.kind == RAFT_ENTRY_COMMAND && at < held->cancelled_at) {
      held->cancelled_at = at;
    }
  }
}

/* Called when the client of the caller's connection has stopped sending. */
static void fair_queue_on_left (struct replica *replica,
                                const struct replica_caller *caller) {
  struct replica_flow *flow = flow_of_caller (replica, caller);
  if (flow != NULL) {
    order_flow (&replica->requests->fair_queue, flow);
  }
}

/* Drops and answers the marked commands of the caller's connection that were
** passed, or have waited during an overload. */
static void fair_queue_drop (struct replica *replica,
                             const struct replica_caller *caller) {
  struct replica_flow *flow = flow_of_caller (replica, caller);
  struct held *held = flow != NULL ? flow->first : NULL;
  while (held != NULL) {
    struct held *next = held->next;
    if (maybe_drop (replica, held)) {
      (void)take_out (replica, flow, held);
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
         && (replica_connection_flow (replica, &held->caller) == NULL
             || replica_was_overloaded_since (replica, OVERLOAD_COMMANDS,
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
    note_turn (&replica->requests->fair_queue, &held->entry, held->number);
    replica->requests->fair_queue.needs_flush = true;
  }
}

/* Returns false if 'held' must go on waiting. */
static bool take_turn (struct replica *replica, struct replica_flow *flow,
                       struct held *held) {
  if (!maybe_drop (replica, held)) {
    if (!replica_work_has_room (replica, held->work_class)) {
      return false;
    }
    release (replica, held);
  }
  end_turn (replica, flow, held);
  return true;
}

/* Returns whether any proposal has left its flow. */
static bool serve_ordered (struct replica *replica) {
  const struct flow_list *list
    = &replica->requests->fair_queue.lists[FLOWS_ORDERED];
  bool has_served = false;
  while (list->first != NULL
         && take_turn (replica, list->first, list->first->oldest)) {
    has_served = true;
  }
  return has_served;
}

/* Returns whether newer commands pass the oldest one of 'flow', although its
** caller is patient. */
static bool is_starving (const struct replica *replica,
                         const struct replica_flow *flow) {
  const struct replica_caller *caller = &flow->oldest->caller;
  return (replica_overload_is_crowded (replica, OVERLOAD_COMMANDS)
          || flow->first != flow->oldest)
         && replica_overload_is_patient (replica, caller, OVERLOAD_COMMANDS);
}

/* Gives the oldest callers their share. Turns are saved up only while one of
** them finds no room. */
static void serve_oldest (struct replica *replica) {
  struct replica_fair_queue *self = &replica->requests->fair_queue;
  struct replica_flow *skipped = NULL, *flow;
  bool is_blocked = false;
  while (self->other_turns >= OVERLOAD_OTHER_TURNS
         && (flow = flow_after (self, FLOWS_OLDEST, skipped)) != NULL) {
    if (!is_starving (replica, flow)) {
      skipped = flow;
    } else if (!take_turn (replica, flow, flow->oldest)) {
      skipped = flow;
      is_blocked = true;
    } else {
      self->other_turns -= OVERLOAD_OTHER_TURNS;
    }
  }
  if (!is_blocked) {
    self->other_turns %= OVERLOAD_OTHER_TURNS;
  }
}

static void serve_in_turns (struct replica *replica) {
  struct replica_fair_queue *self = &replica->requests->fair_queue;
  struct replica_flow *blocked = NULL; /* the last flow that has to wait */
  struct replica_flow *flow;
  while ((flow = flow_after (self, FLOWS_TURNS, blocked)) != NULL) {
    struct held *held = flow->first;
    if (must_wait (replica, &held->caller, held->number)
        || !take_turn (replica, flow, held)) {
      blocked = flow;
    } else {
      self->other_turns++;
    }
  }
}

/* Without overload, callers that have left go first in every other round, since
** the others may never leave any room. */
static void take_turns (struct replica *replica) {
  struct replica_fair_queue *self = &replica->requests->fair_queue;
  self->rounds++;
  if (has_overload (replica)) {
    serve_oldest (replica);
  } else {
    self->other_turns = 0;
    if (self->rounds % 2 == 0) {
      (void)serve_ordered (replica);
    }
  }
  do {
    serve_in_turns (replica);
  } while (serve_ordered (replica) && !has_overload (replica));
}

bool replica_process_fair_queue (struct replica *replica) {
  struct replica_fair_queue *self = &replica->requests->fair_queue;
  if (self->count == 0) {
    return false;
  }
  if (replica->role != RAFT_LEADER) {
    replica_fair_queue_refuse (replica, RAFT_ENOT_LEADER);
  } else if (self->work_changes != replica_work_changes (replica)) {
    self->work_changes = replica_work_changes (replica);
    take_turns (replica);
  }
  return false;
}

/* Pending work also runs after the flush, and so needs another iteration. */
raft_time replica_fair_queue_deadline (const struct replica *replica) {
  const struct replica_requests *requests = replica->requests;
  if (requests->fair_queue.needs_flush && requests->queue.proposal_count > 0
      && !replica_holds_proposals (replica)) {
    return replica->now;
  }
  return RAFT_TIME_MAX;
}

static struct replica_flow *any_flow (const struct replica *replica) {
  const struct flow_list *lists = replica->requests->fair_queue.lists;
  return lists[FLOWS_TURNS].count > 0 ? lists[FLOWS_TURNS].first
                                      : lists[FLOWS_ORDERED].first;
}

void replica_fair_queue_refuse (struct replica *replica, int status) {
  struct replica_flow *flow;
  while ((flow = any_flow (replica)) != NULL) {
    replica_answer_refused (replica, &flow->first->caller, status, NULL);
    end_turn (replica, flow, flow->first);
  }
  raft_assert (replica->requests->fair_queue.count == 0);
}

void replica_fair_queue_free (struct replica *replica) {
  struct replica_flow *flow;
  while ((flow = any_flow (replica)) != NULL) {
    end_turn (replica, flow, flow->first);
  }
  replica_commands_free (&replica->requests->fair_queue.attempts);
}

/* ---- calls that are given up ------------------------------------------- */

/* Handles the calls that their client has given up.
**
** A cancelled query is still answered, so the client knows that its place is
** free. A cancelled command goes on, unless its flow drops it. One notification
** names many calls, because it costs a pass over all of them. */

/* A notification has no response, so reading just stops at a mistake. */
void replica_read_cancelled (struct replica *replica,
                             const struct replica_connection *connection,
                             struct wire_view params,
                             struct cancelled *cancelled) {
  struct wire_cursor cursor = { params.data, params.size, 0 };
  struct wire_value value;
  uint64_t id;
  cancelled->sender
    = replica_connection_caller (replica, connection, 0, COUNTED_NOWHERE);
  cancelled->count = 0;
  if (wire_cursor_next (&cursor, &value) != RAFT_OK) {
    return;
  }
  while (cancelled->count < WIRE_CANCEL_MAX
         && wire_cursor_whole (&cursor, UINT32_MAX, &id) == RAFT_OK) {
    cancelled->ids[cancelled->count++] = (uint32_t)id;
  }
}

bool replica_is_cancelled (const struct cancelled *cancelled,
                           const struct replica_caller *caller) {
  raft_assert (cancelled->count <= WIRE_CANCEL_MAX);
  if (caller->serial != cancelled->sender.serial) {
    return false;
  }
  for (size_t i = 0; i < cancelled->count; i++) {
    if (cancelled->ids[i] == caller->id) {
      return true;
    }
  }
  return false;
}

static void cancel (struct replica *replica, uint32_t slot) {
  struct replica_reads *reads = &replica->requests->reads;
  struct replica_read *read = replica_reads_at (reads, slot);
  struct replica_caller caller = read->caller;
  raft_assert (read->state != READ_FREE);
  if (replica_is_plain_query (&caller)) {
    count_give_up (replica, &caller, OVERLOAD_QUERIES);
  }
  if (read->state == READ_ASKED) {
    read->wait_until = 0; /* the machine has it, and its answer is sent */
    read->is_cancelled = true;
    return;
  }
  caller.outcomes = NULL; /* no failure of the member */
  replica_reads_end (reads, slot);
  replica_answer_error (replica, &caller, RAFT_ECANCELLED, NULL);
}

/* Commands that are already in the log cannot be dropped, but still count as
** given up: their callers are the first to give up when an overload begins. */
static void cancel_commands (struct replica *replica,
                             const struct cancelled *cancelled) {
  size_t found = fair_queue_cancel (replica, cancelled);
  for (size_t i = 0;
       i < replica_waiting_count (replica) && found < cancelled->count; i++) {
    const struct replica_caller *caller = replica_waiting_at (replica, i);
    if (replica_is_cancelled (cancelled, caller)) {
      count_give_up (replica, caller, OVERLOAD_COMMANDS);
      found++;
    }
  }
  fair_queue_drop (replica, &cancelled->sender);
}

void replica_cancel (struct replica *replica,
                     const struct replica_connection *connection,
                     struct wire_view params) {
  const struct replica_reads *reads = &replica->requests->reads;
  struct cancelled cancelled;
  replica_read_cancelled (replica, connection, params, &cancelled);
  if (replica->requests->fair_queue.count > 0) {
    cancel_commands (replica, &cancelled);
  }
  for (uint32_t slot = 1; slot < reads->used; slot++) {
    const struct replica_read *read = replica_reads_at (reads, slot);
    if (read->state != READ_FREE && read->payload.size > 0
        && replica_is_cancelled (&cancelled, &read->caller)) {
      cancel (replica, slot);
    }
  }
}

void replica_cancel_commands_at (struct replica *replica, uint64_t number,
                                 raft_time at) {
  const struct replica_connection *connection
    = replica_connection_of (replica, number);
  if (connection != NULL) {
    struct replica_caller caller
      = replica_connection_caller (replica, connection, 0, COUNTED_NOWHERE);
    fair_queue_cancel_at (replica, &caller, at);
  }
}

void replica_give_up_connection (struct replica *replica, uint64_t number,
                                 bool is_closed) {
  struct replica_connection *connection
    = replica_connection_of (replica, number);
  struct replica_reads *reads = &replica->requests->reads;
  struct replica_caller caller;
  uint32_t slot;
  if (connection == NULL) {
    return;
  }
  caller = replica_connection_caller (replica, connection, 0, COUNTED_NOWHERE);
  count_give_up (replica, &caller, OVERLOAD_COMMANDS);
  count_give_up (replica, &caller, OVERLOAD_QUERIES);
  replica_connection_end (connection);
  fair_queue_on_left (replica, &caller);
  /* Below newer reads, these would get no turn, and fill the limit 'reads'. */
  while (is_closed
         && replica_was_overloaded_since (replica, OVERLOAD_QUERIES,
                                          replica->now)
         && (slot = replica_reads_of_connection (reads, caller.serial, false))
              != 0) {
    replica_reads_end (reads, slot);
  }
}

bool replica_is_given_up (const struct replica *replica,
                          const struct machine_request *query) {
  const struct replica_reads *reads = &replica->requests->reads;
  const struct replica_read *read
    = replica_reads_at (reads, reads->asked[query - reads->requests]);
  return read->is_cancelled || !replica_is_connected (replica, &read->caller);
}
