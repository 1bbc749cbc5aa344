/* SPDX-License-Identifier: MIT
**
** rebuild.c - brings a spoiled machine back to the applied index.
**
** A query that is cut off, or runs out of memory or stack, may leave the
** machine's state half changed, or "spoiled". So may an interim snapshot that
** halts the machine. Restarting the member would fix that, but would cost its
** connections and its leadership. So the running member "rebuilds" the machine
** alone: it restores the newest snapshot, and applies the later entries again.
** replica/rebuild_policy.c decides when.
**
** Rule: only the machine goes back. The member's applied index, sessions and
**       versions stay, so no client and no other member sees an older state.
** Rule: the log also holds retries that the machine never got. A second session
**       table, from the snapshot, finds them by the rules of apply.c.
** Rule: the rebuild ends with the state and the result hash that a restart
**       would give. If they are wrong, integrity.c acts as after a restart. */

#include "replica/machine/rebuild.h"

#include "replica/common/activity.h"
#include "replica/internal.h"
#include "replica/machine/internal.h"
#include "replica/machine/start.h"
#include "session/admit.h"
#include "session/keys.h"
#include "session/limits.h"
#include "wire/rpc.h"

struct replica_rebuild {
  struct session_meta meta; /* sessions and features before the entry 'next' */
  struct replica_digest digest;
  raft_index first;
  raft_index next;
  bool is_blank; /* the machine has a blank snapshot's state, unchanged */
  struct session_bounds first_bounds;
  void (*opened) (struct replica *replica); /* NULL once entries are applied */
  /* The latest VERSION entry. It points into 'proposal_bytes' or 'meta'. */
  struct machine_entry proposal;
  struct raft_slice proposal_bytes;
  struct wal_load load;
  struct machine_request request;
  /* The batch, which begins at 'next'. A VERSION or SWITCH entry ends it. */
  uint32_t count;
  struct wire_entry last;
  struct raft_slice batch[REPLICA_APPLY_ENTRIES];
  struct replica_plan plans[REPLICA_APPLY_ENTRIES];
  struct machine_entry entries[REPLICA_APPLY_ENTRIES];
  struct machine_result results[REPLICA_APPLY_ENTRIES];
};

static void on_machine (struct machine_request *request);
static void next_batch (struct replica *replica);

static void submit (struct replica *replica, enum machine_operation operation) {
  replica_machine_submit (replica, &replica->machine->rebuild->request,
                          operation, on_machine);
}

static void fail (struct replica *replica, int status, const char *text) {
  struct raft_detail why;
  (void)raft_fail (&why, status, "the machine cannot be rebuilt after a failed "
                   "query or snapshot: %s",
                   text[0] != '\0' ? text : raft_error_text (status));
  replica_stop (replica, status, why.text);
}

/* ---- versions ---------------------------------------------------------- */

static struct machine_version code_of (const struct decoded_version *version) {
  return (struct machine_version){
    version->number > 0 ? version->number : 1, version->code.hash,
    version->value.code.data, version->value.code.size
  };
}

static void set_bounds (struct session_table *table,
                        struct session_bounds bounds) {
  table->bounds = bounds;
  while (session_expire_excess (table) != 0) {
  }
}

/* Acts on the last entry of the batch. Returns whether the machine is busy. */
static bool maybe_upgrade (struct replica *replica) {
  struct replica_rebuild *self = replica->machine->rebuild;
  const struct wire_entry *last = &self->last;
  struct wire_view payload = { last->payload, last->payload_size };
  struct decoded_version version;
  bool is_accepted = last->kind == RAFT_ENTRY_SWITCH
                     && last->index == self->proposal.index + 1
                     && wire_switch_is_yes (payload);
  if (last->kind == RAFT_ENTRY_VERSION) {
    raft_slice_release (&self->proposal_bytes);
    self->proposal_bytes = raft_slice_retain (self->batch[self->count - 1]);
    replica_describe_entry (&self->meta.sessions, last, &self->proposal);
  } else if (is_accepted) {
    payload.data = self->proposal.payload;
    payload.size = self->proposal.payload_size;
  } else {
    return false;
  }
  (void)replica_version_decode (payload, &version); /* it was decoded before */
  if (is_accepted || version.number == 1) {
    set_bounds (&self->meta.sessions,
                replica_machine_bounds (replica, version.value.limits,
                                        &version));
  }
  if (version.number == 1 && self->is_blank) {
    submit (replica, MACHINE_OPEN); /* start.h has the rule */
    return true;
  }
  if (is_accepted) {
    self->request.version = code_of (&version);
    self->request.entries = &self->proposal;
    self->request.entry_count = 1;
    self->request.closes_first = true;
    submit (replica, MACHINE_PREPARE);
  }
  return is_accepted;
}

/* ---- one batch --------------------------------------------------------- */

static int plan_entry (struct replica_rebuild *self, struct raft_slice bytes,
                       struct replica_plan *plan) {
  struct session_table *table = &self->meta.sessions;
  struct wire_entry *entry = &self->last;
  bool is_fresh;
  if (wire_entry_decode (bytes.data, bytes.size, entry) != RAFT_OK
      || !wire_entry_is_intact (entry)) {
    return RAFT_ECORRUPT;
  }
  if (entry->key.size > 0 && session_keys_reserve (table, entry) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  plan->status = session_admit_again (table, &self->meta.agreed, entry,
                                      &plan->record, &is_fresh);
  if (is_fresh || entry->kind == RAFT_ENTRY_COMMAND) {
    self->is_blank = false;
  }
  plan->kind = is_fresh ? PLAN_MACHINE : PLAN_SKIP;
  if (is_fresh) {
    struct machine_entry *given = &self->entries[self->request.entry_count];
    plan->slot = (uint32_t)self->request.entry_count++;
    replica_describe_entry (table, entry, given);
    given->is_tick = entry->kind == RAFT_ENTRY_TICK;
    if (given->is_tick) {
      struct wire_view payload = { entry->payload, entry->payload_size };
      return wire_number_decode (payload, &given->elapsed_us);
    }
  }
  return RAFT_OK;
}

static void apply_batch (struct replica *replica) {
  struct replica_rebuild *self = replica->machine->rebuild;
  struct session_table *table = &self->meta.sessions;
  int status;
  session_keys_sweep (table, table->time);
  status = session_table_reserve (table, self->count, self->count);
  self->request.entries = self->entries;
  self->request.entry_count = 0;
  self->request.signals.woken.size = 0;
  for (uint32_t i = 0; i < self->count && status == RAFT_OK; i++) {
    status = plan_entry (self, self->batch[i], &self->plans[i]);
  }
  if (status == RAFT_OK) {
    submit (replica, MACHINE_APPLY);
  } else {
    fail (replica, status, "");
  }
}

static void keep_results (struct replica_rebuild *self) {
  for (uint32_t i = 0; i < self->count; i++) {
    const struct replica_plan *plan = &self->plans[i];
    if (plan->kind == PLAN_MACHINE) {
      const struct machine_result *result = &self->results[plan->slot];
      const uint8_t *data = self->request.bytes.data + result->offset;
      replica_digest_result (&self->digest, self->next + i, result->status,
                             data,
                             result->status == RAFT_OK ? result->size : 0);
      if (plan->record != NULL) {
        session_keep (&self->meta.sessions, plan->record,
                      result->status, data, result->size);
      }
    } else if (plan->status != RAFT_OK) {
      replica_digest_result (&self->digest, self->next + i, plan->status, NULL,
                             0);
    }
  }
}

static void release_batch (struct replica_rebuild *self) {
  for (uint32_t i = 0; i < self->count; i++) {
    raft_slice_release (&self->batch[i]);
    raft_block_release (self->results[i].separate_block);
    self->results[i].separate_block = NULL;
  }
  self->count = 0;
}

static void end_batch (struct replica *replica) {
  struct replica_rebuild *self = replica->machine->rebuild;
  while (self->last.index % SESSION_TRIM_ENTRIES == 0
         && session_trim (&self->meta.sessions, self->meta.agreed)
              != 0) {
  }
  session_batch_end (&self->meta.sessions);
  (void)session_sweep (&self->meta.sessions);
  self->next += self->count;
  release_batch (self);
  next_batch (replica);
}

static void go_on (struct replica *replica, enum machine_operation finished) {
  if (finished == MACHINE_PREPARE) {
    submit (replica, MACHINE_SWITCH);
  } else if (finished != MACHINE_APPLY) {
    end_batch (replica);
  } else {
    keep_results (replica->machine->rebuild);
    if (!maybe_upgrade (replica)) {
      end_batch (replica);
    }
  }
}

static void on_machine (struct machine_request *request) {
  struct replica *replica = request->owner;
  replica_enter (replica);
  if (request->status != RAFT_OK) {
    fail (replica, request->status, request->message);
  } else if (request->held_index > 0) {
    fail (replica, RAFT_EMACHINE, "its previous version has its own files; "
          "start the member again");
  }
  if (replica->machine->rebuild->opened != NULL) {
    replica->machine->rebuild->opened (replica);
  } else if (replica_is_running (replica)) {
    go_on (replica, request->operation);
  }
  replica_leave (replica);
}

/* ---- reading the log --------------------------------------------------- */

/* Adds an entry to the batch. Returns whether another may follow. */
static bool add_entry (struct replica_rebuild *self, struct raft_slice entry) {
  uint8_t kind = wire_entry_kind (entry.data);
  self->batch[self->count++] = raft_slice_retain (entry);
  return kind != RAFT_ENTRY_VERSION && kind != RAFT_ENTRY_SWITCH;
}

static void on_read (struct wal_load *load) {
  struct replica *replica = load->owner;
  struct replica_rebuild *self = replica->machine->rebuild;
  replica_enter (replica);
  while (self->count < load->loaded
         && add_entry (self, load->entries[self->count])) {
  }
  wal_load_free (load);
  if (load->status != RAFT_OK) {
    fail (replica, load->status, load->detail.text);
  } else if (replica_is_running (replica)) {
    apply_batch (replica);
  }
  replica_leave (replica);
}

static void finish (struct replica *replica) {
  struct replica_machine *machine = replica->machine;
  struct machine_request *returned = &machine->apply.request;
  raft_assert (machine->rebuild->next == machine->applied + 1);
  if (machine->rebuild->digest.hash != machine->digest.hash
      && !machine->digest.is_partial) {
    machine->digest.hash = machine->rebuild->digest.hash;
    replica_warn (replica, "the rebuilt machine gave other results than "
                  "before; luaraft lint and status --long look for the cause");
    replica_integrity_rebuilt (replica, machine->rebuild->first);
  }
  replica_rebuild_free (replica);
  replica_release (replica, ACTIVITY_REBUILD);
  replica_release (replica, ACTIVITY_SPOILED);
  if (machine->apply.is_returned) {
    machine->apply.is_returned = false;
    replica_machine_submit (replica, returned, MACHINE_APPLY, returned->done);
  }
}

/* The newest entries may be in the cache only, and the oldest on disk only. */
static void next_batch (struct replica *replica) {
  struct replica_rebuild *self = replica->machine->rebuild;
  raft_index index = self->next;
  uint64_t bytes = 0, most = replica->options.limits.apply_bytes;
  uint32_t uncached = 0;
  if (index > replica_applied (replica)) {
    finish (replica);
    return;
  }
  do {
    struct raft_slice entry = replica_log_cached (replica, index);
    if (entry.data == NULL) {
      uncached++;
    } else if (uncached > 0 || !add_entry (self, entry)) {
      break;
    }
    bytes += entry.size;
  } while (index++ % SESSION_TRIM_ENTRIES != 0
           && index <= replica_applied (replica) && bytes < most);
  if (self->count > 0) {
    apply_batch (replica);
    return;
  }
  self->load = (struct wal_load){ .first = self->next, .count = uncached,
                                  .max_bytes = most, .done = on_read,
                                  .owner = replica };
  replica_log_read (replica, &self->load);
}

/* ---- beginning and ending ---------------------------------------------- */

void replica_machine_spoil (struct replica *replica) {
  replica_claim (replica, ACTIVITY_SPOILED);
}

bool replica_rebuild_begin (struct replica *replica) {
  struct replica_machine *machine = replica->machine;
  struct replica_rebuild *self;
  if (!replica_may (replica, ACTIVITY_REBUILD)
      || (machine->apply.batch_end != 0 && !machine->apply.is_returned)) {
    return false;
  }
  self = machine->rebuild = raft_allocate_zeroed (replica->memory,
                                                  sizeof *self);
  if (self == NULL) {
    replica_retry (replica);
    return false;
  }
  raft_buffer_init (&self->request.bytes, &raft_memory_plain);
  raft_buffer_init (&self->request.signals.woken, &raft_memory_plain);
  self->request.results = self->results;
  self->request.asks_offer = replica_awaits_offer (replica);
  replica_digest_init (&self->digest, 1);
  replica_claim (replica, ACTIVITY_REBUILD);
  return true;
}

/* The member's file may have changed since the start, so it is not read. */
void replica_rebuild_open (struct replica *replica, struct raft_slice stored,
                           void (*done) (struct replica *replica)) {
  struct replica_machine *machine = replica->machine;
  struct replica_rebuild *self = machine->rebuild;
  struct wire_session_limits limits = replica_version_limits (replica);
  struct machine_versions then, first;
  int status;
  if (replica_versions_decode (stored, &then) != RAFT_OK) {
    fail (replica, RAFT_EUNSUPPORTED, "the snapshot has a version of the "
          "machine that this build cannot read");
    done (replica);
    return;
  }
  status = replica_versions_decode (
    stored.size > 0 ? stored : machine->oldest_versions, &first);
  raft_assert (status == RAFT_OK); /* this member has encoded the oldest */
  self->request.version = code_of (&machine->code.running);
  if (first.current.number != 0) {
    self->request.version = code_of (&first.current);
    limits = first.current.value.limits;
  }
  self->first_bounds = replica_machine_bounds (replica, limits, &then.current);
  if (then.proposed.number != 0) {
    self->proposal = (struct machine_entry){
      .index = then.value.proposed_index, .time = then.value.proposed_time,
      .random = then.value.proposed_random, .payload = then.value.proposed.data,
      .payload_size = then.value.proposed.size
    };
  }
  self->opened = done;
  submit (replica, MACHINE_OPEN);
}

void replica_rebuild_from (struct replica *replica, raft_index index,
                           struct session_meta *meta) {
  struct replica_rebuild *self = replica->machine->rebuild;
  if (meta != NULL) {
    self->meta = *meta;
    self->digest.hash = meta->hash;
    self->is_blank = session_meta_is_blank (meta);
    session_meta_init (meta);
    set_bounds (&self->meta.sessions, self->first_bounds);
  } else {
    session_table_init (&self->meta.sessions, replica->memory,
                        &self->first_bounds);
  }
  self->opened = NULL;
  self->first = self->next = index + 1;
  next_batch (replica);
}

void replica_rebuild_free (struct replica *replica) {
  struct replica_rebuild *self = replica->machine->rebuild;
  if (self != NULL) {
    release_batch (self);
    session_meta_free (&self->meta);
    raft_slice_release (&self->proposal_bytes);
    raft_buffer_free (&self->request.bytes);
    raft_buffer_free (&self->request.signals.woken);
    raft_release (replica->memory, self, sizeof *self);
    replica->machine->rebuild = NULL;
  }
}

bool replica_rebuild_forgo (struct replica *replica) {
  struct replica_apply *apply = &replica->machine->apply;
  if (apply->is_returned) {
    apply->is_returned = false;
    apply->batch_end = 0;
    session_batch_end (&replica->machine->sessions);
    replica_release (replica, ACTIVITY_APPLY);
  }
  return !replica_has_applied (replica) && replica_apply_skip (replica);
}
