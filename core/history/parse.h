/* SPDX-License-Identifier: MIT
**
** parse.h - what the parsers of JSON and EDN have in common.
**
** A parser reads one value from a text and appends it to 'out' in the canonical
** form of wire/value.h, so that equal values have equal bytes. There is one
** exception: a map with the keys 1, 2, … remains a map. The text may be
** incomplete: then the parser returns PARSE_MORE, and the caller starts again
** at the same position when more of the text has come.
**
** All functions return RAFT_OK, PARSE_MORE, RAFT_ENOMEM, RAFT_ETOO_LARGE or
** RAFT_EMALFORMED. After RAFT_EMALFORMED, 'at' is the position of the mistake
** and 'detail' explains it. */

#ifndef RAFT_HISTORY_PARSE_H
#define RAFT_HISTORY_PARSE_H

#include "base/buffer.h"
#include "base/error.h"

#define PARSE_MORE 1
#define PARSE_NONE SIZE_MAX /* stands for no position */

/* An element of a map or set that is not closed yet, as positions in 'out'. */
struct parse_item {
  size_t key; /* in a set: the element */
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
  bool is_last; /* the text is complete */
  bool is_line; /* the text is one line of a log */
  /* The reader of the history represents integers exactly from -integer_max to
  ** integer_max. */
  int64_t integer_max;
  size_t inexact; /* position of a number that is not exact; PARSE_NONE */
  struct raft_buffer *out;
  struct raft_buffer scratch;
  struct parse_item *items; /* items of all open containers */
  size_t item_count;
  size_t item_capacity;
  struct raft_detail detail;
};

RAFT_HIDDEN_BEGIN

void parse_init (struct parse *parse, struct raft_buffer *out,
                 int64_t integer_max);
void parse_free (struct parse *parse);

/* Fails: "expected WHAT, got …" with the text at position 'at'. Returns
** PARSE_MORE if the text ends there and may go on. */
int parse_expected (struct parse *parse, size_t at, const char *what);

/* Appends the string of 'size' bytes at 'at'. */
int parse_put_string (struct parse *parse, size_t at, size_t size);

/* Appends the number that is written in 'size' bytes at 'at'. Returns
** RAFT_EINVALID if it is not a number. A number may end in N or M, as in
** Clojure. A number that cannot be exact is rounded, and 'inexact' is set. */
int parse_put_number (struct parse *parse, size_t at, size_t size);

/* A container: parse_open appends a head and returns its position in *start.
** After the elements parse_close_list corrects the head. The functions for maps
** and sets also take the index of the first item, the value of 'item_count'
** when the container was opened; they sort the items and remove them. */
int parse_open (struct parse *parse, unsigned depth, size_t *start);
int parse_close_list (struct parse *parse, size_t start, size_t count);
int parse_close_map (struct parse *parse, size_t start, size_t first);
int parse_close_set (struct parse *parse, size_t start, size_t first);
/* Adds an item whose key begins at 'key' and whose value at 'value'; the value
** ends where 'out' ends now. */
int parse_add_item (struct parse *parse, size_t key, size_t value);

/* json.c and edn.c: appends the value at 'at'. 'depth' counts the containers
** around it. */
int parse_json (struct parse *parse, unsigned depth);
int parse_edn (struct parse *parse, unsigned depth);

/* Appends the string in quotation marks at 'at'. */
int parse_json_string (struct parse *parse);

/* Skips white space. In EDN that includes commas, comments and discarded values
** ("#_ value"). A byte-order mark is white space, since files that begin with
** one may have been joined. */
int parse_json_space (struct parse *parse);
int parse_edn_space (struct parse *parse, unsigned depth);

/* Whether a byte ends a word of EDN. */
bool parse_edn_ends_word (uint8_t byte);

RAFT_HIDDEN_END

#endif
