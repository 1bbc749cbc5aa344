/* SPDX-License-Identifier: MIT
**
** queue.h - the future events of a simulation, ordered by time.
**
** Events are ordered by (time, sequence number), so that events of the same
** time happen in the order in which they were pushed.
**
** Most events are due soon. They are stored in a timing wheel: a circular array
** with one slot for each tick of 256 microseconds. Each slot is a short sorted
** list. Two bitmaps (used_words and used_slots) let the queue find the first
** occupied slot in constant time. An event goes into a binary heap instead if
** its time is beyond the end of the wheel, or if too many events precede it in
** its slot.
**
** The structs of handled events are reused, so most events need no
** allocation. */

#ifndef RAFT_SIM_QUEUE_H
#define RAFT_SIM_QUEUE_H

#include "base/types.h"

enum sim_event_kind {
  SIM_EVENT_MEMBER_TIME = 1, /* a member's timer fires */
  SIM_EVENT_MESSAGE,         /* a message arrives at a member */
  /* the greeting of a connecting ("dialling") member arrives at its peer */
  SIM_EVENT_DIAL,
  /* the greeting of the dialled member arrives at the dialler */
  SIM_EVENT_GREETED,
  SIM_EVENT_LINK_DOWN,       /* a member notices that its link has ended */
  SIM_EVENT_REDIAL,          /* a member dials again */
  SIM_EVENT_DISK,            /* the oldest request of a disk completes */
  SIM_EVENT_MACHINE, /* the oldest request of a state machine completes */
  /* a client's connection attempt reaches a member */
  SIM_EVENT_CONNECT,
  SIM_EVENT_REQUEST,         /* a client's request arrives at a member */
  SIM_EVENT_HANG_UP, /* a member notices that a client has disconnected */
  SIM_EVENT_CLIENT_TIME,     /* a client's timer fires */
  SIM_EVENT_CONNECTED,       /* a client learns that its dial succeeded */
  SIM_EVENT_REPLY,           /* an answer arrives at a client */
  SIM_EVENT_DISCONNECTED,    /* a client's dial fails or connection ends */
  SIM_EVENT_WORKLOAD,        /* a client starts its next random operation */
  SIM_EVENT_NEMESIS,         /* a fault begins or ends */
  SIM_EVENT_KINDS
};

#define SIM_NOT_QUEUED UINT32_MAX
#define SIM_IN_WHEEL (UINT32_MAX - 1)
#define SIM_WHEEL_WORDS 64 /* each word of the bitmap covers 64 slots */

struct sim_event {
  raft_time time;
  uint64_t number;       /* order among events of the same time */
  uint32_t position; /* index in the heap, SIM_IN_WHEEL or SIM_NOT_QUEUED */
  uint8_t kind;          /* enum sim_event_kind */
  /* The meaning depends on 'kind'. LINK_DOWN and DISCONNECTED: the cause (enum
  ** net_down). NEMESIS: the fault (enum sim_fault). CONNECT: the client's
  ** endpoint number (client/client.h). MESSAGE: 1 if bits were flipped. */
  uint8_t reason;
  bool is_owned;         /* embedded in another struct; never recycled */
  uint32_t target;       /* the member or client that handles it, from 1 */
  uint32_t source;       /* the sending member or client, from 1; 0: none */
  /* If the target is a member, this field says which of its successive
  ** processes (sim_member.process) the event is meant for; 0 means any. The
  ** event is dropped if that process has ended. If the target is a client, this
  ** field is the number of the client's connection attempt. */
  uint64_t process;
  /* identifies what the event is about, depending on 'kind': for example a link
  ** (sim_link.epoch), a client connection or a disk request */
  uint64_t tag;
  uint64_t message;      /* message id, used only for the trace */
  /* for a message, 'start' and 'batch' identify the last log batch that the
  ** sender has synced (struct wal_position) */
  uint64_t start;
  uint64_t batch;
  uint8_t *bytes;
  size_t size;
  size_t capacity;
  /* next event in the same list: a slot of the wheel, the unused events, or the
  ** events that wait for a paused member */
  struct sim_event *next;
};

struct sim_queue {
  struct sim_event **heap;
  size_t count;          /* number of events in the heap */
  size_t capacity;
  uint64_t started;      /* number of events pushed so far */
  struct sim_event *spare;
  /* the wheel begins at this tick, which is a multiple of 64 */
  uint64_t first_tick;
  uint64_t used_words;   /* bit i: used_slots[i] is not 0 */
  uint64_t used_slots[SIM_WHEEL_WORDS]; /* one bit for each occupied slot */
  struct sim_event *slots[SIM_WHEEL_WORDS * 64];
};

void sim_queue_init (struct sim_queue *queue);
/* Frees the queued events, and those kept for reuse. */
void sim_queue_free (struct sim_queue *queue);

/* Returns an empty event. If malloc fails, an assertion ends the run. */
struct sim_event *sim_event_new (struct sim_queue *queue,
                                 enum sim_event_kind kind);
/* Copies 'size' bytes into the event. */
void sim_event_fill (struct sim_event *event, const void *data, size_t size);
/* Keeps a handled event for reuse. Does nothing for an event that is part of
** another struct. */
void sim_event_recycle (struct sim_queue *queue, struct sim_event *event);

void sim_queue_push (struct sim_queue *queue, struct sim_event *event,
                     raft_time time);
/* Sets the time of an event, and queues it if it is not queued. */
void sim_queue_move (struct sim_queue *queue, struct sim_event *event,
                     raft_time time);
void sim_queue_remove (struct sim_queue *queue, struct sim_event *event);
/* Returns the next arrival of the message with that number, or NULL. Looks at
** every event. */
struct sim_event *sim_queue_find (const struct sim_queue *queue,
                                  uint64_t message);
/* The next event; NULL when the queue is empty. */
struct sim_event *sim_queue_first (const struct sim_queue *queue);
/* Removes and returns the next event if its time is 'end' or earlier. Otherwise
** returns NULL. */
struct sim_event *sim_queue_pop (struct sim_queue *queue, raft_time end);

#endif
