/* SPDX-License-Identifier: MIT
**
** error.c - names and descriptions of the codes in error.h. */

#include "base/error.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

const char *raft_error_name (int code) {
  switch (code) {
    case RAFT_OK: return "ok";
#define X(symbol, number, name, text) case RAFT_E##symbol: return name;
    RAFT_ERRORS (X)
#undef X
    default: return "unknown_code";
  }
}

const char *raft_error_text (int code) {
  switch (code) {
    case RAFT_OK: return "ok";
#define X(symbol, number, name, text) case RAFT_E##symbol: return text;
    RAFT_ERRORS (X)
#undef X
    default: return "a code that is not in the table";
  }
}

bool raft_error_is_refusal (int code) {
  switch (code) {
    case RAFT_EINVALID:
    case RAFT_ENOT_LEADER:
    case RAFT_EOVERLOADED:
    case RAFT_ETOO_LARGE:
    case RAFT_ECLOSED:
    case RAFT_EDISK_FULL:
    case RAFT_EMALFORMED:
    case RAFT_EDIVERGED:
    case RAFT_ENOT_REPRESENTABLE:
    case RAFT_ENO_METHOD:
    case RAFT_EUNREACHABLE:
    case RAFT_EDENIED:
    case RAFT_EBUSY:
    case RAFT_ECONFLICT:
      return true;
    default:
      return false;
  }
}

int raft_error_from_name (const char *name, size_t size) {
#define X(symbol, number, word, text)                                \
  if (size == sizeof (word) - 1 && memcmp (name, word, size) == 0) { \
    return RAFT_E##symbol;                                           \
  }
  RAFT_ERRORS (X)
#undef X
  return 0;
}

void raft_trim_character (char *text) {
  size_t size = strlen (text);
  size_t start = size;
  while (start > 0 && size - start < 3
         && ((uint8_t)text[start - 1] & 0xc0) == 0x80) {
    start--;
  }
  if (start > 0 && (uint8_t)text[start - 1] >= 0xc0) {
    uint8_t lead = (uint8_t)text[start - 1];
    size_t expected = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
    if (size - start + 1 < expected) {
      text[start - 1] = '\0';
    }
  }
}

int raft_fail (struct raft_detail *detail, int code, const char *format, ...) {
  if (detail != NULL) {
    va_list arguments;
    va_start (arguments, format);
    if (vsnprintf (detail->text, sizeof detail->text, format, arguments)
        >= (int)sizeof detail->text) {
      raft_trim_character (detail->text);
    }
    va_end (arguments);
  }
  return code;
}
