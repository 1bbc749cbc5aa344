/* SPDX-License-Identifier: MIT
**
** counters.h - the counters in the result of a simulated run. */

#ifndef RAFT_SIM_COUNTERS_H
#define RAFT_SIM_COUNTERS_H

#include "base/types.h"

/* X(name, meaning) for each counter of a run. All counters are exposed to
** Lua. */
#define SIM_COUNTERS(X)                                                        \
  X(events, "events handled")                                                  \
  X(messages, "messages delivered between members")                            \
  X(requests, "requests delivered from clients")                               \
  X(forwarded, "messages sent to forward a write, or to answer for one")       \
  X(lost, "messages lost at random")                                           \
  X(cut, "messages lost in a partition")                                       \
  X(overflowed, "messages lost at a full link or backlog")                     \
  X(duplicated, "messages delivered twice")                                    \
  X(reordered, "messages that later ones could overtake")                      \
  X(corrupted, "messages delivered with flipped bits")                         \
  X(refused, "messages that a member refused")                                 \
  X(forged, "messages delivered on the link of another sender")                \
  X(strangers, "messages on a link without a greeting")                        \
  X(dials, "links that a member tried to open")                                \
  X(links, "links opened")                                                     \
  X(judged, "greetings that a member refused")                                 \
  X(resets, "links ended by a fault")                                          \
  X(client_resets, "connections of clients ended by a fault")                  \
  X(slow_links, "links made slow")                                             \
  X(slow_networks, "times that all links were made slow")                      \
  X(tails, "messages with a far longer delay")                                 \
  X(crashes, "power losses")                                                   \
  X(kills, "processes killed")                                                 \
  X(restarts, "restarts of members")                                           \
  X(pauses, "pauses of members")                                               \
  X(partitions, "partitions of any kind")                                      \
  X(heals, "partitions that ended")                                            \
  X(partial_heals, "runs after which only a majority was healed")              \
  X(stops, "members that stopped themselves")                                  \
  X(wipes, "members that lost their directory")                                \
  X(wiped_refused, "greetings of wiped members refused")                       \
  X(set_backs, "members that restarted with an older copy of their disk")      \
  X(set_backs_refused, "of these, members that noticed it and stopped")        \
  X(rots, "files damaged while a member was down")                             \
  X(rots_refused, "damaged logs that a member refused to open")                \
  X(jumps, "jumps of wall clocks")                                             \
  X(drifts, "monotonic clocks that began to drift")                            \
  X(sectors_lost, "unsynced sectors lost with power")                          \
  X(names_lost, "unsynced names of files lost with power")                     \
  X(lies, "syncs that succeeded but made nothing durable")                     \
  X(orders, "requests for configuration changes and transfers")                \
  X(orders_refused, "requests of operators that ended with an error")          \
  X(orders_done, "successful changes of the configuration and transfers")      \
  X(configurations, "configurations that leaders proposed")                    \
  X(removed, "members that stopped because they were removed")                 \
  X(agreements, "members that switched agreed features on")                    \
  X(versions, "highest version of the machine that became active")             \
  X(upgrades_refused, "upgrades that members tried and refused")               \
  X(shortages, "conversions that failed for lack of memory")                   \
  X(syncs, "syncs completed")                                                  \
  X(slow_syncs, "syncs that took much longer")                                 \
  X(slow_disks, "disks made slow")                                             \
  X(disk_failures, "writes and syncs that failed")                             \
  X(disk_fulls, "disks that were full")                                        \
  X(machine_failures, "requests to state machines that ran out of memory")     \
  X(memory_failures, "allocations that failed")                                \
  X(inspections, "durable logs read back")                                     \
  X(claims, "votes and acknowledgements checked")                              \
  X(snapshots_taken, "snapshots that members took")                            \
  X(snapshots_sent, "snapshots that leaders began to send")                    \
  X(snapshots_installed, "snapshots that followers began to install")          \
  X(snapshots_restored, "logs that began anew after a snapshot")               \
  X(elections, "candidacies")                                                  \
  X(leaders, "members that became leader")                                     \
  X(rivals, "leaders elected while an older one still led")                    \
  X(terms, "highest term")                                                     \
  X(truncations, "logs from which entries were removed")                       \
  X(committed, "highest committed index")                                      \
  X(applied, "commands applied, by all members together")                      \
  X(commands, "commands applied, each counted once; no ticks")                 \
  X(commands_failed, "those for which the machine raised an error")            \
  X(invoked, "operations of clients")                                          \
  X(acknowledged, "writes acknowledged")                                       \
  X(reads_done, "linearizable reads answered")                                 \
  X(stale_done, "stale reads answered")                                        \
  X(lease_done, "reads under a lease answered")                                \
  X(follower_done, "linearizable reads answered by followers")                 \
  X(bounded_done, "bounded reads answered")                                    \
  X(too_stale, "bounded reads that no member could answer")                    \
  X(refusals, "operations that failed and had no effect")                      \
  X(unknowns, "operations with an unknown outcome")

struct sim_counters {
#define X(name, meaning) uint64_t name;
  SIM_COUNTERS (X)
#undef X
};

#endif
