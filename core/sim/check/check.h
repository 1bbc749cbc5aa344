/* SPDX-License-Identifier: MIT
**
** check.h - the correctness checks that run after every event.
**
** The checks store the history of the run: the leaders and votes of each term,
** the contents of all logs, and what was committed, applied and acknowledged.
** The checks never change a member. Each check examines only what the event
** changed. The checks are based on Fig. 3 of the Paper and the test suites of
** other implementations.
**
**   election_safety      a term has at most one leader
**   elected              a leader has the votes of a majority in its term
**   leader_stays         no vote is granted by a leader, or by a member that
**                        has just heard from one
**   vote_once            a member votes once in a term, also after a restart
**   monotone             term, durable vote, commit, applied and match index
**                        never decrease
**   order                `applied <= commit <= last`, and `match < next`
**   invariant            the engine's and your machine's invariants hold
**   match_is_true        a follower has the entries up to its match index
**   probing              a leader soon finds where a follower's log matches
**   late_message         a response from an earlier term is ignored
**   leader_append_only   a leader never overwrites its log
**   log_matching         entries of equal index and term have equal bytes and
**                        the same entry before them
**   committed_immutable  a committed entry never changes
**   committed_on_quorum  a committed entry is durable on a majority
**   leader_completeness  a new leader has all entries committed before
**   durable_ack          votes and acknowledgements are durable when sent
**   acknowledged_matches a follower acknowledges only entries of its leader
**   durability           what was durable is still there after a restart
**   applied_order        a process applies each command once, in order
**   state_machine_safety commands have equal results on all members
**   states_equal         members have equal states after equal commands
**   result_hash          at each index, members report the same hash of results
**   exactly_once         no command is applied more often than requested
**   phantom              no command is applied that no client has sent
**   acknowledged         the answer to a client agrees with the log
**   linearizable         operations respect the order of real time
**   too_old              a read sees no state older than its maximum age
**   lease                while a leader has a lease, no later term has a
**                        leader, and the leader has every committed entry
**   transfer_ends        a leadership transfer ends within a time limit
**   own_term             a leader counts replicas only for entries of its term
**   configuration        a new leader is a voter; a committed configuration is
**                        the same on all members
**   changes              one configuration change at a time, of one voter or by
**                        joint consensus, and only by a leader that has
**                        committed in its term
**   removed              a member stops as removed only if it was removed
**   snapshot_committed   a snapshot covers only committed entries
**   snapshot_needed      a member installs only snapshots past its commit index
**   restored_state       a snapshot restores the state that was saved in it
**   format_agreed        no entry uses stored format 2 before members agreed
**   identity             a wiped directory is refused
**   growth               only requests, elections and ticks make a log grow
**   memory               a member stays within its memory limit
**   leak                 a process that ended has freed its memory
**   must_start           a member that has lost no necessary data can start
**   must_halt            a member that has lost necessary data refuses to start
**                        and names the damaged file
**   liveness             after the faults the cluster converges and answers
** versions.h lists the checks of machine versions, and ticks.h those of ticks.
**
** With the option checks = 2, 'own_term' and 'changes' do not examine what a
** leader commits or appends. A leader that breaks these two rules is then
** caught only if another check fails as a result, for example on a lost
** entry. */

#ifndef RAFT_SIM_CHECK_CHECK_H
#define RAFT_SIM_CHECK_CHECK_H

#include "sim/check/map.h"
#include "sim/check/state.h"
#include "sim/check/ticks.h"
#include "sim/client/client.h"
#include "sim/member/machine.h"
#include "sim/member/member.h"
#include "sim/simulation.h"
#include "wire/message.h"

#define SIM_CHECKS_HARM 2 /* option 'checks': skip 'own_term' and 'changes' */
/* number of acks to verify on the disk after a restart or log truncation */
#define SIM_INSPECTIONS 4
/* maximum number of unchecked claims (struct check_claim) per member */
#define SIM_CLAIMS_MAX 32

/* An entry of a member's log. */
struct check_entry {
  raft_term term;
  uint64_t sum;     /* checksum of its bytes; 0: unknown */
};

/* One of the distinct entries that have appeared at an index in any log. */
struct check_variant {
  raft_term term;
  raft_term previous; /* term of the entry before it */
  uint64_t sum;
  uint32_t next;    /* next variant of the same index; 0: none */
  struct check_log_ticks ticks;
};

struct check_committed {
  raft_term term;
  raft_term by;     /* term in which it was committed */
};

/* A command that a state machine has applied. */
struct check_applied {
  bool is_known;
  uint64_t payload; /* checksum of the command */
  uint64_t chain;   /* hash of all commands and results up to this one */
  uint64_t key;     /* for "set": checksums of key and value */
  uint64_t value;
};

/* A claim is a sent message, such as a vote or an acknowledgement, which
** implies that the sender has made some data durable. */
struct check_claim {
  enum raft_message_kind kind;
  raft_id to;
  raft_term term;
  raft_index match;
};

struct check_leadership {
  raft_id member;
  uint64_t process;
  uint32_t transfer_targets; /* bit i: the leader asked member i to take over */
};

/* A committed configuration. */
struct check_configuration {
  raft_index index;
  struct raft_configuration value;
};

struct check_member {
  /* has switched on a feature, and was counted in sim_counters.agreements */
  bool has_agreed;
  bool is_open;              /* the process has opened its log */
  struct check_entry *log;   /* indexed by log index */
  size_t log_capacity;
  raft_index last;
  raft_index base;           /* index before the first entry of the log */
  bool awaits; /* the member has no state, and waits for a snapshot */
  raft_index dirty;          /* lowest index changed since the last check */
  enum raft_role role;
  raft_term term;
  raft_id vote;
  raft_id leader;
  /* time of the last message from a leader, by the member's clock */
  raft_time leader_heard_at;
  /* time of the member's last event as leader, by its own clock */
  raft_time last_leader_event;
  /* time spent in the current leadership transfer, excluding process pauses */
  raft_time transferring;
  raft_time transfer_us; /* the timeout when the current transfer began */
  raft_index commit;
  raft_index applied;
  /* last index that the snapshot being installed covers; 0: none */
  raft_index installing;
  raft_index stable; /* last durable index, also while the member is down */
  raft_term durable_term;
  raft_id durable_vote;
  struct raft_status status; /* engine status at the last check */
  uint64_t step_count;       /* raft_step_count at the last check */
  /* the configuration before the current event; only 'voters' and 'outgoing'
  ** are set */
  struct raft_configuration configuration;
  raft_index configuration_index;
  /* the member stepped down during this event because it was removed */
  bool has_left_leadership;
  /* the member received a message of an earlier term during this event */
  bool got_late_message;
  /* 'match', 'next' and 'steps' are the member's as leader of this term */
  raft_term match_term;
  raft_index match[SIM_MEMBERS_MAX + 1];
  raft_index next[SIM_MEMBERS_MAX + 1];
  /* number of consecutive times that the leader has lowered 'next' */
  unsigned steps[SIM_MEMBERS_MAX + 1];
  /* index of the last command that the current process has applied */
  raft_index machine_index;
  uint64_t machine_chain;
  /* number of upcoming acknowledgements to verify by reading the disk */
  unsigned inspections_left;
  /* bit i: has stored member i's incarnation (the id of its data directory) */
  uint16_t known_incarnations;
  raft_id *votes;            /* indexed by term */
  size_t vote_capacity;
  struct check_claim claims[SIM_CLAIMS_MAX];
  unsigned claim_count;
};

/* When a client first saw the write to 'key' whose log index is 'version'. */
struct check_known_version {
  raft_time time;
  uint64_t key;
  raft_index version;
};

struct sim_checks {
  struct check_member members[SIM_MEMBERS_MAX + 1];
  struct wire_message_scratch decoder; /* for the messages that members send */
  raft_term led;                    /* highest term that had a leader */
  struct check_leadership *leaders; /* indexed by term */
  size_t leader_capacity;
  uint32_t *heads;                  /* log index -> index in 'variants' */
  size_t head_capacity;
  struct check_variant *variants;   /* numbered from 1 */
  size_t variant_capacity;
  uint32_t variant_count;
  struct check_committed *committed; /* indexed by log index */
  size_t committed_capacity;
  raft_index committed_index;
  struct check_applied *applied;    /* indexed by log index */
  size_t applied_capacity;
  raft_index applied_index;
  raft_time applied_time; /* time of the entry at 'applied_index' */
  struct check_states *states;      /* see state.c; allocated on first use */
  uint64_t *hashes;                 /* result hashes by log index; 0: unknown */
  size_t hash_capacity;
  /* maps the checksum of a command to its index in 'requested' */
  struct sim_map payloads;
  struct check_payload *requested;  /* numbered from 1 */
  size_t requested_capacity;
  uint32_t requested_count;
  /* maps a key to the log index of its latest write that a client has seen */
  struct sim_map latest_versions;
  struct check_configuration *configurations; /* in order of log index */
  size_t configuration_capacity;
  size_t configuration_count;
  struct check_known_version *known_versions; /* in order of time */
  size_t known_version_count;
  size_t known_version_capacity;
  struct check_versions *versions;  /* see versions.h */
  struct check_ticks ticks;
  uint64_t agreed; /* features that any member has switched on */
  raft_id used;                     /* highest id in any configuration */
};

struct check_payload {
  uint32_t invoked;
  uint32_t applied;
  /* no session keeps a retry of the command from being applied again */
  bool may_repeat;
  bool is_refused;   /* the client was told that the command had no effect */
};

RAFT_HIDDEN_BEGIN

struct sim_checks *sim_checks_new (struct simulation *sim);
void sim_checks_free (struct sim_checks *checks);

/* ---- called by the simulator ------------------------------------------- */

void sim_check_started (struct simulation *sim, struct sim_member *member);
void sim_check_opened (struct simulation *sim, struct sim_member *member);
void sim_check_ended (struct simulation *sim, struct sim_member *member);

/* Records that member 'id' has evidence that the process of 'other' has exited:
** the link closed and reconnecting was refused. Member 'id' may then vote even
** if it has just heard from 'other' as leader. */
void sim_check_process_gone (struct simulation *sim, raft_id id,
                             raft_id other);
void sim_check_trace (struct simulation *sim, struct sim_member *member,
                      const struct raft_trace *trace);
/* Checks a message before it is sent. Returns the message's kind, which the
** caller needs to draw random decisions about it, such as its delay. */
enum sim_subject_kind sim_check_sent (struct simulation *sim,
                                      struct sim_member *member, raft_id to,
                                      const struct wire_envelope *envelope);
/* To be called after each event of a member. */
void sim_check_member (struct simulation *sim, struct sim_member *member);
void sim_check_applied (struct simulation *sim, struct sim_member *member,
                        const struct machine_request *request);
void sim_check_invoked (struct simulation *sim, struct sim_client *client,
                        struct sim_operation *operation,
                        struct wire_view bytes);
void sim_check_done (struct simulation *sim, struct sim_client *client,
                     struct sim_operation *operation);

/* Whether any state machine has applied the entry. */
bool sim_check_has_applied (const struct simulation *sim, raft_index index);

/* Returns whether member 'id' has stored the incarnation (data directory id) of
** member 'other'. That is the case once 'id' has granted 'other' a vote,
** acknowledged entries from 'other', or counted an acknowledgement from
** 'other'. */
bool sim_check_has_met (const struct simulation *sim, raft_id id,
                        raft_id other);

/* Returns whether member 'id' must refuse 'other' as wiped: 'other' presents a
** new 'incarnation', and 'id' still has the one from before the wipe. */
bool sim_check_is_impostor (const struct simulation *sim, raft_id id,
                            raft_id other, uint64_t incarnation);

RAFT_HIDDEN_END

#endif
