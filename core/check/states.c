/* SPDX-License-Identifier: MIT
**
** states.c - the states of the objects in a linearizability search, and the
** transitions by which operations change them. See states.h.
**
** Each function reserves all memory before it changes anything. */

#include "check/states.h"

#include <string.h>

#include "base/bytes.h"
#include "base/checksum.h"
#include "base/error.h"
#include "base/panic.h"

/* Initial size of the transition table, whose size is always a power of two. */
#define STEPS_FIRST 64
#define ELEMENT 4      /* size of an element of a set or queue, in bytes */
#define SUM 8          /* size of a number, in bytes */

void states_init (struct states *states, struct raft_memory *memory) {
  memset (states, 0, sizeof *states);
  states->memory = memory;
  raft_pool_init (&states->pool, memory);
}

int states_number (struct states *states, const void *data, size_t size,
                   uint32_t *number) {
  int status = raft_pool_add (&states->pool, data, size, number);
  raft_assert (status != RAFT_OK || *number < STATES_MERGED);
  return status == RAFT_OK ? RAFT_OK : RAFT_ENOMEM;
}

/* ---- known transitions ------------------------------------------------- */

static struct state_step *step_place (struct state_step *steps, size_t places,
                                      uint64_t from) {
  size_t place = (size_t)raft_mix (from) & (places - 1);
  while (steps[place].from != UINT64_MAX && steps[place].from != from) {
    place = (place + 1) & (places - 1);
  }
  return &steps[place];
}

static uint64_t step_from (uint32_t state, uint32_t class) {
  return (uint64_t)state << 32 | class;
}

uint32_t states_find (const struct states *states, uint32_t state,
                      uint32_t class) {
  const struct state_step *step;
  if (states->step_places == 0) {
    return STATES_UNKNOWN;
  }
  step = step_place (states->steps, states->step_places,
                     step_from (state, class));
  return step->from == UINT64_MAX ? STATES_UNKNOWN : step->next;
}

static int grow_steps (struct states *states) {
  size_t count = states->step_places * 2;
  size_t i;
  struct state_step *steps;
  if (states->step_count * 2 < states->step_places) {
    return RAFT_OK;
  }
  if (count == 0) {
    count = STEPS_FIRST;
  }
  steps = raft_allocate (states->memory, count * sizeof *steps);
  if (steps == NULL) {
    return RAFT_ENOMEM;
  }
  memset (steps, 0xff, count * sizeof *steps);
  for (i = 0; i < states->step_places; i++) {
    if (states->steps[i].from != UINT64_MAX) {
      *step_place (steps, count, states->steps[i].from) = states->steps[i];
    }
  }
  raft_release (states->memory, states->steps,
                states->step_places * sizeof *steps);
  states->steps = steps;
  states->step_places = count;
  return RAFT_OK;
}

int states_store (struct states *states, uint32_t state, uint32_t class,
                  uint32_t next) {
  struct state_step *step;
  if (grow_steps (states) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  step = step_place (states->steps, states->step_places,
                     step_from (state, class));
  raft_assert (step->from == UINT64_MAX || step->next == next);
  states->step_count += step->from == UINT64_MAX;
  step->from = step_from (state, class);
  step->next = next;
  return RAFT_OK;
}

/* ---- computing transitions --------------------------------------------- */

/* Inserts the bytes of 'tail' into a copy of 'head' at offset 'at', and sets
** *next to the number of the resulting state. */
static int joined (struct states *states, const struct raft_pool_entry *head,
                   const struct raft_pool_entry *tail, size_t at,
                   uint32_t *next) {
  size_t size = head->size + tail->size;
  uint8_t *bytes = raft_allocate (states->memory, size + 1);
  int status;
  if (bytes == NULL) {
    return RAFT_ENOMEM;
  }
  memcpy (bytes, head->data, at);
  memcpy (bytes + at, tail->data, tail->size);
  memcpy (bytes + at + tail->size, head->data + at, head->size - at);
  status = states_number (states, bytes, size, next);
  raft_release (states->memory, bytes, size + 1);
  return status;
}

/* Returns the byte offset of an element in a sorted set, or the offset at which
** it would be inserted. */
static size_t element_place (const struct raft_pool_entry *set,
                             const uint8_t *element) {
  size_t low = 0;
  size_t high = set->size / ELEMENT;
  while (low < high) {
    size_t middle = low + (high - low) / 2;
    if (memcmp (set->data + middle * ELEMENT, element, ELEMENT) < 0) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low * ELEMENT;
}

static bool has_element (const struct raft_pool_entry *set,
                         const uint8_t *element) {
  size_t at = element_place (set, element);
  return at < set->size && memcmp (set->data + at, element, ELEMENT) == 0;
}

static int added (struct states *states, const struct raft_pool_entry *old,
                  const struct raft_pool_entry *more, uint32_t *next) {
  uint8_t sum[SUM];
  raft_assert (old->size == SUM && more->size == SUM);
  raft_store_u64 (sum, raft_load_u64 (old->data) + raft_load_u64 (more->data));
  return states_number (states, sum, SUM, next);
}

static int drop_front (struct states *states, const struct raft_pool_entry *old,
                       size_t size, uint32_t *next) {
  return states_number (states, old->data + size, old->size - size, next);
}

/* Sets *next to the state after an append, addition, insert or take, or to
** CHECK_NONE if the operation is impossible in 'state'. */
static int apply_action (struct states *states,
                         const struct check_operation *operation,
                         uint32_t state, uint32_t *next) {
  /* The entries are copied, because adding a state may reallocate the pool's
  ** array. */
  struct raft_pool_entry old = states->pool.entries[state];
  struct raft_pool_entry more = states->pool.entries[operation->first];
  switch (operation->action) {
    case CHECK_APPEND: return joined (states, &old, &more, old.size, next);
    case CHECK_ADD: return added (states, &old, &more, next);
    case CHECK_INSERT:
      raft_assert (old.size % ELEMENT == 0 && more.size == ELEMENT);
      if (has_element (&old, more.data)) {
        *next = state;
        return RAFT_OK;
      }
      return joined (states, &old, &more, element_place (&old, more.data),
                     next);
    case CHECK_TAKE:
      if (old.size >= more.size
          && memcmp (old.data, more.data, more.size) == 0) {
        return drop_front (states, &old, more.size, next);
      }
      *next = CHECK_NONE;
      return RAFT_OK;
    default:
      raft_assert (operation->action == CHECK_TAKE_ANY);
      if (old.size >= ELEMENT) {
        return drop_front (states, &old, ELEMENT, next);
      }
      *next = CHECK_NONE;
      return RAFT_OK;
  }
}

int states_step (struct states *states,
                 const struct check_operation *operation, uint32_t class,
                 uint32_t state, uint32_t *next) {
  int status;
  switch (operation->action) {
    case CHECK_READ:
      *next = state == operation->first ? state : CHECK_NONE;
      return RAFT_OK;
    case CHECK_DIFFERS:
      *next = state != operation->first ? state : CHECK_NONE;
      return RAFT_OK;
    case CHECK_WRITE:
      *next = operation->first;
      return RAFT_OK;
    case CHECK_SWAP:
      *next = state == operation->first ? operation->second : CHECK_NONE;
      return RAFT_OK;
    default:
      break;
  }
  if (state == STATES_MERGED) {
    /* STATES_MERGED stands for states that no later operation can tell apart,
    ** even after appends or inserts. So the next state is STATES_MERGED too. */
    *next = state;
    return RAFT_OK;
  }
  *next = states_find (states, state, class);
  if (*next != STATES_UNKNOWN || operation->action == CHECK_OBSERVE
      || operation->action == CHECK_STEP) {
    return RAFT_OK;
  }
  status = apply_action (states, operation, state, next);
  return status == RAFT_OK ? states_store (states, state, class, *next)
                           : status;
}

bool states_may_become (const struct states *states, uint32_t state,
                        uint32_t later, enum check_action kind) {
  const struct raft_pool_entry *now, *then;
  size_t at;
  if (kind == CHECK_WRITE || state == STATES_MERGED) {
    return state == later;
  }
  now = &states->pool.entries[state];
  then = &states->pool.entries[later];
  if (now->size > then->size) {
    return false;
  }
  if (kind == CHECK_APPEND) {
    return memcmp (now->data, then->data, now->size) == 0;
  }
  for (at = 0; at < now->size; at += ELEMENT) {
    if (!has_element (then, now->data + at)) {
      return false;
    }
  }
  return true;
}
