/* SPDX-License-Identifier: MIT
**
** contents.h - the contents of a snapshot. wal/snapshot/format.h describes the
** file.
**
** Rule: metadata and machine state are of the same index: both are captured
**       while the machine applies no command.
** Source: Paper 7; Diss. 5, 6.3 (sessions are part of the state).
**
**   | size of metadata, 8 bytes | metadata | the machine's state, in parts |
**
**   metadata, canonical:
**                    [1, first, configuration_index, configuration, hash,
**                     is_hash_partial, agreed features,
**                     [[id, first_unacknowledged, used,
**                       [[sequence, -status, size, result or nil], …]], …]]
**
**   once the agreed features contain FORMAT_2:
**                    [2, first, …, agreed features, the machine's version,
**                     [[id, first_unacknowledged, used, owner,
**                       [record, …]], …],
**                     [[client, key, checksum, expires, record], …]]
**
** 'first' is entry 1, which identifies the cluster. Members that join get it
** from any member, even if the log was compacted. Sessions are sorted by last
** use, the oldest first; records in the order in which they were applied. */

#ifndef RAFT_SESSION_CONTENTS_H
#define RAFT_SESSION_CONTENTS_H

#include "base/slice.h"
#include "session/session.h"
#include "wire/configuration.h"
#include "wire/rpc.h"
#include "wire/value.h"

#define SNAPSHOT_PREFIX 8     /* bytes: the size of the metadata */
/* The most that one loop iteration encodes: in bytes, and in sessions and
** records. */
#define SNAPSHOT_PART ((size_t)256 * 1024)
#define SNAPSHOT_PART_ITEMS 4096
/* Results of at least this size are not copied: session table and snapshot
** share them. */
#define SNAPSHOT_SHARED 4096

struct replica_meta {
  struct raft_slice first;    /* entry 1 */
  raft_index configuration_index;
  struct wire_configuration configuration;
  /* Hash of all results (replica/machine/result_hash.h). */
  uint64_t hash;
  bool is_hash_partial;
  uint64_t agreed;            /* features in use
                                 (replica/members/features.c) */
  struct raft_slice machine;  /* the version in force, encoded; may be empty */
  struct session_table sessions;
};

/* The position in the table while it is encoded: the next session, or the
** session whose records come next. */
struct session_writer {
  const struct session *session;
  const struct session_record *record;
  bool is_open;           /* the head of the session is encoded */
  bool is_format_2;
  const struct session_keys *keys; /* NULL once the key count is encoded */
  const struct session_key *key;   /* the next key to encode */
};

/* The position while a table is decoded. */
struct session_reader {
  bool is_format_2;
  bool is_begun;
  bool has_key_count;
  uint32_t keys;          /* keys not decoded yet */
  uint32_t sessions;      /* sessions not decoded yet */
  uint32_t records;       /* records left in the current session */
  bool is_open;           /* there is a current session */
  uint64_t id;
  uint64_t first_unacknowledged;
  raft_time used;
};

/* Encodes the metadata of a snapshot, one part in each loop iteration. The
** parts are then read as blocks. They share the results with the session table
** instead of copying them. */
struct replica_meta_writer {
  struct session_writer sessions;
  struct raft_buffer bytes;   /* bytes of the current part */
  struct raft_slice *parts;
  size_t count;
  size_t capacity;
  size_t next;                /* part to read next */
  size_t taken;               /* bytes read of that part */
  uint64_t size;              /* size of all parts */
};

/* Decodes metadata while its bytes arrive. */
struct replica_meta_reader {
  struct raft_buffer bytes;   /* the beginning of an incomplete value */
  uint64_t left;              /* bytes that have not arrived */
  bool has_size;
  bool has_head;              /* all before the sessions is decoded */
  bool is_whole;
  struct session_reader sessions;
};

RAFT_HIDDEN_BEGIN

/* ---- contents.c --------------------------------------------------- */

void replica_meta_init (struct replica_meta *meta);
/* The format in which the metadata is stored: 1 or 2. */
uint32_t replica_meta_format (const struct replica_meta *meta);
void replica_meta_free (struct replica_meta *meta);
/* Frees a part of the metadata. True: all is freed. */
bool replica_meta_free_some (struct replica_meta *meta);

void replica_meta_writer_init (struct replica_meta_writer *writer,
                               struct raft_memory *memory);
void replica_meta_writer_free (struct replica_meta_writer *writer);
/* Frees a part of the writer. True: all is freed, and it can be used again. */
bool replica_meta_writer_free_some (struct replica_meta_writer *writer);
/* Starts encoding. The sessions must not change until all is encoded. Errors:
** RAFT_ENOMEM. */
int replica_meta_encode (struct replica_meta_writer *writer,
                         const struct replica_meta *meta,
                         const struct session_table *sessions);
/* Encodes another part. *is_whole: it was the last. Errors: RAFT_ENOMEM. */
int replica_meta_encode_more (struct replica_meta_writer *writer,
                              bool *is_whole);
/* Appends a large result without copying it. Errors: RAFT_ENOMEM. */
int replica_meta_share (struct replica_meta_writer *writer,
                        struct raft_slice result);
/* Returns the next bytes, at most one block of the file, and frees those
** before. False: there are no more. */
bool replica_meta_take (struct replica_meta_writer *writer,
                        struct wire_view *data);

void replica_meta_reader_init (struct replica_meta_reader *reader,
                               struct raft_memory *memory);
/* Frees the reader's memory. The reader can be used again. */
void replica_meta_reader_free (struct replica_meta_reader *reader);
/* Decodes bytes. Afterwards *data is what follows the metadata. Fills *meta,
** with the session limits of 'like'; meta NULL: skips the metadata. Errors:
** RAFT_ENOMEM, RAFT_EMALFORMED (also for another cluster). After an error
** *meta has to be freed. */
int replica_meta_read (struct replica_meta_reader *reader,
                       struct wire_view *data, uint64_t cluster,
                       const struct session_table *like,
                       struct replica_meta *meta);

/* ---- codec.c --------------------------------------------------- */

/* Encodes the number of sessions; the rest follows in parts. Errors:
** RAFT_ENOMEM. */
int replica_session_encode (const struct session_table *table,
                            struct replica_meta_writer *writer);
/* Encodes another part. Errors: RAFT_ENOMEM. */
int replica_session_encode_more (struct replica_meta_writer *writer);
bool replica_session_is_encoded (const struct replica_meta_writer *writer);
/* Decodes into an empty table, starting with a zeroed reader. more: further
** bytes will follow. *is_whole: the table is complete. Errors: RAFT_ENOMEM,
** RAFT_EMALFORMED. */
int replica_session_decode (struct session_table *table,
                            struct session_reader *reader,
                            struct wire_cursor *cursor, bool more,
                            bool *is_whole);
/* Whether a value that cannot be decoded from 'size' bytes may be
** incomplete. */
bool replica_session_may_grow (size_t size, bool more);

RAFT_HIDDEN_END

#endif
