/* SPDX-License-Identifier: MIT
**
** mailbox.h - passes data from the member's thread to the thread of the
** application that embeds the member.
**
** The mailbox contains trace records in order, the member's phase (opening,
** open or ended), and the response to the application's current request, all
** protected by one lock. The application can poll descriptors[0], which is
** readable while there are records to take, and after the member has ended.
**
** If the application takes records too slowly, new records are counted and
** dropped; the member never waits. Code that holds the lock must not use
** assertions, since a failed assertion does a longjmp, which would skip the
** unlock. */

#ifndef RAFT_UV_THREAD_MAILBOX_H
#define RAFT_UV_THREAD_MAILBOX_H

#include <uv.h>

#include "base/buffer.h"
#include "base/error.h"
#include "base/trace.h"

#define REAL_RECORDS_MAX 4096 /* maximum number of waiting records */

enum real_phase {
  REAL_OPENING, /* recovering or starting to listen */
  REAL_OPEN,
  REAL_ENDED    /* all threads have ended */
};

struct real_record {
  raft_time wall;          /* in microseconds since 1970 */
  struct raft_trace trace; /* its text is a copy, freed by real_record_free */
};

struct real_mailbox {
  uv_mutex_t mutex;
  uv_cond_t changed;           /* signalled when 'phase' or 'call' changes */
  int descriptors[2];          /* a pipe: read end, write end */
  struct real_record *records; /* ring buffer with REAL_RECORDS_MAX slots */
  uint32_t first;
  uint32_t count;
  uint64_t dropped;            /* total number of dropped records */
  enum real_phase phase;
  bool was_open;
  /* the error that ended the member; 0: a normal stop */
  int status;
  struct raft_detail detail;
  /* The application's request, at most one at a time: */
  /* the request's number; 0 if no request is waiting for a response */
  uint32_t call;
  int call_status;
  struct raft_buffer answer; /* uses raft_memory_plain */
};

/* Errors: RAFT_ENOMEM (no memory or no file descriptors). */
int real_mailbox_init (struct real_mailbox *mailbox);
void real_mailbox_free (struct real_mailbox *mailbox);

/* ---- for the member's thread -------------------------------------------- */
void real_mailbox_put (struct real_mailbox *mailbox, raft_time wall,
                       const struct raft_trace *trace);
/* Tells the application's thread that the member has opened or ended. 'status'
** is the error that ended the member, or 0. 'detail' explains that error, and
** may be NULL. */
void real_mailbox_set_phase (struct real_mailbox *mailbox,
                             enum real_phase phase, int status,
                             const struct raft_detail *detail);
/* Delivers the response to request number 'call'. Ignored if the application no
** longer waits for it. */
void real_mailbox_answer (struct real_mailbox *mailbox, uint32_t call,
                          const uint8_t *data, size_t size);

/* ---- for the application's thread --------------------------------------- */
/* Takes the oldest record. Returns false if there is none. */
bool real_mailbox_take (struct real_mailbox *mailbox,
                        struct real_record *record);
void real_record_free (struct real_record *record);
enum real_phase real_mailbox_phase (struct real_mailbox *mailbox,
                                    int *status, struct raft_detail *detail);
/* Waits until the member has opened or failed to open. Returns true if it has
** opened, even if it has ended since. The application can still take the
** records of a member that has ended. */
bool real_mailbox_await (struct real_mailbox *mailbox);
/* Records that the application is waiting for the response to request number
** 'call'. Returns 'call'. */
uint32_t real_mailbox_call (struct real_mailbox *mailbox, uint32_t call);
/* Waits up to 'bound_us' for the response to the application's current request,
** and moves it to 'answer', which must be empty and use raft_memory_plain.
** Errors: RAFT_ECLOSED, RAFT_ETIMEOUT, RAFT_ENOMEM. */
int real_mailbox_wait (struct real_mailbox *mailbox, raft_time bound_us,
                       struct raft_buffer *answer);

#endif
