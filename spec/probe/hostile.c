/* SPDX-License-Identifier: MIT
**
** hostile.c - feeds malformed input to the decoders.
**
** A seed gives a sequence of inputs: random bytes, valid messages with a few
** changes, message bodies with changes and a new checksum (otherwise the
** checksum would reject them all), deeply nested containers, and wrong lengths.
** Each input is copied to a heap block of its exact size, so that the
** sanitizers detect reads after its end. Every parser receives the input. Where
** two parsers must agree, this file compares their results.
**
** The Lua codec (the encoder and decoder of Lua values) runs in a separate Lua
** state. That state holds almost nothing else, so a leak in the codec stands
** out in the process's memory use. */

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "bindings/compat.h"
#include "spec/probe/samples.h"
#include "bindings/value/value.h"
#include "wire/configuration.h"
#include "wire/entry.h"
#include "wire/greeting.h"
#include "wire/refusal.h"
#include "wire/message.h"
#include "wire/scan.h"
#include "wire/value.h"

#define HOSTILE "raft.probe.hostile"
#define INPUT_MAX 4096

void raft_probe_hostile (lua_State *L);

/* Counts the accepted inputs, because a run in which a parser rejects
** everything would prove nothing. */
#define COUNTERS(X)                                                       \
  X(inputs) X(bytes) X(scanned) X(scan_refused) X(values) X(canonical)    \
  X(rpcs) X(proposes) X(queries) X(messages) X(entries) X(greetings)      \
  X(configurations) X(leaders) X(records) X(decoded) X(disagreements)

struct hostile {
  uint64_t state;
  lua_State *inner;
  struct raft_arena arena;
  struct wire_message_scratch room;
  struct raft_buffer samples[32];
  uint8_t input[INPUT_MAX];
  size_t size;
  struct raft_buffer again; /* the input, re-encoded by the Lua codec */
  const uint8_t *block;     /* the input in a block of its exact size */
#define X(name) uint64_t name;
  COUNTERS (X)
#undef X
};

/* ---- random numbers ---------------------------------------------------- */

static uint32_t draw (struct hostile *hostile, uint32_t span) {
  uint64_t x = hostile->state; /* xorshift64* (Vigna 2016) */
  x ^= x >> 12;
  x ^= x << 25;
  x ^= x >> 27;
  hostile->state = x;
  return (uint32_t)((x * UINT64_C (0x2545f4914f6cdd1d) >> 32) % span);
}

static uint8_t draw_byte (struct hostile *hostile) {
  static const uint8_t heads[]
    = { 0x00, 0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0, 0xc1, 0xc4,
        0xc6, 0xc7, 0xc9, 0xca, 0xcb, 0xcf, 0xd3, 0xd4, 0xd8, 0xd9, 0xdb,
        0xdc, 0xdd, 0xde, 0xdf, 0xe0, 0xff };
  return draw (hostile, 2) == 0 ? heads[draw (hostile, sizeof heads)]
                                : (uint8_t)draw (hostile, 256);
}

/* ---- inputs ------------------------------------------------------------ */

static void add (struct hostile *hostile, uint8_t byte) {
  if (hostile->size < INPUT_MAX) {
    hostile->input[hostile->size] = byte;
    hostile->size++;
  }
}

static void make_noise (struct hostile *hostile) {
  uint32_t size = draw (hostile, 200);
  while (size > 0) {
    add (hostile, draw_byte (hostile));
    size--;
  }
}

static void take_sample (struct hostile *hostile) {
  const struct raft_buffer *sample
    = &hostile->samples[draw (hostile, probe_sample_count)];
  memcpy (hostile->input, sample->data, sample->size);
  hostile->size = sample->size;
}

/* Makes one random mutation of the input, at or after offset 'from'. */
static void change (struct hostile *hostile, size_t from) {
  size_t room = hostile->size - from;
  size_t at;
  if (room == 0) {
    return;
  }
  at = from + draw (hostile, (uint32_t)room);
  switch (draw (hostile, 5)) {
    case 0: /* flips a bit */
      hostile->input[at] ^= (uint8_t)(1u << draw (hostile, 8));
      break;
    case 1: /* replaces a byte */
      hostile->input[at] = draw_byte (hostile);
      break;
    case 2: /* inserts a byte */
      if (hostile->size < INPUT_MAX) {
        memmove (hostile->input + at + 1, hostile->input + at,
                 hostile->size - at);
        hostile->input[at] = draw_byte (hostile);
        hostile->size++;
      }
      break;
    case 3: /* removes a byte */
      memmove (hostile->input + at, hostile->input + at + 1,
               hostile->size - at - 1);
      hostile->size--;
      break;
    default: /* truncates */
      hostile->size = at;
  }
}

static void make_changed (struct hostile *hostile) {
  uint32_t changes;
  take_sample (hostile);
  for (changes = draw (hostile, 4); changes > 0; changes--) {
    change (hostile, 0);
  }
}

/* body_of returns the offset of the body if the input is a message between
** members, and otherwise 0. Such a message is [2, "raft", [checksum, group,
** from, to, body]]. Its encoding always starts with 0x93 0x02 0xa4 "raft" 0x95
** 0xcf, and the body's MessagePack header starts with 0xc6. */
#define CHECKSUM_AT 9
static size_t body_of (const struct hostile *hostile) {
  static const uint8_t front[CHECKSUM_AT]
    = { 0x93, 0x02, 0xa4, 'r', 'a', 'f', 't', 0x95, 0xcf };
  if (hostile->size < 25
      || memcmp (hostile->input, front, sizeof front) != 0
      || hostile->input[20] != 0xc6) {
    return 0;
  }
  return 25;
}

static void store_big (uint8_t *at, uint64_t value, unsigned width) {
  while (width > 0) {
    width--;
    at[width] = (uint8_t)value;
    value >>= 8;
  }
}

/* Changes the body of a message, and computes its checksum again. */
static void make_valid_checksum (struct hostile *hostile) {
  struct wire_view view;
  uint32_t changes;
  size_t body;
  do {
    take_sample (hostile);
    body = body_of (hostile);
  } while (body == 0);
  for (changes = draw (hostile, 3); changes > 0; changes--) {
    change (hostile, body);
  }
  view.data = hostile->input + body;
  view.size = hostile->size - body;
  store_big (hostile->input + body - 4, view.size, 4);
  store_big (hostile->input + CHECKSUM_AT,
             wire_message_checksum (hostile->input[17], hostile->input[18],
                                    hostile->input[19], view),
             8);
}

/* Writes up to 300 nested arrays and maps. Some announce more elements than
** follow. */
static void make_nested (struct hostile *hostile) {
  uint32_t levels = draw (hostile, 300);
  uint32_t kind = draw (hostile, 4);
  uint32_t i;
  for (i = 0; i < levels; i++) {
    uint32_t width;
    switch (kind == 3 ? draw (hostile, 3) : kind) {
      case 0: add (hostile, 0x91); break;
      case 1:
        add (hostile, 0x81);
        add (hostile, (uint8_t)draw (hostile, 128));
        break;
      default:
        add (hostile, draw (hostile, 2) == 0 ? 0xdd : 0xdf);
        for (width = 0; width < 4; width++) {
          add (hostile, draw (hostile, 3) == 0 ? 0xff : 0);
        }
    }
  }
  add (hostile, 0xc0);
}

/* Writes a value with a wrong length field, nested a few levels deep. */
static void make_wrong_length (struct hostile *hostile) {
  static const uint8_t heads[]
    = { 0xc5, 0xc6, 0xc8, 0xc9, 0xda, 0xdb, 0xdc, 0xdd, 0xde, 0xdf };
  uint32_t depth = draw (hostile, 4), i;
  for (i = 0; i < depth; i++) {
    add (hostile, (uint8_t)(0x91 + draw (hostile, 3)));
  }
  add (hostile, heads[draw (hostile, sizeof heads)]);
  for (i = 0; i < 4; i++) {
    add (hostile, draw (hostile, 3) == 0 ? draw_byte (hostile) : 0xff);
  }
  make_noise (hostile);
}

static void make_input (struct hostile *hostile) {
  hostile->size = 0;
  switch (draw (hostile, 8)) {
    case 0: make_noise (hostile); break;
    case 1: case 2: case 3: make_changed (hostile); break;
    case 4: case 5: make_valid_checksum (hostile); break;
    case 6: make_nested (hostile); break;
    default: make_wrong_length (hostile);
  }
}

/* ---- parsers ----------------------------------------------------------- */

static void compare (struct hostile *hostile, bool wrong) {
  hostile->disagreements += wrong;
}

/* Feeds the input to the scanner in chunks of random size, and checks that
** wire_cursor agrees with the result. */
static void read_scanner (struct hostile *hostile) {
  static const struct wire_scan_limits limits = { 1 << 20, 4096, 64 };
  struct wire_cursor cursor = { hostile->block, hostile->size, 0 };
  struct wire_scan scan;
  uint64_t object = 0;
  size_t at = 0;
  int status = RAFT_OK;
  wire_scan_init (&scan, &limits);
  while (status == RAFT_OK && object == 0 && at < hostile->size) {
    size_t step = 1 + draw (hostile, 40);
    if (step > hostile->size - at) {
      step = hostile->size - at;
    }
    status = wire_scan_feed (&scan, hostile->block + at, step, &object);
    at += step;
  }
  hostile->scanned += object > 0;
  hostile->scan_refused += status != RAFT_OK;
  compare (hostile, object > hostile->size);
  if (wire_cursor_skip (&cursor) == RAFT_OK && object > 0) {
    compare (hostile, cursor.at != object);
  }
}

static void read_params (struct hostile *hostile, struct wire_view view) {
  struct wire_propose propose;
  struct wire_query query;
  struct wire_greeting greeting;
  struct wire_refusal refusal;
  struct wire_message message;
  struct raft_detail detail;
  hostile->proposes
    += wire_propose_decode (view, &propose, &detail) == RAFT_OK;
  hostile->queries += wire_query_decode (view, &query, &detail) == RAFT_OK;
  hostile->greetings
    += wire_greeting_decode (view, &greeting, &detail) == RAFT_OK;
  (void)wire_refusal_decode (view, &refusal);
  hostile->messages
    += wire_message_decode (view, &hostile->room, &message, &detail)
       == RAFT_OK;
}

static void read_record (struct hostile *hostile, struct wire_view view) {
  struct wire_record record;
  size_t size;
  if (wire_record_decode (view, INPUT_MAX, &record, &size) == RAFT_OK
      && size > 0) {
    hostile->records++;
    compare (hostile, size > view.size
                      || record.body.data + record.body.size
                           != view.data + size);
  }
}

static void read_parts (struct hostile *hostile, struct wire_view view) {
  struct wire_configuration configuration;
  struct wire_entry entry;
  struct wire_view address;
  struct raft_detail detail;
  struct wire_rpc rpc;
  raft_id leader;
  hostile->configurations
    += wire_configuration_decode (view, &configuration, &detail) == RAFT_OK;
  hostile->entries
    += wire_entry_decode (view.data, view.size, &entry) == RAFT_OK
       && wire_entry_is_intact (&entry);
  hostile->leaders
    += wire_leader_detail_decode (view, &leader, &address) == RAFT_OK;
  read_params (hostile, view);
  read_record (hostile, view);
  if (wire_rpc_decode (view.data, view.size, &rpc) == RAFT_OK) {
    hostile->rpcs++;
    if (rpc.type == WIRE_RESPONSE) {
      (void)wire_leader_detail_decode (rpc.detail, &leader, &address);
    } else {
      read_params (hostile, rpc.params);
    }
  }
}

/* Passes the input to the Lua codec. This function runs in the separate Lua
** state, and takes the struct hostile as a light userdata. */
static int read_value (lua_State *L) {
  struct hostile *hostile = lua_touserdata (L, 1);
  struct raft_buffer *again = &hostile->again;
  struct raft_detail detail;
  bool admitted = wire_value_check_valid (hostile->block, hostile->size,
                                          &detail)
                  == RAFT_OK;
  bool canonical = wire_value_check_canonical (hostile->block, hostile->size,
                                               &detail)
                   == RAFT_OK;
  int status = binding_value_decode (L, hostile->block, hostile->size,
                                     &detail);
  hostile->values += admitted;
  hostile->canonical += canonical;
  compare (hostile, canonical && !admitted);
  compare (hostile, admitted != (status == RAFT_OK
                                 || status == RAFT_ENOT_REPRESENTABLE));
  if (status != RAFT_OK) {
    return 0;
  }
  hostile->decoded++;
  again->size = 0;
  status = binding_value_encode (L, -1, again, &detail);
  compare (hostile, status != RAFT_OK);
  compare (hostile,
           wire_value_check_canonical (again->data, again->size, &detail)
                       != RAFT_OK);
  compare (hostile,
           canonical != (again->size == hostile->size
                         && memcmp (again->data, hostile->block,
                                    again->size) == 0));
  return 0;
}

static int try_input (struct hostile *hostile) {
  uint8_t *block = malloc (hostile->size > 0 ? hostile->size : 1);
  struct wire_view view;
  int failed;
  if (block == NULL) {
    return RAFT_ENOMEM;
  }
  memcpy (block, hostile->input, hostile->size);
  hostile->block = block;
  hostile->inputs++;
  hostile->bytes += hostile->size;
  view.data = block;
  view.size = hostile->size;
  read_scanner (hostile);
  read_parts (hostile, view);
  lua_pushcfunction (hostile->inner, read_value);
  lua_pushlightuserdata (hostile->inner, hostile);
  failed = lua_pcall (hostile->inner, 1, 0, 0);
  lua_settop (hostile->inner, 0);
  free (block);
  return failed != 0 ? RAFT_ENOMEM : RAFT_OK;
}

/* ---- memory usage ------------------------------------------------------ */

/* Returns a value of /proc/self/status in KiB. Without /proc, returns the peak
** memory usage so far. */
static double status_kib (const char *name) {
  FILE *file = fopen ("/proc/self/status", "r");
  char line[128];
  double kib = -1;
  if (file == NULL) {
    struct rusage usage;
    (void)getrusage (RUSAGE_SELF, &usage);
    return (double)usage.ru_maxrss;
  }
  while (kib < 0 && fgets (line, sizeof line, file) != NULL) {
    if (strncmp (line, name, strlen (name)) == 0) {
      kib = strtod (line + strlen (name), NULL);
    }
  }
  (void)fclose (file);
  return kib;
}

/* Resets the peak of memory usage. Returns false if the system cannot do that,
** in which case the peak covers the whole life of the process. */
static bool reset_peak (void) {
  FILE *file = fopen ("/proc/self/clear_refs", "w");
  bool done = file != NULL && fputs ("5", file) >= 0;
  if (file != NULL) {
    done = fclose (file) == 0 && done;
  }
  return done;
}

/* ---- for specs --------------------------------------------------------- */

static int hostile_gc (lua_State *L) {
  struct hostile *hostile = luaL_checkudata (L, 1, HOSTILE);
  unsigned i;
  if (hostile->inner != NULL) {
    lua_close (hostile->inner);
    hostile->inner = NULL;
  }
  for (i = 0; i < probe_sample_count; i++) {
    raft_buffer_free (&hostile->samples[i]);
  }
  raft_buffer_free (&hostile->again);
  raft_arena_clear (&hostile->arena);
  return 0;
}

static struct hostile *hostile_new (lua_State *L, double seed) {
  struct hostile *hostile = lua_newuserdata (L, sizeof *hostile);
  unsigned i;
  int status = RAFT_OK;
  memset (hostile, 0, sizeof *hostile);
  hostile->state = (uint64_t)seed * 2 + 1; /* never 0 */
  raft_arena_init (&hostile->arena);
  wire_message_scratch_init (&hostile->room, &hostile->arena.memory);
  raft_buffer_init (&hostile->again, &raft_memory_plain);
  for (i = 0; i < probe_sample_count; i++) {
    raft_buffer_init (&hostile->samples[i], &raft_memory_plain);
  }
  if (luaL_newmetatable (L, HOSTILE)) {
    lua_pushcfunction (L, hostile_gc);
    lua_setfield (L, -2, "__gc");
  }
  lua_setmetatable (L, -2);
  for (i = 0; i < probe_sample_count; i++) {
    status |= probe_samples[i].encode (&hostile->samples[i]);
  }
  hostile->inner = luaL_newstate ();
  if (status != RAFT_OK || hostile->inner == NULL) {
    luaL_error (L, "out of memory");
  }
  return hostile;
}

static void push_counters (lua_State *L, const struct hostile *hostile) {
  lua_newtable (L);
#define X(name)                                   \
  lua_pushnumber (L, (lua_Number)hostile->name); \
  lua_setfield (L, -2, #name);
  COUNTERS (X)
#undef X
}

/* hostile_run (seed, warm_up, count) tries warm_up + count inputs, and returns
** a table of counters. The field kib_before is the resident memory after the
** warm-up, and kib_peak is its peak from then on. */
static int probe_run (lua_State *L) {
  double seed = luaL_checknumber (L, 1);
  uint64_t warm_up = (uint64_t)luaL_checknumber (L, 2);
  uint64_t count = (uint64_t)luaL_checknumber (L, 3);
  struct hostile *hostile = hostile_new (L, seed);
  const char *peak = "VmRSS:";
  double before = 0;
  uint64_t i;
  for (i = 0; i < warm_up + count; i++) {
    if (i == warm_up) {
      peak = reset_peak () ? "VmHWM:" : "VmRSS:";
      before = status_kib ("VmRSS:");
    }
    make_input (hostile);
    if (try_input (hostile) != RAFT_OK) {
      return luaL_error (L, "input %d raised: out of memory", (int)i);
    }
  }
  push_counters (L, hostile);
  lua_pushnumber (L, before);
  lua_setfield (L, -2, "kib_before");
  lua_pushnumber (L, status_kib (peak));
  lua_setfield (L, -2, "kib_peak");
  lua_pushnumber (L, (lua_Number)hostile->arena.peak);
  lua_setfield (L, -2, "room_peak");
  return 1;
}

/* hostile_input (seed, n) returns the nth input of that seed. */
static int probe_input (lua_State *L) {
  double seed = luaL_checknumber (L, 1);
  uint64_t n = (uint64_t)luaL_checknumber (L, 2);
  struct hostile *hostile = hostile_new (L, seed);
  while (n > 0) {
    make_input (hostile);
    (void)try_input (hostile);
    n--;
  }
  lua_pushlstring (L, (const char *)hostile->input, hostile->size);
  return 1;
}

/* is_sanitized () returns whether this build has the address or thread
** sanitizer, either of which makes measurements of memory use meaningless. */
static int probe_is_sanitized (lua_State *L) {
#if defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define SANITIZED 1
#endif
#endif
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SANITIZED 1
#endif
#ifndef SANITIZED
#define SANITIZED 0
#endif
  lua_pushboolean (L, SANITIZED);
  return 1;
}

static const luaL_Reg functions[] = { { "hostile_run", probe_run },
                                      { "hostile_input", probe_input },
                                      { "is_sanitized", probe_is_sanitized },
                                      { NULL, NULL } };

void raft_probe_hostile (lua_State *L) {
  luaL_setfuncs (L, functions, 0);
}
