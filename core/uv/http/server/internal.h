/* SPDX-License-Identifier: MIT
**
** internal.h - the HTTP thread: its connections and their requests.
**
** The HTTP thread runs libmicrohttpd (MHD, "the library") by calling MHD_run
** from an event loop. The thread turns each HTTP request into "calls", which
** are RPC requests to the member. A third thread, the rendering thread, builds
** pages such as /metrics.
**
** A connection is "polled" if each MHD_run checks whether its response is
** ready. libmicrohttpd ignores a "suspended" connection until it is resumed.
**
** Invariant: a connection in the phase HTTP_CALLING is polled or suspended.
**            In HTTP_RENDERING a connection is always suspended, so that
**            libmicrohttpd cannot close it while the rendering thread uses the
**            connection. */

#ifndef RAFT_UV_HTTP_SERVER_INTERNAL_H
#define RAFT_UV_HTTP_SERVER_INTERNAL_H

#include <microhttpd.h>
#include <stdatomic.h>

#include "uv/http/bridge.h"
#include "uv/http/server/response.h"
#include "uv/http/server/unsent.h"
#include "uv/thread/worker.h"
#include "wire/rpc.h"

#define HTTP_TARGET_MAX 256 /* bytes of path and query, with the final zero */
/* The memory that libmicrohttpd gets for each connection. It reads into one
** half, which pipelined requests may fill. The library zeroes all of it after
** each request, so a larger size would slow down every request. */
#define HTTP_CONNECTION_MEMORY ((size_t)32 * 1024)
#define HTTP_BATCH_MOST 64 /* calls in a request */

enum http_phase {
  HTTP_OPENING,   /* libmicrohttpd has not yet started the connection */
  HTTP_IDLE,
  HTTP_HEADERS,   /* the request line has arrived */
  HTTP_BODY,
  HTTP_CALLING,   /* waits for the member */
  HTTP_RENDERING, /* waits for the thread that renders pages */
  HTTP_SENDING,
  HTTP_CUT,       /* waits for libmicrohttpd to close the connection */
  HTTP_LINGERING  /* drops the rest of a refused request */
};

enum http_wait { HTTP_NOT_WAITING, HTTP_POLLED, HTTP_SUSPENDED };

/* Which clients may use a route even if they have no client certificate: none,
** clients that send the secret token from --http-token-file, or all clients. */
enum http_guests { HTTP_NO_GUESTS, HTTP_TOKEN_GUESTS, HTTP_ALL_GUESTS };

struct http_connection;
struct http_stream;

struct http_route {
  const char *path;
  bool is_post;
  enum http_guests guests;
  const char *parameters; /* allowed URL parameters, separated by commas */
  /* 'start' and 'on_result' must each finish by sending a response, making a
  ** call to the member, or calling http_render. 'start' runs when the request
  ** is complete, and 'on_result' when a call to the member has succeeded. */
  void (*start) (struct http_connection *connection);
  void (*on_result) (struct http_connection *connection,
                     struct wire_view result);
  const char *page; /* the page name that is passed to real_pages.render */
  const char *type; /* Content-Type after a success; NULL: JSON */
  const char *batch_parameters; /* NULL: the route takes no batch */
};

/* The first line of a request. */
struct http_line {
  const char *method, *path, *version;
};

/* The values of the request headers that luaraft uses; NULL: absent. */
struct http_headers {
  const char *host, *origin, *key, *length, *transfer, *type, *encoding;
  const char *last_event, *cluster, *forward, *cancellable, *sender;
  const char *batch_bytes, *cancel;
  /* Where all headers end in libmicrohttpd's memory, and how much they use. */
  const char *end;
  size_t bytes;
};

struct http_parameters {
  raft_time timeout_us;
  bool has_timeout; /* false: timeout_us is the default */
  struct wire_query query;
  uint64_t age_ms;
  bool leader, linear, live, cancel;
  const char *topic, *after, *prefix, *query_json; /* NULL: absent */
};

struct http_batch {
  unsigned open;  /* calls without an answer */
  bool is_served; /* an answer of the member was not "not_leader" */
  uint64_t keyed; /* a bit for each command that has a key */
  uint64_t bytes_most; /* from Luaraft-Batch-Bytes; 0: no bound */
  size_t sizes[HTTP_BATCH_MOST]; /* of each answer as JSON; 0: none yet */
};

struct http_request {
  const struct http_route *route;
  /* the path and query as the client sent them; empty if they are invalid */
  char target[HTTP_TARGET_MAX];
  enum raft_access access;      /* access rights for calls to the member */
  struct http_headers headers;
  struct wire_mark mark;        /* from Luaraft-Sender */
  bool is_last;                 /* the connection closes after the response */
  bool forwards;                /* a follower serves it in the leader's place */
  bool is_slow;                 /* the member was slow when it answered */
  raft_time queued_us;          /* the longest wait among its calls */
  bool is_batch;
  struct http_batch batch;
  struct http_parameters parameters;
  unsigned step;                /* number of calls made for this request */
  /* The request's body, then the call while that may have to be repeated
  ** (unsent.h, calls.c), and last the response's body. */
  struct raft_buffer bytes;
  bool is_cancelled;            /* by its timeout, or by its key */
  bool is_cancelling;           /* the pending call is for Luaraft-Cancel */
  bool is_query;                /* the pending call is a query */
  /* bytes that this request adds to daemon->body_bytes */
  size_t counted;
  int error;                    /* error from rendering the page */
  struct raft_detail why;
  unsigned status;
  struct MHD_Response *response;
  struct http_stream *stream;   /* of /events and /follow; else NULL */
};

struct http_connection {
  struct http_daemon *daemon;
  struct http_link *link;
  struct http_connection *next, *previous;
  struct MHD_Connection *library; /* NULL in the phase HTTP_OPENING */
  int descriptor;
  enum http_phase phase;
  enum http_wait wait;
  uint64_t suspend_ms;  /* when to stop polling and suspend the connection */
  uint64_t deadline_ms; /* when the phase times out, in uv_now time */
  /* The value of daemon->run when this connection last made progress. It keeps
  ** the connection from being counted twice in daemon->advanced. */
  uint64_t advanced_in;
  bool is_read;         /* the last request was read to its end */
  /* Set once http_connections_sweep has checked this idle connection for an end
  ** of file that libmicrohttpd missed. One check per idle period is enough. */
  bool is_probed;
  bool is_watched;      /* it is in daemon->watched */
  uint32_t call;        /* id of the latest call, or the first of a batch */
  uint32_t calls;       /* 1, or the size of that batch */
  struct http_request request;
  struct http_unsent unsent;
  uv_poll_t lingering;
  void *runtime_data;   /* list link for the worker that renders pages */
};

struct http_daemon {
  const struct http_context *context;
  uv_thread_t thread;
  uv_loop_t loop;
  uv_poll_t poll;
  uv_prepare_t iteration_end;
  uv_timer_t timer;
  struct http_queue queue;
  struct MHD_Daemon *library;
  bool is_before_1_0; /* the version of the loaded library, not of its header */
  struct http_connection *connections;
  uint64_t swept_ms;
  int watched;       /* an epoll descriptor that reports ends of file */
  uv_poll_t ends;    /* waits for 'watched' */
  unsigned polled;   /* connections that are HTTP_POLLED */
  uint64_t run;      /* counts the calls of MHD_run, starting at 1 */
  /* Number of connections that have made progress in the latest MHD_run, and so
  ** may need another one immediately. */
  unsigned advanced;
  uint64_t urged;    /* how often in a row MHD_get_timeout has reported 0 */
  size_t body_bytes; /* size of the bodies of all requests under way */
  struct http_unsent_total unsent;
  struct raft_buffer value, params; /* reused by calls.c to encode each call */
  struct real_worker pages;
  bool has_pages;
  atomic_bool is_stopping;
};

/* ---- connection.c ------------------------------------------------------- */
void http_connection_open (struct http_daemon *daemon, struct http_link *link);
/* Handles HTTP_GONE, which reports that the member's thread has closed the
** connection. */
void http_connection_on_gone (struct http_daemon *daemon,
                              struct http_link *link);
void http_connection_notify (void *daemon, struct MHD_Connection *library,
                             void **state,
                             enum MHD_ConnectionNotificationCode code);
/* Sets the phase and its deadline; suspends or resumes the connection. */
void http_connection_become (struct http_connection *connection,
                             enum http_phase phase);
/* Records whether the connection has made progress in this MHD_run. If any
** connection has, libmicrohttpd should run again without waiting. */
void http_connection_set_advanced (struct http_connection *connection,
                                   bool has_advanced);
/* Returns whether the connection may be polled, rather than suspended at once,
** while it waits for the member's response. */
bool http_connection_can_poll (const struct http_connection *connection);
/* Called when libmicrohttpd polls for a response that is not ready yet.
** Suspends the connection once it has been polled for long enough. */
void http_connection_on_poll (struct http_connection *connection);
/* Closes the connection. The next MHD_run frees its response. */
void http_connection_cut (struct http_connection *connection);
/* Times out the connections that have been in their current phase too long. */
void http_connections_sweep (struct http_daemon *daemon);
/* Reports the ends of file of the watched connections to the member. */
void http_connections_find_left (struct http_daemon *daemon);
/* Sends an error response to all waiting requests, and closes the connections
** that are only discarding the rest of a refused request. */
void http_connections_stop (struct http_daemon *daemon);

/* ---- request.c: callbacks of the library -------------------------------- */
void *http_request_begin (void *daemon, const char *target,
                          struct MHD_Connection *library);
/* libmicrohttpd calls this once after the headers, once for each part of the
** body (*size bytes at 'data'), and again when the body is complete. */
enum MHD_Result http_request_continue (struct http_connection *connection,
                                       const struct http_line *line,
                                       const char *data, size_t *size);
void http_request_end (void *daemon, struct MHD_Connection *library,
                       void **state, enum MHD_RequestTerminationCode code);
/* Prepares connection->request for the next request. */
void http_request_reset (struct http_connection *connection);
/* Empties a buffer. A small buffer keeps its memory for the next request. */
void http_buffer_clear (struct raft_buffer *buffer);

/* ---- headers.c, access.c, parameters.c ---------------------------------- */

/* If one of these five functions refuses the request, it sends the error
** response and returns false. */

/* Validates the headers and stores the known ones in request.headers. */
bool http_read_headers (struct http_connection *connection,
                        const struct http_line *line);
/* The same for the trailers, which count towards the size of the headers. */
bool http_check_trailers (struct http_connection *connection);
/* Checks the Host and Origin headers, to keep other web sites from sending
** requests through a user's browser. 'route' is NULL for an unknown path. */
bool http_check_site (struct http_connection *connection,
                      const struct http_route *route);
/* Checks that the client may use the route, and sets request.access. */
bool http_check_client (struct http_connection *connection);
/* Parses the parameters of the URL into request.parameters. */
bool http_read_parameters (struct http_connection *connection);

/* ---- calls.c, health.c, daemon.c ---------------------------------------- */
const struct http_route *http_route_find (const char *path);
/* Sends an RPC request to the member. On success, route->on_result gets the
** result. On failure, the HTTP client gets the error as its response. */
void http_call (struct http_connection *connection, const char *method,
                struct wire_view params);
void http_call_query (struct http_connection *connection, const char *method,
                      const struct wire_query *query);
/* Sends the encoded RPC request in request.bytes to the member. */
void http_call_send (struct http_connection *connection);
/* Takes ids for 'count' calls, or responds with an error and returns false. */
bool http_call_begin (struct http_connection *connection, uint32_t count);
/* Sends one of those calls. Returns false if memory runs out. */
bool http_call_post (struct http_connection *connection,
                     const struct raft_buffer *bytes);
/* Checks the size of a command or query. An error is put in request.why. */
int http_check_value (struct http_connection *connection, size_t size);
int http_encode_command (struct raft_buffer *params, struct wire_view key,
                         uint64_t age_ms, struct wire_mark mark,
                         struct wire_view command);
/* Gives up the pending calls. A command goes on, except under overload. */
void http_call_cancel (struct http_connection *connection);
void http_call_on_answer (struct http_connection *connection,
                          const struct http_message *answer);
void http_health_on_result (struct http_connection *connection,
                            struct wire_view result);
/* Renders the route's page from the member's 'status' on the rendering thread,
** and then sends the page as the response. */
void http_render (struct http_connection *connection, struct wire_view status);

/* ---- batch.c ------------------------------------------------------------ */
void http_batch_start (struct http_connection *connection, bool is_query);
void http_batch_on_answer (struct http_connection *connection,
                           const struct http_message *answer,
                           const struct wire_rpc *rpc);
/* Responds, with the error in 'rpc' for each call that has no answer. */
void http_batch_fail (struct http_connection *connection, struct wire_rpc rpc);

/* ---- stream.c ----------------------------------------------------------- */
void http_stream_start (struct http_connection *connection);
void http_stream_follow (struct http_connection *connection);
void http_stream_on_result (struct http_connection *connection,
                            struct wire_view result);
/* Returns whether the request is for events, and its response has begun. */
bool http_stream_is_open (const struct http_connection *connection);
/* Ends a stream with the error in request.bytes. Returns false, and does
** nothing, if the client should get an ordinary response with 'status'. */
bool http_stream_fail (struct http_connection *connection, unsigned status);

#endif
