/* SPDX-License-Identifier: MIT
**
** admission.h - limits for connections that are not authenticated yet.
**
** A connection is "new" until it is accepted as that of a member or client. Two
** overall limits bound the descriptors and the memory that new connections use.
** If one is exceeded, the server closes the oldest new connection rather than
** the one that just arrived.
**
** With TLS, two more limits apply to each IP address. They bound the number of
** its new connections, and the number of its failed handshakes.
**
** Until its TLS handshake ends, another member can be recognised only by its IP
** address. "Members' addresses" are those at which we have tried to reach a
** member, or from which a member has connected. These addresses are exempt from
** the limits per address, and connections from them are closed last. */

#ifndef RAFT_UV_INCOMING_ADMISSION_H
#define RAFT_UV_INCOMING_ADMISSION_H

#include <sys/socket.h>

#include "base/limit.h"

#define REAL_MEMBER_HOSTS (4 * RAFT_MEMBERS_MAX)
#define REAL_FAILING_HOSTS 256

/* An IP address; IPv4 is mapped to IPv6. */
struct real_host {
  uint8_t bytes[16];
};

/* A new connection that has not yet been accepted as a member or client. */
struct real_applicant {
  struct real_applicant *previous;
  struct real_applicant *next; /* the next newer one */
  struct real_host host;
  uint64_t bytes;        /* memory that the connection uses */
  bool is_listed;
  bool is_preferred;     /* has a member's address or a member's certificate */
  /* has a valid certificate, but has not sent its first message yet */
  bool is_authenticated;
  bool is_dispensable; /* was refused a wait, so it is closed first */
};

struct real_failures {
  struct real_host host;
  uint64_t count;
  raft_time until; /* when the failures are forgotten */
};

/* A zeroed struct is ready for use. */
struct real_admission {
  struct real_applicant *oldest;
  struct real_applicant *newest;
  uint64_t count; /* number of new connections that are unauthenticated */
  uint64_t bytes;
  /* Number of TLS handshakes in this loop iteration: [1] from members'
  ** addresses, [0] from all others. */
  unsigned handshakes[2];
  /* The IP addresses of members, most recently seen first. */
  struct real_host members[REAL_MEMBER_HOSTS];
  unsigned member_count;
  struct real_failures failures[REAL_FAILING_HOSTS];
};

struct real_host real_host_of (const struct sockaddr_storage *address);

void real_admission_note_member (struct real_admission *admission,
                                 struct real_host host);

/* Tracks a new connection until real_admission_remove is called. Removing a
** connection twice is harmless. */
void real_admission_add (struct real_admission *admission,
                         struct real_applicant *applicant,
                         struct real_host host);
void real_admission_remove (struct real_admission *admission,
                            struct real_applicant *applicant);
/* Records how much memory a new connection uses. */
void real_admission_charge (struct real_admission *admission,
                            struct real_applicant *applicant, uint64_t bytes);
/* Records that the connection has a valid certificate, so that it no longer
** counts towards the limits for unauthenticated connections. 'is_member' is set
** if the certificate names a member. The failed handshakes of its IP address
** are forgotten, since many clients may share that address. */
void real_admission_authenticate (struct real_admission *admission,
                                  struct real_applicant *applicant,
                                  bool is_member);

/* Returns the connection to close when descriptors run short, or when memory
** runs short if 'for_memory' is set. Returns NULL if there is no candidate. */
struct real_applicant *real_admission_victim (
  const struct real_admission *admission, bool for_memory);
/* If more than 'most' unauthenticated connections have the same IP address as
** 'applicant', returns the oldest of them. Returns NULL if there are not that
** many, or if the address is that of a member. */
struct real_applicant *real_admission_surplus (
  const struct real_admission *admission,
  const struct real_applicant *applicant, uint64_t most);

/* Counts a failed TLS handshake against the connection's IP address. The count
** for an address is reset 'period_us' after the first failure from that
** address. */
void real_admission_note_failure (struct real_admission *admission,
                                  const struct real_applicant *applicant,
                                  raft_time now, raft_time period_us);
uint64_t real_admission_failures (const struct real_admission *admission,
                                  const struct real_applicant *applicant,
                                  raft_time now);

/* Counts a TLS handshake, and returns whether it is within the limit of
** handshakes for this loop iteration. If not, the caller must put the handshake
** off. */
bool real_admission_take_turn (struct real_admission *admission,
                               const struct real_applicant *applicant);
void real_admission_end_iteration (struct real_admission *admission);

#endif
