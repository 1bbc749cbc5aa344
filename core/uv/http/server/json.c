/* SPDX-License-Identifier: MIT
**
** json.c - converts between JSON and MessagePack values (wire/value.h). It
** reuses the JSON parser that reads the histories of tests
** (history/parse.h). */

#include "uv/http/server/json.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "history/parse.h"
#include "wire/value.h"

static const char hex_digits[] = "0123456789abcdef";

int http_json_read (struct wire_view text, struct raft_buffer *out,
                    struct raft_detail *why) {
  struct parse parse;
  int status;
  if (text.size == 0 || !wire_is_utf8 (text.data, text.size)) {
    return raft_fail (why, RAFT_EMALFORMED, "expected JSON in UTF-8, got %s",
                      text.size == 0 ? "an empty body" : "another encoding");
  }
  parse_init (&parse, out, INT64_MAX);
  status = parse_json_text (&parse, text.data, text.size);
  if (status == RAFT_EMALFORMED) {
    (void)raft_fail (why, status, "invalid JSON at byte %zu: %s", parse.at + 1,
                     parse.detail.text);
  } else if (status != RAFT_OK) {
    (void)raft_fail (why, status, "%s", raft_error_text (status));
  }
  parse_free (&parse);
  return status;
}

bool http_is_blank (struct wire_view line) {
  size_t at = 0;
  while (at < line.size && memchr (" \t\r\n", line.data[at], 4) != NULL) {
    at++;
  }
  return at == line.size;
}

int http_json_read_call (struct wire_view line, bool is_query,
                         struct raft_buffer *out, struct http_json_call *call,
                         struct raft_detail *why) {
  int status = http_json_read (line, out, why);
  struct wire_view map = { out->data, out->size }, key;
  struct wire_cursor cursor = { map.data, map.size, 0 };
  uint32_t count;
  if (http_is_blank (line)) {
    return raft_fail (why, RAFT_EMALFORMED, "expected a call in each line of a "
                      "batch, got a blank line");
  }
  if (status != RAFT_OK) {
    return status;
  }
  key = wire_map_find (map, "key");
  *call = (struct http_json_call){
    .value = wire_map_find (map, is_query ? "query" : "command") };
  if (call->value.size == 0 || wire_cursor_map (&cursor, &count) != RAFT_OK
      || count != (key.size > 0 && !is_query ? 2 : 1)) {
    return raft_fail (why, RAFT_EMALFORMED, "expected an object with only %s",
                      is_query ? "\"query\"" : "\"command\" and its \"key\"");
  }
  cursor = (struct wire_cursor){ key.data, key.size, 0 };
  if (key.size > 0
      && (wire_cursor_string (&cursor, &call->key) != RAFT_OK
          || call->key.size == 0 || call->key.size > HTTP_KEY_MOST)) {
    return raft_fail (why, RAFT_EMALFORMED, "key: expected a string of 1 to %d "
                      "bytes", HTTP_KEY_MOST);
  }
  return RAFT_OK;
}

unsigned http_split_lines (struct wire_view text, struct wire_view *lines,
                           unsigned most) {
  unsigned count = 0;
  for (size_t at = 0; at < text.size && count < most; count++) {
    const uint8_t *end = memchr (text.data + at, '\n', text.size - at);
    size_t next = end != NULL ? (size_t)(end - text.data) + 1 : text.size;
    lines[count] = (struct wire_view){ text.data + at, next - at };
    at = next;
  }
  return count;
}

bool http_put (struct raft_buffer *out, const char *text) {
  return raft_buffer_append (out, text, strlen (text)) == RAFT_OK;
}

static bool put_escape (struct raft_buffer *out, uint8_t byte) {
  char escape[] = { '\\', 'u', '0', '0', hex_digits[byte >> 4],
                    hex_digits[byte & 15], '\0' };
  return http_put (out, byte == '"'    ? "\\\""
                        : byte == '\\' ? "\\\\"
                        : byte == '\n' ? "\\n"
                        : byte == '\r' ? "\\r"
                        : byte == '\t' ? "\\t" : escape);
}

static bool needs_escape (uint8_t byte, bool is_utf8) {
  return (byte < ' ') | (byte == '"') | (byte == '\\') | (byte == 127)
         | (byte > 127 && !is_utf8);
}

/* Returns the length of the prefix of 'text' that needs no escaping. The first
** loop tests BLOCK bytes at a time, which the compiler turns into a few vector
** instructions. */
static size_t plain_size (const uint8_t *text, size_t size, bool is_utf8) {
  enum { BLOCK = 16 };
  size_t at = 0;
  for (; is_utf8 && size - at >= BLOCK; at += BLOCK) {
    uint8_t found = 0;
    for (size_t i = 0; i < BLOCK; i++) {
      found |= needs_escape (text[at + i], true);
    }
    if (found != 0) {
      break;
    }
  }
  while (at < size && !needs_escape (text[at], is_utf8)) {
    at++;
  }
  return at;
}

static bool put_quoted (struct raft_buffer *out, struct wire_view text,
                        bool is_utf8) {
  bool ok = http_put (out, "\"");
  for (size_t from = 0, to; ok && from < text.size; from = to + 1) {
    to = from + plain_size (text.data + from, text.size - from, is_utf8);
    ok = raft_buffer_append (out, text.data + from, to - from) == RAFT_OK
         && (to == text.size || put_escape (out, text.data[to]));
  }
  return ok && http_put (out, "\"");
}

bool http_json_write_text (struct raft_buffer *out, struct wire_view text) {
  return put_quoted (out, text, wire_is_utf8 (text.data, text.size));
}

/* A JSON object key must be a string, so a key that is not UTF-8 is written in
** the form "$bytes:00ff". */
static bool put_string (struct raft_buffer *out, const struct wire_value *value,
                        bool is_name) {
  struct wire_view text = { value->data, value->count };
  bool ok;
  if (wire_is_utf8 (text.data, text.size)) {
    return put_quoted (out, text, true);
  }
  ok = http_put (out, is_name ? "\"$bytes:" : "{\"$bytes\":\"");
  for (size_t i = 0; ok && i < text.size; i++) {
    char pair[] = { hex_digits[text.data[i] >> 4],
                    hex_digits[text.data[i] & 15] };
    ok = raft_buffer_append (out, pair, 2) == RAFT_OK;
  }
  return ok && http_put (out, is_name ? "\"" : "\"}");
}

static bool put_double (struct raft_buffer *out, double number) {
  char text[48];
  size_t point, after;
  if (!isfinite (number)) {
    return http_put (out, "{\"$number\":\"")
           && http_put (out, isnan (number) ? "nan" : number > 0 ? "inf"
                                                                 : "-inf")
           && http_put (out, "\"}");
  }
  (void)snprintf (text, sizeof text, "%.15g", number);
  if (strtod (text, NULL) != number) {
    (void)snprintf (text, sizeof text, "%.17g", number);
  }
  /* The host program's locale may use a decimal separator other than ".". */
  point = strspn (text, "0123456789-+e");
  after = point + strcspn (text + point, "0123456789");
  return raft_buffer_append (out, text, point) == RAFT_OK
         && (point == after
             || (http_put (out, ".") && http_put (out, text + after)));
}

static bool put_scalar (struct raft_buffer *out,
                        const struct wire_value *value) {
  char text[24];
  switch (value->type) {
    case WIRE_NIL: return http_put (out, "null");
    case WIRE_BOOLEAN: return http_put (out, value->boolean ? "true" : "false");
    case WIRE_DOUBLE: return put_double (out, value->real);
    case WIRE_STRING: return put_string (out, value, false);
    case WIRE_INTEGER:
      (void)snprintf (text, sizeof text, "%" PRId64, value->integer);
      return http_put (out, text);
    case WIRE_UNSIGNED:
      (void)snprintf (text, sizeof text, "%" PRIu64, value->number);
      return http_put (out, text);
    default: return false;
  }
}

static bool put_name (struct raft_buffer *out, struct wire_cursor *cursor) {
  struct wire_value key;
  if (wire_cursor_next (cursor, &key) != RAFT_OK) {
    return false;
  }
  if (key.type == WIRE_STRING) {
    return put_string (out, &key, true) && http_put (out, ":");
  }
  return (key.type == WIRE_INTEGER || key.type == WIRE_UNSIGNED)
         && http_put (out, "\"") && put_scalar (out, &key)
         && http_put (out, "\":");
}

static bool put_value (struct raft_buffer *out, struct wire_cursor *cursor,
                       unsigned depth) {
  struct wire_value value;
  bool is_map, ok;
  if (depth > WIRE_VALUE_DEPTH
      || wire_cursor_next (cursor, &value) != RAFT_OK) {
    return false;
  }
  is_map = value.type == WIRE_MAP;
  if (!is_map && value.type != WIRE_ARRAY) {
    return put_scalar (out, &value);
  }
  ok = http_put (out, is_map ? "{" : "[");
  for (uint32_t i = 0; ok && i < value.count; i++) {
    ok = (i == 0 || http_put (out, ",")) && (!is_map || put_name (out, cursor))
         && put_value (out, cursor, depth + 1);
  }
  return ok && http_put (out, is_map ? "}" : "]");
}

bool http_json_write (struct raft_buffer *out, struct wire_view value) {
  struct wire_cursor cursor = { value.data, value.size, 0 };
  return put_value (out, &cursor, 0);
}
