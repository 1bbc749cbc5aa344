/* SPDX-License-Identifier: MIT
**
** history.h - a recorded history: what clients called and saw.
**
** An operation is called by a process and ends at most once: with 'ok' (it took
** effect), 'fail' (it had no effect) or 'info' (unknown). A process has one
** operation at a time. Operations and events count from 0. An operation takes
** some 70 bytes, however many values are equal. */

#ifndef RAFT_HISTORY_HISTORY_H
#define RAFT_HISTORY_HISTORY_H

#include "base/error.h"
#include "base/pool.h"

#define HISTORY_NONE UINT32_MAX /* as a value: nil; as an event: none */
#define HISTORY_NO_TIME (-1.0)

enum history_type { HISTORY_INVOKE, HISTORY_OK, HISTORY_FAIL, HISTORY_INFO };

struct history_operation {
  uint32_t process; /* in 'processes' */
  uint32_t f;       /* the name of the operation, in 'words' */
  uint32_t key;     /* in 'values' */
  uint32_t input;   /* in 'values' */
  uint32_t output;  /* in 'values' */
  uint32_t reason;  /* in 'values' */
  uint32_t call;   /* positions among the events */
  uint32_t finish; /* HISTORY_NONE: it did not end */
  uint32_t line;   /* line of the call in the file */
  enum history_type outcome; /* HISTORY_INVOKE: it did not end */
  double call_time;          /* microseconds, or HISTORY_NO_TIME */
  double end_time;
  double age; /* maximum for a stale read, or HISTORY_NO_TIME */
};

/* A process, and what its events have shown so far. */
struct history_process {
  uint32_t running; /* the pending operation, or HISTORY_NONE */
  double time;      /* the latest time of the process's events */
};

/* The strings are values in the canonical form of wire/value.h, those of
** 'words' plain text. */
struct history {
  struct raft_memory *memory;
  struct raft_pool processes;
  struct raft_pool words;
  struct raft_pool values;
  struct history_operation *operations;
  size_t count;
  size_t capacity;
  uint32_t *events; /* operation * 2, plus 1 for its end */
  size_t event_count;
  size_t event_capacity;
  struct history_process *running; /* by process */
  size_t running_capacity;
  bool has_ages;
  struct history_clock {
    bool is_missing; /* an event has no time */
    double first;    /* the earliest time, or HISTORY_NO_TIME */
    double last;     /* the latest time */
    double back;     /* how far the times go back at most */
    uint32_t line;   /* the line where the times go back furthest */
    double process_back; /* like 'back', within one process */
  } clock;
};

/* An event, as it was read. */
struct history_event {
  enum history_type type;
  uint32_t process;
  uint32_t f;     /* HISTORY_NONE in an end event: the name from the call */
  uint32_t key;   /* only calls have 'key' and 'age' */
  uint32_t value; /* the input of a call, or the output at its end */
  uint32_t reason;
  uint32_t line;
  double time;
  double age;
};

RAFT_HIDDEN_BEGIN

void history_init (struct history *history, struct raft_memory *memory);
void history_free (struct history *history);

/* Adds an event. Errors: RAFT_ENOMEM; RAFT_EMALFORMED with *detail: the process
** has an operation that has not ended, or has none that could end. */
int history_add (struct history *history, const struct history_event *event,
                 struct raft_detail *detail);

/* Orders the events by their times if those go back by more than a thousandth
** of the whole time, as when the files of several clients were joined. That is
** possible if all events have times, and the times of no process go back.
** *is_sorted tells whether the events were sorted. Errors: RAFT_ENOMEM. */
int history_sort (struct history *history, bool *is_sorted);
bool history_goes_back (const struct history *history);

/* Divides values that are pairs of a key and a value, as jepsen.independent
** writes them: [KEY 3], [KEY [OLD NEW]], also [KEY OLD NEW] of a cas. Does
** nothing if the operations have keys already, or other values.
** Errors: RAFT_ENOMEM. */
int history_split_pairs (struct history *history);

/* Whether registers begin with 0, as number columns of databases do: a read or
** a cas saw 0 before it was written, and no read saw nil.
** Errors: RAFT_ENOMEM. */
int history_begins_with_zero (struct history *history, bool *begins);

RAFT_HIDDEN_END

#endif
