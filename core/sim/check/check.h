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
**   sessions_equal       members have the same sessions and idempotency keys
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
**   snapshot_exact       a snapshot holds no command after its index
**   restored_state       a snapshot restores the state that was saved in it
**   erased               when a member confirms an erasure, no power loss can
**                        bring back earlier entries or snapshots, unless a sync
**                        of its directory has failed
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

#include "sim/check/observed.h"
#include "sim/client/client.h"
#include "sim/member/machine.h"
#include "sim/member/member.h"
#include "sim/simulation.h"
#include "wire/message.h"

#define SIM_CHECKS_HARM 2 /* option 'checks': skip 'own_term' and 'changes' */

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

/* Returns whether the durable log of 'member' has the incarnation of 'other'.
** Two followers store each other's when they connect. */
bool sim_check_disk_has_met (const struct sim_member *member, raft_id other);
/* To be called before a member is wiped. All members whose logs have its
** incarnation must refuse it from then on. */
void sim_check_wiped (struct simulation *sim, raft_id wiped);

/* Returns whether member 'id' must refuse 'other' as wiped: 'other' presents a
** new 'incarnation', and 'id' still has the one from before the wipe. */
bool sim_check_is_impostor (const struct simulation *sim, raft_id id,
                            raft_id other, uint64_t incarnation);

/* Grows an array to at least 'needed' elements; new elements are zero. Returns
** the array. */
void *sim_check_grow (void *array, size_t *capacity, size_t needed,
                      size_t element_size);

#endif
