/* SPDX-License-Identifier: MIT
**
** status.c - shows the versions of the machine's code to operators, in the
** status page and through the admin request 'version'.
**
** The request returns the active version's number, hash, log index, code, Lua
** VM and session limits, and a list of earlier versions. More fields say
** what an upgrade may use: 'semantics' is the newest version of the sandbox
** rules that all members support, and 'code_max' is the maximum size of the
** code in bytes. Up to 'library_max' bytes of luaraft's files do not count.
**
** With 'note_file', the member's program (member/upgrade/file/drift.lua) says
** that no version up to the given one had its file. The status shows that until
** the next upgrade. */

#include <string.h>

#include "base/checksum.h"
#include "replica/checks.h"
#include "replica/common/activity.h"
#include "replica/common/status_map.h"
#include "replica/machine/machine.h"
#include "replica/members/members.h"
#include "replica/upgrade/internal.h"

uint64_t replica_upgrade_semantics (const struct replica *replica) {
  uint64_t used = replica_awaits_offer (replica)
                    ? replica_start_choice (replica).semantics
                    : replica_versions (replica)->current.code.semantics;
  uint64_t allowed = replica_features_holder (replica) != RAFT_ID_NONE
                       ? WIRE_SEMANTICS_REQUIRED
                       : replica_common_semantics (replica);
  return allowed > used ? allowed : used;
}

/* ---- answering requests about versions --------------------------------- */

static void begin_version (const struct replica *replica,
                           struct status_map *map,
                           struct wire_earlier_version version) {
  map_init (map, replica->memory);
  map_number (map, "number", version.number);
  map_number (map, "index", version.index);
  map_hash (map, "hash", version.hash);
}

static struct wire_earlier_version in_force (const struct replica *replica) {
  const struct machine_versions *versions = replica_versions (replica);
  return (struct wire_earlier_version){ versions->current.number,
                                        versions->value.index,
                                        versions->current.code.hash };
}

void replica_upgrade_answer (struct replica *replica,
                             const struct upgrade_caller *caller,
                             bool is_changed) {
  struct raft_buffer *out = replica_answer_begin (replica);
  struct status_map map;
  begin_version (replica, &map, in_force (replica));
  map_boolean (&map, "changed", is_changed);
  if (map_end (&map, out) != RAFT_OK) {
    /* There is no memory for the answer, but the upgrade has succeeded. So send
    ** RAFT_EUNKNOWN: any other error would tell the operator that nothing has
    ** changed. */
    replica_upgrade_refuse (replica, caller, RAFT_EUNKNOWN,
                            "the leader has no memory for its answer");
    return;
  }
  replica_upgrade_reply (replica, caller, RAFT_OK,
                         (struct wire_view){ out->data, out->size });
}

static int put_earlier (const struct replica *replica,
                        struct raft_buffer *out) {
  const struct wire_versions *versions = &replica_versions (replica)->value;
  uint32_t count = wire_versions_earlier_count (versions);
  int status = wire_value_array (out, count);
  for (uint32_t i = 0; i < count && status == RAFT_OK; i++) {
    struct status_map map;
    begin_version (replica, &map, wire_versions_earlier (versions, i));
    status = map_end (&map, out);
  }
  return status;
}

static int put_limits (const struct replica *replica, struct raft_buffer *out) {
  struct wire_session_limits limits = replica_version_limits (replica);
  struct status_map map;
  map_init (&map, replica->memory);
#define X(name) map_number (&map, #name, limits.name);
  WIRE_SESSION_LIMITS (X)
#undef X
  return map_end (&map, out);
}

void replica_admin_version (struct replica *replica,
                            const struct replica_caller *caller,
                            struct wire_view params) {
  const struct decoded_version *current = &replica_versions (replica)->current;
  struct status_map map;
  if (params.size != 1) {
    replica_answer_error (replica, caller, RAFT_EMALFORMED,
                          "version: expected []");
    return;
  }
  begin_version (replica, &map, in_force (replica));
  if (current->number != 0) {
    map_add (&map, "code",
             wire_value_string (&map.values, current->value.code.data,
                                current->value.code.size));
    map_text (&map, "vm", current->value.vm);
  }
  map_number (&map, "semantics", replica_upgrade_semantics (replica));
  map_number (&map, "code_max", replica_version_code_max (replica, 0));
  map_number (&map, "library_max",
              replica_version_code_max (replica, RAFT_VERSION_BYTES)
                - replica_version_code_max (replica, 0));
  map_add (&map, "limits", put_limits (replica, &map.values));
  map_add (&map, "earlier", put_earlier (replica, &map.values));
  replica_answer_end (replica, caller,
                      map_end (&map, replica_answer_begin (replica)));
}

/* ---- the status page --------------------------------------------------- */

void replica_upgrade_get_status (const struct replica *replica,
                                 struct replica_status *status) {
  status->machine_version = replica_versions (replica)->current.number;
  status->machine_version_hash = replica_versions (replica)->current.code.hash;
  status->ordered = status->ordered
                    || replica_is_active (replica, ACTIVITY_UPGRADE);
}

raft_id replica_first_successor (const struct replica *replica) {
  if (replica->role != RAFT_LEADER
      || replica_versions (replica)->current.number != 0
      || replica_first_obstacle (replica, NULL) != RAFT_EBUSY) {
    return RAFT_ID_NONE;
  }
  return replica_majority_rival (replica);
}

/* Lists the modules of luaraft whose text a version stores, with their hashes.
** The reader compares them with those that it would put into an upgrade. */
static int put_library (const struct replica *replica, struct wire_view code,
                        struct raft_buffer *out) {
  struct wire_library library = wire_library_of (code), counted = library;
  uint32_t count = 0;
  int status;
  while (wire_library_next (&counted)) {
    count++;
  }
  status = wire_value_array (out, count);
  while (status == RAFT_OK && wire_library_next (&library)) {
    struct wire_view name = library.name, text = library.text;
    struct status_map item;
    map_init (&item, replica->memory);
    map_add (&item, "module",
             wire_value_string (&item.values, name.data, name.size));
    map_hash (&item, "hash", raft_checksum (text.data, text.size, 0));
    status = map_end (&item, out);
  }
  return status;
}

static void map_trouble (const struct replica *replica,
                         struct status_map *map) {
  const struct upgrade_decide *decide = &replica->upgrade->decide;
  const struct decoded_version *current = &replica_versions (replica)->current;
  raft_id stopped = decide->stopped.member;
  struct raft_detail why;
  if (stopped != RAFT_ID_NONE && replica_is_member (replica, stopped)
      && decide->stopped.start == replica_upgrade_start_of (replica, stopped)) {
    MAP_QUOTE (map, upgrade_trouble, decide->stopped_why.text);
  } else if (!replica->options.mixed_vm
             && strcmp (current->value.vm, replica_machine_vm (replica)) != 0) {
    (void)raft_fail (&why, RAFT_OK, "version %llu began under %s, and runs "
                     "under %s here: luaraft upgrade records the change",
                     (unsigned long long)current->number, current->value.vm,
                     replica_machine_vm (replica));
    MAP_QUOTE (map, upgrade_trouble, why.text);
  }
}

void replica_admin_note_file (struct replica *replica,
                              const struct replica_caller *caller,
                              struct wire_view params) {
  struct wire_cursor cursor = { params.data, params.size, 0 };
  uint32_t count;
  if (wire_cursor_array (&cursor, &count) != RAFT_OK || count != 1
      || wire_cursor_whole (&cursor, RAFT_INDEX_MAX,
                            &replica->upgrade->new_file_at) != RAFT_OK) {
    replica_answer_error (replica, caller, RAFT_EMALFORMED,
                          "note_file: expected [version]");
    return;
  }
  replica_answer_number (replica, caller, 0);
}

void replica_upgrade_map (const struct replica *replica,
                          struct status_map *map) {
  const struct machine_versions *versions = replica_versions (replica);
  const struct decoded_version *current = &versions->current;
  struct raft_detail why = { "it is being written" };
  MAP_NUMBER (map, machine_version, current->number);
  if (replica_code (replica)->running.code.is_sandboxed) {
    map_number (map, "upgrade_semantics", replica_upgrade_semantics (replica));
  }
  if (current->number == 0) {
    (void)replica_first_obstacle (replica, &why);
    MAP_TEXT (map, machine_version_pending, why.text);
    if (replica_first_blocks_commands (replica)) {
      MAP_BOOLEAN (map, ticks_blocked, true);
    }
    return;
  }
  if (replica->upgrade->new_file_at == current->number) {
    map_boolean (map, "machine_file_is_new", true);
  }
  map_hash (map, "machine_version_hash", current->code.hash);
  map_number (map, "machine_version_index", versions->value.index);
  map_text (map, "machine_version_vm", current->value.vm);
  map_add (map, "machine_name",
           wire_value_string (&map->values, current->code.name.data,
                              current->code.name.size));
  if (current->code.is_sandboxed) {
    map_number (map, "machine_semantics", current->code.semantics);
    map_add (map, "machine_library",
             put_library (replica, current->value.code, &map->values));
  }
  if (versions->proposed.number != 0) {
    (void)raft_fail (&why, RAFT_OK, "version %llu is proposed in entry %llu",
                     (unsigned long long)versions->proposed.number,
                     (unsigned long long)versions->value.proposed_index);
    map_text (map, "upgrade", why.text);
  }
  map_trouble (replica, map);
}
