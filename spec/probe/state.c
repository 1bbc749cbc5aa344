/* SPDX-License-Identifier: MIT
**
** state.c - access to every field of the engine, for specs.
**
** Specs use this file to check that raft_hash covers the engine's whole state.
** The tables below list all fields of struct raft and of the structs that it
** points to. Changing a field must change raft_hash, unless its table gives it
** the kind OTHER. state_gaps finds a field of struct raft that is not
** listed. */

#include "bindings/compat.h"

#include <stddef.h>
#include <string.h>

#include "bindings/engine/engine.h"
#include "raft/state.h"

void raft_probe_state (lua_State *L);

enum kind {
  NUMBER, /* a number, boolean or enumerator: its lowest bit is flipped */
  COUNT,  /* length of a list: decreased by one */
  SET,    /* a set of ids: each id and their count are changed */
  OTHER   /* a field that state_shake does not change */
};

struct field {
  const char *name;
  size_t at;
  size_t size;
  enum kind kind;
};

#define ROW(type, field, kind) \
  { #field, offsetof (struct type, field), \
    sizeof ((struct type *)0)->field, kind }
#define COUNT_OF(rows) (sizeof (rows) / sizeof (rows)[0])

#define RAFT(field, kind) ROW (raft, field, kind)
#define CONFIGURATION(name)                                           \
  RAFT (name.voters, SET), RAFT (name.outgoing, SET),                 \
    RAFT (name.learners, SET), RAFT (name.lease_us, NUMBER),          \
    RAFT (name.drift_ppm, NUMBER),                                   \
    RAFT (name.priorities, OTHER), RAFT (name.priority_count, NUMBER)

static const struct field engine_fields[] = {
  RAFT (memory, OTHER), RAFT (options, OTHER),
  /* now, wall and random are inputs of the event being processed. */
  RAFT (now, NUMBER), RAFT (wall, OTHER), RAFT (random, OTHER),
  RAFT (term, NUMBER), RAFT (vote, NUMBER), RAFT (durable_term, NUMBER),
  RAFT (durable_vote, NUMBER), RAFT (hard_ticket, NUMBER),
  RAFT (hard_ticket_done, NUMBER),
  RAFT (log.memory, OTHER), RAFT (log.runs, OTHER),
  RAFT (log.run_count, COUNT), RAFT (log.run_capacity, OTHER),
  RAFT (log.cache, OTHER), RAFT (log.cache_capacity, OTHER),
  RAFT (log.base, NUMBER), RAFT (log.base_term, NUMBER),
  RAFT (log.first_cached, NUMBER), RAFT (log.last, COUNT),
  /* cached_bytes is derived from other fields. */
  RAFT (log.stable, NUMBER), RAFT (log.cached_bytes, OTHER),
  RAFT (log.writes, OTHER), RAFT (log.write_count, COUNT),
  RAFT (log.write_capacity, OTHER), RAFT (log.ticket, NUMBER),
  RAFT (log.ticket_done, NUMBER),
  CONFIGURATION (membership.latest),
  RAFT (membership.latest_index, NUMBER),
  CONFIGURATION (membership.previous),
  RAFT (membership.previous_index, NUMBER),
  /* These two fields are used only within one step. */
  RAFT (written_from, OTHER), RAFT (hard_changed, OTHER),
  RAFT (role, NUMBER), RAFT (leader, NUMBER), RAFT (term_leader, NUMBER),
  RAFT (stuck_since, NUMBER), RAFT (stuck_at, NUMBER), RAFT (aside_at, NUMBER),
  RAFT (last_leader_contact, NUMBER),
  RAFT (leader_has_ended, NUMBER), RAFT (no_vote_until, NUMBER),
  RAFT (read_context, NUMBER), RAFT (read_requested, NUMBER),
  RAFT (read_sent, NUMBER), RAFT (fresh, NUMBER), RAFT (fresh_index, NUMBER),
  RAFT (lease_is_over, NUMBER),
  RAFT (round_began, OTHER), /* hashed for leaders only */
  RAFT (election_deadline, NUMBER), RAFT (commit, NUMBER),
  RAFT (applied, NUMBER), RAFT (applying, NUMBER),
  RAFT (apply_ticket, NUMBER), RAFT (unapplied_bytes, NUMBER),
  RAFT (evicted_bytes, NUMBER),
  RAFT (time_floor_at, NUMBER), RAFT (term_began, NUMBER),
  RAFT (has_stood_back, NUMBER), RAFT (took_over, NUMBER),
  RAFT (failed_elections, NUMBER), RAFT (takeovers, NUMBER),
  RAFT (gave_way_in, NUMBER),
  RAFT (timing, NUMBER),
  RAFT (slowness, OTHER), /* hashed only with detects_slowness */
  RAFT (idle.is_idle, NUMBER), RAFT (idle.ended, NUMBER),
  RAFT (idle.is_pausing, NUMBER), RAFT (idle.worked, NUMBER),
  RAFT (idle.first_round, NUMBER), RAFT (idle.last_round, NUMBER),
  RAFT (load_ticket, NUMBER), RAFT (time_floor, NUMBER),
  RAFT (snapshot_index, NUMBER), RAFT (awaits_snapshot, NUMBER),
  RAFT (is_installing, NUMBER),
  RAFT (installing.index, NUMBER), RAFT (installing.term, NUMBER),
  RAFT (installing.time, NUMBER), CONFIGURATION (installing.configuration),
  RAFT (installing.configuration_index, NUMBER),
  RAFT (disk_full, NUMBER), RAFT (stalled, NUMBER), RAFT (verified, NUMBER),
  RAFT (answered, NUMBER), RAFT (round_seen, NUMBER), RAFT (granted, SET),
  RAFT (refused, SET), RAFT (campaign_ticket, NUMBER),
  RAFT (progress, OTHER), RAFT (progress_count, COUNT),
  RAFT (progress_capacity, OTHER), RAFT (term_start, NUMBER),
  RAFT (round, NUMBER), RAFT (heartbeat_deadline, NUMBER),
  RAFT (quorum_deadline, NUMBER), RAFT (transferee, NUMBER),
  RAFT (transfer_began, NUMBER), RAFT (optional_transfers, NUMBER),
  RAFT (transfer_deadline, NUMBER), RAFT (has_reported_staying, NUMBER),
  RAFT (problem_since, NUMBER), RAFT (reads, OTHER),
  RAFT (read_count, COUNT), RAFT (read_capacity, OTHER),
  RAFT (outbox.effects, OTHER), RAFT (outbox.effect_count, OTHER),
  RAFT (outbox.effect_capacity, OTHER), RAFT (outbox.withheld, OTHER),
  RAFT (outbox.withheld_count, COUNT), RAFT (outbox.steps, OTHER),
};

static const struct field run_fields[] = {
  ROW (raft_term_run, first, NUMBER), ROW (raft_term_run, term, NUMBER),
};

static const struct field entry_fields[] = {
  ROW (raft_entry, checksum, NUMBER), ROW (raft_entry, size, NUMBER),
  ROW (raft_entry, kind, NUMBER),
};

static const struct field write_fields[] = {
  ROW (raft_log_write, ticket, NUMBER), ROW (raft_log_write, last, NUMBER),
  ROW (raft_log_write, term, NUMBER), ROW (raft_log_write, vote, NUMBER),
};

static const struct field progress_fields[] = {
  ROW (raft_progress, id, NUMBER), ROW (raft_progress, match, NUMBER),
  ROW (raft_progress, next, NUMBER), ROW (raft_progress, mode, NUMBER),
  ROW (raft_progress, waits, NUMBER), ROW (raft_progress, stalled, NUMBER),
  ROW (raft_progress, disk_full, NUMBER),
  ROW (raft_progress, heard, NUMBER), ROW (raft_progress, round, NUMBER),
  ROW (raft_progress, lease_us, NUMBER),
  ROW (raft_progress, lease_round, NUMBER),
  ROW (raft_progress, leased, NUMBER),
  ROW (raft_progress, healthy_since, NUMBER),
  ROW (raft_progress, paused_until, NUMBER),
  ROW (raft_progress, muted_until, NUMBER),
  ROW (raft_progress, load_ticket, NUMBER),
  ROW (raft_progress, load_is_outdated, NUMBER),
  ROW (raft_progress, window_count, COUNT),
  ROW (raft_progress, window_bytes, OTHER), /* derived from other fields */
};

static const struct field sent_fields[] = {
  ROW (raft_sent, last, NUMBER), ROW (raft_sent, bytes, NUMBER),
};

static const struct field read_fields[] = {
  ROW (raft_read, id, NUMBER), ROW (raft_read, round, NUMBER),
  ROW (raft_read, index, NUMBER), ROW (raft_read, origin, NUMBER),
  ROW (raft_read, since, NUMBER),
};

static const struct field withheld_fields[] = {
  ROW (raft_withheld, ticket, NUMBER), ROW (raft_withheld, is_vote, NUMBER),
  ROW (raft_withheld, message.kind, NUMBER),
  ROW (raft_withheld, message.to, NUMBER),
  ROW (raft_withheld, message.term, NUMBER),
};

#define WITHHELD(field) ROW (raft_withheld, message.as.field, NUMBER)

static const struct field vote_fields[] = {
  WITHHELD (vote.last_index), WITHHELD (vote.last_term),
  WITHHELD (vote.transfer),
};

static const struct field vote_result_fields[] = {
  WITHHELD (vote_result.granted),
};

static const struct field append_result_fields[] = {
  WITHHELD (append_result.rejected), WITHHELD (append_result.stalled),
  WITHHELD (append_result.disk_full),
  WITHHELD (append_result.match_index),
  WITHHELD (append_result.rejected_index),
  WITHHELD (append_result.hint_index), WITHHELD (append_result.hint_term),
  WITHHELD (append_result.round),
};

/* ---- changing a field -------------------------------------------------- */

struct mutation {
  lua_State *L;
  struct raft *raft;
  uint64_t before;
  const char *missed; /* the first field that does not change the hash */
};

/* Checks that changing a field has changed raft_hash. The field's full name is
** the prefix 'list' followed by 'name'. If the hash has changed, adds the full
** name as a key to the Lua table at stack index 2. Otherwise stores the full
** name in mutation->missed. */
static void check_change (struct mutation *mutation, const char *list,
                          const char *name) {
  if (raft_hash (mutation->raft) == mutation->before) {
    lua_pushfstring (mutation->L, "%s%s", list, name);
    /* The string stays on the Lua stack, which keeps this pointer valid. */
    mutation->missed = lua_tostring (mutation->L, -1);
    return;
  }
  lua_pushfstring (mutation->L, "%s%s", list, name);
  lua_pushboolean (mutation->L, 1);
  lua_rawset (mutation->L, 2);
}

static void change_byte (struct mutation *mutation, unsigned char *byte,
                         const char *list, const char *name) {
  *byte ^= 1;
  check_change (mutation, list, name);
  *byte ^= 1;
}

static void change_count (struct mutation *mutation, unsigned char *bytes,
                          const struct field *field, const char *list) {
  uint64_t wide = 0;
  uint64_t less;
  memcpy (&wide, bytes, field->size);
  if (wide == 0) {
    return;
  }
  less = wide - 1;
  memcpy (bytes, &less, field->size);
  check_change (mutation, list, field->name);
  memcpy (bytes, &wide, field->size);
}

static void change_set (struct mutation *mutation, struct raft_id_set *set,
                        const char *name) {
  for (uint32_t i = 0; i < set->count; i++) {
    change_byte (mutation, (unsigned char *)&set->ids[i], "", name);
  }
  if (set->count > 0) {
    set->count--;
    check_change (mutation, "count of ", name);
    set->count++;
  }
}

static void change_fields (struct mutation *mutation, const char *list,
                           void *base,
                           const struct field *fields, size_t count) {
  for (size_t i = 0; i < count && mutation->missed == NULL; i++) {
    unsigned char *bytes = (unsigned char *)base + fields[i].at;
    switch (fields[i].kind) {
      case NUMBER: change_byte (mutation, bytes, list, fields[i].name); break;
      case COUNT: change_count (mutation, bytes, &fields[i], list); break;
      case SET: change_set (mutation, (void *)bytes, fields[i].name); break;
      case OTHER: break;
    }
  }
}

#define CHANGE_FIELDS(list, base, fields) \
  change_fields (mutation, list, base, fields, COUNT_OF (fields))

static void change_log (struct mutation *mutation, struct raft_log *log) {
  for (size_t i = 0; i < log->run_count; i++) {
    CHANGE_FIELDS ("run.", &log->runs[i], run_fields);
  }
  for (raft_index i = log->first_cached; i <= log->last; i++) {
    CHANGE_FIELDS ("entry.", &log->cache[i & (log->cache_capacity - 1)],
                   entry_fields);
  }
  for (size_t i = 0; i < log->write_count; i++) {
    CHANGE_FIELDS ("write.", &log->writes[i], write_fields);
  }
}

static void change_progress (struct mutation *mutation,
                             struct raft_progress *progress) {
  CHANGE_FIELDS ("progress.", progress, progress_fields);
  for (uint32_t i = 0; i < progress->window_count; i++) {
    uint32_t slot = progress->window_start + i;
    slot = slot < RAFT_WINDOW_MAX ? slot : slot - RAFT_WINDOW_MAX;
    CHANGE_FIELDS (slot == i ? "window." : "moved window.",
                   &progress->window[slot],
                   sent_fields);
  }
}

static void change_withheld (struct mutation *mutation,
                             struct raft_withheld *withheld) {
  enum raft_message_kind kind = withheld->message.kind;
  CHANGE_FIELDS ("", withheld, withheld_fields);
  if (kind == RAFT_MESSAGE_VOTE) {
    CHANGE_FIELDS ("", withheld, vote_fields);
  } else if (kind == RAFT_MESSAGE_APPEND_RESULT) {
    CHANGE_FIELDS ("", withheld, append_result_fields);
  } else {
    CHANGE_FIELDS ("", withheld, vote_result_fields);
  }
}

/* state_shake (engine, tried): changes each field in turn. Returns the name of
** a field whose change leaves raft_hash the same, or nil. The names of the
** fields that did affect the hash become keys of 'tried'. */
static int state_shake (lua_State *L) {
  struct raft *raft = binding_engine_check (L);
  struct mutation held = { L, raft, raft_hash (raft), NULL };
  struct mutation *mutation = &held;
  luaL_checktype (L, 2, LUA_TTABLE);
  lua_settop (L, 2);
  CHANGE_FIELDS ("", raft, engine_fields);
  change_log (mutation, &raft->log);
  for (uint32_t i = 0; i < raft->progress_count; i++) {
    change_progress (mutation, &raft->progress[i]);
  }
  for (size_t i = 0; i < raft->read_count; i++) {
    CHANGE_FIELDS ("read.", &raft->reads[i], read_fields);
  }
  for (size_t i = 0; i < raft->outbox.withheld_count; i++) {
    change_withheld (mutation, &raft->outbox.withheld[i]);
  }
  lua_pushstring (L, mutation->missed);
  return 1;
}

/* ---- the table --------------------------------------------------------- */

/* state_gaps () returns the offset of a range of 8 or more bytes in struct raft
** that engine_fields does not cover, or nil. Shorter gaps may be padding. */
static int state_gaps (lua_State *L) {
  unsigned char seen[sizeof (struct raft)];
  size_t gap = 0;
  memset (seen, 0, sizeof seen);
  for (size_t i = 0; i < COUNT_OF (engine_fields); i++) {
    memset (seen + engine_fields[i].at, 1, engine_fields[i].size);
  }
  for (size_t i = 0; i < sizeof seen; i++) {
    gap = seen[i] ? 0 : gap + 1;
    if (gap >= 8) {
      lua_pushinteger (L, (lua_Integer)(i + 1 - gap));
      return 1;
    }
  }
  lua_pushnil (L);
  return 1;
}

/* state_names () returns the names of the engine fields that must affect
** raft_hash. */
static int state_names (lua_State *L) {
  int count = 0;
  lua_newtable (L);
  for (size_t i = 0; i < COUNT_OF (engine_fields); i++) {
    if (engine_fields[i].kind != OTHER) {
      lua_pushstring (L, engine_fields[i].name);
      count++;
      lua_rawseti (L, -2, count);
    }
  }
  return 1;
}

static const struct field *field_of (const char *name,
                                     const struct field *fields,
                                     size_t count) {
  for (size_t i = 0; i < count; i++) {
    if (strcmp (fields[i].name, name) == 0) {
      return &fields[i];
    }
  }
  return NULL;
}

/* state_set (engine, name, number): sets a field and returns its old value. A
** name such as "progress.match" refers to raft->progress[0]. */
static int state_set (lua_State *L) {
  struct raft *raft = binding_engine_check (L);
  const char *name = luaL_checkstring (L, 2);
  uint64_t number = (uint64_t)luaL_checknumber (L, 3);
  unsigned char *base = (unsigned char *)raft;
  const struct field *field
    = field_of (name, engine_fields, COUNT_OF (engine_fields));
  uint64_t was = 0;
  if (field == NULL && strncmp (name, "progress.", 9) == 0) {
    base = (unsigned char *)raft->progress;
    field = field_of (name + 9, progress_fields, COUNT_OF (progress_fields));
  }
  luaL_argcheck (L, field != NULL && field->size <= sizeof was, 2,
                 "expected a number of an engine");
  memcpy (&was, base + field->at, field->size);
  memcpy (base + field->at, &number, field->size);
  lua_pushnumber (L, (lua_Number)was);
  return 1;
}

/* state_new_fails (nth) creates and copies an engine while the nth allocation
** fails. Returns whether raft_new or raft_copy failed, and the number of leaked
** bytes. */
static int state_new_fails (lua_State *L) {
  struct raft_arena arena;
  struct raft_options options;
  struct raft_term_run run = { 1, 1 };
  struct raft_recovered recovered = { .term = 1, .runs = &run,
                                      .run_count = 1, .last_index = 1,
                                      .configuration_index = 1 };
  struct raft *raft;
  int status;
  raft_options_default (&options);
  options.id = 1;
  raft_id_set_add (&recovered.configuration.voters, 1);
  raft_id_set_add (&recovered.configuration.voters, 2);
  raft_arena_init (&arena);
  arena.fail_at = (uint64_t)luaL_checknumber (L, 1);
  arena.fail_count = 1;
  status = raft_new (&raft, &arena.memory, &options, &recovered, 0, 7);
  if (status == RAFT_OK) {
    struct raft *copy;
    status = raft_copy (raft, &arena.memory, &copy);
    if (status == RAFT_OK) {
      raft_free (copy);
    }
    raft_free (raft);
  }
  lua_pushboolean (L, status == RAFT_ENOMEM);
  lua_pushnumber (L, (lua_Number)arena.bytes);
  raft_arena_clear (&arena);
  return 2;
}

static const luaL_Reg functions[] = {
  { "state_new_fails", state_new_fails },
  { "state_shake", state_shake },
  { "state_gaps", state_gaps },
  { "state_names", state_names },
  { "state_set", state_set },
  { NULL, NULL }
};

void raft_probe_state (lua_State *L) {
  luaL_setfuncs (L, functions, 0);
}
