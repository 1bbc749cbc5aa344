/* SPDX-License-Identifier: MIT
**
** trial.c - moves follower reads and stale reads away from a slow member. */

#include "client/inside.h"

#define PAUSE_US RAFT_SECOND /* between two trials */
/* A trial may take a third of the read's timeout, and at most this long. */
#define LIMIT_US (200 * RAFT_MILLISECOND)

void client_trial_end (struct client *client) {
  client->trial.is_due = false;
  client->trial.until = 0;
}

/* Connects to the next endpoint in turn, if there is another. */
static void prepare (struct client *client) {
  struct client_trial *trial = &client->trial;
  client_trial_end (client);
  trial->next_at = client->now + PAUSE_US;
  for (unsigned i = 0; i < client->endpoint_count; i++) {
    unsigned at = (client->for_reader.next + i) % client->endpoint_count;
    if (at != client->reader && client->endpoints[at].is_in_round) {
      client->for_reader.next = (at + 1) % client->endpoint_count;
      trial->endpoint = at;
      trial->is_due = true;
      client_probe (client, at);
      return;
    }
  }
}

void client_trial_on_hint (struct client *client, unsigned endpoint) {
  if (endpoint == client->reader && client->now >= client->trial.next_at) {
    prepare (client);
  } else if (endpoint == client->trial.endpoint) {
    client_trial_end (client);
  }
}

/* A blocking client notices answers only during a call, so a trial that began
** with the hint would often seem late. */
void client_trial_on_read (struct client *client,
                           const struct client_call *read) {
  struct client_trial *trial = &client->trial;
  if (!trial->is_due
      || client->endpoints[trial->endpoint].state != ENDPOINT_CONNECTED) {
    return;
  }
  trial->is_due = false;
  trial->next_at = client->now + PAUSE_US;
  trial->until = client->now + client_clamp (
    (read->deadline - read->wait_until) / 3, 0, LIMIT_US);
  (void)client_send_check (client, trial->endpoint, CLIENT_TRIAL_ID);
}

void client_trial_on_answer (struct client *client, unsigned endpoint,
                             const struct wire_rpc *rpc) {
  if (rpc->error == RAFT_OK && endpoint == client->trial.endpoint
      && client->now < client->trial.until) {
    client_reader_move (client, endpoint);
  }
}
