/* SPDX-License-Identifier: MIT
**
** queue.c - messages between the member's thread and the HTTP thread. */

#include "uv/http/queue.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"

static void move_messages (struct http_messages *to,
                           struct http_messages *from) {
  if (from->first != NULL) {
    *(to->first == NULL ? &to->first : &to->last->next) = from->first;
    to->last = from->last;
    from->first = NULL;
  }
}

int http_queue_start (struct http_queue *queue, uv_loop_t *loop) {
  if (uv_mutex_init (&queue->mutex) != 0) {
    return RAFT_ENOMEM;
  }
  if (real_wakeup_start (&queue->wakeup, loop) != RAFT_OK) {
    uv_mutex_destroy (&queue->mutex);
    return RAFT_ENOMEM;
  }
  return RAFT_OK;
}

void http_queue_end (struct http_queue *queue) {
  struct http_message *message;
  move_messages (&queue->published, &queue->collected);
  while ((message = http_queue_take (queue)) != NULL) {
    if (message->kind == HTTP_CALL || message->kind == HTTP_ANSWER) {
      free (message);
    }
  }
  real_wakeup_end (&queue->wakeup);
  uv_mutex_destroy (&queue->mutex);
}

struct http_message *http_message_new (const uint8_t *data, size_t size,
                                       const char *leader) {
  size_t more = leader != NULL ? strlen (leader) : 0;
  struct http_message *message = malloc (sizeof *message + size + more);
  if (message != NULL) {
    *message = (struct http_message){ .size = size };
    message->data = memcpy (message + 1, data, size);
  }
  if (message != NULL && leader != NULL) {
    message->leader.data = memcpy ((char *)(message + 1) + size, leader, more);
    message->leader.size = more;
  }
  return message;
}

void http_queue_put (struct http_queue *queue, struct http_message *message,
                     enum http_message_kind kind, struct http_link *link) {
  struct http_messages one = { message, message };
  message->next = NULL;
  message->kind = kind;
  message->link = link;
  move_messages (&queue->collected, &one);
}

void http_queue_publish (struct http_queue *queue) {
  bool was_empty;
  if (queue->collected.first == NULL) {
    return;
  }
  uv_mutex_lock (&queue->mutex);
  was_empty = queue->published.first == NULL;
  move_messages (&queue->published, &queue->collected);
  uv_mutex_unlock (&queue->mutex);
  if (was_empty) {
    real_wakeup_send (&queue->wakeup);
  }
}

struct http_message *http_queue_take (struct http_queue *queue) {
  struct http_message *message;
  if (queue->received.first == NULL) {
    uv_mutex_lock (&queue->mutex);
    move_messages (&queue->received, &queue->published);
    uv_mutex_unlock (&queue->mutex);
  }
  message = queue->received.first;
  if (message != NULL) {
    queue->received.first = message->next;
  }
  return message;
}
