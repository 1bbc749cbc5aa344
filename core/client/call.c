/* SPDX-License-Identifier: MIT
**
** call.c - assigns ids to requests and moves requests between the client's
** lists of waiting, sent and finished requests. */

#include <stddef.h>

#include "client/inside.h"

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

void client_request_move (struct client *client, struct client_call *request,
                          enum client_place place) {
  link_remove (&request->link);
  client->waiting_count -= request->place == CLIENT_WAITING;
  client->waiting_count += place == CLIENT_WAITING;
  request->place = place;
  if (place != CLIENT_FREE) {
    link_push (&client->lists[place], &request->link);
  }
}

void client_slots_free (struct client *client) {
  if (client->slots != client->first_slots) {
    raft_release (client->options.memory, client->slots,
                  client->slot_count * sizeof *client->slots);
  }
}

/* Ids in different slots are also in different slots of a table of twice the
** size. One slot is kept for the request that opens a session. */
int client_slots_reserve (struct client *client) {
  uint32_t count = 2 * client->slot_count;
  struct client_call **slots;
  if (client->outstanding + 1 < client->slot_count) {
    return RAFT_OK;
  }
  slots = raft_allocate_zeroed (client->options.memory, count * sizeof *slots);
  if (slots == NULL) {
    return RAFT_ENOMEM;
  }
  for (uint32_t i = 0; i < client->slot_count; i++) {
    if (client->slots[i] != NULL) {
      slots[client->slots[i]->id % count] = client->slots[i];
    }
  }
  client_slots_free (client);
  client->slots = slots;
  client->slot_count = count;
  return RAFT_OK;
}

/* Returns the next id whose place in client->slots is free. The id 0 is
** reserved for requests whose results the client ignores: close_session, and
** the status request of client_probe. */
static uint32_t next_id (struct client *client) {
  do {
    client->last_id++;
  } while (client->last_id == 0 || client->last_id == CLIENT_TRIAL_ID
           || client->last_id == CLIENT_CHECK_ID
           || client->slots[client->last_id % client->slot_count] != NULL);
  return client->last_id;
}

int client_request_start (struct client *client, struct client_call *request,
                          enum client_kind kind, struct wire_view body) {
  raft_assert (request->place == CLIENT_FREE);
  if (client_message_store (client, request, body) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  client_list_init (&request->link);
  client_list_init (&request->ordered);
  request->id = next_id (client);
  client->slots[request->id % client->slot_count] = request;
  request->result = (struct wire_view){ NULL, 0 };
  request->body = request->result;
  request->leader = RAFT_ID_NONE;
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
  return RAFT_OK;
}

void client_request_renumber (struct client *client,
                              struct client_call *request) {
  client->slots[request->id % client->slot_count] = NULL;
  request->id = next_id (client);
  client->slots[request->id % client->slot_count] = request;
}

struct client_call *client_request_find (const struct client *client,
                                         uint32_t id) {
  struct client_call *request = client->slots[id % client->slot_count];
  return request != NULL && request->id == id ? request : NULL;
}

void client_finish (struct client *client, struct client_call *request,
                    int status, const char *text) {
  link_remove (&request->ordered);
  client->slots[request->id % client->slot_count] = NULL;
  client_message_release (client, request);
  if (request->kind == CLIENT_OPEN) {
    client_request_move (client, request, CLIENT_FREE);
    return;
  }
  client_lane_finish (client, request);
  request->status = status;
  if (status != RAFT_EOVERLOADED && status != RAFT_EAPPLY_FAILED) {
    request->retry_us = 0;
  }
  request->detail.text[0] = '\0';
  if (text != NULL || status != RAFT_OK) {
    raft_fail (&request->detail, status, "%s",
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
  const struct client_call *oldest;
  if (client_list_is_empty (&client->ordered)) {
    return client->next_sequence;
  }
  oldest = (const struct client_call *)(const void *)(
    (const char *)client->ordered.next
    - offsetof (struct client_call, ordered));
  return oldest->sequence;
}
