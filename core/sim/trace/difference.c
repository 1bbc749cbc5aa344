/* SPDX-License-Identifier: MIT
**
** difference.c - the first place at which two values differ, as text. */

#include "sim/trace/difference.h"

#include <stdio.h>

#include "sim/trace/value_text.h"
#include "wire/value.h"

#define PATH_BYTES 96
#define NAME_BYTES 32 /* a longer key is shown in brackets, and shortened */

/* An iterator over an array or a map. The keys of an array are 1, 2, ... */
struct walk {
  struct wire_cursor cursor;
  struct wire_value head;
  uint32_t done;
  struct wire_value key;
  struct wire_view key_bytes; /* the encoded key; set only for a map */
  struct wire_view value;     /* empty after the last item */
};

static const struct wire_view missing = { NULL, 0 };

static bool is_equal (struct wire_view a, struct wire_view b) {
  return a.size == b.size
         && (a.size == 0 || memcmp (a.data, b.data, a.size) == 0);
}

static void step (struct walk *walk) {
  struct wire_cursor key = walk->cursor;
  bool is_map = walk->head.type == WIRE_MAP;
  walk->key.type = WIRE_INTEGER;
  walk->key.integer = ++walk->done;
  if (walk->done > walk->head.count
      || (is_map
          && (wire_cursor_next (&key, &walk->key) != RAFT_OK
              || wire_cursor_value (&walk->cursor, &walk->key_bytes)
                   != RAFT_OK))
      || wire_cursor_value (&walk->cursor, &walk->value) != RAFT_OK) {
    walk->value = missing;
  }
}

/* Starts to iterate over 'value'. Returns false if it is not an array or
** map. */
static bool enter (struct walk *walk, struct wire_view value) {
  *walk = (struct walk){ .cursor = { value.data, value.size, 0 } };
  if (value.size == 0
      || wire_cursor_next (&walk->cursor, &walk->head) != RAFT_OK
      || (walk->head.type != WIRE_ARRAY && walk->head.type != WIRE_MAP)) {
    return false;
  }
  step (walk);
  return true;
}

/* Compares the current keys of two iterators. An exhausted iterator sorts
** last. */
static int order_of (const struct walk *a, const struct walk *b) {
  bool a_text = a->key.type == WIRE_STRING, b_text = b->key.type == WIRE_STRING;
  if (a->value.size == 0 || b->value.size == 0) {
    return (a->value.size == 0) - (b->value.size == 0);
  }
  if (a_text != b_text) {
    return a_text - b_text;
  }
  return a_text ? wire_key_compare (a->key.data, a->key.count, b->key.data,
                                    b->key.count)
                : (a->key.integer > b->key.integer)
                    - (a->key.integer < b->key.integer);
}

static bool is_name (const struct wire_value *key) {
  for (uint32_t i = 0; i < key->count; i++) {
    uint8_t c = key->data[i];
    if (!((c | 0x20) >= 'a' && (c | 0x20) <= 'z') && c != '_'
        && !(i > 0 && c >= '0' && c <= '9')) {
      return false;
    }
  }
  return key->count > 0 && key->count <= NAME_BYTES;
}

/* Appends the current key to 'path'. If the key does not fit, appends "..."
** instead, after which later calls leave 'path' unchanged. */
static void add_key (char path[PATH_BYTES], const struct walk *walk) {
  char text[SIM_VALUE_TEXT_BYTES];
  struct raft_detail word;
  size_t used = strlen (path);
  if (walk->key.type != WIRE_STRING) {
    raft_fail (&word, 0, "[%lld]", (long long)walk->key.integer);
  } else if (is_name (&walk->key)) {
    raft_fail (&word, 0, ".%.*s", (int)walk->key.count,
               (const char *)walk->key.data);
  } else {
    raft_fail (&word, 0, "[%s]", sim_value_text (text, walk->key_bytes.data,
                                                 walk->key_bytes.size));
  }
  if (used == 0 || path[used - 1] != '.') {
    const char *more
      = used + strlen (word.text) + 3 < PATH_BYTES ? word.text : "...";
    memcpy (path + used, more, strlen (more) + 1);
  }
}

/* Finds the first key at which the arrays or maps *own and *other differ, and
** replaces *own and *other by their values at that key. Appends the key to
** 'path'. Returns false if there is no such key. */
static bool descend (struct wire_view *own, struct wire_view *other,
                     char path[PATH_BYTES]) {
  struct walk a, b;
  if (!enter (&a, *own) || !enter (&b, *other)) {
    return false;
  }
  for (; a.value.size > 0 || b.value.size > 0; step (&a), step (&b)) {
    int order = order_of (&a, &b);
    if (order != 0 || !is_equal (a.value, b.value)) {
      add_key (path, order <= 0 ? &a : &b);
      *own = order <= 0 ? a.value : missing;
      *other = order >= 0 ? b.value : missing;
      return true;
    }
  }
  return false;
}

static const char *shown (char text[SIM_VALUE_TEXT_BYTES],
                          struct wire_view value) {
  return value.size > 0 ? sim_value_text (text, value.data, value.size) : "nil";
}

bool sim_value_difference (struct wire_view own, struct wire_view other,
                           const char *root, struct raft_detail *text) {
  char path[PATH_BYTES] = "";
  char here[SIM_VALUE_TEXT_BYTES], there[SIM_VALUE_TEXT_BYTES];
  if (is_equal (own, other)) {
    return false;
  }
  while (descend (&own, &other, path)) {
  }
  raft_fail (text, 0, "%s%s is %s, not %s", path[0] == '.' ? "" : root,
             path + (path[0] == '.'), shown (here, own), shown (there, other));
  return true;
}
