/* SPDX-License-Identifier: MIT
**
** queue.c - orders future events by time, using a timing wheel and a heap. */

#include "sim/queue.h"

#include <stdlib.h>
#include <string.h>

#include "base/panic.h"

/* When an event is recycled, its buffer is freed if it exceeds this size.
** Otherwise large messages could eventually leave a large buffer in every
** event. */
#define KEPT_BYTES_MAX ((size_t)16 * 1024)

#define TICK_US 256
#define SLOT_STEPS_MAX 8 /* limits the linear search in a slot */
#define WHEEL_SLOTS (SIM_WHEEL_WORDS * 64)

void sim_queue_init (struct sim_queue *queue) {
  memset (queue, 0, sizeof *queue);
}

static void event_free (struct sim_event *event) {
  free (event->bytes);
  event->bytes = NULL;
  if (!event->is_owned) {
    free (event);
  }
}

void sim_queue_free (struct sim_queue *queue) {
  struct sim_event *event;
  while ((event = sim_queue_pop (queue, UINT64_MAX)) != NULL) {
    event_free (event);
  }
  while (queue->spare != NULL) {
    event = queue->spare;
    queue->spare = event->next;
    event_free (event);
  }
  free (queue->heap);
  sim_queue_init (queue);
}

struct sim_event *sim_event_new (struct sim_queue *queue,
                                 enum sim_event_kind kind) {
  struct sim_event *event = queue->spare;
  if (event == NULL) {
    event = calloc (1, sizeof *event);
    raft_assert (event != NULL);
  } else {
    queue->spare = event->next;
  }
  event->kind = (uint8_t)kind;
  event->position = SIM_NOT_QUEUED;
  event->reason = 0;
  event->target = 0;
  event->source = 0;
  event->process = 0;
  event->tag = 0;
  event->message = 0;
  event->size = 0;
  event->next = NULL;
  return event;
}

void sim_event_fill (struct sim_event *event, const void *data, size_t size) {
  if (event->capacity < size) {
    size_t capacity = event->capacity < 128 ? 128 : event->capacity;
    while (capacity < size) {
      capacity *= 2;
    }
    free (event->bytes);
    event->bytes = malloc (capacity);
    raft_assert (event->bytes != NULL);
    event->capacity = capacity;
  }
  if (size > 0) {
    memcpy (event->bytes, data, size);
  }
  event->size = size;
}

void sim_event_recycle (struct sim_queue *queue, struct sim_event *event) {
  if (event->is_owned) {
    return;
  }
  raft_assert (event->position == SIM_NOT_QUEUED);
  if (event->capacity > KEPT_BYTES_MAX) {
    free (event->bytes);
    event->bytes = NULL;
    event->capacity = 0;
  }
  event->next = queue->spare;
  queue->spare = event;
}

/* ---- the heap ---------------------------------------------------------- */

/* Returns whether 'a' is due before 'b'; at equal times the lower 'number' is
** first. The expression avoids a branch, which the processor would often
** mispredict. */
static bool comes_before (const struct sim_event *a,
                          const struct sim_event *b) {
  return a->time < b->time + (a->number < b->number);
}

static void put (struct sim_queue *queue, size_t at,
                 struct sim_event *event) {
  queue->heap[at] = event;
  event->position = (uint32_t)at;
}

/* Inserts 'event' at the vacant heap index 'at', and moves it towards the root
** until the heap is in order. */
static inline void sift_up (struct sim_queue *queue, size_t at,
                            struct sim_event *event) {
  while (at > 0) {
    size_t parent = (at - 1) / 2;
    if (!comes_before (event, queue->heap[parent])) {
      break;
    }
    put (queue, at, queue->heap[parent]);
    at = parent;
  }
  put (queue, at, event);
}

/* Fills the gap at index 'at' with 'event'. The gap first moves down to a leaf,
** because the event usually belongs near the bottom of the heap. This takes
** about half as many comparisons as an ordinary sift-down. */
static void fill_gap (struct sim_queue *queue, size_t at,
                      struct sim_event *event) {
  struct sim_event **heap = queue->heap;
  size_t child;
  while ((child = 2 * at + 1) + 1 < queue->count) {
    child += comes_before (heap[child + 1], heap[child]);
    put (queue, at, heap[child]);
    at = child;
  }
  if (child < queue->count) {
    put (queue, at, heap[child]);
    at = child;
  }
  sift_up (queue, at, event);
}

__attribute__ ((noinline))
static void heap_add (struct sim_queue *queue, struct sim_event *event) {
  if (queue->count == queue->capacity) {
    size_t capacity = queue->capacity == 0 ? 256 : queue->capacity * 2;
    struct sim_event **heap
      = realloc (queue->heap, capacity * sizeof *heap);
    raft_assert (heap != NULL && capacity < SIM_IN_WHEEL);
    queue->heap = heap;
    queue->capacity = capacity;
  }
  sift_up (queue, queue->count++, event);
}

__attribute__ ((noinline))
static void heap_remove (struct sim_queue *queue, struct sim_event *event) {
  struct sim_event *last;
  size_t at = event->position;
  raft_assert (at < queue->count && queue->heap[at] == event);
  last = queue->heap[--queue->count];
  if (last != event) {
    fill_gap (queue, at, last);
  }
}

/* ---- the timing wheel -------------------------------------------------- */

/* Adds the event to the timing wheel. Returns false if the event is too far in
** the future or its slot is too crowded; it must then go into the heap. */
static bool wheel_add (struct sim_queue *queue, struct sim_event *event) {
  uint64_t tick = event->time / TICK_US;
  size_t slot = tick % WHEEL_SLOTS;
  uint64_t bit = (uint64_t)1 << slot % 64;
  struct sim_event **link = &queue->slots[slot];
  if (tick - queue->first_tick >= WHEEL_SLOTS) {
    return false;
  }
  event->next = NULL;
  /* The bitmap is more likely to be in the processor's cache than the slot. */
  if ((queue->used_slots[slot / 64] & bit) != 0) {
    for (unsigned i = 0; *link != NULL && (*link)->time <= event->time; i++) {
      if (i == SLOT_STEPS_MAX) {
        return false;
      }
      link = &(*link)->next;
    }
    event->next = *link;
  }
  *link = event;
  queue->used_slots[slot / 64] |= bit;
  queue->used_words |= (uint64_t)1 << slot / 64;
  event->position = SIM_IN_WHEEL;
  return true;
}

static inline void wheel_remove (struct sim_queue *queue,
                                 const struct sim_event *event) {
  size_t slot = event->time / TICK_US % WHEEL_SLOTS;
  uint64_t *word = &queue->used_slots[slot / 64];
  struct sim_event **link = &queue->slots[slot];
  while (*link != event) {
    link = &(*link)->next;
  }
  *link = event->next;
  *word ^= (uint64_t)(queue->slots[slot] == NULL) << slot % 64;
  queue->used_words ^= (uint64_t)(*word == 0) << slot / 64;
}

static inline struct sim_event *wheel_first (const struct sim_queue *queue) {
  unsigned word = queue->first_tick / 64 % SIM_WHEEL_WORDS;
  uint64_t rotated = queue->used_words >> word
                     | queue->used_words << (64 - word) % 64;
  if (rotated == 0) {
    return NULL;
  }
  word = (word + (unsigned)__builtin_ctzll (rotated)) % SIM_WHEEL_WORDS;
  return queue->slots[word * 64
                      + (unsigned)__builtin_ctzll (queue->used_slots[word])];
}

/* ---- the queue, which combines heap and wheel -------------------------- */

void sim_queue_push (struct sim_queue *queue, struct sim_event *event,
                     raft_time time) {
  raft_assert (event->position == SIM_NOT_QUEUED);
  event->time = time;
  event->number = queue->started++;
  if (!wheel_add (queue, event)) {
    heap_add (queue, event);
  }
}

void sim_queue_remove (struct sim_queue *queue, struct sim_event *event) {
  if (event->position == SIM_IN_WHEEL) {
    wheel_remove (queue, event);
  } else if (event->position != SIM_NOT_QUEUED) {
    heap_remove (queue, event);
  }
  event->position = SIM_NOT_QUEUED;
}

void sim_queue_move (struct sim_queue *queue, struct sim_event *event,
                     raft_time time) {
  sim_queue_remove (queue, event);
  sim_queue_push (queue, event, time);
}

struct sim_event *sim_queue_first (const struct sim_queue *queue) {
  struct sim_event *event = wheel_first (queue);
  return queue->count > 0
             && (event == NULL || comes_before (queue->heap[0], event))
           ? queue->heap[0] : event;
}

__attribute__ ((flatten))
struct sim_event *sim_queue_pop (struct sim_queue *queue, raft_time end) {
  struct sim_event *event = sim_queue_first (queue);
  if (event == NULL || event->time > end) {
    return NULL;
  }
  sim_queue_remove (queue, event);
  /* No remaining event is earlier than this one, so the start of the timing
  ** wheel can advance to this event's time. */
  queue->first_tick = event->time / TICK_US / 64 * 64;
  return event;
}

static struct sim_event *earlier_arrival (struct sim_event *found,
                                          struct sim_event *event,
                                          uint64_t message) {
  return event->kind == SIM_EVENT_MESSAGE && event->message == message
             && (found == NULL || comes_before (event, found))
           ? event
           : found;
}

struct sim_event *sim_queue_find (const struct sim_queue *queue,
                                  uint64_t message) {
  struct sim_event *found = NULL;
  for (size_t i = 0; i < queue->count; i++) {
    found = earlier_arrival (found, queue->heap[i], message);
  }
  for (size_t i = 0; i < SIM_WHEEL_WORDS * 64; i++) {
    for (struct sim_event *at = queue->slots[i]; at != NULL; at = at->next) {
      found = earlier_arrival (found, at, message);
    }
  }
  return found;
}
