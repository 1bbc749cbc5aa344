/* SPDX-License-Identifier: MIT
**
** internal.h - an incoming connection, and the steps that it goes through.
**
**   accept.c          the table of connections, limits per address
**   budget.c          the descriptors that the members of a process share
**   opening.c         the first byte, TLS, the identity
**   rpc.c             greetings, messages of members, requests of clients
**   handler.c         HTTP, as the alternative to rpc.c
**   request_filter.c  which requests of a client reach the member
**   slots.c           the limit on clients
**   connection.c      sending and closing
**
** A connection is "new" until incoming_admit accepts its peer as a member or
** client. admission.h describes the limits for new connections. */

#ifndef RAFT_UV_INCOMING_INTERNAL_H
#define RAFT_UV_INCOMING_INTERNAL_H

#include "uv/internal.h"
#include "uv/net/stream.h"

enum connection_role { ROLE_NEW, ROLE_CLIENT, ROLE_MEMBER, ROLE_HTTP };

struct real_connection {
  struct real_stream stream; /* must be first */
  struct real_server *server;
  uint64_t number;
  enum real_entrance entrance;
  enum connection_role role;
  struct real_applicant applicant;
  struct raft_client client;
  char address[REAL_ADDRESS_TEXT];
  raft_id member;       /* ROLE_MEMBER: the id of the member */
  uint64_t incarnation; /* ROLE_MEMBER: unique id of its data directory */
  char greeted[WIRE_ADDRESS_MAX]; /* ROLE_MEMBER: where it says it listens */
  bool is_bulk;         /* ROLE_MEMBER: a connection for snapshots */
  const struct real_handler *handler; /* set only for ROLE_HTTP */
  void *state;                        /* the handler's state */
  unsigned reserved;    /* descriptors reserved in addition to the socket */
  enum real_slot slot;
  uint64_t unanswered;  /* requests that the member has yet to answer */
  uint64_t excess_bytes; /* queued since a message last found room */
  uint64_t used_at_ms;  /* the uv_now time of the last response */
  uint64_t deadline_ms; /* ROLE_HTTP: when the latest request times out */
  /* Points to the server's counter (of TLS or of plain connections) in which
  ** this connection is counted, or is NULL. */
  uint64_t *counter;
  raft_time accepted;
  struct real_connection *next_dirty;
  bool is_dirty;
  bool is_shaking_hands;
  bool has_text_errors;  /* as the client's greeting asks */
  bool is_pooled;        /* gives way when it is idle (slots.h) */
  bool has_backup;       /* never gives way: that would end the backup */
  bool has_ended;        /* the handler has seen an end of file */
  bool must_read;        /* what the handler said at the last periodic check */
  bool is_refused;       /* close after sending, if it still has no slot */
  bool is_unread;        /* it is closed because its peer does not read */
  bool must_close;       /* too much unsent data: close immediately */
  bool closed_by_member; /* we hang up: close after all data is sent */
  bool is_removed;       /* the remote member was removed */
  bool is_detached;      /* closing: the local member no longer uses it */
};

/* ---- connection.c ------------------------------------------------------- */
/* Creates a connection. Returns NULL if memory runs out. */
struct real_connection *incoming_new (struct real_server *server,
                                      enum real_entrance entrance);
/* incoming_close closes the connection immediately. incoming_finish first sends
** all queued data. */
void incoming_close (struct real_connection *connection);
void incoming_finish (struct real_connection *connection);
/* Schedules the connection to be flushed, or closed if its flags say so, at the
** end of the loop iteration. */
void incoming_mark_dirty (struct real_connection *connection);
/* Queues 'bytes' for sending, and takes over the caller's reference to them. */
void incoming_send (struct real_connection *connection,
                    struct raft_slice bytes);
/* Returns whether data that the connection receives is still processed. */
bool incoming_is_open (const struct real_connection *connection);
/* Logs that a connection was denied, giving the remote host and then 'why'. */
void incoming_deny (struct real_connection *connection, const char *why);

/* ---- accept.c ----------------------------------------------------------- */
/* Accepts the connection as that of a member or client. If the peer has any
** access rights, the limits for new connections stop applying to it. */
void incoming_admit (struct real_connection *connection);
/* Sets the role to ROLE_CLIENT or ROLE_HTTP, and admits the connection if a
** slot is free. */
void incoming_become_client (struct real_connection *connection,
                             enum connection_role role);
/* Reserves descriptors beside the socket, for a connection that has no slot
** yet. Returns false if there is no room. */
bool incoming_reserve (struct real_connection *connection,
                       unsigned descriptors);
/* Returns whether the connection may begin a TLS handshake. If too many from
** its IP address have failed, closes it instead. */
bool incoming_admit_handshake (struct real_connection *connection);
/* Updates the memory usage recorded for 'connection'. If unauthenticated
** connections now use too much memory, closes some of them, possibly including
** 'connection' itself. */
void incoming_charge (struct real_connection *connection);
void incoming_leave_table (struct real_connection *connection);

/* ---- budget.c ----------------------------------------------------------- */
/* Counts the member among those of the process, and sets the numbers of its
** slots. Returns the most connections that it can ever have. */
uint64_t incoming_budget_join (struct real_server *server);
void incoming_budget_leave (struct real_server *server);
/* Returns how many descriptors the member's incoming connections hold. */
uint64_t incoming_budget_used (const struct real_server *server);
/* Tells the other members what this one uses, and sets each 'descriptors_most'
** to what they leave. Call it before a check against those, and after a
** descriptor was freed. */
void incoming_budget_update (struct real_server *server);

/* ---- slots.c ------------------------------------------------------------ */
/* These two move a client to a slot of this kind and admit it, or return
** false. incoming_take_slot closes idle connections if it must, so do not call
** it from inside the member. */
bool incoming_take_free_slot (struct real_connection *connection,
                              enum real_slot kind);
bool incoming_take_slot (struct real_connection *connection,
                         enum real_slot kind);
void incoming_leave_slot (struct real_connection *connection);
/* Called when a wait is refused. Its client will keep asking, so the connection
** becomes the first to give up its slot, or its socket if it has no slot. */
void incoming_offer_slot (struct real_connection *connection);
/* Updates the numbers that the status shows. */
void incoming_measure_slots (struct real_server *server);

/* ---- request_filter.c --------------------------------------------------- */
/* Returns whether a message of a client is to be passed to the member. If not,
** it has been answered with 'overloaded'. May call incoming_take_slot. */
bool incoming_filter_request (struct real_connection *connection,
                              const uint8_t *data, size_t size);
/* Answers a request with 'too_large', given its beginning. Closes the
** connection if that is no request. */
void incoming_refuse_large (struct real_connection *connection,
                            const uint8_t *data, size_t size);
/* Called for each message of the member to a client. */
void incoming_note_reply (struct real_connection *connection,
                          struct raft_slice message);

/* ---- opening.c ---------------------------------------------------------- */
void incoming_await_first_byte (struct real_connection *connection);
/* Logs why a connection is refused. If its TLS handshake was in progress, also
** counts a failed handshake. It counts against the IP address unless a
** certificate was refused: behind a load balancer, one client with an expired
** certificate must not lock out the others. */
void incoming_note_failure (struct real_connection *connection,
                            const char *why);
/* Closes the connection if its first message is late or its certificate is no
** longer valid. */
void incoming_check (struct real_connection *connection, raft_time now);

/* ---- rpc.c, handler.c --------------------------------------------------- */
void incoming_start_rpc (struct real_connection *connection);
void incoming_start_http (struct real_connection *connection);

#endif
