/* SPDX-License-Identifier: MIT
**
** upgrade.h - the message with which members coordinate machine upgrades:
**
**   [69, term, subject, index, hash, name, options, limits, text]
**
** In an upgrade, a VERSION entry proposes new code for the machine. Each member
** converts its state for that code, and reports the outcome to the leader. */

#ifndef RAFT_WIRE_UPGRADE_H
#define RAFT_WIRE_UPGRADE_H

#include "wire/value.h"

/* Maximum size of 'text' in bytes. Code, a forwarded request and its result are
** limited only by the maximum message size. */
#define WIRE_UPGRADE_TEXT_MAX 511

enum wire_upgrade_subject {
  /* Tells the leader which code the sender runs, in the fields 'hash' and
  ** 'parts' of struct wire_upgrade_report. */
  WIRE_UPGRADE_RUNS,
  /* The leader's answer to WIRE_UPGRADE_RUNS if the cluster has no version of
  ** the machine's code yet. 'text' is the reason. */
  WIRE_UPGRADE_NO_VERSION,
  /* The sender has converted its state. 'hash' is the hash of the new state. */
  WIRE_UPGRADE_READY,
  WIRE_UPGRADE_FAILED,     /* the sender cannot convert its state */
  /* The sender stops, because it failed to convert its state for a version that
  ** is already active. */
  WIRE_UPGRADE_STOPPED,
  /* Forwards an operator's upgrade request to the leader. 'text' holds the
  ** request's RPC parameters, and 'hash' is a request id that the answer
  ** repeats. Parameters of the form [method, params] are another admin
  ** request. */
  WIRE_UPGRADE_REQUEST,
  /* Answers WIRE_UPGRADE_REQUEST. 'text' is the encoded result if 'error' is 0,
  ** and otherwise the error message. The active version begins at 'index'. */
  WIRE_UPGRADE_ANSWER,
  /* 'text' is code that the leader may propose soon. There is no answer. */
  WIRE_UPGRADE_CODE
};

/* Separate hashes of a machine's name, options and session limits, so that the
** leader can report which of them differs between two members. */
struct wire_code_parts {
  uint64_t name;
  uint64_t options;
  uint64_t limits;
};

struct wire_upgrade_report {
  raft_term term;
  enum wire_upgrade_subject subject;
  raft_index index;      /* index of the VERSION entry; 0 if there is none */
  uint64_t hash;
  union {
    struct wire_code_parts parts;
    uint64_t error;      /* ANSWER: 0, or the number of an error code */
  };
  struct wire_view text; /* the reason, for operators */
};

struct wire_message;

/* Appends the complete notification (message_encode.c). Errors: RAFT_ENOMEM. */
int wire_upgrade_encode (struct raft_buffer *out, uint64_t group, raft_id from,
                         raft_id to, const struct wire_upgrade_report *report);
/* Decodes the fields that follow the term in an upgrade message, for
** wire_message_decode. Errors: RAFT_EMALFORMED. */
int wire_upgrade_read (struct wire_cursor *cursor, struct wire_message *message,
                       struct raft_detail *detail);

#endif
