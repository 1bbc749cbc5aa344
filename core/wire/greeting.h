/* SPDX-License-Identifier: MIT
**
** greeting.h - the first message that both sides send on a connection.
**
**   [2, "hello", [{ role = "member" | "client", protocol = 1, … }]]
**
** Third-party clients may omit it. They then receive errors with two elements
** instead of three (rpc.h). */

#ifndef RAFT_WIRE_GREETING_H
#define RAFT_WIRE_GREETING_H

#include "base/buffer.h"
#include "base/error.h"
#include "wire/configuration.h"
#include "wire/rpc.h"
#include "wire/version.h"

#define WIRE_GREETING_METHOD "hello"
#define WIRE_ALIVE_METHOD "alive" /* method of keep-alives, see keep_alive_ms */
#define WIRE_GREETING_MAX 4096 /* in bytes; a typical greeting has 200 */

enum wire_role { WIRE_ROLE_MEMBER = 1, WIRE_ROLE_CLIENT = 2 };

struct wire_greeting {
  enum wire_role role;
  uint32_t protocol;     /* highest supported protocol version */
  uint32_t oldest;       /* lowest version; omitted if equal to 'protocol' */
  uint64_t features;     /* a bit set of enum wire_feature */
  /* 0: a client that does not know the cluster id. Clients may also send the
  ** text of the member's status, 16 hexadecimal digits. */
  uint64_t cluster;
  uint64_t group;
  raft_id member;        /* 0: a client */
  uint64_t incarnation;  /* 0: a client */
  uint64_t machine_hash; /* 0: unknown */
  /* The highest semantics that the build runs (machine_version.h); 0: it does
  ** not support versions. */
  uint64_t semantics;
  /* Random number of this start of the member (wal/record.h); 0: the build has
  ** no positions. */
  uint64_t start;
  /* In the answer to a greeting: the newest position that the sender has noted
  ** of the receiver; 0: none. */
  uint64_t noted_start;
  uint64_t noted_batch;
  char vm[16];           /* "Lua 5.4"; empty: a client */
  bool bulk;             /* a connection of class NET_BULK */
  /* Errors = "text": the client can only display errors that are strings
  ** (rpc.h). */
  bool text_errors;
  /* Busy = true: a client that retries after the error 'busy'. Members send it
  ** during a leadership transfer; other clients get 'overloaded' instead. */
  bool busy_errors;
  /* A client that wants [2, "alive", []] this often while one of its requests
  ** waits for an answer. 0: never. */
  uint32_t keep_alive_ms;
  char address[WIRE_ADDRESS_MAX]; /* the member's own address, or empty */
};

RAFT_HIDDEN_BEGIN

/* Appends the complete message. Errors: RAFT_ENOMEM. */
int wire_greeting_encode (struct raft_buffer *out,
                          const struct wire_greeting *greeting);

/* Decodes the params of a "hello" notification. Unknown keys are skipped. A
** member must send its id, its cluster and its incarnation. A client sends at
** most the cluster.
** Errors: RAFT_EMALFORMED with an explanation in *detail. */
int wire_greeting_decode (struct wire_view params,
                          struct wire_greeting *greeting,
                          struct raft_detail *detail);

RAFT_HIDDEN_END

#endif
