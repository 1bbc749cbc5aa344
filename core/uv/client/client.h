/* SPDX-License-Identifier: MIT
**
** client.h - a client with real sockets, on an event loop without a thread.
**
** This wraps the client logic of core/client. A "call" is one command, query or
** other request to the cluster. The application calls real_client_run to let
** the loop make progress. Application code never runs inside the loop:
** completed calls wait in a list until real_client_take returns them. All
** functions must be called from one thread at a time.
**
** Invariant: real_client_take returns each successfully started call exactly
** once, even if the client was closed or an assertion failed in the
** meantime.
**
** In a child of fork(2), the first use of a client ends the calls that were
** pending, and starts afresh with a new loop, new connections and a new
** session. Those of the parent are left alone. */

#ifndef RAFT_UV_CLIENT_H
#define RAFT_UV_CLIENT_H

#include <uv.h>

#include "client/client.h"
#include "uv/net/dialer.h"

struct real_call {
  struct client_call call;    /* must be first */
  struct real_client *caller;
  /* link in the client's 'pending', 'done' or 'spare' list */
  struct real_call *next;
  struct real_call *previous; /* used only in the 'pending' list */
  /* Identifies the call. Numbers start at 1 and are reused after
  ** real_client_recycle, so that Lua can keep the pending calls in an array.
  ** Ever-growing numbers would go into the hash part of that Lua table, which
  ** Lua rebuilds on every insertion if that part is exactly full (for example
  ** with 64 pending calls). */
  uint64_t number;
  struct raft_buffer result;  /* the call's result, as MessagePack */
  struct raft_buffer body;    /* a copy of call.body */
  bool is_command;            /* started by real_client_propose */
};

/* The fields after 'command' are those of struct client_call. */
struct real_proposal {
  struct wire_view command;
  bool has_key;
  bool may_pass;
  enum client_lane lane;
  raft_time patience_us;
  raft_time age_us;
};

struct real_client_options {
  const char *const *addresses;
  unsigned address_count;
  /* default deadline of calls; 0: the default of core/client */
  raft_time deadline_us;
  raft_time retry_us;
  const char *tls;       /* a directory as in tls/files.h, or NULL */
  bool no_session;
  bool no_forward;
  bool starts_at_first;
  bool is_embedded;      /* as in struct wire_greeting */
  const char *cluster;   /* not NULL: see 'is_own' in struct client_options */
};

struct real_client {
  uv_loop_t loop;
  uv_timer_t timer;
  uv_async_t wake;           /* makes the loop's descriptor readable */
  struct raft_arena arena;
  struct port_clock clock;
  struct real_dialer dialer;
  /* What 'client' is made from; the addresses are our own copies. */
  struct client_options options;
  char **addresses;
  unsigned generation;       /* of the loop and 'client'; see uv/fork.h */
  struct client *client;     /* NULL after closing */
  struct real_call *pending; /* not completed, newest first */
  struct real_call *done;    /* completed, oldest first */
  struct real_call *done_last;
  struct real_call *spare;
  uint64_t calls;            /* number of calls that were allocated */
  struct real_call **by_number; /* those calls; the first has the number 1 */
  size_t by_number_capacity;
  bool has_loop;
  /* Set once the application has called real_client_descriptor. From then on
  ** the client signals 'wake' whenever real_client_run has new work. */
  bool is_watched;
  int descriptor;            /* with 'is_watched': what the application polls */
  bool blocks_pipe_signal;   /* the client has blocked SIGPIPE */
  bool is_broken;            /* an assertion failed: 'client' is unusable */
  char what[200];            /* the failed assertion */
};

/* Initialises a client. 'caller' must be all zeros. After an error, call
** real_client_free to release what was allocated.
** Errors: RAFT_ENOMEM, RAFT_EINVALID, RAFT_EIO with an explanation in *detail
** if the event loop cannot be created, and those of tls_directory_open. */
int real_client_init (struct real_client *caller,
                      const struct real_client_options *options,
                      struct raft_detail *detail);

/* These functions start a call and store the call's number in *number. A
** deadline of 0 selects the client's default.
** Errors: those of client_propose; RAFT_ECLOSED after real_client_close or a
** failed assertion. */
int real_client_propose (struct real_client *caller,
                         const struct real_proposal *proposal,
                         raft_time deadline_us, uint64_t *number);
int real_client_query (struct real_client *caller,
                       const struct wire_query *query, raft_time deadline_us,
                       uint64_t *number);
/* Sends a request to one specific member. 'endpoint' is that member's index in
** real_client_options.addresses. */
int real_client_invoke (struct real_client *caller, unsigned endpoint,
                        const char *method, struct wire_view params,
                        raft_time deadline_us, uint64_t *number);
/* Cancels a call. Returns false if it is not pending. */
bool real_client_cancel (struct real_client *caller, uint64_t number);
/* See client_next_address. */
void real_client_next_address (struct real_client *caller, unsigned endpoint);

/* Runs one iteration of the event loop. Waits at most 'wait_us' for an
** event. */
void real_client_run (struct real_client *caller, raft_time wait_us);

/* Returns the oldest completed call, or NULL. The application must release the
** call with real_client_recycle. */
struct real_call *real_client_take (struct real_client *caller);
void real_client_recycle (struct real_client *caller,
                          struct real_call *call);

/* Returns a descriptor that is readable when real_client_run has events to
** handle. Timeouts do not make it readable: see real_client_timeout. */
int real_client_descriptor (struct real_client *caller);
/* Returns the time until real_client_run has to be called because of a
** timeout, or RAFT_TIME_MAX if there is none. */
raft_time real_client_timeout (struct real_client *caller);

/* Ends all pending calls with an error (see client_free) and closes the
** connections. The event loop stays open only if the application has asked for
** its descriptor, and so may still poll it. */
void real_client_close (struct real_client *caller);
/* Closes the client and frees everything except the struct itself. */
void real_client_free (struct real_client *caller);

#endif
