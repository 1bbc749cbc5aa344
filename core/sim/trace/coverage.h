/* SPDX-License-Identifier: MIT
**
** coverage.h - which rare situations and role changes runs have reached.
**
** Each situation is a coverage point with a name and a counter. The members'
** code contains no such counters, so coverage costs nothing in production.
** Instead the simulator recognises the situations in the members' trace
** records, statuses, requests and messages. Counting does not affect a run or
** its trace hash. spec/sim/marks_spec.lua fails if its randomised runs no
** longer reach one of the points. */

#ifndef RAFT_SIM_TRACE_COVERAGE_H
#define RAFT_SIM_TRACE_COVERAGE_H

#include "base/trace.h"
#include "base/types.h"
#include "port/fs.h"
#include "port/net.h"

/* Each row gives a situation that the simulator counts: its C symbol, its name
** in the results of a run, and a description. */
#define SIM_COVERAGE_POINTS(X)                                                \
  X(HINT_USED, "hint_used",                                                   \
    "after a rejection a leader lowers 'next' by several entries")            \
  X(HINT_STEP, "hint_step",                                                   \
    "after a rejection a leader lowers 'next' by one entry")                  \
  X(TRUNCATED, "truncated",                                                   \
    "a follower removes entries that its new leader does not have")           \
  X(VOTE_GRANTED, "vote_granted", "a vote or pre-vote is granted")            \
  X(LEADER_ALIVE, "leader_alive",                                             \
    "a vote is refused: the voter has a working leader")                      \
  X(VOTED_OTHER, "voted_other",                                               \
    "a vote is refused: the voter has voted for another candidate")           \
  X(LOG_BEHIND, "log_behind",                                                 \
    "a vote is refused: the candidate's log is behind")                       \
  X(STALE_TERM, "stale_term",                                                 \
    "a vote is refused: the candidate's term is old")                         \
  X(LATE_MESSAGE, "late_message", "a message of an earlier term arrives")     \
  X(REJECTED, "rejected",                                                     \
    "a follower rejects entries, because it lacks the one before them")       \
  X(PROBED, "probed",                                                         \
    "a leader looks for the last entry that a follower's log shares")         \
  X(REPLICATED, "replicated",                                                 \
    "a leader has found it, and sends entries without waiting")               \
  X(LOST_TOUCH, "lost_touch", "a follower is probed again after that")        \
  X(WINDOW_CLOSED, "window_closed",                                           \
    "a leader waits, because too much is unacknowledged")                     \
  X(WINDOW_BYTES, "window_bytes",                                             \
    "the bytes in flight limit the next message, not their number")            \
  X(PEER_STALLED, "peer_stalled",                                             \
    "a follower reports that its disk or state machine is slow")              \
  X(SYNC_STALL, "sync_stall", "a sync takes too long")                        \
  X(APPLY_STALL, "apply_stall",                                               \
    "a request to the state machine takes too long")                          \
  X(READS_BATCHED, "reads_batched",                                           \
    "one round of heartbeats confirms several reads")                         \
  X(READ_WAITS, "read_waits",                                                 \
    "a read waits until the new leader has committed an entry")               \
  X(OLD_ENTRIES, "old_entries", "entries are read back from the disk")        \
  X(DUPLICATE, "duplicate",                                                   \
    "a command arrives again, and is not applied again")                      \
  X(RESULT_LOST, "result_lost",                                               \
    "the result of such a command is no longer stored")                       \
  X(SESSION_EXPIRED, "session_expired",                                       \
    "a command belongs to a session that has expired")                        \
  X(SESSION_EVICTED, "session_evicted",                                       \
    "a new session replaces the one that was idle for longest")               \
  X(SESSION_UNUSED, "session_unused",                                         \
    "a session expires because it sent no command for long")                  \
  X(OVERLOADED, "overloaded",                                                 \
    "a request is refused because a limit is reached")                        \
  X(NOT_LEADER, "not_leader",                                                 \
    "a request is refused by a member that is not leader")                    \
  X(REFUSED_FULL, "refused_full",                                             \
    "a request is refused because the disk is full")                          \
  X(DISK_FULL, "disk_full", "a log cannot grow because the disk is full")     \
  X(PEER_FULL, "peer_full", "a follower reports that its disk is full")       \
  X(DISK_FREE, "disk_free",                                                   \
    "a full disk has free space again while the process runs")                \
  X(TAIL_CUT, "tail_cut",                                                     \
    "a starting member removes an incomplete last write")                     \
  X(SEGMENT, "segment", "a log continues in a new segment")                   \
  X(ROT_REFUSED, "rot_refused", "a member refuses to open a damaged log")     \
  X(WIPED_REFUSED, "wiped_refused",                                           \
    "a member with a wiped directory is refused")                             \
  X(MALFORMED, "malformed", "a message cannot be decoded")                    \
  X(LINK_ENDED, "link_ended", "a link ends")                                  \
  X(LINK_REFUSED, "link_refused", "a dial fails, because no process listens") \
  X(LINK_SILENT, "link_silent", "a dial or link gets no answer")              \
  X(TRANSFER, "transfer", "a leader transfers leadership")                    \
  X(STALL_TRANSFER, "stall_transfer",                                         \
    "a leader transfers leadership because it is slow")                       \
  X(PRIORITY_TRANSFER, "priority_transfer",                                   \
    "a leader transfers leadership to a member of higher priority")           \
  X(IDLE, "idle", "a leader sends one heartbeat per second")                  \
  X(IDLE_ORPHAN, "idle_orphan", "the leader of an idle follower is down")     \
  X(JOINT, "joint", "a joint configuration is used")                          \
  X(LEARNER, "learner", "a configuration has a learner")                      \
  X(SNAPSHOT, "snapshot", "a member takes a snapshot")                        \
  X(SNAPSHOT_SENT, "snapshot_sent", "a leader sends a snapshot")              \
  X(INSTALLED, "installed", "a follower installs a snapshot")                 \
  X(AWAITED, "awaited",                                                       \
    "a member waits for a snapshot, because its own are damaged")

enum sim_coverage_point {
#define X(symbol, word, meaning) SIM_COVERED_##symbol,
  SIM_COVERAGE_POINTS (X)
#undef X
  SIM_COVERED_COUNT
};

#define SIM_ROLES 5 /* values of enum raft_role, which begins at 1 */

struct simulation;
struct sim_member;
struct raft_status;
struct machine_request;

/* What a leader had stored about a follower after the last event. */
struct sim_coverage_peer {
  raft_index next;
  bool is_probed;
};

struct sim_coverage {
  uint64_t counts[SIM_COVERED_COUNT];
  uint64_t moves[SIM_ROLES][SIM_ROLES][RAFT_REASON_COUNT];
  /* peers[i][j] is what member i, as the leader of term terms[i], had stored
  ** about its follower j. */
  raft_term terms[16];
  struct sim_coverage_peer peers[16][16];
  bool is_full[16];
  raft_index applied[16];
  uint64_t query_event; /* number of the event that delivered the last query */
};

void sim_cover (struct simulation *sim, enum sim_coverage_point point);
const char *sim_coverage_name (unsigned point);

/* ---- hooks that record coverage ---------------------------------------- */

void sim_cover_trace (struct simulation *sim, struct sim_member *member,
                      const struct raft_trace *trace);
/* To be called after each event of a running member. */
void sim_cover_status (struct simulation *sim, struct sim_member *member,
                       const struct raft_status *status);
void sim_cover_file (struct simulation *sim, const struct sim_member *member,
                     enum fs_operation operation);
void sim_cover_link_down (struct simulation *sim, enum net_down why);
void sim_cover_request (struct simulation *sim,
                        const struct machine_request *request);
void sim_cover_reply (struct simulation *sim, const uint8_t *data,
                      size_t size);

#endif
