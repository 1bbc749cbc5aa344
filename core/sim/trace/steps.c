/* SPDX-License-Identifier: MIT
**
** steps.c - describes the steps of a run as JSON. */

#include "sim/trace/steps.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "sim/check/check.h"
#include "wire/entry.h"

#define FULL_EVERY 500 /* descriptions; a reader can begin at a full one */
#define RUNS_MAX 16    /* the latest terms of a log that are described */
#define VALUE_MAX 256  /* bytes; of a larger value only the size is kept */
#define ERROR_MAX 4096 /* the same for the message of an error */

typedef unsigned long long number;

/* The member as it was last described. */
struct described {
  const char *state;
  uint64_t process;
  uint64_t engine_steps;
  raft_term led;    /* the term in which it last added entries as leader */
  raft_index added; /* the last of these entries */
};

struct sim_steps {
  char **ring; /* holds the descriptions from 'taken' to 'made' - 1 */
  size_t capacity;
  size_t taken;
  size_t made;
  uint64_t step; /* the current step */
  raft_time time;
  size_t records; /* trace records before it */
  struct raft_buffer items;
  struct described members[SIM_MEMBERS_MAX + 1];
  uint32_t cuts[SIM_MEMBERS_MAX + 1]; /* bit i: messages to i are blocked */
};

/* ---- writing JSON ------------------------------------------------------ */

static void append (struct sim_steps *steps, const char *text) {
  int status = raft_buffer_append (&steps->items, text, strlen (text));
  raft_assert (status == RAFT_OK);
}

__attribute__ ((format (printf, 2, 3)))
static void put (struct sim_steps *steps, const char *format, ...) {
  char text[400];
  va_list arguments;
  va_start (arguments, format);
  (void)vsnprintf (text, sizeof text, format, arguments);
  va_end (arguments);
  append (steps, text);
}

void sim_steps_add (struct sim_steps *steps, const char *json) {
  append (steps, steps->items.size > 0 ? "," : "");
  append (steps, json);
}

static void begin_item (struct sim_steps *steps, const char *kind) {
  sim_steps_add (steps, "{\"is\":");
  put (steps, "\"%s\"", kind);
}

static void put_number (struct sim_steps *steps, const char *name,
                        uint64_t value) {
  put (steps, ",\"%s\":%llu", name, (number)value);
}

/* Ends an item with an encoded value, in hexadecimal. */
static void end_with_value (struct sim_steps *steps, const uint8_t *data,
                            size_t size, size_t most) {
  put_number (steps, "size", size);
  append (steps, ",\"value\":\"");
  for (size_t i = 0; i < size && size <= most; i++) {
    put (steps, "%02x", data[i]);
  }
  append (steps, "\"}");
}

static void put_ids (struct sim_steps *steps, const char *name,
                     const struct raft_id_set *set) {
  put (steps, ",\"%s\":[", name);
  for (uint32_t i = 0; i < set->count; i++) {
    put (steps, "%s%llu", i > 0 ? "," : "", (number)set->ids[i]);
  }
  append (steps, "]");
}

/* ---- actions, messages and calls --------------------------------------- */

void sim_steps_action (struct simulation *sim,
                       const struct sim_action *action) {
  static const char *const words[] = {
    "",
#define X(symbol, word) word,
    SIM_ACTIONS (X)
#undef X
  };
  struct sim_steps *steps = sim->steps;
  begin_item (steps, "action");
  put (steps, ",\"kind\":\"%s\"", words[action->kind]);
  put_number (steps, "target", action->target);
  put_number (steps, "from", action->from);
  put_number (steps, "to", action->to);
  put_number (steps, "how", action->how);
  put_number (steps, "value", action->value);
  put_number (steps, "more", action->more);
  append (steps, "}");
}

static void put_append (struct sim_steps *steps,
                        const struct raft_message_append *body) {
  put_number (steps, "previous", body->previous_index);
  put_number (steps, "previous_term", body->previous_term);
  put_number (steps, "commit", body->commit);
  append (steps, ",\"terms\":[");
  for (uint32_t i = 0; i < body->entry_count; i++) {
    put (steps, "%s%llu", i > 0 ? "," : "", (number)body->entries[i].term);
  }
  append (steps, "]");
}

static void put_message (struct sim_steps *steps,
                         const struct raft_message *message) {
  const struct raft_message_append_result *result = &message->as.append_result;
  put_number (steps, "kind", message->kind);
  put_number (steps, "term", message->term);
  switch (message->kind) {
    case RAFT_MESSAGE_PRE_VOTE:
    case RAFT_MESSAGE_VOTE:
      put_number (steps, "last", message->as.vote.last_index);
      put_number (steps, "last_term", message->as.vote.last_term);
      break;
    case RAFT_MESSAGE_PRE_VOTE_RESULT:
    case RAFT_MESSAGE_VOTE_RESULT:
      put_number (steps, "ok", message->as.vote_result.granted);
      break;
    case RAFT_MESSAGE_APPEND:
      put_append (steps, &message->as.append);
      break;
    case RAFT_MESSAGE_APPEND_RESULT:
      put_number (steps, "ok", !result->rejected);
      put_number (steps, result->rejected ? "rejected" : "match",
                  result->rejected ? result->rejected_index
                                   : result->match_index);
      break;
    default:
      break;
  }
}

void sim_steps_message (struct simulation *sim) {
  struct sim_steps *steps = sim->steps;
  struct wire_message decoded;
  begin_item (steps, "message");
  put_number (steps, "id", sim->net->sending);
  if (simulation_runs_program (sim)
      || wire_message_open (&sim->net->envelope, &sim->checks->decoder,
                            &decoded, NULL) != RAFT_OK) {
    /* the contents are unknown */
  } else if (decoded.is_snapshot) {
    put_number (steps, "kind", WIRE_MESSAGE_SNAPSHOT);
    put_number (steps, "last", decoded.snapshot.index);
    put_number (steps, "last_term", decoded.snapshot.last_term);
  } else if (decoded.is_snapshot_result) {
    put_number (steps, "kind", WIRE_MESSAGE_SNAPSHOT_RESULT);
  } else if (!decoded.is_result_hash && !decoded.is_snapshot_request
             && !decoded.is_position && !decoded.is_probe
             && !decoded.is_upgrade && !decoded.is_state_hash) {
    put_message (steps, &decoded.message);
  }
  append (steps, "}");
}

void sim_steps_due (struct simulation *sim, const struct sim_event *message) {
  begin_item (sim->steps, "due");
  put_number (sim->steps, "id", message->message);
  put_number (sim->steps, "due", message->time);
  append (sim->steps, "}");
}

void sim_steps_call (struct simulation *sim, const struct sim_client *client,
                     const struct sim_operation *operation,
                     struct wire_view bytes) {
  struct sim_steps *steps = sim->steps;
  begin_item (steps, "call");
  put_number (steps, "id", operation->number);
  put_number (steps, "client", client->number);
  put_number (steps, "member", client->is_pinned ? client->home : 0);
  put (steps, ",\"kind\":\"%s\"", sim_operation_words[operation->kind]);
  end_with_value (steps, bytes.data, bytes.size, VALUE_MAX);
}

void sim_steps_answer (struct simulation *sim,
                       const struct sim_operation *operation) {
  struct sim_steps *steps = sim->steps;
  begin_item (steps, "answer");
  put_number (steps, "id", operation->number);
  put (steps, ",\"code\":\"%s\"", raft_error_name (operation->status));
  end_with_value (steps, operation->bytes, operation->size,
                  operation->status == RAFT_OK ? VALUE_MAX : ERROR_MAX);
}

/* ---- members and links ------------------------------------------------- */

static raft_term term_at (const struct raft *raft, raft_index index) {
  raft_term term = 0;
  (void)raft_term_of (raft, index, &term);
  return term;
}

/* Lists the first index of each term of a log, from the last term back. */
static void put_runs (struct sim_steps *steps, const struct raft *raft,
                      const struct raft_status *status) {
  raft_index last = status->last;
  append (steps, ",\"runs\":[");
  for (unsigned i = 0; i < RUNS_MAX && last > status->base; i++) {
    raft_term term = term_at (raft, last);
    raft_index first = status->base + 1;
    while (first < last) {
      raft_index middle = first + (last - first) / 2;
      if (term_at (raft, middle) == term) {
        last = middle;
      } else {
        first = middle + 1;
      }
    }
    put (steps, "%s[%llu,%llu]", i > 0 ? "," : "", (number)first, (number)term);
    last = first - 1;
  }
  append (steps, "]");
}

static void put_status (struct sim_steps *steps,
                        const struct sim_member *member,
                        const struct raft_status *status) {
  const struct raft *raft = replica_raft (member->replica);
  raft_time deadline = raft_election_deadline (raft);
  put_number (steps, "role", status->role);
  put_number (steps, "term", status->term);
  put_number (steps, "vote", status->vote);
  put_number (steps, "leader", status->leader);
  put_number (steps, "base", status->base);
  put_number (steps, "last", status->last);
  put_number (steps, "durable", status->stable);
  put_number (steps, "commit", status->commit);
  put_number (steps, "applied", status->applied);
  if (deadline < RAFT_TIME_MAX) {
    put_number (steps, "deadline", sim_drift_until (&member->drift, deadline));
  }
  put_runs (steps, raft, status);
  put_ids (steps, "voters", &status->configuration->voters);
  put_ids (steps, "outgoing", &status->configuration->outgoing);
  put_ids (steps, "learners", &status->configuration->learners);
  append (steps, ",\"peers\":[");
  for (uint32_t i = 0; i < status->member_count; i++) {
    const struct raft_member_status *peer = &status->members[i];
    put (steps, "%s{\"id\":%llu,\"next\":%llu,\"match\":%llu}",
         i > 0 ? "," : "", (number)peer->id, (number)peer->next,
         (number)peer->match);
  }
  append (steps, "]");
}

/* Describes the entries that a leader has added since its last description. */
static void describe_entries (struct sim_steps *steps,
                              const struct sim_member *member,
                              const struct raft_status *status) {
  struct described *known = &steps->members[member->id];
  const struct raft *raft = replica_raft (member->replica);
  raft_index index = status->last;
  raft_index added = known->led == status->term ? known->added : 0;
  for (; index > added && term_at (raft, index) == status->term; index--) {
    struct raft_slice bytes = replica_entry (member->replica, index);
    struct wire_entry entry;
    if (bytes.size == 0
        || wire_entry_decode (bytes.data, bytes.size, &entry) != RAFT_OK) {
      break;
    }
    begin_item (steps, "entry");
    put_number (steps, "index", index);
    put_number (steps, "term", status->term);
    put_number (steps, "kind", entry.kind);
    end_with_value (steps, entry.payload, entry.payload_size, VALUE_MAX);
  }
  known->led = status->term;
  known->added = status->last;
}

static void describe_member (struct sim_steps *steps,
                             const struct sim_member *member, bool is_full) {
  struct described *known = &steps->members[member->id];
  bool has_engine = member->replica != NULL && sim_member_is_up (member);
  const struct raft *raft = has_engine ? replica_raft (member->replica) : NULL;
  uint64_t engine_steps = has_engine ? raft_step_count (raft) + 1 : 0;
  const char *state = !sim_member_is_running (member) ? "down"
                      : member->is_paused             ? "paused"
                                                      : "up";
  struct raft_status status;
  if (!is_full && state == known->state && member->process == known->process
      && engine_steps == known->engine_steps) {
    return;
  }
  known->state = state;
  known->process = member->process;
  known->engine_steps = engine_steps;
  begin_item (steps, "member");
  put_number (steps, "id", member->id);
  put (steps, ",\"state\":\"%s\"", state);
  if (has_engine) {
    raft_get_status (raft, &status);
    put_status (steps, member, &status);
  }
  append (steps, "}");
  if (has_engine && status.role == RAFT_LEADER) {
    describe_entries (steps, member, &status);
  }
}

static void describe_cuts (struct simulation *sim, bool is_full) {
  struct sim_steps *steps = sim->steps;
  for (raft_id from = 1; from <= sim->member_count; from++) {
    uint32_t cuts = 0;
    for (raft_id to = 1; to <= sim->member_count; to++) {
      cuts |= (uint32_t)sim_net_is_blocked (sim->net, from, to) << to;
    }
    if (cuts != steps->cuts[from] || (is_full && cuts != 0)) {
      steps->cuts[from] = cuts;
      begin_item (steps, "cuts");
      put_number (steps, "from", from);
      put_number (steps, "to", cuts);
      append (steps, "}");
    }
  }
}

/* ---- the ring of descriptions ------------------------------------------ */

void sim_steps_keep (struct simulation *sim, size_t capacity) {
  struct sim_steps *steps = calloc (1, sizeof *steps);
  raft_assert (steps != NULL && capacity > 0);
  sim_steps_free (sim->steps);
  sim->steps = steps;
  raft_buffer_init (&steps->items, &raft_memory_plain);
  steps->ring = calloc (capacity, sizeof *steps->ring);
  raft_assert (steps->ring != NULL);
  steps->capacity = capacity;
  steps->step = sim->step_count;
  steps->time = sim->now;
  steps->records = sim->trace_count;
}

const char *sim_steps_first (const struct sim_steps *steps) {
  return steps->taken < steps->made
           ? steps->ring[steps->taken % steps->capacity]
           : NULL;
}

void sim_steps_pop (struct sim_steps *steps) {
  free (steps->ring[steps->taken++ % steps->capacity]);
}

void sim_steps_free (struct sim_steps *steps) {
  if (steps != NULL) {
    while (steps->taken < steps->made) {
      sim_steps_pop (steps);
    }
    raft_buffer_free (&steps->items);
    free (steps->ring);
    free (steps);
  }
}

static void store (struct simulation *sim, bool is_full) {
  struct sim_steps *steps = sim->steps;
  size_t size = steps->items.size + 200;
  char *text = malloc (size);
  raft_assert (text != NULL);
  (void)snprintf (text, size, "{\"step\":%llu,\"time\":%llu,\"first\":%llu,"
                  "\"last\":%llu,\"is_full\":%s,\"items\":[%.*s]}",
                  (number)steps->step, (number)steps->time,
                  (number)steps->records + 1, (number)sim->trace_count,
                  is_full ? "true" : "false", (int)steps->items.size,
                  steps->items.size > 0 ? (const char *)steps->items.data : "");
  if (steps->made - steps->taken == steps->capacity) {
    sim_steps_pop (steps);
  }
  steps->ring[steps->made++ % steps->capacity] = text;
  steps->items.size = 0;
  steps->records = sim->trace_count;
}

void sim_steps_close (struct simulation *sim) {
  struct sim_steps *steps = sim->steps;
  bool is_full = steps->made % FULL_EVERY == 0;
  /* After a failed assertion a member may be in any state. */
  for (unsigned id = 1; id <= sim->member_count && !sim->has_panicked; id++) {
    describe_member (steps, sim->members[id], is_full);
  }
  describe_cuts (sim, is_full);
  if (steps->items.size > 0 || steps->records < sim->trace_count) {
    store (sim, is_full);
  }
}

void sim_steps_begin (struct simulation *sim) {
  sim_steps_close (sim);
  sim->steps->step = sim->step_count;
  sim->steps->time = sim->now;
}
