/* SPDX-License-Identifier: MIT
**
** internal.h - struct replica, and the functions of common/ that all parts use.
**
** Each subdirectory is a part, which owns a private share of the state and
** calls only the parts below it (docs/internals/member.md). A part may read the
** fields of struct replica. Only this directory and common/ change them.
**
** Rule: a completion (a durable write, entries read from the log, an answer of
**       the machine) does not go to the engine at once. A callback records the
**       completion, and replica_process_pending turns that record into an
**       event. If memory runs out, that function tries again later, so no
**       completion is lost.
** Rule: raft_step is never called while the engine's effects are being
**       performed.
** Invariant: when control returns to the runtime, every effect of the last step
**            has been performed or queued. */

#ifndef RAFT_REPLICA_INTERNAL_H
#define RAFT_REPLICA_INTERNAL_H

#include "base/chunk.h"
#include "base/panic.h"
#include "replica/counters.h"
#include "replica/probe.h"
#include "replica/replica.h"
#include "replica/stall.h"
#include "wire/message.h"
#include "wire/rpc.h"
#include "wire/value.h"

/* Delay of the next attempt after running out of memory. */
#define REPLICA_RETRY_US (10 * RAFT_MILLISECOND)
/* How long a removed member keeps running, so that its last messages are
** sent. */
#define REPLICA_LEAVE_US (500 * RAFT_MILLISECOND)
/* When one error message quotes another, it quotes at most this many bytes. */
#define REPLICA_REASON_SHOWN 120
/* Retry delay that is suggested to clients with the error 'overloaded'. */
#define REPLICA_RETRY_HINT_MS 50

enum replica_state {
  REPLICA_NEW,
  REPLICA_OPENING, /* opening the log, then the machine */
  REPLICA_OPEN,
  REPLICA_CLOSING,
  REPLICA_CLOSED,
  REPLICA_STOPPED
};

struct replica {
  struct replica_options options;
  struct raft_memory *memory;
  enum replica_state state;
  unsigned depth;        /* nesting depth of replica_enter */
  raft_time now;         /* when the current call from the runtime began */
  /* When to retry after running out of memory; RAFT_TIME_MAX: never. */
  raft_time retry_at;
  uint32_t activities;   /* the claimed ones, a bit each (activity.h) */
  bool is_performing;    /* the effects of a step, which the next would erase */
  /* Which callbacks to invoke when the outermost call from the runtime ends. */
  bool report_opened;
  bool report_stopped;
  bool report_closed;
  /* If a callback frees the member, replica_free sets *gone to true. */
  bool *gone;
  int status;            /* passed to the callback 'opened' or 'stopped' */
  void (*closed) (void *owner);
  /* Three events can begin in any part, and concern all parts. common/ reports
  ** them to these functions of core/replica. */
  void (*on_call_ended) (struct replica *replica); /* the outermost call */
  void (*on_stopped) (struct replica *replica);
  int (*on_engine_event) (struct replica *replica, struct raft_event *event);

  struct wal_identity identity;
  struct wire_version version; /* protocol and features of this build */

  struct raft *raft;
  struct replica_log *log;
  struct replica_machine *machine;
  struct replica_members *members;
  struct replica_replies *replies;
  struct replica_requests *requests;
  struct replica_upgrade *upgrade;
  enum raft_role role;
  raft_term term;
  raft_id leader;
  const struct wire_configuration *configuration; /* members/ owns it */
  raft_index commit;
  enum raft_deference deference; /* as the engine knows it */
  uint32_t handovers;            /* attempts to yield (yield_leadership.c) */
  raft_time handover_at;         /* the time of the latest one */
  struct raft_entry *entries;    /* scratch array, see replica_entries */
  size_t entry_capacity;
  uint64_t entry_seed;           /* 0, or see replica_seed_entries */
  struct raft_buffer scratch;    /* the message being encoded */
  struct raft_chunk chunk;
  struct wire_message_scratch decoder;

  struct replica_snapshots *snapshots;
  struct replica_forwarding *forwarding;
  struct replica_probes probes;
  struct replica_counts counts;
  uint64_t malformed;            /* messages refused */
  uint64_t dropped;              /* messages dropped: out of memory */

  /* Large fields come last, so that the others share few cache lines. */
  struct replica_stall stall;
  struct replica_trouble trouble;
  struct raft_detail detail;
};

/* ---- common/life.c: life cycle ---------------------------------------- */
static inline bool replica_is_running (const struct replica *replica) {
  return replica->state == REPLICA_OPEN;
}
/* Every call from the runtime begins with replica_enter and ends with
** replica_leave. */
void replica_enter (struct replica *replica);
void replica_leave (struct replica *replica);
/* Stops the member: answers all waiting requests, then schedules the runtime's
** callback 'stopped'. A member that is still opening passes the error to the
** callback 'opened' instead. If 'text' is NULL, the standard text of 'status'
** is used. */
void replica_stop (struct replica *replica, int status, const char *text);
/* Schedules pending work for another attempt after REPLICA_RETRY_US. Called
** when memory has run out. */
void replica_retry (struct replica *replica);

/* Returns the protocol and features of this build. */
const struct wire_version *replica_version (const struct replica *replica);
/* Called once, when the log has been opened. */
void replica_set_identity (struct replica *replica,
                           const struct wal_identity *identity);
/* Sets the initial commit index of a member that is opening, to the end of its
** snapshot or to the last compacted entry. */
void replica_commit_from (struct replica *replica, raft_index index);

/* ---- common/trace.c --------------------------------------------------- */

void replica_trace (struct replica *replica, enum raft_trace_kind kind,
                    uint64_t a, uint64_t b, uint64_t c);
void replica_trace_text (struct replica *replica, enum raft_trace_kind kind,
                         uint64_t a, uint64_t b, const char *text);

/* ---- common/step.c: events in, effects out ---------------------------- */

/* Sets the time and random number of an event, passes it to the engine and
** performs the effects. If raft_step fails, returns that error and performs no
** effects. */
int replica_step (struct replica *replica, struct raft_event *event);
/* Like replica_step, for an event that must not be lost. Returns false if the
** step failed. After running out of memory, the caller must submit the event
** again later. Any other error stops the member. */
bool replica_step_or_retry (struct replica *replica, struct raft_event *event);

/* Makes an idle follower (one whose leader has paused its heartbeats) check
** that the leader is alive. Called when a client asks this member for the
** leader, which suggests that the leader may be down. May be called while the
** engine's effects are being performed. */
void replica_wake_soon (struct replica *replica);
/* Called when the machine has answered a query that ran for 'took_us'. */
void replica_note_query (struct replica *replica, raft_time took_us);
/* Returns a scratch array with room for 'count' entries, valid until the next
** call. Returns NULL if memory runs out. */
struct raft_entry *replica_entries (struct replica *replica, size_t count);
/* Initialises an entry with the id of its Raft group, and with the term, index,
** time and random number that an APPEND effect assigns to it. 'i' is the
** entry's position within the effect, starting at 0. */
void replica_fill_entry (const struct replica *replica,
                         const struct raft_effect *effect, uint32_t i,
                         struct wire_entry *entry);

/* ---- common/message.c: outgoing bytes --------------------------------- */

/* Clears and returns the buffer in which the next message is encoded. */
static inline struct raft_buffer *replica_message_begin (
  struct replica *replica) {
  replica->scratch.size = 0;
  return &replica->scratch;
}

/* Returns that buffer as it is. */
static inline struct raft_buffer *replica_message (struct replica *replica) {
  return &replica->scratch;
}
/* Copies 'data' into a memory block that many small messages share. The caller
** must release *copy. Errors: RAFT_ENOMEM. */
int replica_copy (struct replica *replica, const void *data, size_t size,
                  struct raft_slice *copy);
/* Like replica_copy, for the message encoded since replica_message_begin. */
int replica_message_copy (struct replica *replica, struct raft_slice *copy);

/* Sends that message to a member as it is. Use replica_message_send
** (members/members.h), which first adds this member's log position. */
void replica_message_post (struct replica *replica, raft_id to,
                           enum net_class class_, int status);

/* ---- common/unapplied.c ----------------------------------------------- */

void replica_stall_committed (struct replica *replica, raft_index index);
void replica_stall_applied (struct replica *replica, raft_index applied);

#endif
