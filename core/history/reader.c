/* SPDX-License-Identifier: MIT
**
** reader.c - detects the format of a history file, and reads one event after
** the other. */

#include "history/reader.h"

#include <string.h>

#define FIRST_BYTES 6 /* enough to detect the file's format */

void reader_init (struct reader *reader, struct history *history,
                  int64_t integer_max) {
  memset (reader, 0, sizeof *reader);
  reader->history = history;
  reader->line = 1;
  raft_buffer_init (&reader->text, history->memory);
  raft_buffer_init (&reader->values, history->memory);
  parse_init (&reader->parse, &reader->values, integer_max);
}

void reader_free (struct reader *reader) {
  parse_free (&reader->parse);
  raft_buffer_free (&reader->text);
  raft_buffer_free (&reader->values);
}

/* ---- counting lines -------------------------------------------------- */

/* Advances reader->line to the line that contains position 'at' of the text. */
static void count_lines (struct reader *reader, size_t at) {
  const uint8_t *text = reader->text.data;
  while (reader->counted < at) {
    const uint8_t *end
      = memchr (text + reader->counted, '\n', at - reader->counted);
    if (end == NULL) {
      reader->counted = at;
    } else {
      reader->counted = (size_t)(end - text) + 1;
      reader->line++;
    }
  }
}

/* ---- detecting the file format ----------------------------------------- */

static bool starts_with (const struct parse *parse, const char *text) {
  size_t size = strlen (text);
  return parse->size - parse->at >= size
         && memcmp (parse->text + parse->at, text, size) == 0;
}

/* Recognises common binary formats, and fails with a message that tells the
** user how to get the history as text. */
static int refuse_binary (struct parse *parse) {
  static const struct {
    const char *start;
    const char *message;
  } files[] = {
    { "JEPSEN", "expected a history as text, got Jepsen's binary file: "
                "history.edn beside it has the same history" },
    { "\x1f\x8b", "expected a history as text, got a compressed file: "
                  "gunzip -c FILE | luaraft check -" },
    { "\x28\xb5\x2f\xfd", "expected a history as text, got a compressed "
                          "file: zstd -dc FILE | luaraft check -" },
    { "PK\x03\x04", "expected a history as text, got a ZIP file: "
                    "unzip -p FILE | luaraft check -" },
  };
  size_t i;
  for (i = 0; i < sizeof files / sizeof files[0]; i++) {
    if (starts_with (parse, files[i].start)) {
      return raft_fail (&parse->detail, RAFT_EMALFORMED, "%s",
                        files[i].message);
    }
  }
  return RAFT_OK;
}

/* Skips white space and detects the format from the text that follows. Opening
** brackets followed by a quotation mark mean JSON. Other text that begins with
** a bracket, # or ; is EDN, and all the rest is a Jepsen log. */
static int recognise (struct reader *reader) {
  struct parse *parse = &reader->parse;
  size_t at;
  (void)parse_json_space (parse);
  if (parse->at == parse->size) {
    return parse->is_last
             ? raft_fail (&parse->detail, RAFT_EMALFORMED,
                          "expected a history, got an empty file")
             : PARSE_MORE;
  }
  for (at = parse->at; at < parse->size
                       && strchr ("[({ \t\r\n", parse->text[at]) != NULL
                       && parse->text[at] != '\0'; at++) {
  }
  if ((at == parse->size || parse->size - parse->at < FIRST_BYTES)
      && !parse->is_last) {
    return PARSE_MORE;
  }
  if (strchr ("[({#;", parse->text[parse->at]) == NULL) {
    reader->form = READER_LOG;
    return refuse_binary (parse);
  }
  reader->form = at < parse->size && parse->text[at] == '"' ? READER_JSON
                                                            : READER_EDN;
  return RAFT_OK;
}

/* ---- events ------------------------------------------------------------ */

static int skip_space (struct reader *reader) {
  struct parse *parse = &reader->parse;
  if (reader->form == READER_EDN) {
    return parse_edn_space (parse, 0);
  }
  do { /* JSON has commas between the objects of a list */
    (void)parse_json_space (parse);
  } while (parse->at < parse->size && parse->text[parse->at] == ','
           && ++parse->at > 0);
  return RAFT_OK;
}

/* Skips the opening or closing bracket of a list of events, and returns whether
** there was such a bracket. Concatenated files may contain several lists. */
static bool read_bracket (struct reader *reader) {
  struct parse *parse = &reader->parse;
  uint8_t byte = parse->text[parse->at];
  if (reader->is_in_list ? byte == ']' || byte == ')'
                         : byte == '[' || byte == '(') {
    reader->is_in_list = !reader->is_in_list;
    parse->at++;
    return true;
  }
  return false;
}

/* Skips a tag such as #jepsen.history.Op. */
static void skip_tag (struct parse *parse) {
  size_t at = parse->at;
  if (at < parse->size && parse->text[at] == '#') {
    for (at++; at < parse->size && !parse_edn_ends_word (parse->text[at]);
         at++) {
    }
    parse->at = at;
  }
}

/* An event that is cut short swallows the lines after it, so the parser fails
** later. If the event at 'from' has failed, and the line after its first begins
** another event or does not exist, blames that first line instead. */
static int blame_cut_line (struct parse *parse, size_t from) {
  const uint8_t *end = memchr (parse->text + from, '\n', parse->at - from);
  size_t failed = parse->at;
  if (end == NULL) {
    return RAFT_EMALFORMED;
  }
  parse->at = (size_t)(end - parse->text);
  (void)parse_json_space (parse);
  if (parse->at < parse->size && !starts_with (parse, "{")
      && !starts_with (parse, "#jepsen")) {
    parse->at = failed;
    return RAFT_EMALFORMED;
  }
  parse->at = from;
  return raft_fail (&parse->detail, RAFT_EMALFORMED, "expected the rest of "
                    "the event, got the end of the line");
}

static int read_event (struct reader *reader) {
  struct parse *parse = &reader->parse;
  struct reader_event event;
  int status = skip_space (reader);
  if (parse->at == parse->size && parse->is_last && reader->has_prefixes
      && !reader->has_lines) {
    return raft_fail (&parse->detail, RAFT_EMALFORMED, "expected a log of "
                      "Jepsen, got a JSON log without operations");
  }
  if (status != RAFT_OK || parse->at == parse->size) {
    return status != RAFT_OK ? status
           : reader->is_in_list && parse->is_last
             ? parse_expected (parse, parse->at, "a ] after the last event")
             : PARSE_MORE;
  }
  if (read_bracket (reader)) {
    return RAFT_OK;
  }
  memset (&event, 0, sizeof event);
  event.at = parse->at;
  count_lines (reader, event.at);
  skip_tag (parse);
  if (parse->at == parse->size || parse->text[parse->at] != '{') {
    return parse_expected (parse, parse->at,
                           "an event in braces, {\"process\":1, …}");
  }
  status = reader_read_event (reader, &event);
  if (status == RAFT_EMALFORMED) {
    return blame_cut_line (parse, event.at);
  }
  if (status == RAFT_OK && event.fields[FIELD_LOGGER].end > 0
      && event.fields[FIELD_PROCESS].end == 0) {
    return reader_read_record (reader, &event);
  }
  return status == RAFT_OK ? reader_add_event (reader, &event) : status;
}

static int read_line (struct reader *reader) {
  struct parse *parse = &reader->parse;
  struct parse whole = *parse;
  size_t size = parse->size - parse->at;
  const uint8_t *from = size > 0 ? parse->text + parse->at : NULL;
  const uint8_t *end = size > 0 ? memchr (from, '\n', size) : NULL;
  int status;
  if (end == NULL && !parse->is_last) {
    return PARSE_MORE;
  }
  if (size == 0) {
    return reader->has_lines
             ? PARSE_MORE
             : raft_fail (&parse->detail, RAFT_EMALFORMED,
                          "expected a history as JSON, as EDN or as a log of "
                          "Jepsen, got input without operations");
  }
  size = end == NULL ? size : (size_t)(end - from);
  parse->size = parse->at + size - (size > 0 && from[size - 1] == '\r');
  parse->is_last = parse->is_line = true;
  status = reader_read_line (reader);
  parse->size = whole.size;
  parse->is_last = whole.is_last;
  parse->is_line = false;
  if (status == RAFT_OK) {
    parse->at = whole.at + size + (end != NULL);
  }
  return status;
}

/* ---- consuming the input text ------------------------------------------ */

/* Reads the next event, or the next line of a text log. If the format of the
** input is not known yet, detects the format instead. */
static int read_next (struct reader *reader) {
  struct parse *parse = &reader->parse;
  reader->values.size = 0;
  parse->item_count = 0;
  parse->inexact = PARSE_NONE;
  switch (reader->form) {
    case READER_UNKNOWN: return recognise (reader);
    case READER_LOG: return read_line (reader);
    default: return read_event (reader);
  }
}

/* Returns the size of the text, without an incomplete byte-order mark at its
** end. The parser skips only complete marks, so these last bytes have to wait
** for more input. */
static size_t whole_size (const struct raft_buffer *text) {
  size_t size = text->size;
  if (size >= 1 && text->data[size - 1] == 0xef) {
    return size - 1;
  }
  return size >= 2 && text->data[size - 2] == 0xef
             && text->data[size - 1] == 0xbb
           ? size - 2
           : size;
}

int reader_feed (struct reader *reader, const void *data, size_t size,
                 bool is_last, struct raft_detail *detail) {
  struct parse *parse = &reader->parse;
  size_t done = 0;
  int status = encoding_read (&reader->encoding, data, size, is_last,
                              &reader->text);
  if (status != RAFT_OK || (reader->text.size < reader->needed && !is_last)) {
    return status;
  }
  parse->text = reader->text.data;
  parse->size = is_last ? reader->text.size : whole_size (&reader->text);
  parse->at = 0;
  parse->is_last = is_last;
  while (status == RAFT_OK) {
    done = parse->at;
    count_lines (reader, done);
    status = read_next (reader);
  }
  if (status != PARSE_MORE) {
    count_lines (reader, parse->at);
    *detail = parse->detail;
    return status;
  }
  if (is_last) {
    /* In JSON, a write without a value may be luaraft's own write of nil. */
    history_complete_inputs (reader->history, reader->form == READER_JSON);
  }
  raft_buffer_consume (&reader->text, done);
  reader->counted -= done;
  /* The remaining text is an incomplete event. Wait until it has doubled in
  ** size, so that a long event is not parsed again for every small piece of
  ** input. */
  reader->needed = reader->text.size * 2;
  return RAFT_OK;
}
