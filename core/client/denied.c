/* SPDX-License-Identifier: MIT
**
** denied.c - connections on which one side refuses the other's certificate.
**
** With TLS 1.3 a client sends requests before it learns that its certificate is
** refused. The member has read none of these requests, so those attempts
** certainly had no effect. A single refusal may only mean that one member has
** outdated certificate files, so the client tries the other endpoints (member
** addresses). Calls fail before their deadline only when the certificate check
** has failed with most endpoints, and the others cannot be reached. The
** exception is a call to one particular endpoint (CLIENT_INVOKE), which fails
** as soon as the check fails there. */

#include "client/internal.h"

/* Returns whether most endpoints refuse us, and no other can be reached. */
static bool is_hopeless (const struct client *client) {
  unsigned count = 0;
  for (unsigned i = 0; i < client->endpoint_count; i++) {
    const struct client_endpoint *at = &client->endpoints[i];
    if (at->denial != NULL && at->reason == at->denial) {
      count++;
    } else if (!at->failed_to_connect) {
      return false;
    }
  }
  return 2 * count > client->endpoint_count;
}

static void take_back_sent (struct client *client, unsigned endpoint) {
  struct client_call *request = client_first (client, CLIENT_SENT);
  while (request != NULL) {
    struct client_call *next = client_next (client, request);
    if (request->endpoint == endpoint) {
      client_refused (client, request, RAFT_EDENIED, 0);
      client_retry (client, request, 0);
    }
    request = next;
  }
}

static void finish_denied (struct client *client,
                           struct client_call *request, const char *reason) {
  struct raft_detail why;
  if (client_outcome_is_unknown (request)) {
    (void)raft_fail (&why, RAFT_EUNKNOWN, "an earlier attempt may be applied; "
                     "the last one was refused: %s", reason);
    client_finish (client, request, RAFT_EUNKNOWN, why.text);
  } else {
    client_finish (client, request, RAFT_EDENIED, reason);
  }
}

void client_deny (struct client *client, unsigned endpoint,
                  const char *reason) {
  struct client_call *request;
  bool is_final;
  client_endpoint_failed (client, endpoint, reason);
  client->endpoints[endpoint].state = ENDPOINT_IDLE;
  client->endpoints[endpoint].denial = reason;
  take_back_sent (client, endpoint);
  is_final = is_hopeless (client);
  request = client_first (client, CLIENT_WAITING);
  while (request != NULL) {
    struct client_call *next = client_next (client, request);
    if (request->kind == CLIENT_INVOKE ? request->endpoint == endpoint
                                       : is_final) {
      finish_denied (client, request, reason);
    }
    request = next;
  }
  for (unsigned i = 0; is_final && i < client->endpoint_count; i++) {
    client->endpoints[i].denial = NULL; /* later calls retry every endpoint */
  }
}
