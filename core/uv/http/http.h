/* SPDX-License-Identifier: MIT
**
** http.h - HTTP for a member.
**
**   member's thread          HTTP thread                 rendering thread
**   accepts, decrypts ─────► libmicrohttpd, access,
**   (bridge.c)               JSON (daemon.c)
**   the member ◄── RPC ────► calls.c ─── the status ───► metrics, live page
**
** The HTTP thread translates HTTP requests into the RPC requests that any other
** client sends, so the member never parses HTTP or JSON. The HTTP thread and
** the rendering thread start when they are first needed. The functions of this
** header run on the member's thread. */

#ifndef RAFT_UV_HTTP_HTTP_H
#define RAFT_UV_HTTP_HTTP_H

#include "base/buffer.h"
#include "base/trace.h"
#include "wire/configuration.h"

/* Bytes for --http-hosts, the 64 names of --join, and that of --advertise. */
#define REAL_HTTP_HOSTS_MAX (2048 + 65 * WIRE_ADDRESS_MAX)
#define REAL_HTTP_TOKEN_MAX 257 /* bytes, including the final zero */
/* The levels of trace records that the status web page shows. */
#define REAL_HTTP_LEVELS (RAFT_TRACE_ERROR | RAFT_TRACE_WARN | RAFT_TRACE_INFO)

struct real_server;
struct real_http;

/* Renders pages such as /metrics and the live status page. Rendering may be
** slow, so it runs on a separate thread. Only one thread at a time uses this
** interface. */
struct real_pages {
  /* Renders the page called 'name'. On entry 'bytes' holds the encoded array
  ** [status, events, is_trusted]: the member's status and its latest trace
  ** records (events.h), as far as the caller may see them, and whether it may
  ** see all. On return 'bytes' holds the page. The call may block briefly.
  ** A failure may return any error code, and is explained in *why. */
  int (*render) (struct real_pages *pages, const char *name,
                 struct raft_buffer *bytes, struct raft_detail *why);
  void (*free) (struct real_pages *pages);
};

/* An empty string means that the option is not set. */
struct real_http_options {
  char listen[WIRE_ADDRESS_MAX];   /* address of an extra, HTTP-only port */
  /* additional names allowed in the Host header, separated by commas */
  char hosts[REAL_HTTP_HOSTS_MAX];
  char token[REAL_HTTP_TOKEN_MAX]; /* the secret from --http-token-file */
  bool forwards;                   /* serve --forward */
  struct real_pages *pages; /* the caller frees it after real_server_free */
};

/* Creates the HTTP state in server->http. Blocks while the host name in
** options.http.listen is resolved, so call it before the member starts. The
** other functions do nothing unless this function was called. Errors:
** RAFT_ENOMEM, RAFT_EINVALID, RAFT_EUNREACHABLE, RAFT_EDENIED. */
int real_http_init (struct real_server *server, struct raft_detail *why);
/* Opens the HTTP-only port, if one is configured.
** Errors: RAFT_EADDRESS_IN_USE, RAFT_EDENIED, RAFT_EINVALID. */
int real_http_listen (struct real_server *server, struct raft_detail *why);
/* Accepts a connection on the HTTP-only port that could not be accepted earlier
** because memory ran out. */
void real_http_accept (struct real_server *server);
/* Keeps a trace record for the status web page. */
void real_http_record (struct real_server *server, raft_time wall,
                       const struct raft_trace *trace);
/* Call this at the end of each loop iteration, after the connections have sent
** their data. */
void real_http_flush (struct real_server *server);
/* Sends the last responses and ends the HTTP thread and the rendering thread.
** Call it before the connections are closed. */
void real_http_close (struct real_server *server);
/* Frees the HTTP state. Call this after the event loop has ended. */
void real_http_free (struct real_server *server);

#endif
