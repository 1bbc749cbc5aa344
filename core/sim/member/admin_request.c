/* SPDX-License-Identifier: MIT
**
** admin_request.c - encoding the requests of operators. */

#include "sim/member/admin_request.h"

#include <stdio.h>
#include <string.h>

#include "base/checksum.h"
#include "sim/check/versions.h"
#include "sim/member/machine_versions.h"
#include "wire/rpc.h"
#include "wire/value.h"

/* request id of all admin requests except upgrades, which use higher ids */
#define ORDER_ID 1

static struct raft_buffer begin (void) {
  struct raft_buffer bytes;
  raft_buffer_init (&bytes, &raft_memory_plain);
  return bytes;
}

/* The caller has the certificate of member 'sender', or else of an operator. */
static void request_as (struct sim_member *member, raft_id sender,
                        const char *method, struct raft_buffer *params) {
  struct raft_client client = { .access = RAFT_ACCESS_ADMIN, .member = sender };
  struct wire_view view = { params->data, params->size };
  struct raft_buffer request = begin ();
  uint32_t id = strcmp (method, "upgrade") == 0 ? member->machine.upgrade_id
                                                : ORDER_ID;
  if (id == ORDER_ID) {
    member->machine.has_order_answer = false;
  }
  if (sim_member_is_up (member) && !member->is_paused
      && wire_rpc_request (&request, id, method, view) == RAFT_OK) {
    member->sim->counters.orders++;
    (void)replica_on_client (member->replica, SIM_OPERATOR, &client,
                             request.data, request.size);
    sim_member_settle (member);
  }
  raft_buffer_free (&request);
  raft_buffer_free (params);
}

static void request_admin (struct sim_member *member, const char *method,
                           struct raft_buffer *params) {
  request_as (member, RAFT_ID_NONE, method, params);
}

static int put_members (struct simulation *sim, struct raft_buffer *out,
                        uint32_t set) {
  uint32_t count = 0;
  int status;
  for (raft_id id = 1; id <= sim->member_count; id++) {
    count += set >> id & 1;
  }
  status = wire_value_array (out, count);
  for (raft_id id = 1; id <= sim->member_count; id++) {
    const char *address = sim->members[id]->address;
    if ((set >> id & 1) != 0) {
      status |= wire_value_array (out, 2);
      status |= wire_value_unsigned (out, id);
      status |= wire_value_text (out, address);
    }
  }
  return status;
}

/* Asks for a new configuration. Unless 'expected' is 0, the member must refuse
** if its latest configuration is not the one at log index 'expected'. */
static void request_members (struct sim_member *member, uint32_t voters,
                             uint32_t learners, raft_index expected) {
  struct raft_buffer params = begin ();
  int status = wire_value_array (&params, 1);
  status |= wire_value_map (&params, expected != 0 ? 3 : 2);
  if (expected != 0) {
    status |= wire_value_string (&params, "expected", 8);
    status |= wire_value_unsigned (&params, expected);
  }
  status |= wire_value_string (&params, "learners", 8);
  status |= put_members (member->sim, &params, learners);
  status |= wire_value_string (&params, "voters", 6);
  status |= put_members (member->sim, &params, voters);
  raft_assert (status == RAFT_OK);
  request_admin (member, "set_members", &params);
}

/* Tests that a leader immediately refuses a membership change that names the
** wrong configuration to replace. The log index in the request is either lower
** or higher than that of the leader's latest configuration. */
static void request_with_wrong_index (struct sim_member *member,
                                      uint32_t voters, uint32_t learners) {
  struct simulation *sim = member->sim;
  uint64_t refused = sim->counters.orders_refused;
  struct raft_status status;
  raft_index wrong;
  raft_get_status (replica_raft (member->replica), &status);
  if (status.role != RAFT_LEADER) {
    return;
  }
  wrong = 1 + raft_mix (sim->now) % status.configuration_index;
  wrong += wrong == status.configuration_index;
  request_members (member, voters, learners, wrong);
  if (sim->counters.orders_refused == refused && sim_member_is_up (member)) {
    sim_violate (sim, "configuration", "member %llu accepts a change of "
                 "configuration %llu, but the latest is %llu",
                 (unsigned long long)member->id, (unsigned long long)wrong,
                 (unsigned long long)status.configuration_index);
  }
}

void sim_admin_set_members (struct sim_member *member, uint32_t voters,
                            uint32_t learners) {
  /* Skip the deliberately wrong request if an allocation is set to fail,
  ** because the member might be unable to send the expected refusal. */
  if (member->sim->options.wrong_expected != 0 && sim_member_is_up (member)
      && !member->is_paused && member->arena.fail_at == 0) {
    request_with_wrong_index (member, voters, learners);
  }
  request_members (member, voters, learners, 0);
}

const char *const sim_self_words[] = { "learner", "voter", "at", NULL };

void sim_admin_set_self (struct sim_member *member, raft_id id, unsigned how) {
  const char *word = sim_self_words[how];
  struct raft_buffer params = begin ();
  char address[SIM_ADDRESS_MAX];
  unsigned port = 7000;
  int status;
  if (id > member->sim->member_count) {
    return;
  }
  if (how == SIM_SELF_AT) {
    port += 1 + (unsigned)(member->sim->counters.orders % 1000);
  }
  (void)snprintf (address, sizeof address, "10.0.0.%u:%u", (unsigned)id, port);
  status = wire_value_array (&params, how == SIM_SELF_VOTER ? 2 : 3);
  status |= wire_value_unsigned (&params, id);
  status |= wire_value_text (&params, word);
  if (how != SIM_SELF_VOTER) {
    status |= wire_value_text (&params, address);
  }
  raft_assert (status == RAFT_OK);
  request_as (member, id, "set_self", &params);
}

void sim_admin_transfer (struct sim_member *member, raft_id to) {
  struct raft_buffer params = begin ();
  int status = wire_value_array (&params, to != RAFT_ID_NONE);
  if (to != RAFT_ID_NONE) {
    status |= wire_value_unsigned (&params, to);
  }
  raft_assert (status == RAFT_OK);
  request_admin (member, "transfer", &params);
}

void sim_admin_snapshot (struct sim_member *member) {
  struct raft_buffer params = begin ();
  int status = wire_value_array (&params, 0);
  raft_assert (status == RAFT_OK);
  request_admin (member, "snapshot", &params);
}

void sim_admin_erase (struct sim_member *member, uint64_t id) {
  struct raft_buffer params = begin ();
  int status = wire_value_array (&params, 1);
  status |= wire_value_unsigned (&params, id);
  raft_assert (status == RAFT_OK);
  request_admin (member, "erase_history", &params);
}

/* Adds two fields to an upgrade request. 'forward' lets a follower pass the
** request on to the leader. In 'limits', the value of session_bytes encodes the
** request id, so that the check answer_of_upgrade can tell which request a
** VERSION entry came from. */
static int put_forward (struct raft_buffer *params, uint32_t id) {
  int status = wire_value_string (params, "forward", 7);
  status |= wire_value_boolean (params, true);
  status |= wire_value_string (params, "limits", 6);
  status |= wire_value_map (params, 1);
  status |= wire_value_string (params, "session_bytes", 13);
  return status | wire_value_unsigned (params, SIM_UPGRADE_TAG (id));
}

void sim_admin_upgrade (struct sim_member *member,
                        const struct sim_action *action) {
  struct wire_view given = { action->bytes, action->size };
  struct raft_buffer params = begin (), code = begin ();
  uint32_t id = ORDER_ID + 1 + (uint32_t)member->sim->counters.orders;
  bool forwards = member->sim->options.forwards != 0;
  int status = member->sim->provider == NULL
                 ? sim_edition_encode (&code, given)
                 : raft_buffer_append (&code, given.data, given.size);
  status |= wire_value_array (&params, 1);
  status |= wire_value_map (&params, 2u + (action->value > 0) + 2u * forwards);
  status |= wire_value_string (&params, "close_first", 11);
  status |= wire_value_boolean (&params, action->how == 1);
  status |= wire_value_string (&params, "code", 4);
  status |= wire_value_binary (&params, code.data, code.size);
  if (forwards) {
    status |= put_forward (&params, id);
  }
  if (action->value > 0) {
    status |= wire_value_string (&params, "timeout_us", 10);
    status |= wire_value_unsigned (&params, action->value);
  }
  raft_assert (status == RAFT_OK);
  raft_buffer_free (&code);
  member->machine.upgrade_id = id;
  member->machine.has_upgrade_answer = false;
  request_admin (member, "upgrade", &params);
}

static int keep_answer (const struct wire_rpc *answer,
                        struct raft_detail *text) {
  return raft_fail (
    text, answer->error, "%.*s", (int)answer->message.size,
    answer->message.size > 0 ? (const char *)answer->message.data : "");
}

void sim_admin_on_answer (struct sim_member *member,
                          const struct wire_rpc *answer) {
  struct sim_machine *machine = &member->machine;
  member->sim->counters.orders_done += answer->error == RAFT_OK;
  member->sim->counters.orders_refused += answer->error != RAFT_OK;
  if (answer->id > ORDER_ID && member->sim->options.forwards != 0) {
    sim_check_upgrade_answer (member->sim, answer->id, answer->error);
  }
  if (answer->id == machine->upgrade_id) {
    machine->has_upgrade_answer = true;
    machine->upgrade_status = keep_answer (answer, &machine->upgrade_text);
  } else {
    machine->has_order_answer = true;
    machine->order_status = keep_answer (answer, &machine->order_text);
  }
}
