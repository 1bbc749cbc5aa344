/* SPDX-License-Identifier: MIT
**
** client_call.c - moves a client's calls between its lists of pending,
** completed and spare calls. */

#include "uv/client/client_call.h"

#include <stdlib.h>

#include "base/list.h"

static void push_done (struct real_call *call) {
  struct real_client *caller = call->caller;
  RAFT_LIST_REMOVE (caller->pending, call);
  RAFT_QUEUE_PUSH (caller->done, caller->done_last, call, next);
}

/* Copies the result of a completed call. If memory runs out, a command ends
** with RAFT_ERESULT_LOST, which tells the application that the command was
** applied even though its result is missing. */
static void on_done (struct client_call *inner) {
  struct real_call *call = (struct real_call *)(void *)inner;
  call->result.size = 0;
  if (inner->result.size > 0
      && raft_buffer_append (&call->result, inner->result.data,
                             inner->result.size)
           != RAFT_OK
      && inner->status == RAFT_OK) {
    inner->status = call->is_command ? RAFT_ERESULT_LOST : RAFT_ENOMEM;
  }
  if (inner->body.size > 0) { /* without memory, the call is not repeated */
    (void)raft_buffer_append (&call->body, inner->body.data, inner->body.size);
  }
  inner->result.data = NULL;
  inner->result.size = 0;
  push_done (call);
}

static int reserve_number (struct real_client *caller) {
  void *array = caller->by_number;
  int status = raft_reserve (&raft_memory_plain, &array,
                             &caller->by_number_capacity, caller->calls + 1,
                             sizeof *caller->by_number);
  caller->by_number = array;
  return status;
}

struct real_call *real_call_new (struct real_client *caller,
                                 raft_time deadline_us) {
  struct real_call *call = caller->spare;
  if (call == NULL) {
    call = reserve_number (caller) == RAFT_OK ? calloc (1, sizeof *call) : NULL;
    if (call == NULL) {
      return NULL;
    }
    raft_buffer_init (&call->result, &raft_memory_plain);
    raft_buffer_init (&call->body, &raft_memory_plain);
    call->call.done = on_done;
    call->caller = caller;
    caller->by_number[caller->calls] = call;
    call->number = ++caller->calls;
  } else {
    caller->spare = call->next;
  }
  call->call.deadline_us = deadline_us;
  call->result.size = 0;
  RAFT_LIST_PUSH (caller->pending, call);
  return call;
}

struct real_call *real_call_find (const struct real_client *caller,
                                  uint64_t number) {
  struct real_call *call;
  if (number == 0 || number > caller->calls) {
    return NULL;
  }
  call = caller->by_number[number - 1];
  return call->call.place != CLIENT_FREE ? call : NULL;
}

void real_call_withdraw (struct real_client *caller, struct real_call *call) {
  RAFT_LIST_REMOVE (caller->pending, call);
  real_client_recycle (caller, call);
}

struct real_call *real_client_take (struct real_client *caller) {
  struct real_call *call = caller->done;
  if (call != NULL) {
    caller->done = call->next;
    call->next = NULL;
  }
  return call;
}

void real_client_recycle (struct real_client *caller,
                          struct real_call *call) {
  if (call->result.capacity > 4096) {
    raft_buffer_free (&call->result);
  }
  if (call->body.capacity > 0) {
    raft_buffer_free (&call->body);
  }
  call->next = caller->spare;
  caller->spare = call;
}

void real_call_abandon (struct real_client *caller, int status,
                        const char *text, const char *cause) {
  struct real_call *call = caller->pending;
  call->call = (struct client_call){ .done = on_done, .status = status };
  (void)raft_fail (&call->call.detail, status, "%s: %s", text, cause);
  call->result.size = 0;
  push_done (call);
}

static void free_calls (struct real_call *call) {
  while (call != NULL) {
    struct real_call *next = call->next;
    raft_buffer_free (&call->body);
    raft_buffer_free (&call->result);
    free (call);
    call = next;
  }
}

void real_call_free_all (struct real_client *caller) {
  free_calls (caller->pending);
  free_calls (caller->done);
  free_calls (caller->spare);
  caller->pending = caller->done = caller->spare = NULL;
  raft_release (&raft_memory_plain, caller->by_number,
                caller->by_number_capacity * sizeof *caller->by_number);
  caller->by_number = NULL;
  caller->by_number_capacity = 0;
  caller->calls = 0;
}
