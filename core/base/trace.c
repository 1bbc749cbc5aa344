/* SPDX-License-Identifier: MIT
**
** trace.c - formats and hashes trace records.
**
** Formatting follows the field types in the table RAFT_TRACES, so a new record
** kind needs no code here. The names and reasons never need escaping in JSON,
** since they are constants of this project; only the text field of a record is
** escaped.
**
** This file has its own lists of roles and message kinds, because core/base may
** not include core/raft. A spec compares these lists with the enums of
** core/raft. */

#include "base/trace.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/checksum.h"
#include "base/error.h"

struct trace_row {
  const char *name;
  enum raft_trace_level level;
  const char *fields;
};

static const struct trace_row trace_rows[RAFT_TRACE_COUNT] = {
  { "none", RAFT_TRACE_DEBUG, "" },
#define X(symbol, name, level, fields) { name, RAFT_TRACE_##level, fields },
  RAFT_TRACES (X)
  RAFT_SIM_TRACES (X)
#undef X
};

static const struct trace_row *row_of (enum raft_trace_kind kind) {
  unsigned number = (unsigned)kind;
  return &trace_rows[number < RAFT_TRACE_COUNT ? number : 0];
}

const char *raft_trace_name (enum raft_trace_kind kind) {
  return row_of (kind)->name;
}

const char *raft_reason_text (enum raft_reason reason) {
  switch (reason) {
#define X(symbol, text) case RAFT_REASON_##symbol: return text;
    RAFT_REASONS (X)
#undef X
    default: return "a reason that is not in the table";
  }
}

static const char *level_name (enum raft_trace_level level) {
  switch (level) {
    case RAFT_TRACE_ERROR: return "error";
    case RAFT_TRACE_WARN: return "warn";
    case RAFT_TRACE_INFO: return "info";
    case RAFT_TRACE_DEBUG: return "debug";
    default: return "wire";
  }
}

static const char *role_name (uint64_t role) {
  static const char *const names[]
    = { "none", "follower", "pre_candidate", "candidate", "leader" };
  return role < sizeof names / sizeof names[0] ? names[role] : "unknown";
}

static const char *message_name (uint64_t kind) {
  static const char *const names[]
    = { "none", "pre_vote", "pre_vote_result", "vote", "vote_result",
        "append", "append_result", "timeout_now", "read", "read_result" };
  if (kind == 64) {
    return "result_hash";
  }
  return kind < sizeof names / sizeof names[0] ? names[kind] : "unknown";
}

/* ---- formatting one field ----------------------------------------------- */

/* One field of a record, with the name and type that RAFT_TRACES gives it. */
struct trace_field {
  const char *name;
  int name_size;
  char type;
  uint64_t value;
  const char *text;
};

/* Parses the first "name:type" pair of the string 'at' into *field. Returns the
** rest of the string, or NULL if 'at' contains no pair. */
static const char *field_take (const char *at, struct trace_field *field) {
  const char *colon = at == NULL ? NULL : strchr (at, ':');
  if (colon == NULL) {
    return NULL;
  }
  field->name = at;
  field->name_size = (int)(colon - at);
  field->type = colon[1];
  return colon[2] == ' ' ? colon + 3 : colon + 2;
}

/* Returns the name of an error code, role, reason or message kind. Returns NULL
** for fields of all other types. */
static const char *field_word (const struct trace_field *field) {
  switch (field->type) {
    case 'e': return raft_error_name ((int)(int64_t)field->value);
    case 'r': return role_name (field->value);
    case 'w': return raft_reason_text ((enum raft_reason)field->value);
    case 'k': return message_name (field->value);
    default: return NULL;
  }
}

bool raft_trace_field (const struct raft_trace *trace, unsigned position,
                       struct raft_trace_field *out) {
  const char *next = row_of (trace->kind)->fields;
  struct trace_field field = { 0 };
  unsigned i;
  for (i = 0; i <= position; i++) {
    next = field_take (next, &field);
    if (next == NULL) {
      return false;
    }
  }
  field.value = trace->fields[position];
  out->name = field.name;
  out->name_size = (size_t)field.name_size;
  out->type = field.type;
  out->value = field.value;
  out->word = field.type == 's' ? trace->text : field_word (&field);
  return true;
}

const char *raft_trace_level_name (enum raft_trace_kind kind) {
  return level_name (row_of (kind)->level);
}

/* This size fits the longest formatted field, which is a field name followed by
** a reason text. */
#define TRACE_TEXT_MAX 160

static int put (struct raft_buffer *out, const char *text) {
  return raft_buffer_append (out, text, strlen (text));
}

/* Writes 'text' in quotes. Control characters are replaced, since the text may
** come from another process and must not break the line. */
static int put_quoted (struct raft_buffer *out, const char *text) {
  int status = put (out, "\"");
  for (; text != NULL && *text != '\0'; text++) {
    bool is_plain = (unsigned char)*text >= 0x20 && *text != 0x7f;
    if (*text == '"' || *text == '\\') {
      status |= put (out, "\\");
    }
    status |= raft_buffer_append (out, is_plain ? text : "?", 1);
  }
  return status | put (out, "\"");
}

static int put_field_text (struct raft_buffer *out,
                           const struct trace_field *field) {
  char text[TRACE_TEXT_MAX];
  const char *word = field_word (field);
  int size = field->name_size;
  const char *name = field->name;
  if (word != NULL && word[0] == '\0') {
    return RAFT_OK; /* RAFT_REASON_NONE is not printed */
  }
  if (field->type == 's') {
    (void)snprintf (text, sizeof text, " %.*s=", size, name);
    return put (out, text) | put_quoted (out, field->text);
  }
  if (word != NULL) {
    const char *quote = strchr (word, ' ') != NULL ? "\"" : "";
    (void)snprintf (text, sizeof text, " %.*s=%s%s%s", size, name, quote,
                    word, quote);
  } else if (field->type == 'b') {
    (void)snprintf (text, sizeof text, " %.*s=%s", size, name,
                    field->value != 0 ? "yes" : "no");
  } else if (field->type == 'x') {
    (void)snprintf (text, sizeof text, " %.*s=%016" PRIx64, size, name,
                    field->value);
  } else if (field->type == 't') {
    (void)snprintf (text, sizeof text, " %.*s=%" PRIu64 ".%03ums", size, name,
                    field->value / 1000, (unsigned)(field->value % 1000));
  } else if (field->type == 'm' && field->value == RAFT_ID_NONE) {
    (void)snprintf (text, sizeof text, " %.*s=none", size, name);
  } else {
    (void)snprintf (text, sizeof text, " %.*s=%" PRIu64, size, name,
                    field->value);
  }
  return put (out, text);
}

/* JSON parsers read numbers as doubles. Numbers that a double cannot represent
** exactly are written as strings. */
static void json_number (char *text, size_t capacity, const char *name,
                         int size, uint64_t value) {
  const char *quote = value > RAFT_INDEX_MAX ? "\"" : "";
  (void)snprintf (text, capacity, "\"%.*s\":%s%" PRIu64 "%s", size, name, quote,
                  value, quote);
}

static int put_field_json (struct raft_buffer *out,
                           const struct trace_field *field) {
  char text[TRACE_TEXT_MAX];
  const char *word = field_word (field);
  if (field->type == 's') {
    (void)snprintf (text, sizeof text, "\"%.*s\":", field->name_size,
                    field->name);
    return put (out, text) | put_quoted (out, field->text);
  }
  if (word != NULL) {
    (void)snprintf (text, sizeof text, "\"%.*s\":\"%s\"", field->name_size,
                    field->name, word);
  } else if (field->type == 'b') {
    (void)snprintf (text, sizeof text, "\"%.*s\":%s", field->name_size,
                    field->name, field->value != 0 ? "true" : "false");
  } else if (field->type == 'x') {
    (void)snprintf (text, sizeof text, "\"%.*s\":\"%016" PRIx64 "\"",
                    field->name_size, field->name, field->value);
  } else {
    json_number (text, sizeof text, field->name, field->name_size,
                 field->value);
  }
  return put (out, text);
}

/* ---- records ------------------------------------------------------------ */

static int trace_end (struct raft_buffer *out, size_t start, int status) {
  if (status != RAFT_OK) {
    out->size = start;
    return RAFT_ENOMEM;
  }
  return RAFT_OK;
}

int raft_trace_text (const struct raft_trace *trace,
                     struct raft_buffer *out) {
  const struct trace_row *row = row_of (trace->kind);
  size_t start = out->size;
  struct trace_field field;
  const char *next = row->fields;
  int status = put (out, row->name);
  int i;
  for (i = 0; i < 6 && status == RAFT_OK; i++) {
    next = field_take (next, &field);
    if (next == NULL) {
      break;
    }
    field.value = trace->fields[i];
    field.text = trace->text;
    status = put_field_text (out, &field);
  }
  return trace_end (out, start, status);
}

static int put_json_head (struct raft_buffer *out,
                          const struct raft_trace *trace) {
  const struct trace_row *row = row_of (trace->kind);
  const struct {
    const char *name;
    uint64_t value;
  } numbers[] = { { "time", trace->time },
                  { "member", trace->member },
                  { "group", trace->group },
                  { "term", trace->term } };
  char text[TRACE_TEXT_MAX];
  int status = put (out, "{");
  size_t i;
  for (i = 0; i < 4; i++) {
    json_number (text, sizeof text, numbers[i].name,
                 (int)strlen (numbers[i].name), numbers[i].value);
    status |= put (out, text);
    status |= put (out, ",");
  }
  (void)snprintf (text, sizeof text,
                  "\"kind\":\"%s\",\"level\":\"%s\",\"fields\":{", row->name,
                  level_name (row->level));
  status |= put (out, text);
  return status;
}

int raft_trace_json (const struct raft_trace *trace,
                     struct raft_buffer *out) {
  size_t start = out->size;
  struct trace_field field;
  const char *next = row_of (trace->kind)->fields;
  int status = put_json_head (out, trace);
  int i;
  for (i = 0; i < 6 && status == RAFT_OK; i++) {
    next = field_take (next, &field);
    if (next == NULL) {
      break;
    }
    field.value = trace->fields[i];
    field.text = trace->text;
    status |= i > 0 ? put (out, ",") : RAFT_OK;
    status |= put_field_json (out, &field);
  }
  status |= put (out, "}}");
  return trace_end (out, start, status);
}

uint64_t raft_trace_hash (uint64_t hash, const struct raft_trace *trace) {
  hash = raft_mix (hash ^ trace->time);
  hash = raft_mix (hash ^ trace->member);
  hash = raft_mix (hash ^ trace->group);
  hash = raft_mix (hash ^ trace->term);
  hash = raft_mix (hash ^ (uint64_t)trace->kind);
#pragma GCC unroll 6
  for (size_t i = 0; i < 6; i++) {
    hash = raft_mix (hash ^ trace->fields[i]);
  }
  return hash;
}
