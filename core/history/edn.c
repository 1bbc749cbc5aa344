/* SPDX-License-Identifier: MIT
**
** edn.c - parsing EDN, the notation of Clojure; see parse.h.
**
** A keyword or symbol becomes a string without its colon; a vector, list or set
** becomes a list. The elements of a set are sorted, so that equal sets are
** equal lists. A tag such as #inst is dropped, and the value after it is kept.
** The parser also accepts other forms that Clojure programs print: characters
** (\a), numbers such as 3N and 1.5M, #"patterns" and #<objects>. */

#include <string.h>

#include "history/parse.h"
#include "wire/value.h"

bool parse_edn_ends_word (uint8_t byte) {
  switch (byte) {
    case ',': case ';': case '"':
    case '(': case ')': case '[': case ']': case '{': case '}': return true;
    default: return byte <= ' ';
  }
}

/* Skips a comment, up to the end of its line. */
static void skip_line (struct parse *parse) {
  const uint8_t *from = parse->text + parse->at;
  const uint8_t *end = memchr (from, '\n', parse->size - parse->at);
  parse->at = end == NULL ? parse->size : (size_t)(end - parse->text);
}

/* Skips "#_" and the value after it. */
static int discard (struct parse *parse, unsigned depth) {
  size_t size = parse->out->size;
  size_t items = parse->item_count;
  size_t inexact = parse->inexact;
  int status;
  if (depth > WIRE_VALUE_DEPTH) {
    return parse_expected (parse, parse->at, "at most 64 values to discard");
  }
  parse->at += 2;
  status = parse_edn_space (parse, depth + 1);
  if (status == RAFT_OK) {
    status = parse_edn (parse, depth + 1);
  }
  parse->out->size = size;
  parse->item_count = items;
  parse->inexact = inexact;
  return status;
}

int parse_edn_space (struct parse *parse, unsigned depth) {
  int status = RAFT_OK;
  while (status == RAFT_OK) {
    size_t at;
    (void)parse_json_space (parse);
    at = parse->at;
    if (at == parse->size) {
      break;
    }
    if (parse->text[at] == ',') {
      parse->at++;
    } else if (parse->text[at] == ';') {
      skip_line (parse);
    } else if (parse->text[at] == '#' && at + 1 < parse->size
               && parse->text[at + 1] == '_') {
      status = discard (parse, depth);
    } else {
      break;
    }
  }
  return status;
}

/* ---- words: numbers, keywords, symbols, characters --------------------- */

static bool is_word (const uint8_t *text, size_t size, const char *word) {
  return size == strlen (word) && memcmp (text, word, size) == 0;
}

static bool starts_number (const uint8_t *text, size_t size) {
  size_t at = size > 1 && (text[0] == '-' || text[0] == '+') ? 1 : 0;
  return text[at] >= '0' && text[at] <= '9';
}

static int put_character (struct parse *parse, size_t at, size_t size) {
  static const struct {
    const char *name;
    const char *text;
  } names[] = { { "newline", "\n" }, { "return", "\r" }, { "space", " " },
                { "tab", "\t" } };
  size_t i;
  for (i = 0; i < sizeof names / sizeof names[0]; i++) {
    if (is_word (parse->text + at, size, names[i].name)) {
      return wire_value_string (parse->out, names[i].text, 1);
    }
  }
  return parse_put_string (parse, at, size);
}

static int put_word (struct parse *parse, size_t at, size_t size) {
  const uint8_t *text = parse->text + at;
  int status = RAFT_EINVALID;
  if (text[0] == ':' && size > 1) {
    return parse_put_string (parse, at + 1, size - 1);
  }
  if (text[0] == '\\') {
    return put_character (parse, at + 1, size - 1);
  }
  if (starts_number (text, size)) {
    status = parse_put_number (parse, at, size);
  } else if (is_word (text, size, "nil")) {
    status = wire_value_nil (parse->out);
  } else if (is_word (text, size, "true")) {
    status = wire_value_boolean (parse->out, true);
  } else if (is_word (text, size, "false")) {
    status = wire_value_boolean (parse->out, false);
  }
  return status == RAFT_EINVALID ? parse_put_string (parse, at, size) : status;
}

static int read_word (struct parse *parse) {
  size_t from = parse->at;
  size_t at = from;
  int status;
  if (at < parse->size && parse->text[at] == '\\') {
    at += 2; /* the character after a backslash may be a bracket */
  }
  while (at < parse->size && !parse_edn_ends_word (parse->text[at])) {
    at++;
  }
  if (at >= parse->size && !parse->is_last) {
    return PARSE_MORE;
  }
  at = at > parse->size ? parse->size : at;
  if (at == from) {
    return parse_expected (parse, from, "a value");
  }
  status = put_word (parse, from, at - from);
  parse->at = at;
  return status;
}

/* ---- containers -------------------------------------------------------- */

/* Skips white space inside a container. If the closing bracket follows, skips
** it too and sets *is_closed. */
static int read_closer (struct parse *parse, char closer, unsigned depth,
                        bool *is_closed) {
  static const char *const wanted[] = { "a )", "a ]", "a }" };
  int status = parse_edn_space (parse, depth);
  if (status == RAFT_OK && parse->at == parse->size) {
    return parse_expected (parse, parse->at,
                           wanted[closer == ')' ? 0 : closer == ']' ? 1 : 2]);
  }
  *is_closed = status == RAFT_OK && parse->text[parse->at] == closer;
  parse->at += *is_closed;
  return status;
}

/* Reads a list, vector or set. The caller has skipped the opening bracket. */
static int read_list (struct parse *parse, char closer, bool is_set,
                      unsigned depth) {
  size_t first = parse->item_count;
  size_t start = 0;
  size_t count = 0;
  bool is_closed = false;
  int status = parse_open (parse, depth, &start);
  if (status == RAFT_OK) {
    status = read_closer (parse, closer, depth + 1, &is_closed);
  }
  while (status == RAFT_OK && !is_closed) {
    size_t element = parse->out->size;
    status = parse_edn (parse, depth + 1);
    count++;
    if (status == RAFT_OK && is_set) {
      status = parse_add_item (parse, element, element);
    }
    if (status == RAFT_OK) {
      status = read_closer (parse, closer, depth + 1, &is_closed);
    }
  }
  if (status != RAFT_OK) {
    return status;
  }
  return is_set ? parse_close_set (parse, start, first)
                : parse_close_list (parse, start, count);
}

/* Reads a map key. A key that is neither a string nor an integer is stored as
** its source text. */
static int read_key (struct parse *parse, unsigned depth) {
  size_t from = parse->at;
  size_t size = parse->out->size;
  int status = parse_edn (parse, depth);
  struct wire_cursor cursor
    = { parse->out->data + size, parse->out->size - size, 0 };
  struct wire_value key;
  if (status != RAFT_OK || wire_cursor_next (&cursor, &key) != RAFT_OK
      || key.type == WIRE_STRING || key.type == WIRE_INTEGER) {
    return status;
  }
  parse->out->size = size;
  return parse_put_string (parse, from, parse->at - from);
}

static int read_map (struct parse *parse, unsigned depth) {
  size_t first = parse->item_count;
  size_t start = 0;
  bool is_closed = false;
  int status = parse_open (parse, depth, &start);
  if (status == RAFT_OK) {
    status = read_closer (parse, '}', depth + 1, &is_closed);
  }
  while (status == RAFT_OK && !is_closed) {
    size_t key = parse->out->size;
    size_t value;
    status = read_key (parse, depth + 1);
    value = parse->out->size;
    if (status == RAFT_OK) {
      status = read_closer (parse, '}', depth + 1, &is_closed);
    }
    if (status == RAFT_OK && is_closed) {
      return parse_expected (parse, parse->at - 1,
                             "a value for each key of a map");
    }
    if (status == RAFT_OK) {
      status = parse_edn (parse, depth + 1);
    }
    if (status == RAFT_OK && parse->out->data[value] == 0xc0) {
      parse->out->size = key; /* a key with the value nil is omitted */
    } else if (status == RAFT_OK) {
      status = parse_add_item (parse, key, value);
    }
    if (status == RAFT_OK) {
      status = read_closer (parse, '}', depth + 1, &is_closed);
    }
  }
  return status == RAFT_OK ? parse_close_map (parse, start, first) : status;
}

/* Reads a form such as #<java.lang.Object …>, which must end on the same
** line. */
static int read_object (struct parse *parse) {
  size_t from = parse->at;
  size_t at = from;
  size_t open = 0;
  do {
    if (at == parse->size || parse->text[at] == '\n') {
      return parse_expected (parse, at, "a >");
    }
    open += parse->text[at] == '<';
    open -= parse->text[at] == '>';
    at++;
  } while (open > 0 || at < from + 2);
  parse->at = at;
  return parse_put_string (parse, from, at - from);
}

/* Reads any form that begins with #. */
static int read_dispatch (struct parse *parse, unsigned depth) {
  uint8_t next = parse->at + 1 < parse->size ? parse->text[parse->at + 1] : 0;
  int status;
  if (next != '{' && next != '"' && parse_edn_ends_word (next)) {
    return parse_expected (parse, parse->at + 1, "a set or a tag after #");
  }
  if (next == '{') {
    parse->at += 2;
    return read_list (parse, '}', true, depth);
  }
  if (next == '<') {
    return read_object (parse);
  }
  if (next == '\'' /* #'variable */
      || (next == '#' && parse->at + 2 < parse->size /* ##NaN, ##-Inf */
          && strchr ("NI-", parse->text[parse->at + 2]) != NULL)) {
    return read_word (parse);
  }
  if (next == '#') {
    return parse_expected (parse, parse->at + 2, "NaN or Inf after ##");
  }
  if (depth > WIRE_VALUE_DEPTH) {
    return parse_expected (parse, parse->at, "at most 64 tags");
  }
  do {
    parse->at++;
  } while (parse->at < parse->size
           && !parse_edn_ends_word (parse->text[parse->at]));
  status = parse_edn_space (parse, depth + 1);
  return status == RAFT_OK ? parse_edn (parse, depth + 1) : status;
}

int parse_edn (struct parse *parse, unsigned depth) {
  uint8_t first = parse->at < parse->size ? parse->text[parse->at] : 0;
  switch (first) {
    case '"': return parse_json_string (parse);
    case '#': return read_dispatch (parse, depth);
    case '(': parse->at++; return read_list (parse, ')', false, depth);
    case '[': parse->at++; return read_list (parse, ']', false, depth);
    case '{': parse->at++; return read_map (parse, depth);
    default: return read_word (parse);
  }
}
