/* SPDX-License-Identifier: MIT
**
** pattern.c - matches Lua's patterns, and takes steps for backtracking.
**
** An attempt walks the pattern from left to right. Each quantifier leaves a
** choice on a stack, and a mismatch returns to the latest choice. As in Lua, a
** malformed item is an error only once an attempt reaches it. */

#include "bindings/machine/atomic/pattern.h"

#include <string.h>

#include "bindings/machine/common/since.h"
#include "bindings/machine/internal.h"

#define IS_5_1 (LUA_VERSION_NUM == 501) /* or LuaJIT */
/* How many quantifiers and parentheses an attempt may pass. Lua 5.1 itself has
** no limit, and lua/raft/machine/patterns.lua allows it 200. */
#if IS_5_1 && !defined LUA_JITLIBNAME
#define DEPTH_MAX 200
#else
#define DEPTH_MAX 199
#endif
#define PREPAID_STEPS 8
#define COMPARED_BYTES 64 /* for one unit of work */
/* After a "lump" of this much work at once, a payment can exceed PREPAID_STEPS.
** No shortcut contains a lump, so it makes exactly the payments of its walk. */
#define LUMP_WORK (PATTERN_WORK_PER_STEP - PATTERN_WORK_PER_ITEM)
#define SLOW_WORK_PER_BYTE 16 /* paid work that makes up for creating rows */

_Static_assert (SHORTCUT_ROWS < DEPTH_MAX && SHORTCUT_ROWS < LUMP_WORK,
                "a shortcut hides no excess of depth, and a set is no lump");

/* The other lengths that an item with a quantifier can have. */
struct choice {
  const char *item, *quantifier;
  const char *shortest, *tried; /* ends of the item in the subject */
  int depth, count;
  uint32_t open;
  int64_t mark; /* work_done before 'tried' was tried; 0: unknown */
};

struct attempt {
  lua_State *L;
  struct pattern_search *search;
  struct pattern_match *match;
  const char *at;   /* in the subject */
  const char *item; /* in the pattern */
  int depth;
  struct choice *top; /* the first unused one */
};

/* ---- paying ------------------------------------------------------------ */

static inline int64_t work_done (const struct pattern_search *search) {
  return search->dialect->shortcuts->paid - search->credit;
}

/* The next machine_pattern_work pays for this work too. */
static inline void owe_work (struct pattern_search *search, int64_t work) {
  search->credit -= work;
  if (search->is_slow && work >= LUMP_WORK) {
    search->dialect->shortcuts->lump_at = work_done (search);
  }
}

static void pay_steps (lua_State *L, struct pattern_search *search,
                       int64_t steps) {
  search->credit += steps * PATTERN_WORK_PER_STEP;
  search->dialect->shortcuts->paid += steps * PATTERN_WORK_PER_STEP;
  if (!search->is_free) {
    machine_steps_take (L, search->dialect->steps, (uint64_t)steps);
  }
}

/* Pays for a shortcut, and returns its length. */
static ptrdiff_t take_shortcut (lua_State *L, struct pattern_search *search,
                                struct shortcut_sum sum) {
  search->credit -= sum.work;
  while (search->credit < 0) {
    pay_steps (L, search, PREPAID_STEPS);
  }
  return (ptrdiff_t)sum.bytes;
}

/* With a back reference, a mismatch depends on more than item and position. */
static bool allows_shortcuts (const struct pattern_search *search) {
  if (search->pattern_end - search->pattern > SHORTCUT_ROWS) {
    return false;
  }
  for (const char *at = search->pattern; at < search->pattern_end; at++) {
    if (*at == '%' && at[1] >= '0' && at[1] <= '9') {
      return false;
    }
  }
  return true;
}

void machine_pattern_pay (lua_State *L, struct pattern_search *search) {
  struct machine_shortcuts *shortcuts = search->dialect->shortcuts;
  pay_steps (L, search, PREPAID_STEPS - search->credit / PATTERN_WORK_PER_STEP);
  if (!search->is_slow
      && shortcuts->paid / SLOW_WORK_PER_BYTE > search->end - search->subject
      && allows_shortcuts (search)) {
    machine_shortcuts_clear (shortcuts);
    shortcuts->owner = search;
    search->is_slow = true;
  }
}

/* ---- errors ------------------------------------------------------------ */

void machine_pattern_refuse (lua_State *L, const char *pattern) {
  const struct pattern_dialect *dialect = lua_touserdata (L, PATTERN_DIALECT);
  lua_pushliteral (L, "");
  lua_pushstring (L, pattern);
  lua_pushvalue (L, -3);
  (void)machine_sandbox_call (L, dialect->machine, PATTERN_GSUB,
                              lua_gettop (L) - 2, NULL);
  (void)luaL_error (L, "invalid pattern or replacement");
}

static bool refuse_like (lua_State *L, const char *pattern) {
  lua_pushliteral (L, "");
  machine_pattern_refuse (L, pattern);
  return false;
}

/* ---- items that match one byte ----------------------------------------- */

static inline bool is_within (int byte, int first, int last) {
  return byte >= first && byte <= last;
}

static inline bool is_alphanumeric (int byte) {
  return is_within (byte | 0x20, 'a', 'z') || is_within (byte, '0', '9');
}

/* 'name' follows a percent sign. A machine always has the locale "C". */
static bool class_has (const struct pattern_dialect *dialect, int name,
                       int byte) {
  bool has;
  switch (name | 0x20) {
    case 'a': has = is_within (byte | 0x20, 'a', 'z'); break;
    case 'c': has = byte < ' ' || byte == 0x7f; break;
    case 'd': has = is_within (byte, '0', '9'); break;
    case 'l': has = is_within (byte, 'a', 'z'); break;
    case 'p':
      has = is_within (byte, '!', '~') && !is_alphanumeric (byte);
      break;
    case 's': has = byte == ' ' || is_within (byte, '\t', '\r'); break;
    case 'u': has = is_within (byte, 'A', 'Z'); break;
    case 'w': has = is_alphanumeric (byte); break;
    case 'x':
      has = is_within (byte, '0', '9') || is_within (byte | 0x20, 'a', 'f');
      break;
    case 'g':
      return dialect->has_g ? is_within (byte, '!', '~') == (name == 'g')
                            : name == byte;
    case 'z':
      return dialect->has_z ? (byte == 0) == (name == 'z') : name == byte;
    default: return name == byte;
  }
  return has == (name >= 'a');
}

/* The set reaches from its opening bracket to just before 'end'. */
static bool set_has (lua_State *L, struct pattern_search *search,
                     const char *set, const char *end, int byte) {
  bool is_negated = set[1] == '^', has = false;
  const char *at = set + 1 + is_negated, *closing = end - 1;
  while (!has && at < closing) {
    if (*at == '%') {
      has = class_has (search->dialect, (uint8_t)at[1], byte);
      at += 2;
    } else if (at[1] == '-' && closing - at > 2) {
      has = is_within (byte, (uint8_t)at[0], (uint8_t)at[2]);
      at += 3;
    } else {
      has = (uint8_t)*at++ == byte;
    }
  }
  machine_pattern_work (L, search, (at - set) / 2);
  return has != is_negated;
}

static const char *set_end (lua_State *L, struct pattern_search *search,
                            const char *set) {
  const char *at = set + 1 + (set[1] == '^');
  at += *at == ']'; /* as the first member, it closes nothing */
  while ((at = memchr (at, ']', (size_t)(search->pattern_end - at))) != NULL) {
    const char *escapes = at;
    while (escapes[-1] == '%') {
      escapes--;
    }
    if ((at - escapes) % 2 == 0) {
      search->credit -= (at - set) / 2;
      return at + 1;
    }
    at++;
  }
  (void)refuse_like (L, "[");
  return search->pattern_end;
}

/* Returns whether an item, which ends before 'end', matches the byte 'at'. */
static inline bool item_has (lua_State *L, struct pattern_search *search,
                             const char *item, const char *end,
                             const char *at) {
  if (at == search->end) {
    return false;
  } else if (*item == '%') {
    return class_has (search->dialect, (uint8_t)item[1], (uint8_t)*at);
  } else if (*item == '[') {
    return set_has (L, search, item, end, (uint8_t)*at);
  }
  return *item == *at || *item == '.';
}

/* ---- quantifiers ------------------------------------------------------- */

static inline void deepen (struct attempt *self) {
  if (++self->depth > DEPTH_MAX) {
    (void)luaL_error (self->L, "pattern too complex");
  }
}

static const char *run_end (lua_State *L, struct pattern_search *search,
                            const char *item, const char *end, const char *at) {
  struct shortcut *here;
  if (*item == '.') {
    return search->end;
  }
  while (search->is_slow
         && (here = machine_shortcut_at (search, item, at)) != NULL) {
    ptrdiff_t bytes = take_shortcut (L, search, machine_shortcut_sum (here));
    int64_t mark = work_done (search);
    if (!item_has (L, search, item, end, at + bytes)) {
      return at + bytes;
    }
    here[bytes] = (struct shortcut){ 1, (uint32_t)(work_done (search) - mark) };
    at += bytes + 1;
  }
  while (item_has (L, search, item, end, at)) {
    at++;
  }
  return at;
}

/* Passes an item that ends before 'end', and its quantifier if it has one. */
static inline bool pass_bytes (struct attempt *self, const char *end) {
  const char *item = self->item, *shortest = self->at;
  bool has = item_has (self->L, self->search, item, end, self->at);
  if (*end != '*' && *end != '+' && *end != '-' && *end != '?') {
    self->item = end;
    self->at++;
    return has;
  }
  self->item = end + 1;
  if (!has) {
    if (IS_5_1 && (*end == '*' || *end == '-')) {
      deepen (self);
    }
    return *end != '+';
  } else if (*end == '?') {
    self->at++;
  } else if (*end != '-') {
    int64_t work;
    self->at = run_end (self->L, self->search, item, end, self->at + 1);
    work = *item == '.' ? 0 : self->at - shortest - 1;
    shortest += *end == '+';
    /* No shorter run reaches the subject's end. Paying for them untried makes a
    ** slow trim fail sooner. */
    if (end[1] == '$' && end + 2 == self->search->pattern_end
        && self->at != self->search->end) {
      work += PATTERN_WORK_PER_ITEM * (int64_t)(self->at - shortest);
      shortest = self->at;
    }
    owe_work (self->search, work);
  }
  deepen (self);
  *self->top++ = (struct choice){ item, end, shortest, self->at, self->depth,
                                  self->match->count, self->match->open, 0 };
  return true;
}

/* Records that the length 'tried' has failed. Then skips the further lengths
** that are known to fail. */
static void skip_failures (lua_State *L, struct pattern_search *search,
                           struct choice *choice) {
  struct shortcut *here
    = machine_shortcut_at (search, choice->quantifier, choice->tried);
  int32_t direction = *choice->quantifier == '-' ? 1 : -1;
  ptrdiff_t least = choice->shortest - choice->tried;
  int64_t work = work_done (search) - choice->mark;
  struct shortcut_sum sum;
  if (here == NULL) {
    return;
  }
  if (choice->mark > 0 && choice->mark > search->dialect->shortcuts->lump_at
      && work <= UINT32_MAX) {
    here[-direction] = (struct shortcut){ direction, (uint32_t)work };
  }
  sum = machine_shortcut_sum (here);
  if (sum.bytes < least) { /* the chain leads beyond the shortest length */
    sum.bytes = least;
    sum.work -= machine_shortcut_sum (here + least).work;
  }
  choice->tried += take_shortcut (L, search, sum);
  choice->mark = work_done (search);
}

/* Continues with the next length of the latest choice. If it has no more, drops
** that choice and returns false. */
static inline bool backtrack (struct attempt *self) {
  struct choice *choice = self->top - 1;
  bool is_lazy = *choice->quantifier == '-';
  if (self->search->is_slow && *choice->quantifier != '?') {
    skip_failures (self->L, self->search, choice);
  }
  if (is_lazy ? !item_has (self->L, self->search, choice->item,
                           choice->quantifier, choice->tried)
              : choice->tried == choice->shortest) {
    self->top--;
    return false;
  }
  choice->tried += is_lazy ? 1 : -1;
  self->at = choice->tried;
  self->item = choice->quantifier + 1;
  self->depth = choice->depth;
  self->match->count = choice->count;
  self->match->open = choice->open;
  if (*choice->quantifier == '?') { /* an absent item has no depth in Lua */
    self->depth--;
    self->top--;
  }
  return true;
}

/* ---- other items ------------------------------------------------------- */

static bool pass_opening (struct attempt *self) {
  struct pattern_match *match = self->match;
  if (match->count == PATTERN_CAPTURES_MAX) {
    return luaL_error (self->L, "too many captures") != 0;
  }
  deepen (self);
  if (*++self->item == ')') {
    self->item++;
  } else {
    match->open |= 1u << match->count;
  }
  match->captures[match->count++] = (struct pattern_span){ self->at, NULL };
  return true;
}

static bool pass_closing (struct attempt *self) {
  struct pattern_match *match = self->match;
  int latest;
  if (match->open == 0) {
    return refuse_like (self->L, ")");
  }
  deepen (self);
  latest = 31 - __builtin_clz (match->open);
  match->open ^= 1u << latest;
  match->captures[latest].end = self->at;
  self->item++;
  return true;
}

static bool pass_balanced (struct attempt *self) {
  const char *pair = self->item + 2, *at = self->at, *end = self->search->end;
  const struct shortcut *known;
  size_t unclosed = 1;
  if (self->search->pattern_end - pair < 2) {
    return refuse_like (self->L, "%b");
  } else if (at == end || *at != pair[0]) {
    return false;
  }
  at++;
  if (self->search->is_slow
      && (known = machine_shortcut_of_brackets (self->search, self->item, at))
           != NULL) {
    unclosed = known->bytes > 0 ? 0 : 1;
    at = known->bytes > 0 ? at + known->bytes : end;
  }
  for (; at < end && unclosed > 0; at++) {
    if (*at == pair[1]) {
      unclosed--;
    } else if (*at == pair[0]) {
      unclosed++;
    }
  }
  owe_work (self->search, (at - self->at) / 2);
  self->at = at;
  self->item = pair + 2;
  return unclosed == 0;
}

static bool pass_frontier (struct attempt *self) {
  const char *set = self->item + 2;
  int before = self->at > self->search->subject ? (uint8_t)self->at[-1] : 0;
  if (*set != '[') {
    return refuse_like (self->L, "%f");
  }
  self->item = set_end (self->L, self->search, set);
  return !set_has (self->L, self->search, set, self->item, before)
         && set_has (self->L, self->search, set, self->item,
                     (uint8_t)*self->at);
}

static bool pass_reference (struct attempt *self) {
  int number = self->item[1] - '1';
  struct pattern_span rest;
  if (number < 0 || number >= self->match->count
      || (self->match->open >> number & 1) != 0) {
    return refuse_like (self->L, (const char[]){ '%', self->item[1], 0 });
  }
  rest = self->match->captures[number];
  if (rest.end == NULL
      || rest.end - rest.start > self->search->end - self->at) {
    return false;
  }
  while (rest.end - rest.start > COMPARED_BYTES) {
    if (memcmp (rest.start, self->at, COMPARED_BYTES) != 0) {
      return false;
    }
    rest.start += COMPARED_BYTES;
    self->at += COMPARED_BYTES;
    self->search->credit--;
  }
  if (memcmp (rest.start, self->at, (size_t)(rest.end - rest.start)) != 0) {
    return false;
  }
  self->at += rest.end - rest.start;
  self->item += 2;
  return true;
}

/* Moves the attempt beyond its next item. Returns false for a mismatch. */
static inline bool pass_item (struct attempt *self) {
  const char *item = self->item, *end = item + 1;
  if (*item == '%') {
    if (end == self->search->pattern_end) {
      return refuse_like (self->L, "%");
    } else if (*end == 'b') {
      return pass_balanced (self);
    } else if (*end == 'f') {
      return pass_frontier (self);
    } else if (is_within (*end, '0', '9')) {
      return pass_reference (self);
    }
    end++;
  } else if (*item == '[') {
    end = set_end (self->L, self->search, item);
  } else if (*item == '(') {
    return pass_opening (self);
  } else if (*item == ')') {
    return pass_closing (self);
  } else if (*item == '$' && end == self->search->pattern_end) {
    self->item = end;
    return self->at == self->search->end;
  }
  return pass_bytes (self, end);
}

/* ---- searching --------------------------------------------------------- */

static inline bool pass_all (struct attempt *self) {
  const struct choice *bottom = self->top;
  while (self->item < self->search->pattern_end) {
    bool is_passed = pass_item (self);
    machine_pattern_work (self->L, self->search, PATTERN_WORK_PER_ITEM);
    while (!is_passed) {
      if (self->top == bottom) {
        return false;
      }
      is_passed = backtrack (self);
    }
  }
  return true;
}

bool machine_pattern_next (lua_State *L, struct pattern_search *search,
                           struct pattern_match *match) {
  struct choice choices[DEPTH_MAX];
  const char *last = search->is_anchored ? search->from : search->end;
  if (search->is_slow && search->dialect->shortcuts->owner != search) {
    search->is_slow = false; /* it has lost them since its last match */
  }
  for (const char *start = search->from; start <= last; start++) {
    struct attempt self = { L, search, match, start, search->pattern, 0,
                            choices };
    match->count = 0;
    match->open = 0;
    if (pass_all (&self)
        && (self.at != search->previous || search->dialect->repeats_empty)) {
      match->whole = (struct pattern_span){ start, self.at };
      search->previous = self.at;
      search->from = self.at == start ? start + 1 : self.at;
      return true;
    }
  }
  return false;
}

void machine_pattern_read (lua_State *L, struct pattern_search *search) {
  size_t size;
  search->dialect = lua_touserdata (L, PATTERN_DIALECT);
  search->subject = luaL_checklstring (L, 1, &size);
  search->end = search->subject + size;
  search->pattern = luaL_checklstring (L, 2, &size);
  search->pattern_end = search->pattern + size;
}

void machine_pattern_begin (struct pattern_search *search, size_t offset,
                            bool may_anchor) {
  search->from = search->subject + offset;
  search->previous = NULL;
  search->is_slow = search->is_free = false;
  search->credit
    = PATTERN_WORK_PER_STEP * PREPAID_STEPS
      + PATTERN_FREE_WORK_PER_BYTE * (int64_t)(search->end - search->from);
  search->is_anchored = may_anchor && *search->pattern == '^';
  search->pattern += search->is_anchored;
  if (IS_5_1) {
    search->pattern_end = search->pattern + strlen (search->pattern);
  }
}

struct pattern_span machine_pattern_capture (
  lua_State *L, const struct pattern_match *match, int number) {
  if ((match->open >> number & 1) != 0) {
    (void)luaL_error (L, "unfinished capture");
  }
  return match->count > 0 ? match->captures[number] : match->whole;
}

uint64_t machine_pattern_push (lua_State *L,
                               const struct pattern_search *search,
                               const struct pattern_match *match, int count) {
  struct lua_machine *machine = search->dialect->machine;
  uint64_t steps = 0, bytes = 0;
  if (count > 2) { /* fewer fit into LUA_MINSTACK */
    luaL_checkstack (L, count, "too many captures");
  }
  for (int number = 0; number < count; number++) {
    struct pattern_span span = machine_pattern_capture (L, match, number);
    if (span.end == NULL) {
      lua_pushinteger (L, span.start - search->subject + 1);
    } else {
      bytes += (uint64_t)(span.end - span.start);
      if (machine->semantics >= SINCE_BOUNDED_STRINGS) { /* they may overlap */
        machine_steps_admit (L, &machine->steps, bytes, STEP_COPIED_BYTES);
      }
      lua_pushlstring (L, span.start, (size_t)(span.end - span.start));
      steps += (uint64_t)(span.end - span.start) / STEP_COPIED_BYTES;
    }
  }
  return steps;
}
