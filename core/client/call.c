/* SPDX-License-Identifier: MIT
**
** call.c - the slots of requests and the lists they move through. */

#include <string.h>

#include "client/inside.h"

#define CLIENT_GENERATION_MASK (((uint32_t)1 << (32 - CLIENT_SLOT_BITS)) - 1)

void client_list_init (struct client_link *list) {
  list->next = list;
  list->previous = list;
}

bool client_list_is_empty (const struct client_link *list) {
  return list->next == list;
}

static void link_remove (struct client_link *link) {
  link->previous->next = link->next;
  link->next->previous = link->previous;
  client_list_init (link);
}

static void link_push (struct client_link *list, struct client_link *link) {
  link->previous = list->previous;
  link->next = list;
  list->previous->next = link;
  list->previous = link;
}

struct client_request *client_first (const struct client *client,
                                     enum client_request_state place) {
  const struct client_link *list = &client->lists[place];
  return client_list_is_empty (list) ? NULL
                                     : (struct client_request *)list->next;
}

struct client_request *client_next (const struct client *client,
                                    const struct client_request *request) {
  const struct client_link *list = &client->lists[request->place];
  return request->link.next == list ? NULL
                                  : (struct client_request *)request->link.next;
}

void client_request_move (struct client *client, struct client_request *request,
                          enum client_request_state place) {
  link_remove (&request->link);
  request->place = place;
  link_push (&client->lists[place], &request->link);
}

static struct client_request *state_make (struct client *client) {
  struct client_request *request;
  if (client->slot_count == CLIENT_SLOTS) {
    return NULL;
  }
  request = raft_allocate_zeroed (client->options.memory, sizeof *request);
  if (request == NULL) {
    return NULL;
  }
  client_list_init (&request->link);
  client_list_init (&request->ordered);
  request->slot = client->slot_count;
  client->slots[client->slot_count++] = request;
  client_request_move (client, request, CLIENT_FREE);
  return request;
}

struct client_request *client_request_new (struct client *client,
                                           enum client_kind kind,
                                           struct wire_view body) {
  struct client_request *request = client_first (client, CLIENT_FREE);
  if (request == NULL) {
    request = state_make (client);
  }
  if (request == NULL
      || client_message_store (client, request, body) != RAFT_OK) {
    return NULL;
  }
  request->generation = (request->generation + 1) & CLIENT_GENERATION_MASK;
  request->call = NULL;
  request->kind = kind;
  request->session = 0;
  request->sequence = 0;
  request->deadline = RAFT_TIME_MAX;
  request->pause_until = 0;
  request->check_at = RAFT_TIME_MAX;
  request->silence_us = CLIENT_SILENCE_MAX;
  request->endpoint = CLIENT_NO_ENDPOINT;
  request->tries = 0;
  request->unresolved_tries = 0;
  request->refusal = RAFT_OK;
  request->retry_us = 0;
  client_request_move (client, request, CLIENT_WAITING);
  return request;
}

uint32_t client_request_id (const struct client_request *request) {
  return request->generation << CLIENT_SLOT_BITS | request->slot;
}

struct client_request *client_request_find (const struct client *client,
                                            uint32_t id) {
  uint32_t slot = id & (((uint32_t)1 << CLIENT_SLOT_BITS) - 1);
  struct client_request *request;
  if (slot >= client->slot_count) {
    return NULL;
  }
  request = client->slots[slot];
  if ((request->place != CLIENT_WAITING && request->place != CLIENT_SENT)
      || client_request_id (request) != id) {
    return NULL;
  }
  return request;
}

void client_finish (struct client *client, struct client_request *request,
                    int status, const char *text) {
  link_remove (&request->ordered);
  client_message_trim (request);
  if (request->call == NULL) {
    client_request_move (client, request, CLIENT_FREE);
    return;
  }
  request->call->status = status;
  request->call->retry_us = status == RAFT_EOVERLOADED ? request->retry_us : 0;
  request->call->detail.text[0] = '\0';
  if (text != NULL || status != RAFT_OK) {
    raft_fail (&request->call->detail, status, "%s",
               text != NULL ? text : raft_error_text (status));
  }
  client_request_move (client, request, CLIENT_FINISHED);
}

void client_ordered_clear (struct client *client) {
  while (!client_list_is_empty (&client->ordered)) {
    link_remove (client->ordered.next);
  }
}

uint64_t client_first_unacknowledged (const struct client *client) {
  const struct client_request *oldest;
  if (client_list_is_empty (&client->ordered)) {
    return client->next_sequence;
  }
  oldest = (const struct client_request *)(const void *)(
    (const char *)client->ordered.next
    - offsetof (struct client_request, ordered));
  return oldest->sequence;
}

void client_requests_free (struct client *client) {
  unsigned i;
  for (i = 0; i < client->slot_count; i++) {
    raft_block_release (client->slots[i]->block);
    raft_release (client->options.memory, client->slots[i],
                  sizeof *client->slots[i]);
  }
  client->slot_count = 0;
}
