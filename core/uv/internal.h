/* SPDX-License-Identifier: MIT
**
** internal.h - the internal structs and functions of a server (server.h).
**
** The "server" is the real runtime around one member: its event loop, sockets
** and threads. "The member" is the struct replica inside the server. A "link"
** is an outgoing connection to another member.
**
** Unless stated otherwise, everything here runs on the event loop's thread,
** "the member's thread". All calls into the member go through
** real_server_enter, which catches failed assertions. When the member sends a
** message or closes a client's connection (port/net.h), the server only queues
** the action, and carries it out at the end of the loop iteration. */

#ifndef RAFT_UV_INTERNAL_H
#define RAFT_UV_INTERNAL_H

#include <uv.h>

#include "base/panic.h"
#include "port/net.h"
#include "replica/replica.h"
#include "uv/admin_socket.h"
#include "uv/clock.h"
#include "uv/disk/disk.h"
#include "uv/faults.h"
#include "uv/incoming/admission.h"
#include "uv/incoming/connection.h"
#include "uv/incoming/slots.h"
#include "uv/loop_time.h"
#include "uv/net/listener.h"
#include "uv/results_file.h"
#include "uv/report.h"
#include "uv/runner.h"
#include "uv/security.h"
#include "uv/server.h"
#include "uv/thread/machine.h"
#include "uv/thread/mailbox.h"
#include "wire/configuration.h"

/* When the server closes, it waits at least this long for the disk thread to
** end, and again for the state machine's thread. */
#define REAL_END_LEAST_US (100 * RAFT_MILLISECOND)
/* How long a closing server lets clients read their last responses. */
#define REAL_FLUSH_MS 1000
#define REAL_CHECKS_MS 1000 /* the interval of periodic_checks.c */
/* How long a closing connection may take to send its remaining data. */
#define REAL_LINGER_US (10 * RAFT_SECOND)
/* A client is disconnected if it reads nothing for this long while responses
** are queued for it. */
#define REAL_STUCK_US (60 * RAFT_SECOND)
/* The connection number for requests from the application that embeds the
** member. These requests use no socket. */
#define REAL_HOST_CONNECTION ((uint64_t)1 << 52)
/* The number of descriptors that incoming connections must leave free for each
** member: for its files and outgoing connections, and for the application. */
#define REAL_DESCRIPTORS_KEPT 64

struct real_link;
struct real_connection;

enum real_state {
  REAL_STATE_RECOVERING,
  REAL_STATE_LISTENING, /* resolving the address to listen at */
  REAL_STATE_SERVING,
  REAL_STATE_CLOSING,   /* the member finishes its work */
  REAL_STATE_ENDING     /* handles are being closed */
};

/* The member's callbacks record here that the member has opened (recovered its
** log, or failed to), stopped after an error, or finished closing. The server
** acts on these events at the end of the loop iteration. */
struct real_notice {
  bool is_opened;
  bool is_stopped;
  bool is_closed;
  int status;
  struct raft_detail detail;
};

struct real_server {
  struct real_server_options options; /* its strings are owned by the server */
  char *dir;
  /* The directory of certificates, or NULL without TLS. */
  char *tls;
  char *listen;                       /* NULL: not given */
  char address[WIRE_ADDRESS_MAX];     /* the address to listen at */
  uv_thread_t thread;
  struct real_mailbox mailbox;

  /* Shared with the application's thread, and protected by the mailbox's
  ** lock: */
  bool stop_requested;
  bool is_wake_closed;        /* 'wake' is closed */
  uint32_t calls;             /* requests from the application so far */
  /* The application's request that the member's thread has not picked up yet,
  ** or empty. It is allocated from raft_memory_plain. */
  struct raft_buffer request;

  /* Used by the member's thread only: */
  uv_loop_t loop;
  uv_async_t wake;                /* signalled by the application's thread */
  uv_prepare_t iteration_end;
  uv_timer_t time;                /* fires at replica_deadline */
  uv_timer_t checks;
  uv_timer_t bound;               /* time limit for closing the server */
  struct real_loop_time loop_time;
  raft_time awake_at, drains_until; /* pause.c */
  struct real_runner runner;
  struct real_buffered_clock clock;
  struct raft_tracer tracer;
  struct port_net net;
  struct raft_arena arena;
  struct real_disk disk;
  struct real_results_file results_file;
  struct real_faults faults;
  struct real_apply apply;
  struct real_report report;
  bool has_disk_thread;
  bool has_apply_thread;
  bool is_abandoned;              /* a thread did not end by 'close_at' */
  struct replica *replica;
  enum real_state state;
  bool is_broken;                 /* an assertion failed */
  /* While closing: when the server stops waiting for the disk and the
  ** machine. */
  raft_time close_at;
  struct real_notice notice;
  int end_status;
  struct raft_detail end_detail;
  uint8_t *chunk;                 /* buffer for one read */
  struct real_listener listener;
  struct real_admin admin;
  struct real_link *links;
  uint64_t links_up;
  uint64_t bulk_up;               /* open outgoing connections for snapshots */
  /* The incoming connections, each at the index 'number % table_size'. */
  struct real_connection **table;
  size_t table_size;
  uint64_t connection_count;
  struct real_clients clients;
  uint64_t connections_refused;
  uint64_t descriptors_reserved;  /* by HTTP connections, beside the socket */
  /* The HTTP thread's, of connections that have ended. It may be far behind. */
  uint64_t descriptors_closing;
  uint64_t descriptors_most;      /* of all incoming connections */
  uint64_t descriptors_of_process; /* RLIMIT_NOFILE when the member started */
  size_t descriptors_drawn;       /* from the pool (incoming/budget.c) */
  /* number of TLS connections from members and from clients with access
  ** rights */
  uint64_t tls_connections;
  uint64_t plain_connections;
  uint64_t handshakes_failed;
  struct real_admission admission;
  struct real_security security;
  struct real_http *http;
  const struct real_handler *http_handler; /* NULL: HTTP is not served */
  bool has_unaccepted; /* accepting a connection failed for lack of memory */
  uint64_t writes;                /* number of writes to sockets */
  uint64_t next_number;
  struct real_connection *dirty;  /* connections with data to send */
};

/* Runs 'call', which may call into the member, inside the guard that catches
** failed assertions. Does nothing after an assertion has failed. */
void real_server_enter (struct real_server *server,
                        void (*call) (struct real_server *server,
                                      void *argument),
                        void *argument);

/* Stops the member because of an error in the server's own work, such as an
** address that is already in use. */
void real_server_fail (struct real_server *server, int status,
                       const struct raft_detail *detail);
void real_server_on_listening (struct real_server *server);

raft_time real_server_now (struct real_server *server);
bool real_server_is_overloaded (const struct real_server *server);

/* ---- loop.c: the member's thread ---------------------------------------- */
/* Initialises the loop and its handles. 'wake' may be signalled afterwards.
** Errors: RAFT_ENOMEM. */
int real_loop_init (struct real_server *server);
void real_loop_run (void *server);

/* ---- link.c ------------------------------------------------------------- */
void real_link_init_port (struct port_net *net);
void real_links_flush (struct real_server *server);
/* Closes the links to members whose certificate is no longer valid. */
void real_links_check (struct real_server *server);
void real_links_close (struct real_server *server);
/* Returns whether any member has a non-loopback address on a host other than
** 'host'. */
bool real_links_have_other_host (struct real_server *server,
                                 const char *host);
/* Connects to 'member' at once, skipping the pause between attempts. Called
** when that member has connected to us, which shows that it is running.
** 'address' is the address that it announced when it connected, or empty if
** unknown. */
void real_link_connect_now (struct real_server *server, raft_id member,
                            const char *address);
/* Records that 'member' was refused because it connected without TLS. */
void real_link_note_plain (struct real_server *server, raft_id member);
/* Returns when the link to 'member' sent its greeting; 0 unless it is up. */
raft_time real_link_greeted_at (struct real_server *server, raft_id member);
/* Closes the links to 'member', which then connect again. Returns whether one
** was open. */
bool real_link_reset (struct real_server *server, raft_id member);

/* ---- incoming/ ---------------------------------------------------------- */
int real_connections_init (struct real_server *server);
void real_connections_free (struct real_server *server);
/* Called when the HTTP thread has let go of a connection that has ended. */
void real_connections_on_handler_closed (struct real_server *server);
void real_connection_init_port (struct port_net *net);
void real_connection_accept (struct real_server *server, uv_stream_t *listener,
                             enum real_entrance entrance);
bool real_connections_have_tls_from (const struct real_server *server,
                                     raft_id member);
void real_connections_set_removed (struct real_server *server, raft_id member,
                                   bool yes);
/* Returns the address in the greeting of a connected member, or "". */
const char *real_connections_greeted (const struct real_server *server,
                                      raft_id member);
void real_connections_flush (struct real_server *server);
void real_connections_check (struct real_server *server);
/* Closes the connections of all clients, except those on the admin socket.
** Returns whether there was one. */
bool real_connections_reset (struct real_server *server);
/* Returns whether the incoming connection 'number' is exempt from injected
** network faults. That is true of the admin socket, and of requests from the
** application that embeds the member. */
bool real_connection_is_exempt (struct port_net *net, uint64_t number);
/* Closes all incoming connections. With 'finish', pending responses are sent
** first. */
void real_connections_close (struct real_server *server, bool finish);

/* periodic_checks.c: the callback of the timer 'checks'. */
void real_on_periodic_checks (uv_timer_t *timer);
/* pause.c: called in each iteration, before new commands enter the log. */
void real_pause_check (struct real_server *server);

#endif
