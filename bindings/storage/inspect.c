/* SPDX-License-Identifier: MIT
**
** inspect.c - the userdata raft.survey: reads a member's directory.
**
** core.survey (path) opens the directory. The method names () lists its files,
** and fails if the directory is the output of a recovery or restore that did
** not finish. holder () returns the id of the process that has locked the
** directory, or nil.
**
** To verify the log, call begin () with the number of the first segment and the
** last index that a snapshot covers. Then call segment (number, is_last) for
** each segment, and finally finish (). segment () returns a summary of the
** file, with the fields 'message' and 'code' if the file is damaged.
** finish (true) also checks that the log has lost no applied entries.
** Afterwards, contents () returns the log's term, vote and range of indexes.
**
** batch (offset) returns the batch of records at that byte offset in the
** segment that was read last, or nil. look (number) loads a segment that
** segment () has already verified, so that batch () can read from it.
**
** snapshot (index, with_blocks, with_contents) describes a snapshot file. With
** 'with_blocks' it verifies the file's data as well as its head. With
** 'with_contents' as well, the result includes that data.
**
** A survey takes no lock and changes nothing, so a member may be running in the
** directory. The log can then change while it is being read, which may look
** like damage. The Lua module raft.inspect therefore reads the log again before
** reporting damage. */

#include "bindings/storage/inspect.h"

#include <string.h>

#include "base/panic.h"
#include "bindings/value/field.h"
#include "bindings/value/value.h"
#include "uv/disk/disk.h"
#include "uv/results_file.h"
#include "wal/recovery/survey.h"
#include "wal/snapshot/format.h"
#include "wal/walk.h"
#include "wire/entry.h"

#define SURVEY "raft.survey"

struct inspection {
  struct port_fs port;        /* must be the first field */
  struct real_disk disk;
  struct fs_request *request; /* submitted, but not performed yet */
  struct wal_survey survey;
  /* Read before the log, which a running member may extend meanwhile. */
  struct replica_results results;
  struct raft_buffer bytes;   /* contents of the segment read last */
  struct wal_bytes view;
  uint64_t number;            /* number of the segment read last */
  struct wal_snapshot_reader reader;
  int status;                 /* status of the last read by 'reader' */
  struct raft_buffer *contents; /* receives the snapshot's blocks, or NULL */
  bool is_open;
};

static struct inspection *check (lua_State *L) {
  struct inspection *box = luaL_checkudata (L, 1, SURVEY);
  luaL_argcheck (L, box->is_open, 1, "expected an open survey");
  return box;
}

/* ---- making and closing ------------------------------------------------ */

static void submit (struct port_fs *port, struct fs_request *request) {
  ((struct inspection *)(void *)port)->request = request;
}

static void perform_all (struct inspection *box) {
  while (box->request != NULL) {
    struct fs_request *request = box->request;
    box->request = NULL;
    real_disk_perform (&box->disk, request);
    request->done (request);
  }
}

static int inspect_close (lua_State *L) {
  struct inspection *box = luaL_checkudata (L, 1, SURVEY);
  if (box->is_open) {
    box->is_open = false;
    wal_survey_free (&box->survey);
    wal_snapshot_reader_free (&box->reader);
    raft_buffer_free (&box->bytes);
    real_disk_free (&box->disk);
  }
  return 0;
}

static int inspect_new (lua_State *L) {
  const char *path = luaL_checkstring (L, 1);
  struct inspection *box = lua_newuserdata (L, sizeof *box);
  memset (box, 0, sizeof *box);
  luaL_getmetatable (L, SURVEY);
  lua_setmetatable (L, -2);
  if (real_disk_init (&box->disk, path) != RAFT_OK) {
    return binding_push_failure (L, RAFT_ENOMEM, NULL);
  }
  real_results_file_read (path, &box->results);
  box->port.submit = submit;
  box->disk.is_read_only = true;
  raft_buffer_init (&box->bytes, &raft_memory_plain);
  raft_buffer_init (&box->reader.bytes, &raft_memory_plain);
  wal_survey_init (&box->survey, &raft_memory_plain);
  wal_survey_begin (&box->survey, 1, 0);
  box->is_open = true;
  return 1;
}

/* ---- the directory ----------------------------------------------------- */

static int perform (struct inspection *box, struct fs_request *request,
                    enum fs_operation operation) {
  request->operation = operation;
  real_disk_perform (&box->disk, request);
  return request->status;
}

static int inspect_names (lua_State *L) {
  struct inspection *box = check (L);
  struct raft_buffer *list = binding_buffer_push (L);
  struct fs_request request;
  const char *name, *end;
  int count = 0;
  memset (&request, 0, sizeof request);
  request.bytes = list;
  if (perform (box, &request, FS_LIST) != RAFT_OK) {
    return binding_push_failure (L, request.status, NULL);
  }
  lua_newtable (L);
  name = (const char *)list->data;
  end = name + list->size;
  for (; name < end; name += strlen (name) + 1) {
    if (strcmp (name, WAL_NAME_UNFINISHED) == 0) {
      struct raft_detail why;
      return binding_push_failure (
        L, raft_fail (&why, RAFT_ENOT_INITIALISED, WAL_UNFINISHED), &why);
    }
    lua_pushstring (L, name);
    lua_rawseti (L, -2, ++count);
  }
  return 1;
}

static int inspect_holder (lua_State *L) {
  uint64_t holder = real_disk_holder (&check (L)->disk);
  if (holder == 0) {
    lua_pushnil (L);
  } else {
    lua_pushnumber (L, (lua_Number)holder);
  }
  return 1;
}

/* ---- segments ---------------------------------------------------------- */

static int inspect_begin (lua_State *L) {
  struct inspection *box = check (L);
  wal_survey_begin (&box->survey, (uint64_t)luaL_checknumber (L, 2),
                    (raft_index)luaL_checknumber (L, 3));
  box->survey.contents.keeps_runs = true;
  return 0;
}

static int read_whole (struct inspection *box, const char *name) {
  struct fs_request request;
  int status;
  memset (&request, 0, sizeof request);
  box->bytes.size = 0;
  request.name = name;
  status = perform (box, &request, FS_OPEN);
  if (status == RAFT_OK) {
    request.bytes = &box->bytes;
    status = perform (box, &request, FS_READ);
    (void)perform (box, &request, FS_CLOSE);
  }
  if (status != RAFT_OK) {
    (void)raft_fail (&box->survey.detail, status, "%s: %s", name,
                     raft_error_text (status));
  }
  return status;
}

/* Verifies the log segment in box->view. A failed assertion is caught and
** returned as RAFT_EPANIC. */
static int check_segment (struct inspection *box, bool is_last,
                          struct wal_segment_summary *stretch) {
  struct raft_guard guard;
  int status;
  memset (stretch, 0, sizeof *stretch);
  raft_guard_enter (&guard);
  if (setjmp (guard.jump) == 0) {
    status = wal_survey_segment (&box->survey, box->number, is_last,
                                 &box->view, stretch);
  } else {
    status = raft_fail (&box->survey.detail, RAFT_EPANIC, "assert: %s",
                        guard.what);
  }
  raft_guard_leave (&guard);
  return status;
}

static void set_stretch (lua_State *L,
                         const struct wal_segment_summary *stretch) {
  field_set_number (L, "end", stretch->end);
  field_set_number (L, "batches", stretch->batches);
  field_set_number (L, "entries", stretch->entries);
  field_set_number (L, "format", stretch->compact_entries > 0 ? 2 : 1);
  field_set_number (L, "payload_bytes", stretch->payload_bytes);
  field_set_number (L, "torn", stretch->torn);
  if (stretch->batches > 0) {
    field_set_number (L, "first_batch", stretch->first_batch);
    field_set_number (L, "last_batch", stretch->last_batch);
  }
  if (stretch->entries > 0) {
    field_set_number (L, "first", stretch->first_index);
    field_set_number (L, "last", stretch->last_index);
    field_set_number (L, "first_term", stretch->first_term);
    field_set_number (L, "last_term", stretch->last_term);
  }
  if (stretch->broken != 0) {
    field_set_number (L, "broken", stretch->broken);
    field_set_number (L, "broken_at", stretch->broken_at);
  }
}

static void set_failure (lua_State *L, int status, const char *text) {
  field_set_string (L, "message", text[0] != '\0' ? text
                                                  : raft_error_text (status));
  field_set_string (L, "code", raft_error_name (status));
}

static int inspect_segment (lua_State *L) {
  struct inspection *box = check (L);
  struct wal_segment_summary stretch;
  char name[WAL_NAME_BYTES];
  int status;
  box->number = (uint64_t)luaL_checknumber (L, 2);
  wal_segment_name (box->number, name);
  memset (&stretch, 0, sizeof stretch);
  status = read_whole (box, name);
  box->view.data = box->bytes.data;
  box->view.size = box->bytes.size;
  if (status == RAFT_OK) {
    status = check_segment (box, lua_toboolean (L, 3), &stretch);
  }
  lua_newtable (L);
  field_set_string (L, "name", name);
  field_set_number (L, "number", box->number);
  field_set_number (L, "size", box->bytes.size);
  set_stretch (L, &stretch);
  if (status != RAFT_OK) {
    set_failure (L, status, box->survey.detail.text);
  }
  return 1;
}

/* Implements survey:look, which loads a log segment so that survey:batch can
** list its records. The segment is not verified, because survey:segment has
** already done that. */
static int inspect_reread (lua_State *L) {
  struct inspection *box = check (L);
  struct wal_segment_head head;
  char name[WAL_NAME_BYTES];
  int status;
  box->number = (uint64_t)luaL_checknumber (L, 2);
  wal_segment_name (box->number, name);
  status = read_whole (box, name);
  box->view.data = box->bytes.data;
  box->view.size = box->bytes.size;
  if (status == RAFT_OK) {
    status = wal_segment_head_decode (box->view.data, box->view.size, name,
                                      &head, &box->survey.detail);
  }
  if (status != RAFT_OK) {
    return binding_push_failure (L, status, &box->survey.detail);
  }
  box->view.salt = head.salt;
  lua_pushboolean (L, 1);
  return 1;
}

static int inspect_finish (lua_State *L) {
  struct inspection *box = check (L);
  struct wal_applied applied = replica_results_applied (&box->results);
  int status = wal_survey_end (&box->survey);
  if (status == RAFT_OK && lua_toboolean (L, 2)) {
    status = wal_applied_check_replay (&applied, &box->survey.replay);
  }
  if (status != RAFT_OK) {
    return binding_push_failure (L, status, &box->survey.detail);
  }
  lua_pushboolean (L, 1);
  return 1;
}

static void set_identity (lua_State *L, const struct wal_identity *identity) {
  field_set_number (L, "member", identity->member);
  field_push_hex (L, identity->cluster);
  lua_setfield (L, -2, "cluster");
  field_push_hex (L, identity->incarnation);
  lua_setfield (L, -2, "incarnation");
}

static int inspect_contents (lua_State *L) {
  struct inspection *box = check (L);
  const struct wal_contents *contents = &box->survey.contents;
  const struct wal_configuration *latest
    = wal_contents_configuration (contents);
  lua_newtable (L);
  set_identity (L, &box->survey.replay.identity);
  field_set_number (L, "term", contents->term);
  field_set_number (L, "vote", contents->vote);
  field_set_number (L, "base", contents->base_index);
  field_set_number (L, "last", contents->last_index);
  field_set_number (L, "last_time", contents->last_time);
  lua_newtable (L);
  for (size_t i = 0; i < contents->peer_count; i++) {
    lua_newtable (L);
    field_set_number (L, "member", contents->peers[i].member);
    field_push_hex (L, contents->peers[i].incarnation);
    lua_setfield (L, -2, "incarnation");
    lua_rawseti (L, -2, (int)i + 1);
  }
  lua_setfield (L, -2, "peers");
  if (latest != NULL && latest->entry.size > WIRE_ENTRY_HEAD) {
    field_set_number (L, "configuration_index", latest->index);
    lua_pushlstring (L, (const char *)latest->entry.data + WIRE_ENTRY_HEAD,
                     latest->entry.size - WIRE_ENTRY_HEAD);
    lua_setfield (L, -2, "configuration");
  }
  return 1;
}

/* ---- batches ----------------------------------------------------------- */

static const char *const RECORD_WORDS[]
  = { "checkpoint", "peer", "configuration_copy", "truncate", "entry",
      "reset", "retired" };
static const struct field_words record_words = { RECORD_WORDS, 7, 1 };
static const char *const OPTIONAL_WORDS[]
  = { "members", "start", "peer_start", "peer_batch" };
static const struct field_words optional_words
  = { OPTIONAL_WORDS, 4, WAL_MEMBERS };
static const char *const ENTRY_WORDS[]
  = { "noop", "configuration", "command", "session_open", "session_close",
      "agreed", "version", "switch", "tick", "forget" };
static const struct field_words entry_words = { ENTRY_WORDS, 10, 1 };

static void set_text (lua_State *L, const char *name, struct wire_view text) {
  if (text.size > 0) {
    lua_pushlstring (L, (const char *)text.data, text.size);
    lua_setfield (L, -2, name);
  }
}

static void set_entry (lua_State *L, const uint8_t *body, uint32_t size) {
  struct wire_entry entry;
  if (wire_entry_decode (body, size, &entry) != RAFT_OK) {
    return;
  }
  if (entry.kind == RAFT_ENTRY_SNAPSHOT) {
    field_set_string (L, "kind", "snapshot");
  } else if (entry.kind == RAFT_ENTRY_ERASE) {
    field_set_string (L, "kind", "erase");
  } else {
    field_set_word (L, "kind", &entry_words, entry.kind);
  }
  field_set_number (L, "index", entry.index);
  field_set_number (L, "term", entry.term);
  field_set_number (L, "time", entry.time);
  field_set_number (L, "group", entry.group);
  field_set_number (L, "session", entry.session);
  field_set_number (L, "sequence", entry.sequence);
  field_set_number (L, "first_unacknowledged", entry.first_unacknowledged);
  set_text (L, "client", entry.client);
  set_text (L, "key", entry.key);
  if (entry.is_full) {
    field_set_boolean (L, "full", true);
  }
  field_push_hex (L, entry.random);
  lua_setfield (L, -2, "random");
  field_set_boolean (L, "intact", wire_entry_is_intact (&entry));
  lua_pushlstring (L, (const char *)entry.payload, entry.payload_size);
  lua_setfield (L, -2, "payload");
  set_text (L, "encoded", (struct wire_view){ body, size });
}

/* survey_entry (bytes) -> a table with the fields of the encoded log entry. The
** table is empty if the bytes are malformed. */
static int inspect_entry (lua_State *L) {
  size_t size;
  const char *bytes = luaL_checklstring (L, 1, &size);
  lua_newtable (L);
  set_entry (L, (const uint8_t *)bytes, (uint32_t)size);
  return 1;
}

/* Returns whether the entry at 'index' is removed by a truncate or reset record
** that comes after record number 'position' in the same log batch. 'head' and
** 'data' are that batch's head and bytes. */
static bool is_removed_within (const struct wal_batch_head *head,
                               const uint8_t *data, uint32_t position,
                               raft_index index) {
  for (uint32_t i = position + 1; i < head->record_count; i++) {
    struct wal_record record;
    wal_record_decode (data + WAL_BATCH_HEAD + (size_t)i * WAL_RECORD_HEAD,
                       &record);
    if ((record.kind == WAL_TRUNCATE && record.a <= index)
        || record.kind == WAL_RESET) {
      return true;
    }
  }
  return false;
}

static void push_record (lua_State *L, const struct inspection *box,
                         uint64_t at, const struct wal_batch_head *head,
                         const struct wal_walk *walk) {
  const uint8_t *data = box->bytes.data + at;
  struct wal_record record = walk->record;
  lua_newtable (L);
  field_set_word (L, "record",
                  record.kind >= WAL_MUST_UNDERSTAND ? &optional_words
                                                     : &record_words,
                  record.kind);
  field_set_bits (L, "a", record.a);
  field_set_bits (L, "b", record.b);
  if (record.kind == WAL_ENTRY) {
    set_entry (L, walk->body, record.size);
    field_set_boolean (L, "stands",
                       wal_survey_has_entry (&box->survey, record.a,
                                             box->number, at)
                         && !is_removed_within (head, data, walk->position,
                                                record.a));
  }
}

static int inspect_batch (lua_State *L) {
  struct inspection *box = check (L);
  uint64_t at = (uint64_t)luaL_checknumber (L, 2);
  struct wal_batch_head head;
  struct wal_walk walk;
  if (box->bytes.size < WAL_SECTOR || at < WAL_SECTOR
      || !wal_survey_batch (&box->view, at, &head)) {
    lua_pushnil (L);
    return 1;
  }
  lua_newtable (L);
  field_set_number (L, "offset", at);
  field_set_number (L, "size", head.size);
  field_set_number (L, "number", head.number);
  field_set_number (L, "term", head.term);
  field_set_number (L, "vote", head.vote);
  lua_createtable (L, (int)head.record_count, 0);
  wal_walk_begin (&walk, &head, box->bytes.data + at);
  for (int i = 1; wal_walk_next (&walk); i++) {
    push_record (L, box, at, &head, &walk);
    lua_rawseti (L, -2, i);
  }
  lua_setfield (L, -2, "records");
  return 1;
}

/* ---- snapshots --------------------------------------------------------- */

static void on_done (struct wal_snapshot_reader *reader, int status,
                     const uint8_t *data, size_t size) {
  struct inspection *box = reader->owner;
  if (status == RAFT_OK && box->contents != NULL) {
    status = raft_buffer_append (box->contents, data, size);
  }
  box->status = status;
}

/* Reads the header of a snapshot file, and also its data blocks if
** 'with_blocks' is set. Returns RAFT_OK or the first error. */
static int read_snapshot (struct inspection *box, raft_index index,
                          bool with_blocks) {
  struct wal_snapshot_reader *reader = &box->reader;
  int status;
  memset (reader, 0, sizeof *reader);
  reader->fs = &box->port;
  reader->done = on_done;
  reader->owner = box;
  wal_snapshot_open (reader, index);
  perform_all (box);
  status = box->status;
  for (uint64_t i = 0; status == RAFT_OK && with_blocks
                       && i < wal_snapshot_blocks (reader); i++) {
    wal_snapshot_read (reader, i);
    perform_all (box);
    status = box->status;
  }
  if (reader->is_open) {
    wal_snapshot_close (reader);
    perform_all (box);
  }
  wal_snapshot_reader_free (reader);
  return status;
}

static int inspect_snapshot (lua_State *L) {
  struct inspection *box = check (L);
  raft_index index = (raft_index)luaL_checknumber (L, 2);
  const struct wal_snapshot_head *head = &box->reader.head;
  int status;
  box->contents = lua_toboolean (L, 4) ? binding_buffer_push (L) : NULL;
  status = read_snapshot (box, index, lua_toboolean (L, 3));
  lua_newtable (L);
  if (box->contents != NULL && status == RAFT_OK) {
    set_text (L, "contents",
              (struct wire_view){ box->contents->data, box->contents->size });
    raft_buffer_free (box->contents);
    field_set_number (L, "log_bytes", head->log_bytes);
    lua_newtable (L);
#define X(name) field_set_number (L, #name, head->limits.name);
    WIRE_SESSION_LIMITS (X)
#undef X
    lua_setfield (L, -2, "limits");
  }
  field_set_string (L, "name", box->reader.name);
  field_set_number (L, "index", index);
  field_set_number (L, "size", box->reader.file_size);
  field_set_number (L, "format", box->reader.head.is_format_2 ? 2 : 1);
  if (head->index == index) {
    set_identity (L, &head->identity);
    field_set_number (L, "term", head->term);
    field_set_number (L, "time", head->time);
    field_set_number (L, "content_bytes", head->size);
    field_set_number (L, "blocks", wal_snapshot_blocks (&box->reader));
  }
  if (status != RAFT_OK) {
    set_failure (L, status, box->reader.detail.text);
  }
  return 1;
}

static const luaL_Reg METHODS[] = {
  { "batch", inspect_batch },       { "begin", inspect_begin },
  { "close", inspect_close },       { "contents", inspect_contents },
  { "finish", inspect_finish },     { "holder", inspect_holder },
  { "look", inspect_reread },         { "names", inspect_names },
  { "segment", inspect_segment },   { "snapshot", inspect_snapshot },
  { NULL, NULL },
};

void binding_inspect_open (lua_State *L) {
  binding_define_class (L, SURVEY, METHODS, inspect_close);
  field_set_function (L, "survey", inspect_new);
  field_set_function (L, "survey_entry", inspect_entry);
}
