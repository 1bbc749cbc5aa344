/* SPDX-License-Identifier: MIT
**
** value_text.c - a MessagePack value as a short text. */

#include "sim/trace/value_text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "wire/value.h"

#define ELLIPSIS "..."

struct text_writer {
  char *text;
  size_t size;
  bool is_full;
};

__attribute__ ((format (printf, 2, 3)))
static void write_text (struct text_writer *writer, const char *format, ...) {
  size_t left = SIM_VALUE_TEXT_BYTES - sizeof ELLIPSIS - writer->size;
  va_list arguments;
  int length;
  if (writer->is_full) {
    return;
  }
  va_start (arguments, format);
  length = vsnprintf (writer->text + writer->size, left + 1, format,
                      arguments);
  va_end (arguments);
  if (length >= 0 && (size_t)length <= left) {
    writer->size += (size_t)length;
    return;
  }
  writer->size += length < 0 ? 0 : left;
  memcpy (writer->text + writer->size, ELLIPSIS, sizeof ELLIPSIS);
  writer->is_full = true;
}

static void write_string (struct text_writer *writer,
                          const struct wire_value *value) {
  uint32_t i;
  write_text (writer, "\"");
  for (i = 0; i < value->count && !writer->is_full; i++) {
    uint8_t byte = value->data[i];
    bool is_plain = byte >= ' ' && byte < 127 && byte != '"' && byte != '\\';
    write_text (writer, is_plain ? "%c" : "\\%03u", byte);
  }
  write_text (writer, "\"");
}

static bool write_value (struct text_writer *writer,
                         struct wire_cursor *cursor);

/* 'each' is the number of values per item: 2 in a map (key and value), 1 in an
** array. */
static bool write_items (struct text_writer *writer,
                         struct wire_cursor *cursor,
                         uint32_t count, unsigned each) {
  bool is_valid = true;
  write_text (writer, each == 2 ? "{" : "[");
  for (uint32_t i = 0; i < count && is_valid && !writer->is_full; i++) {
    write_text (writer, i > 0 ? "," : "");
    is_valid = write_value (writer, cursor);
    if (is_valid && each == 2) {
      write_text (writer, ":");
      is_valid = write_value (writer, cursor);
    }
  }
  write_text (writer, each == 2 ? "}" : "]");
  return is_valid;
}

/* Returns false when the bytes are not a valid value. The recursion is at most
** SIM_VALUE_TEXT_BYTES deep, because each nested array or map adds a character
** to the text, and writing stops when the text is full. */
static bool write_value (struct text_writer *writer,
                         struct wire_cursor *cursor) {
  struct wire_value value;
  if (wire_cursor_next (cursor, &value) != RAFT_OK) {
    write_text (writer, "?");
    return false;
  }
  switch (value.type) {
    case WIRE_NIL: write_text (writer, "null"); break;
    case WIRE_BOOLEAN:
      write_text (writer, value.boolean ? "true" : "false");
      break;
    case WIRE_INTEGER:
      write_text (writer, "%lld", (long long)value.integer);
      break;
    case WIRE_UNSIGNED:
      write_text (writer, "%llu", (unsigned long long)value.number);
      break;
    case WIRE_DOUBLE: write_text (writer, "%.17g", value.real); break;
    case WIRE_STRING: write_string (writer, &value); break;
    case WIRE_ARRAY: return write_items (writer, cursor, value.count, 1);
    case WIRE_MAP: return write_items (writer, cursor, value.count, 2);
  }
  return true;
}

const char *sim_value_text (char text[SIM_VALUE_TEXT_BYTES],
                            const uint8_t *data, size_t size) {
  struct wire_cursor cursor = { data, size, 0 };
  struct text_writer writer = { text, 0, false };
  text[0] = '\0';
  (void)write_value (&writer, &cursor);
  return text;
}
