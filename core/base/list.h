/* SPDX-License-Identifier: MIT
**
** list.h - linked lists whose items hold their own links (musl has no
** sys/queue.h).
**
** The owner keeps plain pointers to the ends, so a list that is all zeros is
** empty, and a loop follows 'next' until NULL. The macros evaluate their
** arguments more than once: 'item' must be a variable of its own, and not an
** end of the list. */

#ifndef RAFT_BASE_LIST_H
#define RAFT_BASE_LIST_H

#include <stddef.h>

/* ---- lists: the items have 'next' and 'previous' ----------------------- */

/* Makes 'item' the first. */
#define RAFT_LIST_PUSH(first, item) \
  do {                              \
    (item)->previous = NULL;        \
    (item)->next = (first);         \
    if ((first) != NULL) {          \
      (first)->previous = (item);   \
    }                               \
    (first) = (item);               \
  } while (0)

/* Removes 'item', whose own links stay as they are. */
#define RAFT_LIST_REMOVE(first, item)            \
  do {                                           \
    if ((item)->previous != NULL) {              \
      (item)->previous->next = (item)->next;     \
    } else {                                     \
      (first) = (item)->next;                    \
    }                                            \
    if ((item)->next != NULL) {                  \
      (item)->next->previous = (item)->previous; \
    }                                            \
  } while (0)

/* ---- queues: 'link' names the field that points to the next item ------- */

/* Makes 'item' the last. 'last' is not read while 'first' is NULL. */
#define RAFT_QUEUE_PUSH(first, last, item, link) \
  do {                                           \
    (item)->link = NULL;                         \
    if ((first) == NULL) {                       \
      (first) = (item);                          \
    } else {                                     \
      (last)->link = (item);                     \
    }                                            \
    (last) = (item);                             \
  } while (0)

/* Removes the first item, which must exist. */
#define RAFT_QUEUE_POP(first, last, link) \
  do {                                    \
    (first) = (first)->link;              \
    if ((first) == NULL) {                \
      (last) = NULL;                      \
    }                                     \
  } while (0)

/* ---- deques: lists that also know their last item ---------------------- */

/* Makes 'item' the last. */
#define RAFT_DEQUE_APPEND(first, last, item)   \
  do {                                         \
    (item)->previous = (last);                 \
    RAFT_QUEUE_PUSH (first, last, item, next); \
  } while (0)

#define RAFT_DEQUE_REMOVE(first, last, item) \
  do {                                       \
    RAFT_LIST_REMOVE (first, item);          \
    if ((item)->next == NULL) {              \
      (last) = (item)->previous;             \
    }                                        \
  } while (0)

#endif
