/* SPDX-License-Identifier: MIT
**
** parse.h - what the parsers of JSON and EDN have in common.
**
** The state of a parser is a struct parse. A parser reads one value from 'text'
** at position 'at', and appends it to 'out' in the canonical form of
** wire/value.h, so that equal values have equal bytes. The output departs from
** that form in one way: a map with the keys 1, 2, … is not converted to an
** array. If the text is incomplete, the parser returns PARSE_MORE. The caller
** starts again at the same position when more of the text has arrived.
**
** Unless stated otherwise, the status that a function returns is RAFT_OK,
** PARSE_MORE, RAFT_ENOMEM, RAFT_ETOO_LARGE or RAFT_EMALFORMED. After
** RAFT_EMALFORMED, 'at' is the position of the mistake and 'detail' explains
** it. */

#ifndef RAFT_HISTORY_PARSE_H
#define RAFT_HISTORY_PARSE_H

#include "base/buffer.h"
#include "base/error.h"

#define PARSE_MORE 1
#define PARSE_NONE SIZE_MAX /* stands for no position */

/* An element of a map or set that is still being parsed. The offsets refer to
** 'out'. */
struct parse_item {
  size_t key; /* offset of the key, or of the element of a set */
  size_t value;
  size_t end;
  const uint8_t *text; /* the key, if it is a string; else NULL */
  size_t size;
  int64_t integer; /* the key, if it is an integer */
};

struct parse {
  const uint8_t *text;
  size_t size;
  size_t at;
  bool is_last; /* no more input follows 'text' */
  bool is_line; /* the text is one line of a Jepsen log (log.c) */
  bool is_value; /* the text is one value, not a file (parse_json_text) */
  /* Also accept what is not JSON but has only one meaning: the numbers .5, 5.
  ** and 05, the escape \', and an integer beyond 'integer_max' that fits into
  ** 64 bits and that a double holds exactly. */
  bool is_lenient;
  /* The program that uses the history can represent the integers from
  ** -integer_max to integer_max exactly. */
  int64_t integer_max;
  /* Position in 'text' of the first number that was rounded, or PARSE_NONE. */
  size_t inexact;
  struct raft_buffer *out;
  struct raft_buffer scratch;
  struct parse_item *items; /* items of all open containers */
  size_t item_count;
  size_t item_capacity;
  struct raft_detail detail;
};

void parse_init (struct parse *parse, struct raft_buffer *out,
                 int64_t integer_max);
void parse_free (struct parse *parse);

/* Reports the error "expected WHAT, got …", quoting the text at position 'at'.
** Returns PARSE_MORE instead if the text ends there and more may arrive. */
int parse_expected (struct parse *parse, size_t at, const char *what);

/* Appends the 'size' bytes of the text at position 'at' to 'out' as a
** string. */
int parse_put_string (struct parse *parse, size_t at, size_t size);

/* Appends the number that is written in 'size' bytes at 'at'. Returns
** RAFT_EINVALID if it is not a number. A number may end in N or M, as in
** Clojure. An integer beyond 'integer_max', or a number with M and more than 15
** digits, is rounded to a double, and parse->inexact records its position. The
** same holds for a number that is too large for a double. */
int parse_put_number (struct parse *parse, size_t at, size_t size);

/* These functions encode a container. parse_open appends a provisional header
** and sets *start to its position. After the elements have been appended, a
** parse_close function corrects the header. For maps and sets, 'first' is the
** value that 'item_count' had when the container was opened. Closing a map or
** set sorts its items and removes them from 'items'. */
int parse_open (struct parse *parse, unsigned depth, size_t *start);
int parse_close_list (struct parse *parse, size_t start, size_t count);
int parse_close_map (struct parse *parse, size_t start, size_t first);
int parse_close_set (struct parse *parse, size_t start, size_t first);
/* Adds the map pair or set element that was just parsed to 'items'. 'key' and
** 'value' are the offsets in 'out' at which its key and value begin. The value
** extends to the current end of 'out'. */
int parse_add_item (struct parse *parse, size_t key, size_t value);

/* These functions parse the value at 'at' and append it to 'out'. 'depth'
** counts the containers around it. */
int parse_json (struct parse *parse, unsigned depth);
int parse_edn (struct parse *parse, unsigned depth);

/* Parses a text that must be exactly one JSON value, without a number that
** parse_put_number would round. Never returns PARSE_MORE. */
int parse_json_text (struct parse *parse, const uint8_t *text, size_t size);

/* Parses the quoted string at parse->at, and appends it to 'out'. */
int parse_json_string (struct parse *parse);

/* Skips white space. In EDN that includes commas, comments and discarded values
** ("#_ value"). A byte-order mark counts as white space, because the text may
** consist of several concatenated files. */
int parse_json_space (struct parse *parse);
int parse_edn_space (struct parse *parse, unsigned depth);

/* Returns whether a byte ends an EDN number, keyword or symbol. */
bool parse_edn_ends_word (uint8_t byte);

#endif
