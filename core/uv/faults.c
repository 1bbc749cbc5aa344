/* SPDX-License-Identifier: MIT
**
** faults.c - reads and executes fault injection commands. */

#include "uv/faults.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "uv/internal.h"

#define STANDARD_INPUT 0

struct command {
  const char *name; /* only for "set NAME N": the NAME */
  int64_t first;
  int64_t second;
};

static void note_hit (struct fault_hits *hits, enum raft_hit hit, raft_id from,
                      raft_id to) {
  struct real_server *server
    = (struct real_server *)(void *)((char *)hits
                                     - offsetof (struct real_server,
                                                 faults.hits));
  bool is_inbound = to == FAULT_SELF;
  raft_id peer = is_inbound ? from : to;
  uint64_t *reported = &server->faults.reported[hit][is_inbound];
  struct raft_trace trace = { .kind = RAFT_TRACE_CHAOS_HIT,
    .fields = { peer, is_inbound }, .text = raft_hit_names[hit] };
  if ((*reported >> peer % 64 & 1) == 0) {
    *reported |= (uint64_t)1 << peer % 64;
    real_mailbox_put (&server->mailbox, 0, &trace);
  }
}

/* ---- commands ----------------------------------------------------------- */

static void do_cut (struct real_server *server, const struct command *command) {
  fault_net_block_outgoing (server->faults.net, (raft_id)command->first, true);
}

static void do_mend (struct real_server *server,
                     const struct command *command) {
  fault_net_block_outgoing (server->faults.net, (raft_id)command->first, false);
}

static void do_deafen (struct real_server *server,
                       const struct command *command) {
  fault_net_block_incoming (server->faults.net, (raft_id)command->first, true);
}

static void do_hear (struct real_server *server,
                     const struct command *command) {
  fault_net_block_incoming (server->faults.net, (raft_id)command->first, false);
}

static void do_slow_link (struct real_server *server,
                          const struct command *command) {
  fault_net_slow (server->faults.net, (raft_id)command->first,
                  (raft_time)command->second);
}

static void do_reset (struct real_server *server,
                      const struct command *command) {
  raft_id peer = (raft_id)command->first;
  bool has_closed = peer == FAULT_NET_CLIENTS ? real_connections_reset (server)
                                              : real_link_reset (server, peer);
  fault_hit (&server->faults.hits, RAFT_HIT_RESET, FAULT_SELF, peer,
             has_closed);
}

static void do_set (struct real_server *server, const struct command *command) {
  if (strcmp (command->name, "forge_every") == 0) {
    server->faults.forge_every = (uint64_t)command->second;
    return;
  }
  (void)fault_net_set (server->faults.net, command->name,
                       (uint64_t)command->second);
}

static void do_jump (struct real_server *server,
                     const struct command *command) {
  fault_clock_jump (&server->faults.clock, command->first);
}

static void do_drift (struct real_server *server,
                      const struct command *command) {
  fault_clock_drift (&server->faults.clock, command->first);
}

static void do_sync (struct real_server *server,
                     const struct command *command) {
  fault_disk_slow (server->faults.disk, (raft_time)command->first);
}

static void do_left (struct real_server *server,
                     const struct command *command) {
  fault_disk_fill (server->faults.disk, command->first < 0
                                          ? FAULT_DISK_ENDLESS
                                          : (uint64_t)command->first);
  if (command->second != 0) {
    fault_disk_refuse_writes (server->faults.disk);
  }
}

static void do_fail (struct real_server *server,
                     const struct command *command) {
  fault_disk_fail (server->faults.disk, (uint64_t)command->first);
}

static void do_lie (struct real_server *server, const struct command *command) {
  fault_fs_lie (server->faults.held, command->first != 0);
}

static void die (struct fs_request *request) {
  (void)request;
  (void)kill (getpid (), SIGKILL);
}

static void do_die (struct real_server *server, const struct command *command) {
  struct real_faults *faults = &server->faults;
  if (faults->last.done == NULL) {
    faults->last.done = die;
    fault_fs_write_held (faults->held, command->first < 0 ? FAULT_FS_ALL
                                                   : (uint64_t)command->first,
                         &faults->last);
  }
}

static const struct {
  const char *word;
  void (*act) (struct real_server *server, const struct command *command);
} COMMANDS[] = {
  { "cut", do_cut },           { "deafen", do_deafen },
  { "die", do_die },           { "drift", do_drift },
  { "fail", do_fail },         { "hear", do_hear },
  { "jump", do_jump },         { "left", do_left },
  { "lie", do_lie },           { "mend", do_mend },
  { "reset", do_reset },       { "set", do_set },
  { "slow_link", do_slow_link }, { "sync", do_sync },
};

/* Executes one fault command. Invalid commands are silently ignored, because
** they come only from our own chaos runner, never from a user. */
static void call_command (struct real_server *server, void *argument) {
  const char *line = argument;
  char word[16] = "";
  char name[32] = "";
  long long first = 0;
  long long second = 0;
  struct command command = { name, 0, 0 };
  if (sscanf (line, "set %31s %lld", name, &second) == 2) {
    (void)snprintf (word, sizeof word, "set");
  } else if (sscanf (line, "%15s %lld %lld", word, &first, &second) < 2) {
    return;
  }
  command.first = first;
  command.second = second;
  memset (server->faults.reported, 0, sizeof server->faults.reported);
  for (size_t i = 0; i < sizeof COMMANDS / sizeof COMMANDS[0]; i++) {
    if (strcmp (COMMANDS[i].word, word) == 0) {
      COMMANDS[i].act (server, &command);
    }
  }
}

/* ---- standard input ----------------------------------------------------- */

static void on_allocate (uv_handle_t *handle, size_t suggested, uv_buf_t *out) {
  struct real_faults *faults = &((struct real_server *)handle->data)->faults;
  (void)suggested;
  *out = uv_buf_init (faults->line + faults->size,
                      (unsigned)(REAL_COMMAND_BYTES - faults->size));
}

static void take_lines (struct real_server *server) {
  struct real_faults *faults = &server->faults;
  char *end;
  while ((end = memchr (faults->line, '\n', faults->size)) != NULL) {
    char line[REAL_COMMAND_BYTES];
    size_t size = (size_t)(end - faults->line);
    memcpy (line, faults->line, size);
    line[size] = '\0';
    faults->size -= size + 1;
    memmove (faults->line, end + 1, faults->size);
    real_server_enter (server, call_command, line);
  }
  if (faults->size == REAL_COMMAND_BYTES) {
    faults->size = 0;
  }
}

static void on_read (uv_stream_t *stream, ssize_t count,
                     const uv_buf_t *bytes) {
  struct real_server *server = stream->data;
  (void)bytes;
  if (count < 0) {
    die (NULL);
  } else if (count > 0) {
    server->faults.size += (size_t)count;
    take_lines (server);
  }
}

/* ---- delayed operations ------------------------------------------------- */

static void call_time (struct real_server *server, void *argument) {
  (void)argument;
  fault_net_on_time (server->faults.net);
  fault_disk_on_time (server->faults.disk);
}

static void on_late (uv_timer_t *timer) {
  real_server_enter (timer->data, call_time, NULL);
}

void real_faults_set_timer (struct real_server *server) {
  struct real_faults *faults = &server->faults;
  raft_time now = server->clock.port.now (&server->clock.port);
  raft_time deadline;
  if (!faults->is_open) {
    return;
  }
  deadline = fault_net_deadline (faults->net);
  if (fault_disk_deadline (faults->disk) < deadline) {
    deadline = fault_disk_deadline (faults->disk);
  }
  if (deadline >= RAFT_TIME_MAX) {
    (void)uv_timer_stop (&faults->timer);
    return;
  }
  uv_update_time (&server->loop);
  (void)uv_timer_start (&faults->timer, on_late,
                        deadline <= now ? 0
                                        : (deadline - now) / RAFT_MILLISECOND
                                            + 1,
                        0);
}

/* ---- creation and release ----------------------------------------------- */

static void on_lost_sync (void *owner, const struct fs_request *sync) {
  fault_fs_on_sync_failed (owner, sync);
}

static int start_commands (struct real_server *server) {
  struct real_faults *faults = &server->faults;
  faults->disk = fault_disk_new (fault_fs_port (faults->held),
                                 &server->clock.port);
  faults->net = fault_net_new (&server->net, &server->clock.port,
                               real_connection_is_exempt);
  if (faults->disk == NULL || faults->net == NULL) {
    return RAFT_ENOMEM;
  }
  fault_disk_on_sync_failed (faults->disk, on_lost_sync, faults->held);
  faults->hits.note = note_hit;
  fault_net_watch (faults->net, &faults->hits);
  fault_disk_watch (faults->disk, &faults->hits);
  fault_fs_watch (faults->held, &faults->hits);
  (void)uv_timer_init (&server->loop, &faults->timer);
  (void)uv_pipe_init (&server->loop, &faults->pipe, 0);
  faults->timer.data = server;
  faults->pipe.data = server;
  faults->is_open = true;
  return uv_pipe_open (&faults->pipe, STANDARD_INPUT) == 0
             && uv_read_start ((uv_stream_t *)&faults->pipe, on_allocate,
                               on_read)
                  == 0
           ? RAFT_OK
           : RAFT_EINVALID;
}

int real_faults_start (struct real_server *server) {
  const struct real_server_options *options = &server->options;
  struct real_faults *faults = &server->faults;
  if (!options->hold_unsynced && !options->is_controlled) {
    return RAFT_OK;
  }
  faults->held = fault_fs_new (&server->disk.port);
  if (faults->held == NULL) {
    return RAFT_ENOMEM;
  }
  return options->is_controlled ? start_commands (server) : RAFT_OK;
}

void real_faults_close (struct real_server *server) {
  struct real_faults *faults = &server->faults;
  if (faults->is_open) {
    faults->is_open = false;
    uv_close ((uv_handle_t *)&faults->pipe, NULL);
    uv_close ((uv_handle_t *)&faults->timer, NULL);
  }
}

void real_faults_free (struct real_server *server) {
  struct real_faults *faults = &server->faults;
  fault_net_free (faults->net, !server->is_broken);
  fault_disk_free (faults->disk);
  fault_fs_free (faults->held);
}

/* ---- interfaces for the member ------------------------------------------ */

struct port_fs *real_faults_fs (struct real_server *server) {
  struct real_faults *faults = &server->faults;
  return faults->disk != NULL   ? fault_disk_port (faults->disk)
         : faults->held != NULL ? fault_fs_port (faults->held)
                                : &server->disk.port;
}

struct port_net *real_faults_net (struct real_server *server) {
  return server->faults.net != NULL ? fault_net_port (server->faults.net)
                                    : &server->net;
}

struct port_clock *real_faults_clock (struct real_server *server) {
  return &server->faults.clock.port;
}

/* Checks that this member detects a forged sender. Delivers an extra copy of a
** message as if a third member had sent it, and asserts that the copy causes an
** error. The exception is a third member whose messages are all ignored. So if
** there is no error, a truncated copy is delivered, and must be ignored too. */
void real_faults_maybe_forge (struct real_server *server, raft_id from,
                              const uint8_t *data, size_t size) {
  struct real_faults *faults = &server->faults;
  raft_id third = faults->last_sender;
  bool refuses_forged_sender;
  faults->last_sender = from;
  if (faults->forge_every == 0 || ++faults->received < faults->forge_every
      || third == from || third == RAFT_ID_NONE) {
    return;
  }
  faults->received = 0;
  refuses_forged_sender
    = replica_on_message (server->replica, third, data, size) != RAFT_OK
      || replica_on_message (server->replica, third, data, size - 1) == RAFT_OK;
  raft_assert (refuses_forged_sender);
}

bool real_faults_can_reach (struct real_server *server, raft_id member) {
  return server->faults.net == NULL
         || fault_net_reaches (server->faults.net, member);
}

bool real_faults_receives_clients (struct real_server *server) {
  return server->faults.net == NULL
         || fault_net_hears_client (server->faults.net);
}
