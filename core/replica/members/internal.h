/* SPDX-License-Identifier: MIT
**
** internal.h - private declarations of the membership module.
**
** Invariant: one configuration change and one transfer of leadership at a
**            time. The leader keeps the operator's request for a change in
**            memory only, so after a change of leader the operator has to
**            repeat it. The new leader skips the steps of the change (change.c)
**            that are already in the log. */

#ifndef RAFT_REPLICA_MEMBERS_INTERNAL_H
#define RAFT_REPLICA_MEMBERS_INTERNAL_H

#include "replica/members/members.h"
#include "replica/members/peer.h"
#include "replica/members/rejections.h"
#include "replica/members/unreachable.h"
#include "wire/greeting.h"

#define ADMIN_LEASE_MAX (60 * RAFT_SECOND)
#define ADMIN_ROUNDS_MAX 10 /* catch-up rounds per new voter (Diss. 4.2.1) */
#define ADMIN_ROUNDS_STRICT 3 /* those that allow only an election timeout */
#define ADMIN_RESTORE_FACTOR 10 /* a restore may take this many catch_up_us */
#define ADMIN_SYNC_MAX_US (5 * RAFT_SECOND) /* a slower disk counts as hung */
#define ADMIN_ROLL_CALL_ELECTIONS 4 /* its time limit, in election timeouts */
/* This priority marks a learner as a spare, or with the option 'peers' as a
** joiner, so that later leaders can tell it from an operator's learner. A
** learner's priority has no effect, and all versions store and keep it. */
#define SPARE_PRIORITY 97

/* Tracks how a learner catches up before it becomes a voter (Diss. 4.2.1). Each
** catch-up round replicates the entries that existed when the round began. */
struct admin_round {
  raft_id member;
  raft_index target;   /* the leader's last entry when the round began */
  raft_time started;
  raft_index match;    /* the learner's match index at the last check */
  uint64_t blocks;     /* what it has of the snapshot in flight */
  bool is_restoring;   /* it has all of them */
  unsigned transfers;  /* of snapshots, that have ended */
  unsigned installs;   /* snapshots that have raised 'match' */
  bool needs_snapshot; /* one was begun since 'match' last grew */
  raft_time moved;     /* when it last made progress */
  unsigned count;      /* rounds started so far */
  bool is_ready;       /* the last round was short enough */
};

struct replica_admin {
  bool is_changing;
  /* The operator that requested the change. Valid while 'is_changing' is
  ** set. */
  struct replica_caller caller;
  raft_term term;                    /* the term in which the request arrived */
  struct wire_configuration wanted;
  struct admin_round rounds[RAFT_MEMBERS_MAX];
  uint32_t round_count;
  raft_id asker, displaced;          /* see replica_change_begin */
  bool needs_silence;                /* 'displaced' was silent at the start */
  raft_time silent_since;            /* when it fell silent */
  raft_time spares_due;              /* the next look at seats and spares */
  raft_time health_due;              /* the next sample (spares.c) */
  uint64_t replacements;             /* begun by this process */
  bool needs_roll_call;              /* see change.c */
  raft_index roll_call;              /* its entry; 0: not appended yet */
  raft_time roll_call_ends;          /* 0: that entry is not committed yet */
  /* The encoded configuration that is being proposed to the engine. */
  struct raft_buffer *payload;
  struct raft_block *entry;          /* memory for the new log entry */
  raft_term chosen_in;               /* see replica_is_chosen */
  bool is_transferring;
  bool is_handed_over;               /* stepped down; awaits the new leader */
  struct replica_caller transfer_caller;
};

/* The members that the network layer connects to. */
struct replica_dialled {
  raft_id ids[REPLICA_PEERS_MAX];
  uint32_t count;
  char own[WIRE_ADDRESS_MAX]; /* this member's address, as last sent in
                                 greetings */
  /* Index of the last committed configuration for which replica_process_members
  ** has dropped the connections to removed members. */
  raft_index settled;
  raft_time removed_at;  /* when this member was removed; 0: it was not */
};

/* After this member starts, each peer reports the latest write to this member's
** log that the peer knows of. If the log lacks that write, the data directory
** was replaced by an older copy (position.c). This struct tracks the wait for
** those reports. */
struct replica_positions {
  bool is_awaiting;
  raft_time await_until;
  raft_id heard[REPLICA_PEERS_MAX]; /* members that answered or refused */
  uint32_t heard_count;
};

/* See waiting.c. */
struct replica_waiting {
  struct raft_slice shown; /* the params of the latest request 'show' */
  uint64_t greetings;      /* that were dropped */
  char greeter[WIRE_ADDRESS_MAX]; /* the address in the latest of them */
  uint64_t bootstraps;     /* requests 'bootstrap' */
};

/* The state that the files in replica/members share. */
struct replica_members {
  raft_index configuration_index;
  raft_index previous_index;          /* 0: there is none */
  struct raft_id_set voters;          /* voters of the latest configuration */
  bool is_joint;                      /* the latest configuration is joint */
  /* The first log entry, which identifies the cluster. Set once it is
  ** applied. */
  struct raft_slice first;
  struct replica_dialled dialled;
  struct replica_positions positions;
  /* The bit set of the features that all members use. It only grows, and is
  ** equal on all members that have applied the same index. */
  uint64_t features;

  /* Large fields come last, so that the others share few cache lines. */
  struct replica_peers peers;
  struct wire_configuration configuration; /* the latest in the log */
  /* The configuration before the latest. It is in force again if the latest is
  ** truncated from the log. */
  struct wire_configuration previous;
  struct replica_rejections rejections;
  struct replica_unreachable unreachable;
  struct replica_admin admin;
  struct replica_waiting waiting;
  raft_id successor_at; /* the member at whose address it is; see greeting.c */
};

/* ---- members.c -------------------------------------------------------- */
/* Checks an address, and copies it into a zeroed member->address. */
int replica_admin_copy_address (struct wire_view view,
                                struct wire_member *member,
                                struct raft_detail *why);

/* ---- waiting.c -------------------------------------------------------- */
/* Adds what a member's program has found out about its list of peers. */
void replica_list_map (const struct replica *replica, struct status_map *map);
void replica_waiting_on_greeting (struct replica *replica,
                                  const struct wire_greeting *greeting);
void replica_waiting_map (const struct replica *replica,
                          struct status_map *map);

/* ---- members.c: configurations ----------------------------------------- */
/* Returns whether 'id' may belong to the cluster. An id above all ids used so
** far may have been added by an entry that this member lacks. A member whose
** removal is uncommitted is also accepted, because it may still become leader
** and truncate that removal. */
bool replica_may_be_member (const struct replica *replica, raft_id id);
/* Returns whether the network layer was told to connect to a member. */
bool replica_is_connecting (const struct replica *replica, raft_id id);
/* If the sender of 'greeting' is not in the local configuration yet, connects
** to the address in the greeting, so that this member can answer the sender. */
void replica_connect_newer (struct replica *replica,
                            const struct wire_greeting *greeting);

/* ---- position.c ------------------------------------------------------- */
/* Called when 'member' has answered our greeting or refused the connection. */
void replica_positions_heard (struct replica *replica, raft_id member);
/* Adds two values to our greeting: this process's start number, and the last
** log position that member 'answered' has reported to us. 'answered' is the
** member to whose greeting we reply. */
void replica_positions_greet (const struct replica *replica, raft_id answered,
                              struct wire_greeting *greeting);
/* Records the 'start' of an accepted greeting, from an origin's 'dialled'. */
void replica_positions_meet (const struct replica *replica,
                             struct replica_peer *peer, uint64_t start,
                             raft_id dialled);
/* Stops this member if 'refusal' shows that it is a clone whose original runs.
** Returns whether it did. */
bool replica_maybe_stop_clone (struct replica *replica,
                               const struct replica_origin *origin,
                               const struct wire_refusal *refusal);
/* Sends a peer our log position (the last durable write), once each time the
** link to that peer comes up. Raft messages carry the position too, but two
** followers may exchange none for a long time. */
void replica_positions_tell (struct replica *replica,
                             struct replica_peer *peer);
/* Checks 'greeting', a peer's answer to our greeting. If the peer remembers a
** write to our log that our log lacks, stops this member and returns
** RAFT_ECLOSED. */
int replica_positions_check (struct replica *replica,
                             const struct wire_greeting *greeting);

/* ---- admin.c ---------------------------------------------------------- */
void replica_admin_refuse (struct replica *replica,
                           const struct replica_caller *caller, int status,
                           const struct raft_detail *why);
bool replica_admin_is_empty (struct wire_view params);
/* Checks a change as set_members does. */
int replica_admin_check (struct replica *replica,
                         const struct wire_configuration *wanted,
                         struct raft_detail *why);

/* ---- change.c --------------------------------------------------------- */
/* Starts a checked change. It is for member 'asker', or with RAFT_ID_NONE for
** an operator. Member 'displaced', if there is one, loses its seat, address or
** membership. If it is silent now, the change relies on that silence. */
void replica_change_begin (struct replica *replica,
                           const struct wire_configuration *wanted,
                           raft_id asker, raft_id displaced);
bool replica_is_joint (const struct wire_configuration *value);
bool replica_same_members (const struct wire_configuration *one,
                           const struct wire_configuration *other);

/* ---- spares.c --------------------------------------------------------- */
bool replica_marks_joiners (const struct replica *replica);
bool replica_is_spare (const struct replica *replica,
                       const struct wire_member *member);
/* Returns a member's priority in new roles. A promotion removes the mark of a
** spare, and a demotion never makes a spare. */
uint32_t replica_priority_as (const struct replica *replica, raft_id id,
                              unsigned roles);
/* Returns whether the member is a healthy spare that has applied the log. */
bool replica_is_ready_spare (const struct replica *replica,
                             const struct wire_member *member);
/* Returns false if voter 'id' is removed when it loses its seat. */
bool replica_stays_as_spare (const struct replica *replica, raft_id id);
/* Sets *seat to the voter that member 'id' replaces, or to RAFT_ID_NONE if a
** seat is free. Errors: RAFT_EEXISTS (the member must wait). */
int replica_find_seat (const struct replica *replica, raft_id id, raft_id *seat,
                       struct raft_detail *why);
/* Returns whether to promote a member that has not asked. Sets *seat as
** replica_find_seat does. */
bool replica_offer_seat (const struct replica *replica,
                         const struct wire_member *member, raft_id *seat);
raft_id replica_find_dead_spare (const struct replica *replica);
/* Logs what the configuration just appended does to member 'id'. */
void replica_report_displaced (struct replica *replica, raft_id id,
                               raft_time silence_us);

/* ---- spares.c: the health of followers --------------------------------- */
void replica_sample_health (struct replica *replica);
/* Returns false also if the follower's health is unknown. */
bool replica_is_unhealthy (const struct replica *replica, raft_id id);

/* ---- bootstrap.c ------------------------------------------------------ */
/* Returns whether 'cluster' differs from ours only by its founder's salt. */
bool replica_is_twin_cluster (const struct replica *replica, uint64_t cluster);
/* Stops this member if a caller's greeting shows that it has created a second
** cluster by mistake. Returns whether it did. */
bool replica_maybe_stop_founder (struct replica *replica,
                                 const struct wire_greeting *greeting);
/* Adds advice to the reason 'why' for refusing a greeting, if one side is a
** joiner whose directory was made for another founder at the same address. */
void replica_advise_joiner (const struct replica *replica,
                            const struct wire_greeting *greeting,
                            struct raft_detail *why);

#endif
