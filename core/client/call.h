/* SPDX-License-Identifier: MIT
**
** call.h - one call of a client: its request, its attempts and its result. */

#ifndef RAFT_CLIENT_CALL_H
#define RAFT_CLIENT_CALL_H

#include "base/error.h"
#include "wire/rpc.h"

/* Buffer size for a method name, including the terminating zero. */
#define CLIENT_METHOD_MAX 32

enum client_kind {
  CLIENT_PROPOSE,
  CLIENT_QUERY,
  CLIENT_INVOKE,
  CLIENT_OPEN /* opens the client's own session */
};

/* Each lane has a limit of its own, so that calls of one kind cannot keep those
** of another from being sent (call.c). */
enum client_lane {
  CLIENT_LANE_PLAIN,
  CLIENT_LANE_PACED,  /* a proposal that is queued while many are under way */
  CLIENT_LANE_URGENT, /* the same, but it passes those of CLIENT_LANE_PACED */
  CLIENT_LANE_WAIT,   /* a query with a wait */
  CLIENT_LANES
};

enum client_place { CLIENT_FREE, CLIENT_QUEUED, CLIENT_QUEUED_URGENT,
                    CLIENT_WAITING, CLIENT_SENT, CLIENT_FINISHED };

struct client_link {
  struct client_link *next;
  struct client_link *previous;
};

/* One call. The application sets all fields to zero, sets 'done' and optionally
** the others before the result, and keeps the struct valid until 'done' is
** called. */
struct client_call {
  void (*done) (struct client_call *call);
  void *owner;
  /* time allowed for the call, on top of a query's wait; 0: client's default */
  raft_time deadline_us;
  /* A proposal's bytes are the command and then the map {"key": key}, so it
  ** needs no session. */
  bool has_key;
  /* If an earlier call with that key may have been applied: the time since it
  ** was sent. */
  raft_time age_us;
  /* The member may apply this proposal before earlier ones of the client. */
  bool may_pass;
  enum client_lane lane; /* the application chooses it only for a proposal */
  /* If a proposal's outcome is unknown at its deadline, the client goes on for
  ** this much longer. */
  raft_time patience_us;
  /* The result, valid during 'done': */
  /* 0 or an error code. RAFT_EAPPLY_FAILED: the machine raised an error, and
  ** 'result' is its message. */
  int status;
  struct wire_view result; /* one encoded value */
  struct raft_detail detail;
  raft_id leader;          /* the leader, if known, or RAFT_ID_NONE */
  /* with RAFT_EOVERLOADED or a service's refusal, how long to wait before a
  ** retry; 0: unknown */
  raft_time retry_us;
  /* After a service's refusal with such a time: the call's own bytes, and the
  ** time until its deadline, so that the application can repeat it. */
  struct wire_view body;
  raft_time left_us;
  /* Only core/client uses the rest: */
  /* links the call into the list that 'place' names */
  struct client_link link;
  /* links the session's unanswered proposals in order of sequence number */
  struct client_link ordered;
  enum client_kind kind;
  enum client_place place;
  uint32_t id;              /* the request id in MessagePack-RPC */
  /* Holds the encoded command, query or params (call.c). */
  struct raft_block *block;
  size_t body_size;
  char method[CLIENT_METHOD_MAX]; /* used only by CLIENT_INVOKE */
  /* the read options of a CLIENT_QUERY; the query itself is in 'block' */
  struct wire_query query;
  raft_time wait_until;     /* when the query's wait ends */
  uint64_t checksum;
  /* the session that 'sequence' belongs to; 0: none assigned yet */
  uint64_t session;
  uint64_t sequence;
  raft_time deadline;
  raft_time pause_until;   /* a waiting request is not sent before this time */
  raft_time sent_at;       /* time of the last attempt */
  raft_time check_at;      /* when to check the connection for silence */
  raft_time silence_us;    /* how long the connection may be silent */
  /* The endpoint (index of a member's address) of the last attempt. For
  ** CLIENT_INVOKE, the only endpoint to which the request may be sent. */
  unsigned endpoint;
  unsigned tries;
  unsigned unresolved_tries; /* attempts whose outcome is still unknown */
  raft_time aged_at;         /* when the command's age was 'age_us' */
  bool has_stated_age;       /* in the last attempt */
  int refusal;               /* error code of the last refused attempt */
};

#endif
