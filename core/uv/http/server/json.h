/* SPDX-License-Identifier: MIT
**
** json.h - converts between JSON and encoded values (wire/value.h), with the
** conventions of the luaraft command: {"$bytes":"00ff"} is a string that is not
** UTF-8, {"$number":"nan"} is a number that JSON cannot express. */

#ifndef RAFT_UV_HTTP_SERVER_JSON_H
#define RAFT_UV_HTTP_SERVER_JSON_H

#include "wire/rpc.h"

#define HTTP_KEY_MOST 255 /* bytes of an idempotency key */

/* A line of a batch. */
struct http_json_call {
  struct wire_view key;   /* empty: none */
  struct wire_view value; /* the encoded command or query */
};

/* Parses 'text', which must be exactly one JSON value, and appends the encoded
** value to 'out'.
** Errors: RAFT_EMALFORMED, RAFT_ENOMEM, with an explanation in *why. */
int http_json_read (struct wire_view text, struct raft_buffer *out,
                    struct raft_detail *why);
/* Likewise for a line of a batch. *call points into 'out', which was empty. */
int http_json_read_call (struct wire_view line, bool is_query,
                         struct raft_buffer *out, struct http_json_call *call,
                         struct raft_detail *why);
/* Returns whether 'line' holds only white space. */
bool http_is_blank (struct wire_view line);
/* Finds the first 'most' lines of 'text', and returns their number. */
unsigned http_split_lines (struct wire_view text, struct wire_view *lines,
                           unsigned most);

/* The following functions append text to 'out' and return false on failure. */
bool http_json_write (struct raft_buffer *out, struct wire_view value);
/* Writes 'text' as a JSON string, never as {"$bytes":…}. Text that is not valid
** UTF-8 is treated as Latin-1. */
bool http_json_write_text (struct raft_buffer *out, struct wire_view text);
bool http_put (struct raft_buffer *out, const char *text);

#endif
