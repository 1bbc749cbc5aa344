/* SPDX-License-Identifier: MIT
**
** field.c - parses the values of headers and URL parameters. */

#include "uv/http/server/field.h"

#include <stdlib.h>
#include <strings.h>

#define DECIMAL_DIGITS "0123456789"
#define DURATION_MOST_US (3600 * RAFT_SECOND)

bool http_is_printable (const char *text, size_t size) {
  for (size_t i = 0; i < size; i++) {
    if ((uint8_t)text[i] <= ' ' || (uint8_t)text[i] > '~') {
      return false;
    }
  }
  return true;
}

bool http_list_has (const char *list, const char *word, size_t size) {
  while (*list != '\0') {
    size_t length = strcspn (list, ",");
    if (length == size && strncasecmp (list, word, size) == 0) {
      return true;
    }
    list += length + (list[length] == ',');
  }
  return false;
}

bool http_is_type (const char *type, const char *wanted) {
  if (type == NULL || strncasecmp (type, wanted, strlen (wanted)) != 0) {
    return false;
  }
  type += strlen (wanted);
  type += strspn (type, " \t");
  return *type == '\0' || *type == ';';
}

size_t http_value_size (const char *value) {
  size_t size = strlen (value);
  while (size > 0 && (value[size - 1] == ' ' || value[size - 1] == '\t')) {
    size--;
  }
  return size;
}

size_t http_scheme_size (const char *url) {
  return strncasecmp (url, "https://", 8) == 0  ? 8
         : strncasecmp (url, "http://", 7) == 0 ? 7 : 0;
}

size_t http_host_size (const char *authority) {
  const char *colon = strrchr (authority, ':');
  return colon != NULL && colon[1 + strspn (colon + 1, DECIMAL_DIGITS)] == '\0'
           ? (size_t)(colon - authority) : strlen (authority);
}

struct wire_view http_key_of (const char *value) {
  size_t size = http_value_size (value);
  if (size >= 2 && value[0] == '"' && value[size - 1] == '"') {
    value++;
    size -= 2;
  }
  return (struct wire_view){ (const uint8_t *)value, size };
}

bool http_read_number (const char *text, uint64_t *number) {
  size_t size = strspn (text, DECIMAL_DIGITS);
  if (size == 0 || size > 15 || text[size] != '\0') {
    return false;
  }
  for (*number = 0; *text != '\0'; text++) {
    *number = *number * 10 + (uint64_t)(*text - '0');
  }
  return true;
}

bool http_read_mark (const char *text, struct wire_mark *mark) {
  if (strspn (text, DECIMAL_DIGITS "abcdef") != 16 || text[16] != '.') {
    return false;
  }
  mark->sender = strtoull (text, NULL, 16);
  return http_read_number (text + 17, &mark->number) && mark->number > 0;
}

/* Has the forms of lua/raft/service/units.lua, except for days, which are
** above the limit. */
bool http_read_duration (const char *text, raft_time *us) {
  static const struct {
    char name[4];
    raft_time us;
  } units[] = { { "us", 1 }, { "ms", RAFT_MILLISECOND }, { "s", RAFT_SECOND },
                { "min", 60 * RAFT_SECOND }, { "h", 3600 * RAFT_SECOND } };
  size_t point = strspn (text, DECIMAL_DIGITS);
  size_t size = text[point] != '.'
                  ? point
                  : point + 1 + strspn (text + point + 1, DECIMAL_DIGITS);
  uint64_t digits = 0, divisor = 1;
  if (point == 0 || size > 9) { /* more digits could overflow */
    return false;
  }
  for (size_t i = 0; i < size; i++) {
    digits = i == point ? digits : digits * 10 + (uint64_t)(text[i] - '0');
    divisor *= i > point ? 10 : 1;
  }
  size += text[size] == ' ' ? 1 : 0;
  for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
    if (strcmp (text + size, units[i].name) == 0) {
      *us = digits * units[i].us / divisor;
      return *us > 0 && *us <= DURATION_MOST_US;
    }
  }
  return false;
}
