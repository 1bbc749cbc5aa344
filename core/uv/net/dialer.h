/* SPDX-License-Identifier: MIT
**
** dialer.h - implements port_dial, the connections of a client, with sockets.
**
** "The client" is the logic in core/client. It identifies each member by an
** "endpoint", an index into its list of addresses. Each connection attempt
** resolves the address, connects, sends the greeting and then receives
** messages. Retries and timeouts are up to the client.
**
** A TLS handshake names the host (SNI), because an ingress may route by name.
** Another proxy may pass only handshakes without a name. So a failed handshake
** is repeated once in the other form, which later attempts then begin with.
** Once the name has worked, only a refused certificate causes that repetition.
** The wrong form may reach a foreign server, so 'denied' needs two refusals.
**
** Invariant: the dialer calls the callbacks in struct real_dialer from the
** event loop or from the functions below, never from inside the functions of
** port_dial. After the client has called 'disconnect' for an endpoint, the
** client gets no further callbacks for that connection. All functions run on
** the loop's thread. */

#ifndef RAFT_UV_NET_DIALER_H
#define RAFT_UV_NET_DIALER_H

#include <uv.h>

#include "client/client.h"
#include "uv/net/address.h"
#include "uv/net/stream.h"

/* One connection attempt. Freed after its handle is closed. */
struct real_attempt {
  struct real_dialer *dialer;
  unsigned endpoint;
  char address[WIRE_ADDRESS_MAX];
  uint32_t tried; /* IP addresses that have just refused a connection */
  struct real_lookup lookup;
  uint64_t began_ms; /* when the lookup began */
  uv_connect_t connecting;
  struct real_stream stream;
  bool may_repeat; /* a first handshake with a named host is in progress */
  /* During the repetition: how the first handshake has ended. */
  enum { REAL_FIRST_NONE, REAL_FIRST_FAILED, REAL_FIRST_DENIED } first;
  int refused; /* a libuv error that is not reported yet */
  /* Bytes that the peer had acknowledged (in TCP) at the last
  ** real_dialer_check. */
  uint64_t acknowledged;
};

/* What the handshakes with one endpoint have shown. */
struct real_handshakes {
  struct raft_detail problem; /* the last failure */
  bool omits_name;
  char named[WIRE_ADDRESS_MAX]; /* the address, if its name has worked */
};

struct real_dialer {
  struct port_dial dial; /* must be first */
  uv_loop_t *loop;       /* the caller sets this and the next nine fields */
  void *owner;
  bool is_embedded;      /* for the greeting */
  const bool *is_broken; /* set after a failed assertion; see stream.h */
  void (*connected) (void *owner, unsigned endpoint);
  void (*disconnected) (void *owner, unsigned endpoint, enum net_down why,
                        const char *reason);
  void (*received) (void *owner, unsigned endpoint, const uint8_t *data,
                    size_t size);
  /* Called when part of a large message was sent or received (see
  ** client_on_progress). */
  void (*progressed) (void *owner, unsigned endpoint);
  /* Called when either side refuses the other's certificate. */
  void (*denied) (void *owner, unsigned endpoint, const char *reason);
  /* Called before a write that may raise SIGPIPE (see 'on_congested' in
  ** stream.h). */
  void (*congested) (void *owner);
  struct tls_directory *tls;       /* NULL: plain text */
  struct real_handshakes *handshakes; /* by endpoint; only with TLS */
  uint8_t *chunk;
  struct raft_buffer greeting; /* the encoded greeting */
  /* The current attempt of each endpoint, or NULL. */
  struct real_attempt *attempts[CLIENT_ENDPOINTS_MAX];
  /* For each endpoint, an attempt that the client gave up during its lookup, or
  ** NULL. A lookup can take longer than any attempt may, so it goes on, and one
  ** later attempt uses its result. */
  struct real_attempt *overdue[CLIENT_ENDPOINTS_MAX];
  /* For each endpoint, the index of the IP address to try next, among those
  ** that its host name resolves to. The index advances when connecting fails,
  ** and with port_dial.skip_address. */
  uint32_t choices[CLIENT_ENDPOINTS_MAX];
  unsigned endpoint_count; /* above every endpoint index used so far */
  bool has_errors; /* real_dialer_report has errors to report */
  /* Set if a connection attempt or a write was started since the loop last ran.
  ** libuv will not watch that socket until the loop runs again. */
  bool has_news;
};

/* Errors: RAFT_ENOMEM. */
int real_dialer_init (struct real_dialer *dialer);

/* Makes all connections use TLS, with the certificates at 'path' (tls/files.h).
** Errors: those of tls_directory_open. */
int real_dialer_use_tls (struct real_dialer *dialer, const char *path,
                         struct raft_detail *why);

/* Calls 'disconnected' for the connection attempts that failed inside
** port_dial.connect, where callbacks are not allowed. */
void real_dialer_report (struct real_dialer *dialer);

/* Calls 'progressed' for each connection on which the peer has acknowledged
** more of a large request since the last check. */
void real_dialer_check (struct real_dialer *dialer);

/* Reads to their end the connections that have ended since the loop last ran,
** which for a blocking client may be hours ago. A command that was written to
** one would be in doubt. Returns whether it has found any. */
bool real_dialer_catch_up (struct real_dialer *dialer);

/* Called at the end of a loop iteration: sends all data, with one write per
** connection. */
void real_dialer_flush (struct real_dialer *dialer);

/* Returns whether a write waits for room in its socket. */
bool real_dialer_is_congested (const struct real_dialer *dialer);

/* For a forked child: forgets all connections and lookups without touching
** them, because they are the parent's. Their memory is not freed: libuv cannot
** release a handle without changing the epoll set that both processes share. */
void real_dialer_forget (struct real_dialer *dialer);

/* Closes all connections. The caller then runs the loop until its handles are
** closed, and calls real_dialer_free to free the rest. */
void real_dialer_close (struct real_dialer *dialer);
void real_dialer_free (struct real_dialer *dialer);

#endif
