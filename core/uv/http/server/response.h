/* SPDX-License-Identifier: MIT
**
** response.h - builds HTTP responses, including JSON error bodies. */

#ifndef RAFT_UV_HTTP_SERVER_RESPONSE_H
#define RAFT_UV_HTTP_SERVER_RESPONSE_H

#include "wire/rpc.h"

struct http_connection;

unsigned http_status_of_error (int error);
/* Appends the fields of an error as JSON, without braces. */
bool http_put_error (struct raft_buffer *out, const struct wire_rpc *rpc);
/* Responds with status 200, and with request.bytes as the body. */
void http_respond (struct http_connection *connection);
/* Responds with an error. If 'status' is 0, the HTTP status is derived from
** 'error'. Always returns false. */
bool http_refuse (struct http_connection *connection, unsigned status,
                  int error, const char *format, ...)
  __attribute__ ((format (printf, 4, 5)));
/* Responds with the error that the member returned in 'rpc', or with a redirect
** to the leader. */
void http_respond_failure (struct http_connection *connection,
                           const struct wire_rpc *rpc);
/* Names the leader in the response, if 'address' is not empty. */
void http_add_leader (struct http_connection *connection,
                      struct wire_view address);
/* Adds a header to the response that http_respond, http_refuse or
** http_respond_failure has created. */
void http_add_header (struct http_connection *connection, const char *name,
                      const char *value);
/* Writes an error response directly to the socket. This is needed while a
** request is still arriving, because libmicrohttpd accepts no response then.
** 'status' and 'error' are as in http_refuse. The connection cannot be used
** afterwards. */
void http_interrupt (struct http_connection *connection, unsigned status,
                     int error, const char *text);

#endif
