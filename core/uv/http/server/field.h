/* SPDX-License-Identifier: MIT
**
** field.h - parses the values of headers and URL parameters. */

#ifndef RAFT_UV_HTTP_SERVER_FIELD_H
#define RAFT_UV_HTTP_SERVER_FIELD_H

#include "wire/rpc.h"

/* Whether all bytes are ASCII characters other than controls and the space. */
bool http_is_printable (const char *text, size_t size);
/* Returns whether a comma-separated list contains 'word', ignoring case. */
bool http_list_has (const char *list, const char *word, size_t size);
/* Returns whether a Content-Type value, which may be NULL, is 'wanted'. */
bool http_is_type (const char *type, const char *wanted);
/* Returns the length of a header's value without the white space after it,
** which libmicrohttpd strips only from version 1.0 on. */
size_t http_value_size (const char *value);
/* Returns the length of "http://" or "https://" at the start of 'url', or 0. */
size_t http_scheme_size (const char *url);
/* Returns the length of the host in "host", "host:port" or "[::1]:port". */
size_t http_host_size (const char *authority);
/* Returns the value of an Idempotency-Key header without surrounding quotes. */
struct wire_view http_key_of (const char *value);

/* Reads a whole number of at most 15 digits. */
bool http_read_number (const char *text, uint64_t *number);
/* Reads the value of Luaraft-Sender, such as "9f3a61c07be2d415.42". */
bool http_read_mark (const char *text, struct wire_mark *mark);
/* Reads a duration such as "200ms" or "1.5s", from 1 us to 1 h. */
bool http_read_duration (const char *text, raft_time *us);

#endif
