/* SPDX-License-Identifier: MIT
**
** session.h - the session table: which commands of which clients were applied,
** and their results.
**
** It has the open sessions, least recently used first, and for each session
** the results that the client has not acknowledged. The caller passes each
** entry in log order, and learns whether to apply it.
**
** Invariant: the table depends on the log alone. Members that have applied the
**            same index have equal tables, whatever batches they used.
** Source: Diss. 6.3 (linearizable semantics, sessions, expiry that all members
**         agree on).
**
** Expiry: by the number of sessions, when one is opened; by time, with each
** entry, using the times in the log and no member's clock; by the bytes of
** stored results, in replica_session_trim. The size of a result is known only
** at the end of a batch, and batches differ between members. So trimming
** happens at fixed indexes (SESSION_TRIM_ENTRIES), where every member ends a
** batch.
**
** Cost: an entry costs the same whatever the size of the table. An expired
** session stops counting at once; its memory is freed in parts
** (replica_session_sweep). */

#ifndef RAFT_SESSION_SESSION_H
#define RAFT_SESSION_SESSION_H

#include "base/limit.h"
#include "base/memory.h"
#include "base/slice.h"
#include "base/types.h"
#include "port/machine.h"
#include "session/hash_table.h"
#include "wire/entry.h"

/* Sessions expire by bytes only at indexes that are a multiple of this. */
#define SESSION_TRIM_ENTRIES 256
/* What each stored result adds to the size of a session, besides its bytes. */
#define SESSION_RECORD_BYTES 64
/* Results up to this size are stored in the record. */
#define SESSION_INLINE_BYTES 40
/* Results that one command acknowledges at most; the next command continues. */
#define SESSION_ACKNOWLEDGED_MAX 256

struct session;

/* An applied command of a session. */
struct session_record {
  struct session_link link;    /* must be first: the link's address is that
                                  of the record */
  /* The next record of the session (in order of application), of the free list,
  ** or of limbo. */
  struct session_record *next;
  struct session *session;     /* NULL: dropped meanwhile */
  uint64_t session_id;
  uint64_t sequence;
  int status;       /* RAFT_ERESULT_LOST until replica_session_keep */
  size_t size;      /* size of the result */
  bool has_result;  /* the result is stored */
  struct raft_block *large; /* a result of more than SESSION_INLINE_BYTES,
                               after MACHINE_HEAD_BYTES */
  uint8_t small[SESSION_INLINE_BYTES];
};

struct session {
  struct session_link link; /* must be first */
  /* The next session in the table (least recently used first), or in the list
  ** of dropped or free sessions. */
  struct session *newer;
  struct session *older;
  uint64_t id;           /* index of the entry that opened it */
  uint64_t first_unacknowledged;
  raft_time used;        /* time of its last entry */
  struct session_record *oldest; /* records in order of application */
  struct session_record *newest;
  uint32_t record_count;
  uint64_t bytes;        /* bytes counted for its records */
  bool is_dropped;       /* expired: its records are being freed */
  uint8_t owner_size;    /* 0: opened without a name; any client may use it */
  uint8_t owner[WIRE_ENTRY_TEXT_MAX]; /* name of the client that opened it */
};

/* The idempotency keys (keys.h), in the order in which they expire. */
struct session_keys {
  struct session_slots slots;
  struct session_key *oldest;
  struct session_key *added; /* the key added last; NULL: it was freed */
  struct session_key *spare; /* reserved for the batch, in log order */
  struct session_key *spare_last;
  uint64_t count;
  uint64_t bytes;
};

struct session_pool; /* memory for sessions or records */

/* Must be equal on all members. */
struct session_bounds {
  uint64_t sessions_max;
  uint64_t bytes_max;
  uint64_t result_max;   /* bytes; larger results are not stored */
  raft_time expire_us;   /* sessions without an entry for this time expire */
};

struct session_table {
  struct raft_memory *memory;
  struct session_bounds bounds;
  raft_time time;        /* time of the latest entry */
  struct session_slots sessions;
  struct session_slots records;
  struct session *least_recent;
  struct session *most_recent;
  uint64_t session_count;
  uint64_t record_count;
  /* Size of stored results, as counted on every member. */
  uint64_t bytes;
  struct session *free_sessions;
  size_t free_session_count;
  struct session_record *free_records;
  size_t free_record_count;
  struct session_record *limbo; /* dropped during the current batch */
  struct session_record *limbo_last;
  struct session_record *garbage; /* dropped, to be freed */
  struct session *dropped; /* expired sessions with records to be freed */
  struct session_pool *pools;
  struct session_keys keys;
};

/* What to do with a command. */
enum session_verdict {
  SESSION_FRESH,     /* apply it, then call replica_session_keep with
                        'record' */
  SESSION_DUPLICATE, /* already applied: 'record' has the result, or will
                        get it */
  SESSION_LOST,      /* already applied, but the result is lost */
  SESSION_EXPIRED,   /* there is no such session */
  SESSION_CONFLICT   /* its key belongs to another command */
};

RAFT_HIDDEN_BEGIN

/* The session bounds in a member's limits. */
struct session_bounds replica_session_bounds (
  const struct raft_limits *limits);
void replica_session_table_init (struct session_table *table,
                                 struct raft_memory *memory,
                                 const struct session_bounds *bounds);
void replica_session_table_free (struct session_table *table);
/* Frees a part of the table. True: all is freed. No other calls in between. */
bool replica_session_table_free_some (struct session_table *table);

/* Reserves memory for so many new sessions and commands, so that the following
** calls cannot fail. Errors: RAFT_ENOMEM, and nothing has changed. */
int replica_session_table_reserve (struct session_table *table, size_t sessions,
                                   size_t commands);

/* Advances the table to the time of the next entry, of any kind. Returns the id
** of a session that has expired; 0: none. To be called until it returns 0,
** before the entry is looked up. */
uint64_t replica_session_time (struct session_table *table, raft_time time);

/* The entry with index 'id' opens a session. Returns the id of the session that
** is expired to make space for it; 0: none. */
uint64_t replica_session_open (struct session_table *table, uint64_t id);
bool replica_session_has (const struct session_table *table, uint64_t id);
/* Names the client of the session that was just opened. */
void replica_session_set_owner (struct session_table *table,
                                struct wire_view client);
/* Returns the name of the client that opened a session; empty if it had none,
** or the session does not exist. Once the batch has a new command of the
** session, the name stays valid until the batch ends. */
struct wire_view replica_session_owner (const struct session_table *table,
                                        uint64_t id);
/* Whether a session belongs to a client with another name. */
bool replica_session_is_foreign (const struct session_table *table, uint64_t id,
                                 struct wire_view client);
/* Closes a session. False: there was none. */
bool replica_session_close (struct session_table *table, uint64_t id);

/* Looks up a command of session 'id' (not 0). first_unacknowledged: the lowest
** sequence number whose result the client still needs. */
enum session_verdict replica_session_command (struct session_table *table,
                                              uint64_t id, uint64_t sequence,
                                              uint64_t first_unacknowledged,
                                              struct session_record **record);

/* Returns the record of a command that was applied before. NULL: it was not, or
** its result is gone. */
const struct session_record *replica_session_applied (
  const struct session_table *table, uint64_t id, uint64_t sequence);

/* Stores the result of a new command. If memory runs out the result is lost,
** but the command is still recorded as applied, and its bytes still count. */
void replica_session_keep (struct session_table *table,
                           struct session_record *record, int status,
                           const uint8_t *data, size_t size);
/* Like replica_session_keep, for a result in a block of its own. True: the
** table has taken over the block. */
bool replica_session_keep_apart (struct session_table *table,
                                 struct session_record *record,
                                 const struct machine_result *result);
/* Copies record->size bytes of a result into a record, if there is memory. */
void replica_session_copy_result (struct session_table *table,
                                  struct session_record *record,
                                  const uint8_t *data);
const uint8_t *replica_session_result (const struct session_record *record);
/* The result if it has a block of its own, without a new reference; else
** empty. */
struct raft_slice replica_session_large (const struct session_record *record);
/* Records a result whose bytes another member has lost. */
void replica_session_keep_lost (struct session_table *table,
                                struct session_record *record, int status,
                                size_t size);

/* All results of a batch are stored: records that were dropped during it may
** be reused. */
void replica_session_batch_end (struct session_table *table);

/* Frees a part of what has expired. True: all is freed. Must not be called
** while a batch is being applied. */
bool replica_session_sweep (struct session_table *table);
bool replica_session_is_swept (const struct session_table *table);

/* While the stored results exceed their limit, expires the least recently used
** session. Returns its id; 0: nothing to do. To be called until it returns 0.
*/
uint64_t replica_session_trim (struct session_table *table);

/* A hash of all that influences later decisions. */
uint64_t replica_session_table_hash (const struct session_table *table);

RAFT_HIDDEN_END

#endif
