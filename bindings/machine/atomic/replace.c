/* SPDX-License-Identifier: MIT
**
** replace.c - string.gsub for an atomic machine, from semantics 6 on. It uses
** the matcher of pattern.h, which counts its work.
**
** A result that is too large must fail before it fills the memory. So once the
** result is much longer than the subject, the rest is only measured. A second
** pass writes that rest. It calls no code of the machine, because the first
** pass has saved the values. */

#include <string.h>

#include "bindings/machine/atomic/atomic.h"
#include "bindings/machine/atomic/pattern.h"
#include "bindings/machine/internal.h"

#define REPLACED_GSUB lua_upvalueindex (3) /* that of semantics 5 */
#define UNMEASURED_GROWTH 8

enum replace_stack { AT_REPLACEMENT = 3, AT_MOST, AT_VALUE, AT_SAVED };

struct replacing {
  lua_State *L;
  struct pattern_search search;
  int type; /* of the replacement */
  const char *text; /* the replacement, if it is a string */
  size_t text_size;
  /* Bytes of the result: so far, in the buffer, and allowed there. */
  uint64_t size, written, writable;
  bool is_second_pass;
  luaL_Buffer buffer;
};

static inline void add_bytes (struct replacing *self, const char *start,
                              const char *end) {
  uint64_t before = self->size;
  if (start == end) {
    return;
  }
  self->size += (uint64_t)(end - start);
  machine_steps_admit (self->L, self->search.dialect->steps,
                       self->size, STEP_COPIED_BYTES);
  if (before == self->written && self->size <= self->writable) {
    luaL_addlstring (&self->buffer, start, (size_t)(end - start));
    self->written = self->size;
  }
}

/* Pops a value, and adds it after the bytes from 'start' to 'end'. Unless it is
** in the buffer then, it remains at AT_VALUE. */
static inline void add_value (struct replacing *self, const char *start,
                              const char *end) {
  lua_State *L = self->L;
  size_t size;
  const char *text = lua_tolstring (L, -1, &size);
  if (text == NULL) {
    lua_newtable (L);
    lua_insert (L, -2);
    lua_setfield (L, -2, "");
    machine_pattern_refuse (L, "");
  } else if (start == end && !self->is_second_pass
             && self->size + size <= STEPS_LONG_TEXT_BYTES) {
    luaL_addvalue (&self->buffer); /* the same, but faster */
    self->written = self->size += size;
  } else {
    lua_replace (L, AT_VALUE);
    add_bytes (self, start, end);
    add_bytes (self, text, text + size);
  }
}

/* 'name' points behind a percent sign of the replacement. */
static void add_escape (struct replacing *self,
                        const struct pattern_match *match, const char *name) {
  bool is_digit = *name >= '0' && *name <= '9';
  struct pattern_span span = { name, name + 1 };
  if (*name == '0') {
    span = match->whole;
  } else if (*name == '1' || (is_digit && *name - '0' <= match->count)) {
    span = machine_pattern_capture (self->L, match, *name - '1');
  } else if (is_digit || (LUA_VERSION_NUM > 501 && *name != '%')) {
    lua_pushlstring (self->L, name - 1, 2);
    machine_pattern_refuse (self->L, "");
  }
  if (span.end != NULL) {
    machine_pattern_work (self->L, &self->search, PATTERN_WORK_PER_ITEM);
    add_bytes (self, span.start, span.end);
  } else { /* formatting a number is slow */
    machine_pattern_work (self->L, &self->search, 8 * PATTERN_WORK_PER_ITEM);
    lua_pushinteger (self->L, span.start - self->search.subject + 1);
    add_value (self, name, name);
  }
}

static void add_template (struct replacing *self,
                          const struct pattern_match *match) {
  const char *at = self->text, *end = at + self->text_size;
  while (at < end) {
    const char *sign = memchr (at, '%', (size_t)(end - at));
    if (sign == NULL) {
      add_bytes (self, at, end);
      return;
    }
    add_bytes (self, at, sign);
    add_escape (self, match, sign + 1);
    at = sign + 2;
  }
}

/* Pushes what the table or the function gives for the match 'number'. */
static void push_value (struct replacing *self,
                        const struct pattern_match *match, int number) {
  lua_State *L = self->L;
  if (self->is_second_pass) {
    lua_rawgeti (L, AT_SAVED, number);
  } else if (self->type == LUA_TTABLE) {
    (void)machine_pattern_push (L, &self->search, match, 1);
    lua_gettable (L, AT_REPLACEMENT);
  } else {
    int count = match->count > 0 ? match->count : 1;
    lua_pushvalue (L, AT_REPLACEMENT);
    (void)machine_pattern_push (L, &self->search, match, count);
    lua_call (L, count, 1);
  }
}

static void make_saved (lua_State *L) {
  if (!lua_istable (L, AT_SAVED)) {
    lua_newtable (L);
    lua_replace (L, AT_SAVED);
  }
}

/* The end of the last match whose replacement is wholly in the buffer. */
struct checkpoint {
  const char *from, *previous;
  uint64_t size;
  lua_Integer count;
};

/* Goes from the checkpoint to the end. Returns the number of all matches. */
static lua_Integer run_pass (struct replacing *self, struct checkpoint *done,
                             lua_Integer most) {
  lua_State *L = self->L;
  struct pattern_search *search = &self->search;
  struct pattern_match match;
  const char *rest = done->count > 0 ? done->previous : search->subject;
  lua_Integer count = done->count;
  search->from = done->from;
  search->previous = done->previous;
  self->size = done->size;
  while (count < most && machine_pattern_next (L, search, &match)) {
    count++;
    if (self->text != NULL) {
      add_bytes (self, rest, match.whole.start);
      add_template (self, &match);
    } else {
      push_value (self, &match, (int)count);
      if (!lua_toboolean (L, -1)) {
        lua_pop (L, 1);
        continue;
      }
      add_value (self, rest, match.whole.start);
    }
    rest = match.whole.end;
    if (self->size == self->written) {
      *done = (struct checkpoint){ search->from, rest, self->size, count };
    } else if (self->text == NULL) {
      make_saved (L);
      lua_pushvalue (L, AT_VALUE);
      lua_rawseti (L, AT_SAVED, (int)count);
    }
  }
  add_bytes (self, rest, search->end);
  return count;
}

/* Returns the most matches to replace. */
static lua_Integer read_operands (lua_State *L, struct replacing *self) {
  lua_Integer most;
  machine_pattern_read (L, &self->search);
  machine_pattern_begin (&self->search, 0, true);
  most = luaL_optinteger (L, AT_MOST, self->search.end - self->search.from + 1);
  if (LUA_VERSION_NUM == 501) {
    most = (int)most;
  }
  self->L = L;
  self->type = lua_type (L, AT_REPLACEMENT);
  self->text = lua_tolstring (L, AT_REPLACEMENT, &self->text_size);
  if (self->text == NULL && self->type != LUA_TTABLE
      && self->type != LUA_TFUNCTION) {
#if LUA_VERSION_NUM >= 504
    (void)luaL_typeerror (L, AT_REPLACEMENT, "string/function/table");
#else
    (void)luaL_argerror (L, AT_REPLACEMENT, "string/function/table expected");
#endif
  }
  return self->search.is_anchored && most > 1 ? 1 : most;
}

int machine_atomic_gsub (lua_State *L) {
  struct replacing self;
  lua_Integer most = read_operands (L, &self), count;
  struct machine_steps *steps = self.search.dialect->steps;
  struct checkpoint done = { .from = self.search.subject };
  uint64_t size = (uint64_t)(self.search.end - self.search.subject);
#ifdef LUA_JITLIBNAME
  if (!steps->is_counting && self.text == NULL) { /* it guards the C stack */
    lua_pushvalue (L, REPLACED_GSUB);
    lua_insert (L, 1);
    lua_call (L, lua_gettop (L) - 1, 2);
    return 2;
  }
#endif
  machine_steps_take (L, steps, size / STEP_SCANNED_BYTES);
  if (lua_gettop (L) >= AT_SAVED) {
    lua_settop (L, AT_MOST); /* a stray argument must not become AT_SAVED */
  }
  lua_settop (L, AT_SAVED);
  luaL_buffinit (L, &self.buffer);
  self.written = 0;
  self.writable = STEPS_LONG_TEXT_BYTES + UNMEASURED_GROWTH * size;
  self.is_second_pass = false;
  count = run_pass (&self, &done, most);
  if (self.size > self.written) {
    make_saved (L);
    self.writable = self.size;
    self.is_second_pass = true;
    self.search.is_free = true; /* the first pass has paid */
    (void)run_pass (&self, &done, most);
  }
  luaL_pushresult (&self.buffer);
  lua_pushinteger (L, count);
  machine_steps_take (L, steps, 2 + self.size / STEP_COPIED_BYTES);
  return 2;
}
