/* SPDX-License-Identifier: MIT
**
** parse.c - numbers, strings and containers for the parsers of JSON and EDN. */

#include "history/parse.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "wire/value.h"

#define SHOWN 40 /* maximum bytes of the text quoted in an error message */

void parse_init (struct parse *parse, struct raft_buffer *out,
                 int64_t integer_max) {
  memset (parse, 0, sizeof *parse);
  parse->out = out;
  parse->integer_max = integer_max;
  parse->inexact = PARSE_NONE;
  raft_buffer_init (&parse->scratch, out->memory);
}

void parse_free (struct parse *parse) {
  raft_buffer_free (&parse->scratch);
  raft_release (parse->out->memory, parse->items,
                parse->item_capacity * sizeof *parse->items);
  parse->items = NULL;
  parse->item_count = parse->item_capacity = 0;
}

/* ---- errors ------------------------------------------------------------ */

int parse_expected (struct parse *parse, size_t at, const char *what) {
  char shown[SHOWN + 1];
  size_t size = 0;
  if (at >= parse->size && !parse->is_last) {
    return PARSE_MORE;
  }
  while (size < SHOWN && at + size < parse->size
         && parse->text[at + size] > ' ') {
    shown[size] = (char)parse->text[at + size];
    size++;
  }
  shown[size] = '\0';
  parse->at = at;
  if (at >= parse->size) {
    return raft_fail (&parse->detail, RAFT_EMALFORMED,
                      "expected %s, got the end of the %s", what,
                      parse->is_line    ? "line"
                      : parse->is_value ? "text" : "file");
  }
  return raft_fail (&parse->detail, RAFT_EMALFORMED, "expected %s, got %s%s",
                    what, size > 0 ? shown : "the end of the line",
                    size == SHOWN ? "…" : "");
}

/* ---- strings and numbers ----------------------------------------------- */

int parse_put_string (struct parse *parse, size_t at, size_t size) {
  return wire_value_string (parse->out, parse->text + at, size);
}

/* A number as it is written: digits without the decimal point, and the power
** of ten that they are multiplied with. */
struct literal {
  bool is_negative;
  bool is_integer; /* has neither a point nor an exponent */
  uint64_t digits;
  unsigned count; /* number of significant digits, 19 at most */
  long exponent;
};

#define DIGITS_MOST 19       /* decimal digits that always fit into 64 bits */
#define DIGITS_COPIED 800    /* enough digits to round any double correctly */
#define EXPONENT_MOST 100000 /* far beyond what a double can hold */

static bool is_digit (uint8_t byte) {
  return byte >= '0' && byte <= '9';
}

static void add_digit (struct literal *literal, uint8_t byte, bool is_after) {
  if (literal->count == DIGITS_MOST) {
    literal->exponent += !is_after;
    return;
  }
  literal->digits = literal->digits * 10 + (uint64_t)(byte - '0');
  literal->count += literal->digits > 0;
  literal->exponent -= is_after;
}

/* Reads an exponent such as "e-5". Returns its length in bytes, or 0 if there
** is no exponent. */
static size_t read_exponent (const uint8_t *text, size_t size,
                             struct literal *literal) {
  bool is_negative = size > 1 && text[1] == '-';
  size_t at = size > 1 && (text[1] == '-' || text[1] == '+') ? 2 : 1;
  size_t first = at;
  long exponent = 0;
  for (; at < size && is_digit (text[at]); at++) {
    exponent = exponent * 10 + (text[at] - '0');
    exponent = exponent > EXPONENT_MOST ? EXPONENT_MOST : exponent;
  }
  literal->exponent += is_negative ? -exponent : exponent;
  return at > first ? at : 0;
}

/* Reads a number. Returns its length in bytes, or 0 if there is no number. */
static size_t read_literal (const uint8_t *text, size_t size,
                            struct literal *literal) {
  size_t at = size > 0 && (text[0] == '-' || text[0] == '+') ? 1 : 0;
  size_t first = at;
  memset (literal, 0, sizeof *literal);
  literal->is_negative = size > 0 && text[0] == '-';
  literal->is_integer = true;
  for (; at < size && is_digit (text[at]); at++) {
    add_digit (literal, text[at], false);
  }
  if (at == first
      && !(at + 1 < size && text[at] == '.' && is_digit (text[at + 1]))) {
    return 0;
  }
  if (at < size && text[at] == '.') {
    literal->is_integer = false;
    for (at++; at < size && is_digit (text[at]); at++) {
      add_digit (literal, text[at], true);
    }
  }
  if (at < size && (text[at] == 'e' || text[at] == 'E')) {
    size_t exponent = read_exponent (text + at, size - at, literal);
    literal->is_integer = false;
    at = exponent > 0 ? at + exponent : 0;
  }
  return at;
}

/* Converts a number with many digits or a large exponent. Its text is copied
** without the decimal point, because strtod expects the locale's decimal
** point. */
static double read_double (const uint8_t *text, size_t size) {
  char copy[DIGITS_COPIED + 32]; /* with space for an exponent */
  size_t at, count = 0;
  long exponent = 0;
  struct literal written;
  bool is_after = false;
  for (at = 0; at < size && (is_digit (text[at]) || text[at] == '.'); at++) {
    if (text[at] == '.') {
      is_after = true;
    } else if (count < DIGITS_COPIED) {
      copy[count++] = (char)text[at];
      exponent -= is_after;
    } else {
      exponent += !is_after;
    }
  }
  memset (&written, 0, sizeof written);
  if (at < size) {
    (void)read_exponent (text + at, size - at, &written);
  }
  (void)snprintf (copy + count, sizeof copy - count, "e%ld",
                  exponent + written.exponent);
  return strtod (copy, NULL);
}

/* Returns the double that is nearest to the literal. 'text' points to the
** literal's digits. */
static double double_of (const struct literal *literal, const uint8_t *text,
                         size_t size) {
  static const double powers[]
    = { 1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,  1e8,  1e9,  1e10, 1e11,
        1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22 };
  double value = (double)literal->digits;
  if (literal->digits > (uint64_t)WIRE_INTEGER_LIMIT
      || literal->exponent < -22 || literal->exponent > 22) {
    value = read_double (text, size);
  } else if (literal->exponent < 0) {
    value /= powers[-literal->exponent];
  } else {
    value *= powers[literal->exponent];
  }
  return literal->is_negative ? -value : value;
}

/* Returns whether the literal is an integer within the range given by
** 'integer_max', and if so sets *integer to it. */
static bool integer_of (const struct parse *parse,
                        const struct literal *literal, int64_t *integer) {
  uint64_t most = (uint64_t)parse->integer_max;
  if (!literal->is_integer || literal->exponent != 0) {
    return false;
  }
  if (literal->is_negative && parse->integer_max == INT64_MAX) {
    most++; /* INT64_MIN is -INT64_MAX - 1 */
  }
  *integer = literal->is_negative ? (int64_t)(0 - literal->digits)
                                  : (int64_t)literal->digits;
  return literal->digits <= most;
}

/* Returns whether 'value' equals the integer literal, and fits into 64 bits. */
static bool is_exact (const struct literal *literal, double value) {
  return literal->exponent == 0
         && literal->digits <= (uint64_t)INT64_MAX + literal->is_negative
         && (uint64_t)(value < 0 ? -value : value) == literal->digits;
}

int parse_put_number (struct parse *parse, size_t at, size_t size) {
  struct literal literal;
  int64_t integer;
  size_t end = read_literal (parse->text + at, size, &literal);
  size_t sign;
  double value;
  bool is_decimal = false;
  if (end > 0 && end + 1 == size) {
    uint8_t last = parse->text[at + end];
    is_decimal = last == 'M';
    end += is_decimal || (last == 'N' && literal.is_integer);
  }
  if (end == 0 || end != size) {
    return RAFT_EINVALID;
  }
  if (integer_of (parse, &literal, &integer)) {
    return wire_value_integer (parse->out, integer);
  }
  sign = parse->text[at] == '-' || parse->text[at] == '+';
  value = double_of (&literal, parse->text + at + sign, size - sign);
  if (literal.is_integer ? !(parse->is_lenient && is_exact (&literal, value))
      : isinf (value) || (is_decimal && literal.count > 15)) {
    parse->inexact = parse->inexact == PARSE_NONE ? at : parse->inexact;
  }
  return wire_value_double (parse->out, value);
}

/* ---- containers -------------------------------------------------------- */

int parse_open (struct parse *parse, unsigned depth, size_t *start) {
  static const uint8_t head = 0;
  if (depth >= WIRE_VALUE_DEPTH) {
    return parse_expected (parse, parse->at, "at most 64 levels of brackets");
  }
  *start = parse->out->size;
  return raft_buffer_append (parse->out, &head, 1);
}

/* Writes the MessagePack header of a list or map at 'start'. parse_open
** reserved one byte, so the elements are moved if the header is longer. */
static int write_head (struct parse *parse, size_t start, size_t count,
                       bool is_map) {
  struct raft_buffer *out = parse->out;
  size_t more = count < 16 ? 0 : count < 65536 ? 2 : 4;
  uint8_t *head;
  if (count > UINT32_MAX) {
    return RAFT_ETOO_LARGE;
  }
  if (more > 0) {
    if (raft_buffer_reserve (out, more) != RAFT_OK) {
      return RAFT_ENOMEM;
    }
    head = out->data + start + 1;
    memmove (head + more, head, out->size - start - 1);
    out->size += more;
  }
  head = out->data + start;
  if (more == 0) {
    head[0] = (uint8_t)((is_map ? 0x80 : 0x90) | count);
    return RAFT_OK;
  }
  head[0] = (uint8_t)((is_map ? 0xde : 0xdc) + (more == 4));
  for (; more > 0; more--) {
    head[more] = (uint8_t)count;
    count >>= 8;
  }
  return RAFT_OK;
}

int parse_close_list (struct parse *parse, size_t start, size_t count) {
  return write_head (parse, start, count, false);
}

int parse_add_item (struct parse *parse, size_t key, size_t value) {
  struct parse_item *item;
  if (raft_reserve (parse->out->memory, (void **)&parse->items,
                    &parse->item_capacity, parse->item_count + 1, sizeof *item)
      != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  item = &parse->items[parse->item_count++];
  item->key = key;
  item->value = value;
  item->end = parse->out->size;
  return RAFT_OK;
}

static int compare_keys (const void *left, const void *right) {
  const struct parse_item *a = left, *b = right;
  if (a->text != NULL && b->text != NULL) {
    return wire_key_compare (a->text, a->size, b->text, b->size);
  }
  if (a->text == NULL && b->text == NULL) {
    return (a->integer > b->integer) - (a->integer < b->integer);
  }
  return a->text == NULL ? -1 : 1;
}

/* Rewrites the map or set at offset 'start' of the output. Its elements are
** written in the order of parse->items, from index 'first' on, and duplicates
** are dropped. Sets *count to the number of remaining elements. */
static int arrange (struct parse *parse, size_t start, size_t first,
                    size_t *count) {
  struct raft_buffer *out = parse->out;
  const struct parse_item *before = NULL;
  size_t i;
  int status = RAFT_OK;
  parse->scratch.size = 0;
  *count = 0;
  for (i = first; i < parse->item_count && status == RAFT_OK; i++) {
    const struct parse_item *item = &parse->items[i];
    if (before == NULL || compare_keys (before, item) != 0) {
      status = raft_buffer_append (&parse->scratch, out->data + item->key,
                                   item->end - item->key);
      (*count)++;
    }
    before = item;
  }
  if (status == RAFT_OK) {
    out->size = start + 1;
    status = raft_buffer_append (out, parse->scratch.data,
                                 parse->scratch.size);
  }
  return status;
}

/* Prepares parse->items, from index 'first' on, for sorting. Stores each item's
** decoded key in the item: a string in 'text' and 'size', an integer in
** 'integer'. */
static void read_keys (struct parse *parse, size_t first) {
  size_t i;
  for (i = first; i < parse->item_count; i++) {
    struct parse_item *item = &parse->items[i];
    struct wire_cursor cursor
      = { parse->out->data + item->key, item->value - item->key, 0 };
    struct wire_value key;
    (void)wire_cursor_next (&cursor, &key);
    item->text = key.type == WIRE_STRING ? key.data : NULL;
    item->size = key.count;
    item->integer = key.integer;
  }
}

/* Reports that the map which has just ended has the key of 'item' twice. */
static int fail_repeated (struct parse *parse, const struct parse_item *item) {
  char key[SHOWN + 8];
  int size = 0;
  if (item->text == NULL) {
    (void)snprintf (key, sizeof key, "%lld", (long long)item->integer);
  } else {
    while (size < SHOWN && (size_t)size < item->size
           && item->text[size] >= ' ') {
      size++;
    }
    (void)snprintf (key, sizeof key, "\"%.*s%s\"", size,
                    (const char *)item->text,
                    (size_t)size < item->size ? "…" : "");
  }
  parse->at--; /* the closing brace */
  return raft_fail (&parse->detail, RAFT_EMALFORMED,
                    "expected each key of a map once, got %s twice", key);
}

int parse_close_map (struct parse *parse, size_t start, size_t first) {
  size_t count = parse->item_count - first;
  struct parse_item *items;
  bool is_sorted = true;
  size_t i;
  int status = RAFT_OK;
  if (count == 0) {
    return write_head (parse, start, 0, true);
  }
  items = parse->items + first;
  read_keys (parse, first);
  for (i = 1; i < count; i++) {
    is_sorted = is_sorted && compare_keys (&items[i - 1], &items[i]) < 0;
  }
  if (!is_sorted) {
    qsort (items, count, sizeof *items, compare_keys);
    for (i = 1; i < count; i++) {
      if (compare_keys (&items[i - 1], &items[i]) == 0) {
        return fail_repeated (parse, &items[i]);
      }
    }
    status = arrange (parse, start, first, &count);
  }
  parse->item_count = first;
  return status == RAFT_OK ? write_head (parse, start, count, true) : status;
}

int parse_close_set (struct parse *parse, size_t start, size_t first) {
  size_t count = parse->item_count - first;
  size_t i;
  int status = RAFT_OK;
  for (i = first; i < parse->item_count; i++) {
    struct parse_item *item = &parse->items[i];
    item->text = parse->out->data + item->key;
    item->size = item->end - item->key;
  }
  if (count > 1) {
    qsort (parse->items + first, count, sizeof *parse->items, compare_keys);
    status = arrange (parse, start, first, &count);
  }
  parse->item_count = first;
  return status == RAFT_OK ? write_head (parse, start, count, false) : status;
}
