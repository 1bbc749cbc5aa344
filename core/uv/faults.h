/* SPDX-License-Identifier: MIT
**
** faults.h - fault injection in a running member, for chaos tests.
**
** Wrappers from core/fault inject faults into the member's disk, network and
** clock. The test controls the wrappers with commands on standard input, one
** per line.
**
** The member reads commands only if options.is_controlled (server.h) is set, so
** faults cannot be injected into a production member. If options.hold_unsynced
** is set without is_controlled, the member reads no commands, but still keeps
** its writes in memory until they are synced.
**
** Standard input must be a pipe from the test. If the test's end of that pipe
** is closed, the member kills its own process, so as not to outlive the test.
**
** When a fault first strikes after a command, the member writes the trace
** record chaos.hit.
**
** Commands. P is a member, or 0 for all clients; US is in microseconds:
**   cut P, mend P           drop all messages to P; stop doing so
**   deafen P, hear P        drop all messages from P; stop doing so
**   slow_link P US          delay each message to P; 0: no delay
**   reset P                 close the connection to P
**   set NAME N              set a fault probability or time that applies to
**                           all messages; fault/net.h lists the names
**   set forge_every N       see real_faults_maybe_forge; 0: never
**   jump US, drift PPM      change the clocks, see fault/clock.h
**   sync US                 delay each sync by US
**   left BYTES              set the free disk space; below 0: unlimited
**   left 0 1                refuse even writes that let no file grow
**   fail N                  fail the Nth write or sync from now; 0: none
**   lie N                   1: syncs do nothing but report success
**   die BITS                simulate a power failure. BITS is the seed that
**                           selects which unsynced data reaches the disk;
**                           below 0: all of it. Unsynced renames are lost. */

#ifndef RAFT_UV_FAULTS_H
#define RAFT_UV_FAULTS_H

#include <uv.h>

#include "fault/clock.h"
#include "fault/disk.h"
#include "fault/fs.h"
#include "fault/net.h"

/* Maximum length of a fault command, including its newline. */
#define REAL_COMMAND_BYTES 128

struct real_server;

struct real_faults {
  struct fault_clock clock;
  struct fault_fs *held;   /* holds back unsynced writes; may be NULL */
  struct fault_disk *disk; /* NULL unless options.is_controlled is set */
  struct fault_net *net;
  struct fault_hits hits;
  /* The hits that were reported since the last command, for outgoing and for
  ** incoming messages. Bit i stands for the peers with the id i modulo 64. */
  uint64_t reported[RAFT_HIT_COUNT][2];
  uv_pipe_t pipe;
  uv_timer_t timer;        /* for delayed messages and syncs */
  bool is_open;            /* the pipe and the timer are open */
  char line[REAL_COMMAND_BYTES];
  size_t size;             /* number of bytes in 'line' */
  /* The last disk request of a simulated power failure (the command "die"). The
  ** process kills itself when this request completes. */
  struct fs_request last;
  uint64_t forge_every;
  /* Number of messages from other members since real_faults_maybe_forge last
  ** forged one. */
  uint64_t received;
  raft_id last_sender;
};

/* Creates the fault-injecting wrappers for disk and network, if the options ask
** for them. Errors: RAFT_ENOMEM, RAFT_EINVALID (standard input is not a
** pipe). */
int real_faults_start (struct real_server *server);
/* Stops reading commands. Messages and syncs that a fault is still delaying
** will never complete. */
void real_faults_close (struct real_server *server);
void real_faults_free (struct real_server *server);

/* These functions return the disk, network and clock interfaces for the member.
** If fault injection is on, they return the wrappers that inject the faults. */
struct port_fs *real_faults_fs (struct real_server *server);
struct port_net *real_faults_net (struct real_server *server);
struct port_clock *real_faults_clock (struct real_server *server);

/* Called after each loop iteration: sets the timer for the messages and syncs
** that fault injection has delayed. */
void real_faults_set_timer (struct real_server *server);

/* Tests that this member detects a forged sender. Called for each message from
** another member, 'from'. With "set forge_every N", about every Nth message is
** also delivered as if it had arrived on a third member's connection. An
** assertion checks that this member refuses the copy. */
void real_faults_maybe_forge (struct real_server *server, raft_id from,
                              const uint8_t *data, size_t size);

/* These functions return whether the injected faults allow connecting to
** 'member', and whether they let client requests through. */
bool real_faults_can_reach (struct real_server *server, raft_id member);
bool real_faults_receives_clients (struct real_server *server);

#endif
