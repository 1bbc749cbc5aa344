/* SPDX-License-Identifier: MIT
**
** request.c - sends requests to a single member, for operators.
**
**   core.ask ("data/1" | "host:port", method, params, microseconds, tls,
**             on_wait, connection) -> value; or nil, message, code, detail
**   core.connection () -> a connection, with the methods is_lost and close
**
** 'params' is encoded MessagePack, 'microseconds' is the time limit, and 'tls'
** is a directory of certificates or nil. If the first argument contains a slash
** or has no colon, it is taken as a member's directory, and the request goes to
** the Unix socket admin.sock in that directory. There are no retries, and no
** search for the leader. The answer is checked against size and nesting limits
** before it is decoded. The optional function 'on_wait' is called about once a
** second while the member is silent. Its errors are ignored.
**
** Without 'connection', each request has a socket of its own. With it, the
** first request connects, and later ones use that socket. It never connects
** again: after a request without an answer, it is lost for good. */

#include "bindings/client/request.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "bindings/compat.h"
#include "bindings/value/field.h"
#include "bindings/value/value.h"
#include "uv/admin_socket.h"
#include "uv/clock.h"
#include "uv/disk/disk.h"
#include "uv/net/address.h"
#include "uv/tls/session.h"
#include "wal/record.h"
#include "wire/greeting.h"
#include "wire/rpc.h"
#include "wire/scan.h"

#define CONNECTION "raft.core.Connection"

enum { ON_WAIT_SLOT = 6, CONNECTION_SLOT = 7, ON_WAIT_MS = 1000 };

/* What an exchange leaves for the next request. */
struct connection {
  bool is_used;
  int socket;
  struct tls_directory *certs;
  struct tls_session *tls;
};

struct exchange {
  lua_State *waiter; /* has on_wait in ON_WAIT_SLOT, or is NULL */
  struct port_clock clock;
  /* The request's time limit. If the host name has several addresses, the limit
  ** starts anew for each connection attempt. It does not cover resolving the
  ** name. */
  raft_time patience;
  raft_time deadline;
  int socket;
  struct tls_directory *certs;
  struct tls_session *tls; /* NULL: plain text */
  uint8_t chunk[16384];
  size_t size;             /* number of bytes in 'chunk' */
  struct raft_detail why;
};

static int left_ms (struct exchange *exchange) {
  raft_time now = exchange->clock.now (&exchange->clock);
  return now >= exchange->deadline
           ? 0
           : (int)((exchange->deadline - now) / RAFT_MILLISECOND + 1);
}

/* Waits until the socket is ready. Returns RAFT_OK or RAFT_ETIMEOUT. */
static int await (struct exchange *exchange, short events) {
  struct pollfd polled = { exchange->socket, events, 0 };
  lua_State *L = exchange->waiter;
  int count = 0;
  while (L != NULL && left_ms (exchange) > ON_WAIT_MS
         && (count = poll (&polled, 1, ON_WAIT_MS)) <= 0) {
    lua_pushvalue (L, ON_WAIT_SLOT);
    if (lua_pcall (L, 0, 0, 0) != 0) {
      lua_pop (L, 1);
    }
  }
  if (count <= 0) {
    do {
      count = poll (&polled, 1, left_ms (exchange));
    } while (count < 0 && errno == EINTR);
  }
  return count > 0 ? RAFT_OK : RAFT_ETIMEOUT;
}

/* ---- connecting -------------------------------------------------------- */

/* Maps the errno of a failed connect to an error code. A missing permission or
** a full listen backlog is not reported as RAFT_EUNREACHABLE, because callers
** take that code to mean that no member is running. */
static int connect_error (int number) {
  switch (number) {
    case EACCES:
    case EPERM:
      return RAFT_EDENIED;
    case EAGAIN:
      return RAFT_EOVERLOADED;
    default:
      return RAFT_EUNREACHABLE;
  }
}

static int connect_to (struct exchange *exchange, const struct sockaddr *where,
                       socklen_t size, const char *name) {
  int failure = 0;
  socklen_t length = sizeof failure;
  exchange->deadline = exchange->clock.now (&exchange->clock)
    + exchange->patience;
  exchange->socket = socket (where->sa_family, SOCK_STREAM, 0);
  if (exchange->socket < 0) {
    return raft_fail (&exchange->why, RAFT_EIO, "%s: %s", name,
                      strerror (errno));
  }
  (void)fcntl (exchange->socket, F_SETFD, FD_CLOEXEC);
  (void)fcntl (exchange->socket, F_SETFL, O_NONBLOCK);
  if (connect (exchange->socket, where, size) != 0) {
    failure = errno;
    if (failure == EINPROGRESS && await (exchange, POLLOUT) != RAFT_OK) {
      failure = ETIMEDOUT;
    } else if (failure == EINPROGRESS) {
      (void)getsockopt (exchange->socket, SOL_SOCKET, SO_ERROR, &failure,
                        &length);
    }
  }
  return failure == 0 ? RAFT_OK
                      : raft_fail (&exchange->why, connect_error (failure),
                                   "%s: %s", name, failure == EAGAIN
                                     ? "others wait for its answer already"
                                     : strerror (failure));
}

static bool is_locked (const char *name) {
  struct real_disk disk;
  bool has_holder = real_disk_init (&disk, name) == RAFT_OK
                    && real_disk_holder (&disk) != 0;
  real_disk_free (&disk);
  return has_holder;
}

static int connect_directory (struct exchange *exchange, const char *name) {
  struct sockaddr_un where = { .sun_family = AF_UNIX };
  int directory = open (name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  bool is_unfinished;
  int status;
  if (directory < 0) {
    return raft_fail (&exchange->why, real_disk_error (errno), "%s: %s", name,
                      strerror (errno));
  }
  status = real_admin_path (directory, name, where.sun_path,
                            sizeof where.sun_path);
  if (status == RAFT_OK) {
    status = connect_to (exchange, (struct sockaddr *)&where, sizeof where,
                         name);
    real_admin_path_end (where.sun_path);
  }
  is_unfinished = faccessat (directory, WAL_NAME_UNFINISHED, F_OK, 0) == 0;
  (void)close (directory);
  if (status == RAFT_EUNREACHABLE && is_unfinished) {
    return raft_fail (&exchange->why, RAFT_ENOT_INITIALISED, "%s: %s", name,
                      WAL_UNFINISHED);
  } else if (status == RAFT_EUNREACHABLE && is_locked (name)) {
    return raft_fail (&exchange->why, status, "%s is in use, but admin.sock is "
                      "closed: its member may be starting, stopping, or out of "
                      "disk space", name);
  } else if (status == RAFT_EUNREACHABLE) {
    return raft_fail (&exchange->why, status, "no member runs in %s", name);
  }
  return status;
}

static int connect_address (struct exchange *exchange, const char *name) {
  struct sockaddr_storage where;
  struct real_address address;
  uint32_t choice = 0;
  uint32_t count = 0;
  int status = real_address_parse (name, &address, &exchange->why);
  if (status != RAFT_OK) {
    return status;
  }
  do {
    if (exchange->socket >= 0) {
      (void)close (exchange->socket);
      exchange->socket = -1;
    }
    status = real_address_find (&address, choice, &count, &where,
                                &exchange->why);
    if (status == RAFT_OK) {
      status = connect_to (exchange, (struct sockaddr *)&where,
                           where.ss_family == AF_INET6
                             ? sizeof (struct sockaddr_in6)
                             : sizeof (struct sockaddr_in),
                           name);
    }
    choice++;
  } while (status != RAFT_OK && choice < count);
  return status;
}

/* ---- sending and receiving --------------------------------------------- */

static int put_all (struct exchange *exchange, struct raft_slice bytes) {
  size_t done = 0;
  while (done < bytes.size) {
    ssize_t count = send (exchange->socket, bytes.data + done,
                          bytes.size - done, MSG_NOSIGNAL);
    if (count > 0) {
      done += (size_t)count;
    } else if (errno != EAGAIN && errno != EINTR) {
      return raft_fail (&exchange->why, RAFT_EUNREACHABLE, "%s",
                        strerror (errno));
    } else if (await (exchange, POLLOUT) != RAFT_OK) {
      return RAFT_ETIMEOUT;
    }
  }
  return RAFT_OK;
}

static int put_records (struct exchange *exchange) {
  struct raft_slice bytes;
  int status = tls_session_output (exchange->tls, &bytes);
  if (status == RAFT_OK) {
    status = put_all (exchange, bytes);
    raft_slice_release (&bytes);
  }
  return status;
}

static int put_plain (struct exchange *exchange, struct raft_slice bytes) {
  if (exchange->tls == NULL) {
    return put_all (exchange, bytes);
  }
  return tls_session_write (exchange->tls, &bytes, 1) ? put_records (exchange)
                                                      : RAFT_ENOMEM;
}

/* Reads from the socket into exchange->chunk, and passes the bytes to the TLS
** session if there is one. Errors: RAFT_ECLOSED, RAFT_ETIMEOUT. */
static int get_chunk (struct exchange *exchange) {
  ssize_t count;
  while ((count = recv (exchange->socket, exchange->chunk,
                        sizeof exchange->chunk, 0)) <= 0) {
    if (count == 0 || (errno != EAGAIN && errno != EINTR)) {
      return RAFT_ECLOSED;
    } else if (await (exchange, POLLIN) != RAFT_OK) {
      return RAFT_ETIMEOUT;
    }
  }
  exchange->size = (size_t)count;
  if (exchange->tls != NULL) {
    tls_session_receive (exchange->tls, exchange->chunk, exchange->size);
  }
  return RAFT_OK;
}

/* Reads the next bytes into exchange->chunk, decrypting them if TLS is used. */
static int get_plain (struct exchange *exchange) {
  int status = exchange->tls == NULL ? get_chunk (exchange) : RAFT_OK;
  while (exchange->tls != NULL && status == RAFT_OK) {
    exchange->size = tls_session_read (exchange->tls, exchange->chunk,
                                       sizeof exchange->chunk);
    if (exchange->size > 0) {
      break;
    }
    status = tls_session_state (exchange->tls) == TLS_STATE_OPEN
               ? get_chunk (exchange)
               : RAFT_ECLOSED;
  }
  return status;
}

static bool is_denied (const struct exchange *exchange) {
  return exchange->tls != NULL
         && tls_session_state (exchange->tls) == TLS_STATE_DENIED;
}

/* Performs the TLS handshake. Our last handshake message stays queued, and is
** sent together with the request. */
static int secure (struct exchange *exchange, const char *name,
                   const char *host) {
  int status = RAFT_OK;
  exchange->tls = tls_session_connect (exchange->certs, RAFT_ID_NONE, host);
  if (exchange->tls == NULL) {
    return RAFT_ENOMEM;
  }
  while (status == RAFT_OK
         && tls_session_state (exchange->tls) < TLS_STATE_OPEN) {
    status = put_records (exchange);
    if (status == RAFT_OK) {
      status = get_chunk (exchange);
    }
  }
  if (tls_session_state (exchange->tls) == TLS_STATE_OPEN) {
    return RAFT_OK;
  }
  (void)put_records (exchange); /* sends the TLS alert */
  return raft_fail (&exchange->why,
                    is_denied (exchange) ? RAFT_EDENIED : RAFT_EUNREACHABLE,
                    "%s: %s", name, status == RAFT_ETIMEOUT
                      ? "no response" : tls_session_problem (exchange->tls));
}

/* Shakes hands with the name 'host', and then without it, as uv/net/dialer.h
** explains. The first handshake gets half of the time. */
static int secure_by_name (struct exchange *exchange, const char *name,
                           const char *host) {
  raft_time deadline = exchange->deadline;
  struct raft_detail why;
  int first, status;
  exchange->deadline -= exchange->patience / 2;
  first = secure (exchange, name, host);
  exchange->deadline = deadline;
  if (first == RAFT_OK) {
    return RAFT_OK;
  }
  why = exchange->why;
  exchange->why.text[0] = '\0';
  exchange->patience = (raft_time)left_ms (exchange) * RAFT_MILLISECOND;
  status = connect_address (exchange, name);
  if (status == RAFT_OK) {
    tls_session_free (exchange->tls);
    status = secure (exchange, name, NULL);
  }
  if (status != RAFT_OK) {
    exchange->why = why;
  }
  return status == RAFT_EDENIED ? first : status;
}

static bool is_http (const struct raft_buffer *in) {
  return in->size >= 5 && memcmp (in->data, "HTTP/", 5) == 0;
}

static int get_object (struct exchange *exchange, struct raft_buffer *in) {
  struct wire_scan_limits limits = { 16 * RAFT_MIB, 1024 * 1024, 64 };
  struct wire_scan scan;
  uint64_t object = 0;
  wire_scan_init (&scan, &limits);
  while (object == 0) {
    int status = get_plain (exchange);
    if (status != RAFT_OK) {
      return status;
    }
    if (wire_scan_feed (&scan, exchange->chunk, exchange->size, &object)
        != RAFT_OK) {
      return RAFT_EMALFORMED;
    }
    if (raft_buffer_append (in, exchange->chunk, exchange->size) != RAFT_OK) {
      return RAFT_ENOMEM;
    }
  }
  if (!is_http (in)) {
    in->size = (size_t)object;
  }
  return RAFT_OK;
}

/* Reads the response. The member may already have executed the request, so a
** missing or unreadable response leaves the outcome unknown. Only if the member
** has refused our certificate is it certain that the request was not
** executed. */
static int get_answer (struct exchange *exchange, struct raft_buffer *in) {
  int status = get_object (exchange, in);
  if (is_denied (exchange)) {
    return raft_fail (&exchange->why, RAFT_EDENIED, "%s",
                      tls_session_problem (exchange->tls));
  }
  if (is_http (in)) {
    return raft_fail (&exchange->why, RAFT_EMALFORMED, REAL_ANSWERS_IN_HTTP);
  }
  if (status == RAFT_ECLOSED) {
    return raft_fail (&exchange->why, RAFT_EUNKNOWN, "the member ended before "
                      "it answered: the outcome is unknown");
  }
  return status == RAFT_OK || status == RAFT_ETIMEOUT ? status : RAFT_EUNKNOWN;
}

/* Connects to the address 'name', and returns RAFT_OK or an error code. 'tls'
** is the directory of certificates for TLS, or NULL for plain TCP. */
static int connect_remote (struct exchange *exchange, const char *name,
                           const char *tls) {
  struct real_address address;
  const char *host = real_address_server_name (name, &address);
  int status = tls == NULL ? RAFT_OK
                           : tls_directory_open (&exchange->certs, tls, NULL,
                                                 RAFT_ID_NONE, false,
                                                 &exchange->why);
  if (status == RAFT_OK) {
    status = connect_address (exchange, name);
  }
  if (status != RAFT_OK || tls == NULL) {
    return status;
  }
  return host != NULL ? secure_by_name (exchange, name, host)
                      : secure (exchange, name, NULL);
}

static int send_request (struct exchange *exchange, bool greets,
                         const char *method, struct wire_view params,
                         struct raft_buffer *answer) {
  struct wire_greeting greeting = { .role = WIRE_ROLE_CLIENT,
                                    .protocol = WIRE_PROTOCOL };
  struct raft_buffer request;
  int status;
  raft_buffer_init (&request, &raft_memory_plain);
  status = greets ? wire_greeting_encode (&request, &greeting) : RAFT_OK;
  if (status == RAFT_OK) {
    status = wire_rpc_request (&request, 1, method, params);
  }
  if (status == RAFT_OK) {
    status = put_plain (exchange,
                        raft_slice_borrowed (request.data, request.size));
  }
  raft_buffer_free (&request);
  return status == RAFT_OK ? get_answer (exchange, answer) : status;
}

static int push_error (lua_State *L, const struct wire_rpc *rpc) {
  struct raft_detail why;
  lua_pushnil (L);
  lua_pushlstring (L, (const char *)rpc->message.data, rpc->message.size);
  lua_pushstring (L, raft_error_name (rpc->error));
  if (rpc->detail.size == 0
      || binding_value_decode (L, rpc->detail.data, rpc->detail.size, &why)
           != RAFT_OK) {
    return 3;
  }
  return 4;
}

static int push_answer (lua_State *L, const struct raft_buffer *answer) {
  struct raft_detail why = { "" };
  struct wire_rpc rpc;
  int status = wire_rpc_decode (answer->data, answer->size, &rpc);
  if (status == RAFT_OK && rpc.error != RAFT_OK) {
    return push_error (L, &rpc);
  }
  if (status == RAFT_OK) {
    status = binding_value_decode (L, rpc.result.data, rpc.result.size,
                                   &why);
  }
  return status == RAFT_OK ? 1 : binding_push_failure (L, status, &why);
}

static void disconnect (struct connection *connection) {
  tls_session_free (connection->tls);
  tls_directory_free (connection->certs);
  if (connection->socket >= 0) {
    (void)close (connection->socket);
  }
  *connection = (struct connection){ .is_used = true, .socket = -1 };
}

static int ask (lua_State *L) {
  const char *target = luaL_checkstring (L, 1);
  const char *method = luaL_checkstring (L, 2);
  const char *tls = luaL_optstring (L, 5, NULL);
  struct connection once = { .socket = -1 };
  struct connection *kept = lua_isnoneornil (L, CONNECTION_SLOT)
    ? &once : luaL_checkudata (L, CONNECTION_SLOT, CONNECTION);
  struct exchange exchange
    = { .socket = kept->socket, .certs = kept->certs, .tls = kept->tls };
  bool is_first = !kept->is_used;
  struct wire_view params;
  struct raft_buffer *answer;
  int status;
  params.data = (const uint8_t *)luaL_checklstring (L, 3, &params.size);
  real_clock_init (&exchange.clock);
  exchange.patience = (raft_time)luaL_checknumber (L, 4);
  exchange.waiter = lua_isfunction (L, ON_WAIT_SLOT) ? L : NULL;
  answer = binding_buffer_push (L);
  if (!is_first) {
    exchange.deadline = exchange.clock.now (&exchange.clock)
      + exchange.patience;
    status = exchange.socket >= 0
               ? RAFT_OK : raft_fail (&exchange.why, RAFT_EUNREACHABLE,
                                      "%s: the connection is lost", target);
  } else if (strchr (target, '/') != NULL || strchr (target, ':') == NULL) {
    status = connect_directory (&exchange, target);
  } else {
    status = connect_remote (&exchange, target, tls);
  }
  if (status == RAFT_OK) {
    status = send_request (&exchange, is_first, method, params, answer);
  }
  *kept = (struct connection){ true, exchange.socket, exchange.certs,
                               exchange.tls };
  if (status != RAFT_OK || kept == &once) {
    disconnect (kept);
  }
  return status == RAFT_OK
           ? push_answer (L, answer)
           : binding_push_failure (L, status, &exchange.why);
}

static int connection_new (lua_State *L) {
  struct connection *connection = lua_newuserdata (L, sizeof *connection);
  *connection = (struct connection){ .socket = -1 };
  luaL_getmetatable (L, CONNECTION);
  lua_setmetatable (L, -2);
  return 1;
}

static int connection_close (lua_State *L) {
  disconnect (luaL_checkudata (L, 1, CONNECTION));
  return 0;
}

/* A member sends nothing between two requests, unless it closes. */
static int connection_is_lost (lua_State *L) {
  struct connection *connection = luaL_checkudata (L, 1, CONNECTION);
  struct pollfd polled = { connection->socket, POLLIN, 0 };
  if (poll (&polled, 1, 0) > 0) {
    disconnect (connection);
  }
  lua_pushboolean (L, connection->is_used && connection->socket < 0);
  return 1;
}

/* is_loopback (address) returns whether "host:port" resolves to a loopback
** address first. It blocks meanwhile. */
static int is_loopback (lua_State *L) {
  struct sockaddr_storage where;
  struct real_address address;
  struct raft_detail why;
  uint32_t count;
  lua_pushboolean (
    L, real_address_parse (luaL_checkstring (L, 1), &address, &why) == RAFT_OK
         && real_address_find (&address, 0, &count, &where, &why) == RAFT_OK
         && real_address_is_loopback (&where));
  return 1;
}

void binding_request_open (lua_State *L) {
  static const luaL_Reg methods[] = { { "close", connection_close },
                                      { "is_lost", connection_is_lost },
                                      { NULL, NULL } };
  binding_define_class (L, CONNECTION, methods, connection_close);
  field_set_function (L, "connection", connection_new);
  field_set_function (L, "ask", ask);
  field_set_function (L, "is_loopback", is_loopback);
}
