/* SPDX-License-Identifier: MIT
**
** http.c - starts and stops a member's HTTP service and HTTP-only port. */

#include "uv/http/http.h"

#include <stdlib.h>

#include "uv/http/bridge.h"
#include "uv/incoming/connection.h"
#include "uv/internal.h"

struct real_http {
  struct http_events *events;
  struct http_bridge *bridge;
  struct sockaddr_storage address; /* address of the HTTP-only port */
  uv_tcp_t port;
  bool has_port;
};

static int resolve_port (struct real_server *server, struct raft_detail *why) {
  const struct real_server_options *options = &server->options;
  struct sockaddr_storage *found = &server->http->address;
  struct real_address address;
  uint32_t count;
  int status = real_address_parse (options->http.listen, &address, why);
  if (status == RAFT_OK) {
    status = real_address_find (&address, 0, &count, found, why);
  }
  if (status == RAFT_OK && !real_address_is_loopback (found)
      && options->tls == NULL && !options->insecure) {
    return raft_fail (why, RAFT_EDENIED, "http: expected a loopback address "
                      "such as 127.0.0.1, or --tls, or --insecure, got %s",
                      options->http.listen);
  }
  return status;
}

int real_http_init (struct real_server *server, struct raft_detail *why) {
  struct real_http *http = calloc (1, sizeof *http);
  if (http != NULL && (http->events = http_events_new ()) != NULL) {
    http->bridge = http_bridge_new (server, http->events);
    if (http->bridge != NULL) {
      server->http = http;
      return server->options.http.listen[0] != '\0'
               ? resolve_port (server, why) : RAFT_OK;
    }
    http_events_free (http->events);
  }
  free (http);
  return raft_fail (why, RAFT_ENOMEM, "http: out of memory or descriptors");
}

static void on_http_connection (uv_stream_t *port, int status) {
  if (status == 0) {
    real_connection_accept (port->data, port, REAL_ENTRANCE_HTTP);
  }
}

void real_http_accept (struct real_server *server) {
  if (server->http != NULL && server->http->has_port) {
    on_http_connection ((uv_stream_t *)&server->http->port, 0);
  }
}

int real_http_listen (struct real_server *server, struct raft_detail *why) {
  struct real_http *http = server->http;
  int status;
  if (http == NULL || server->options.http.listen[0] == '\0') {
    return RAFT_OK;
  }
  status = uv_tcp_init (&server->loop, &http->port);
  if (status == 0) {
    http->has_port = true;
    http->port.data = server;
    status = uv_tcp_bind (&http->port, (struct sockaddr *)&http->address, 0);
  }
  if (status == 0) {
    status = uv_listen ((uv_stream_t *)&http->port, REAL_BACKLOG,
                        on_http_connection);
  }
  if (status == 0) {
    return RAFT_OK;
  }
  return raft_fail (why, status == UV_EADDRINUSE ? RAFT_EADDRESS_IN_USE
                         : status == UV_EACCES   ? RAFT_EDENIED : RAFT_EINVALID,
                    "http: cannot listen at %s: %s",
                    server->options.http.listen, uv_strerror (status));
}

void real_http_record (struct real_server *server, raft_time wall,
                       const struct raft_trace *trace) {
  if (server->http != NULL
      && (raft_trace_level_of (trace->kind) & REAL_HTTP_LEVELS) != 0) {
    http_events_add (server->http->events, wall, trace);
  }
}

void real_http_flush (struct real_server *server) {
  if (server->http != NULL) {
    http_bridge_flush (server->http->bridge);
  }
}

void real_http_close (struct real_server *server) {
  struct real_http *http = server->http;
  uv_os_fd_t descriptor;
  if (http == NULL) {
    return;
  }
  if (http->has_port) {
    /* Without shutdown(2), a forked child that inherited the socket would keep
    ** the port in use (see net/listener.c). */
    if (uv_fileno ((uv_handle_t *)&http->port, &descriptor) == 0) {
      (void)shutdown (descriptor, SHUT_RDWR);
    }
    uv_close ((uv_handle_t *)&http->port, NULL);
  }
  http_bridge_close (http->bridge);
}

void real_http_free (struct real_server *server) {
  if (server->http != NULL) {
    http_bridge_free (server->http->bridge);
    http_events_free (server->http->events);
    free (server->http);
    server->http = NULL;
  }
}
