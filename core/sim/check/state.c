/* SPDX-License-Identifier: MIT
**
** state.c - checks that members have equal states after equal commands.
**
** When a member is the first to apply a command, the checker may record that
** member's state: a "sample". When another member reaches the same index, the
** checker compares that member's state with the sample. The cost of a sample is
** proportional to the size of the state. Early in a run a sample is taken after
** every command. Later, samples are taken at random indexes, and less often as
** the state grows. At snapshots, after a restore and at the end of a run, a
** sample also includes the machine's answers to some client queries. */

#include "sim/check/state.h"

#include <stdlib.h>

#include "base/checksum.h"
#include "sim/check/internal.h"
#include "sim/check/sample.h"
#include "sim/trace/value_text.h"

/* The state is sampled after every command until the samples add up to this
** many bytes. */
#define FIRST_BYTES (16 * RAFT_KIB)
/* Once FIRST_BYTES is used up, samples are spaced so that they average this
** many bytes per command. */
#define BYTES_PER_COMMAND 16
#define SAMPLE_BYTES 256 /* added to a sample's size to give its cost */
#define HASH_BYTES 1024             /* cost of a sample that has only a hash */
/* once the stored samples reach this size, new samples keep only a hash */
#define KEPT_BYTES (256 * RAFT_MIB)

typedef unsigned long long number;

struct state_member {
  /* Equals sim_member.process, the number of the running process, if the
  ** machine has a complete state that can be sampled. It is 0 during a restore
  ** or an upgrade. */
  uint64_t process;
  uint64_t version;     /* version of the code that runs */
  uint64_t prepared;    /* version of the prepared upgrade */
  /* log index of the first command since the last sample; 0: none */
  raft_index unchecked;
};

struct check_states {
  struct state_member members[SIM_MEMBERS_MAX + 1];
  struct state_sample **samples; /* by the index of the last command */
  size_t capacity;
  struct sample_queries queries;
  uint64_t cost;  /* cost of the last sample, in bytes */
  uint64_t spent; /* total cost of the samples that are kept */
};

static struct check_states *states_of (struct simulation *sim) {
  if (sim->checks->states == NULL) {
    sim->checks->states = calloc (1, sizeof *sim->checks->states);
    raft_assert (sim->checks->states != NULL);
  }
  return sim->checks->states;
}

void sim_check_states_free (struct check_states *states) {
  if (states == NULL) {
    return;
  }
  for (size_t i = 0; i < states->capacity; i++) {
    while (states->samples[i] != NULL) {
      struct state_sample *sample = states->samples[i];
      states->samples[i] = sample->next;
      sim_sample_free (sample);
    }
  }
  sim_queries_free (&states->queries);
  free (states->samples);
  free (states);
}

/* ---- samples ----------------------------------------------------------- */

static struct state_sample **slot_of (struct check_states *states,
                                      raft_index index, uint64_t version) {
  struct state_sample **slot;
  states->samples = sim_check_grow (states->samples, &states->capacity,
                                    index + 1, sizeof *states->samples);
  slot = &states->samples[index];
  while (*slot != NULL && (*slot)->version != version) {
    slot = &(*slot)->next;
  }
  return slot;
}

/* Stores 'sample' in *slot. If the slot already holds a sample with at least as
** many query answers, frees 'sample' instead. */
static void keep (struct check_states *states, struct state_sample **slot,
                  struct state_sample *sample) {
  if (*slot != NULL && (*slot)->answer_count >= sample->answer_count) {
    sim_sample_free (sample);
    return;
  }
  if (*slot != NULL) {
    sample->next = (*slot)->next;
    sim_sample_free (*slot);
  }
  *slot = sample;
  states->cost = sample->state.size > 0 ? SAMPLE_BYTES + sample->state.size
                                        : HASH_BYTES;
  states->spent += states->cost + sample->fields.size + sample->answers.size;
  if (states->spent > KEPT_BYTES) {
    raft_buffer_free (&sample->state);
    raft_buffer_free (&sample->fields);
    raft_buffer_free (&sample->answers);
    sample->answer_count = 0;
  }
}

/* Describes in 'text' which entries may have caused the states to differ: those
** from index 'first' to 'last', or only 'last' if 'first' is 0. 'entry' is the
** entry at 'last', or NULL if it is not at hand. */
static void write_since (raft_index first, raft_index last,
                         const struct machine_entry *entry,
                         struct raft_detail *text) {
  char command[SIM_VALUE_TEXT_BYTES];
  if (entry != NULL && first == last) {
    raft_fail (text, 0, "entry %llu, %s,", (number)last,
               sim_value_text (command, entry->payload, entry->payload_size));
  } else if (first != 0) {
    raft_fail (text, 0, "one of the entries %llu to %llu", (number)first,
               (number)last);
  } else {
    raft_fail (text, 0, "entry %llu", (number)last);
  }
}

/* Samples the member's state and compares it with the stored sample of the same
** index, if there is one. 'entry' is the command that the member has just
** applied. 'entry' is NULL at a snapshot, after a restore ('is_restored') and
** at the end of the run; in these cases the answers to queries are compared
** too. */
static void compare (struct simulation *sim, struct sim_member *member,
                     const struct machine_entry *entry, bool is_restored) {
  struct check_states *states = states_of (sim);
  struct state_member *own = &states->members[member->id];
  raft_index index = sim->checks->members[member->id].machine_index;
  struct state_sample **slot = slot_of (states, index, own->version);
  struct state_sample *sample = sim_sample_new (
    member->machine.machine, entry == NULL ? &states->queries : NULL);
  struct raft_detail what, since;
  sample->member = member->id;
  sample->version = own->version;
  if (*slot == NULL
      || !sim_sample_differs (sample, *slot, &states->queries, &what)) {
    own->unchecked = *slot != NULL || entry != NULL ? 0 : own->unchecked;
  } else if (is_restored) {
    sim_violate (sim, "restored_state",
                 "%safter entry %llu the state of member %llu differs from "
                 "that of which a snapshot was taken: %s",
                 sample->snapshot_place, (number)index, (number)member->id,
                 what.text);
  } else {
    bool is_unsaved = sample->hash == (*slot)->hash;
    raft_index first = is_unsaved ? 0 : own->unchecked;
    write_since (first, index, entry, &since);
    if (!simulation_has_ended (sim) && (entry == NULL || first != index)) {
      sim->violation.compare_from = first;
    }
    if (!simulation_has_ended (sim)) {
      sim->violation.entry = index;
    }
    sim_violate (sim, "states_equal",
                 "%safter %s the state of member %llu differs from that of "
                 "member %llu: %s",
                 is_unsaved ? sample->snapshot_place : sample->apply_place,
                 since.text, (number)member->id, (number)(*slot)->member,
                 what.text);
  }
  keep (states, slot, sample);
}

/* Returns whether to sample the state at 'index'. The choice consumes none of
** the simulation's random numbers, so it does not change the run. */
static bool wants_sample (struct simulation *sim, raft_index index) {
  const struct check_states *states = states_of (sim);
  uint64_t from = sim->options.compare_from;
  if (index <= sim->checks->applied_index) {
    return index < states->capacity && states->samples[index] != NULL;
  }
  return states->spent < FIRST_BYTES || (from != 0 && index >= from)
         || raft_mix (raft_mix (sim->options.seed) + index)
                % (states->cost / BYTES_PER_COMMAND) == 0;
}

/* ---- requests ---------------------------------------------------------- */

/* Applies the commands of the request one at a time, so that the state can be
** sampled after each of them. */
static void apply_each (struct simulation *sim, struct sim_member *member,
                        struct machine_request *request) {
  struct state_member *own = &states_of (sim)->members[member->id];
  struct machine *machine = member->machine.machine;
  const struct machine_entry *entries = request->entries;
  struct machine_result *results = request->results;
  size_t count = request->entry_count;
  request->entry_count = 1;
  for (size_t i = 0; i < count; i++) {
    bool is_first = entries[i].index > sim->checks->applied_index;
    bool is_sampled = wants_sample (sim, entries[i].index);
    request->entries = &entries[i];
    request->results = &results[i];
    machine->perform (machine, request);
    if (request->status != RAFT_OK) {
      break;
    }
    if (is_first && !entries[i].is_tick) {
      sim->counters.commands++;
      sim->counters.commands_failed += results[i].status != RAFT_OK;
    }
    sim_check_applied (sim, member, request);
    own->unchecked = own->unchecked != 0 ? own->unchecked : entries[i].index;
    if (is_sampled && !simulation_has_ended (sim)) {
      compare (sim, member, &entries[i], false);
    }
  }
  request->entries = entries;
  request->results = results;
  request->entry_count = count;
}

/* Tracks which code the machine runs, and whether it has a complete state. */
static void follow (struct state_member *own, const struct sim_member *member,
                    const struct machine_request *request) {
  switch (request->status == RAFT_OK ? request->operation : MACHINE_CLOSE) {
    case MACHINE_OPEN:
      *own = (struct state_member){ .version = request->version.number };
      /* Version 0 means that the member runs its local machine file. The log
      ** later stores that code as version 1, so count it as version 1. */
      own->version += own->version == 0;
      break;
    case MACHINE_PREPARE:
      own->prepared = request->version.number;
      own->process = 0;
      break;
    case MACHINE_SWITCH: own->version = own->prepared; break;
    case MACHINE_APPLY: own->process = member->process; break;
    case MACHINE_RESTORE:
    case MACHINE_CLOSE: own->process = 0; break;
    default: break;
  }
}

void sim_check_perform (struct simulation *sim, struct sim_member *member,
                        struct machine_request *request) {
  struct check_states *states = states_of (sim);
  struct machine *machine = member->machine.machine;
  if (request->operation == MACHINE_APPLY) {
    apply_each (sim, member, request);
  } else {
    machine->perform (machine, request);
  }
  if (request->operation != MACHINE_PREFLIGHT) {
    follow (&states->members[member->id], member, request);
  }
  if (request->status != RAFT_OK) {
    return;
  }
  sim_check_tick_request (sim, member, request);
  if (request->operation == MACHINE_OPEN && member->machine.database != NULL) {
    sim_check_held (sim, member, request->held_index);
  } else if (request->operation == MACHINE_QUERY) {
    sim_queries_add (&states->queries, &request->entries[0]);
  } else if (request->operation == MACHINE_SNAPSHOT) {
    sim_check_snapshot_index (sim, member);
    compare (sim, member, NULL, false);
  }
}

void sim_check_restored_state (struct simulation *sim,
                               struct sim_member *member) {
  struct state_member *own = &states_of (sim)->members[member->id];
  own->process = member->process;
  own->unchecked = 0;
  compare (sim, member, NULL, true);
}

void sim_check_final_states (struct simulation *sim) {
  for (raft_id id = 1; id <= sim->member_count && !simulation_has_ended (sim);
       id++) {
    struct sim_member *member = sim->members[id];
    if (sim_member_is_up (member)
        && states_of (sim)->members[id].process == member->process) {
      compare (sim, member, NULL, false);
    }
  }
}
