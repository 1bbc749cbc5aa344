/* SPDX-License-Identifier: MIT
**
** answer.c - answers an operator's request about members or leadership.
**
** An operator may send such a request to a follower, which forwards it
** (upgrade/request.c). This file sends the answer back the way that the request
** came, so that the handlers need not know which way that was. */

#include <string.h>

#include "replica/internal.h"
#include "replica/members/internal.h"
#include "replica/replies/replies.h"
#include "wire/upgrade.h"

/* 'text' is the encoded result, or the message of 'error'. */
static void answer_forwarder (struct replica *replica,
                              const struct replica_caller *caller, int error,
                              const void *text, size_t size) {
  struct wire_upgrade_report report
    = { .term = replica->term, .subject = WIRE_UPGRADE_ANSWER,
        .hash = caller->serial, .error = (uint64_t)-error,
        .text = { text, size } };
  int status = wire_upgrade_encode (
    replica_message_begin (replica), replica->options.group,
    replica->identity.member, caller->forwarder, &report);
  replica_message_send (replica, caller->forwarder, NET_NORMAL, status);
}

void replica_admin_error (struct replica *replica,
                          const struct replica_caller *caller, int status,
                          const char *text) {
  if (caller->forwarder == RAFT_ID_NONE) {
    replica_answer_error (replica, caller, status, text);
  } else {
    text = text != NULL ? text : "";
    answer_forwarder (replica, caller, status, text, strlen (text));
  }
}

void replica_admin_result (struct replica *replica,
                           const struct replica_caller *caller,
                           const struct raft_buffer *value, int status) {
  if (caller->forwarder == RAFT_ID_NONE) {
    replica_answer_end (replica, caller, status);
  } else if (status == RAFT_OK) {
    answer_forwarder (replica, caller, RAFT_OK, value->data, value->size);
  } else {
    replica_admin_error (replica, caller, status, NULL);
  }
}

void replica_admin_pair (struct replica *replica,
                         const struct replica_caller *caller, const char *key,
                         uint64_t number) {
  struct raft_buffer *value = replica_answer_begin (replica);
  int status = wire_value_map (value, 1);
  status |= wire_value_text (value, key);
  status |= wire_value_unsigned (value, number);
  replica_admin_result (replica, caller, value,
                        status == RAFT_OK ? RAFT_OK : RAFT_ENOMEM);
}
