/* SPDX-License-Identifier: MIT
**
** sortable.c - encodes numbers, booleans and strings as bytes that sort like
** the values. */

#include "bindings/machine/records/sortable.h"

#include <math.h>

/* First bytes. A number adds the count of its words, at most 64, to ZERO. */
enum { ZERO = 128, INFINITE = 193, TEXT = 200, NO = 201, YES = 202 };

/* Encodes (whole + rest) * 65536 ^ shift. The whole part has words of 16 bits,
** and the fraction digits of 7 bits. Each operation is exact. */
static uint8_t *put_number (uint64_t whole, double rest, int shift,
                            uint8_t *out) {
  int words = 0;
  while (words < 4 && whole >> 16 * words != 0) {
    words++;
  }
  *out++ = (uint8_t)(ZERO + words + shift);
  for (int at = 2 * words - 1; at >= 0; at--) {
    *out++ = (uint8_t)(whole >> 8 * at);
  }
  for (int at = 0; at < 2 * shift; at++, out++) {
    *out = (uint8_t)(rest * 256);
    rest = rest * 256 - *out;
  }
  for (; rest > 0; out++) {
    *out = (uint8_t)(1 + (int)(rest * 128));
    rest = rest * 128 - (*out - 1);
  }
  *out++ = 0;
  return out;
}

static uint8_t *put_real (double real, uint8_t *out) {
  int shift = 0;
  if (isinf (real)) {
    *out++ = INFINITE;
    return out;
  }
  for (; real >= 0x1p64; real /= 65536) {
    shift++;
  }
  return put_number ((uint64_t)real, real - (double)(uint64_t)real, shift, out);
}

uint8_t *records_sortable (const struct wire_value *value, bool inverts,
                           uint8_t *out) {
  uint8_t *start = out;
  if (value->type == WIRE_INTEGER) {
    uint64_t bits = (uint64_t)value->integer;
    inverts ^= value->integer < 0;
    out = put_number (value->integer < 0 ? 0 - bits : bits, 0, 0, out);
  } else if (value->type == WIRE_DOUBLE && !isnan (value->real)) {
    inverts ^= value->real < 0;
    out = put_real (fabs (value->real), out);
  } else if (value->type == WIRE_BOOLEAN) {
    *out++ = value->boolean ? YES : NO;
  } else if (value->type == WIRE_STRING && value->count <= SORTABLE_TEXT) {
    *out++ = TEXT;
    for (size_t at = 0; at < value->count; at++) {
      if (value->data[at] < 2) {
        *out++ = 1;
      }
      *out++ = (uint8_t)(value->data[at] + (value->data[at] < 2));
    }
    *out++ = 0;
  } else {
    return NULL;
  }
  for (; inverts && start < out; start++) {
    *start ^= 0xff;
  }
  return out;
}

struct wire_value records_scalar_at (lua_State *L, int at) {
  struct wire_value value = { .type = WIRE_NIL };
  int type = lua_type (L, at);
  if (type == LUA_TSTRING) {
    size_t size;
    value.data = (const uint8_t *)lua_tolstring (L, at, &size);
    value.type = size <= SORTABLE_TEXT ? WIRE_STRING : WIRE_NIL;
    value.count = (uint32_t)size;
#if LUA_VERSION_NUM >= 503
  } else if (lua_isinteger (L, at)) {
    value.type = WIRE_INTEGER;
    value.integer = lua_tointeger (L, at);
#endif
  } else if (type == LUA_TNUMBER) {
    value.type = WIRE_DOUBLE;
    value.real = lua_tonumber (L, at);
  } else if (type == LUA_TBOOLEAN) {
    value.type = WIRE_BOOLEAN;
    value.boolean = lua_toboolean (L, at);
  }
  return value;
}
