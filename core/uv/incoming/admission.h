/* SPDX-License-Identifier: MIT
**
** admission.h - limits for connections that are not authenticated yet.
**
** Until its handshake ends, a member can be recognised only by its IP address.
** Addresses that members have or have connected from are exempt from the limits
** per address. If a total is exceeded, the oldest connection is closed instead
** of the new one, and one from a member's address only if there is no other.
**
** The limits per address apply only with TLS. */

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

/* The part of a connection that this module keeps. */
struct real_applicant {
  struct real_applicant *older;
  struct real_applicant *newer;
  struct real_host host;
  uint64_t bytes;        /* memory that the connection uses */
  bool is_listed;
  bool is_preferred;     /* from a member's address, or with its certificate */
  bool is_authenticated; /* only its first message is missing */
};

struct real_failures {
  struct real_host host;
  uint64_t count;
  raft_time until; /* when the failures are forgotten */
};

/* All zeros is the initial state. */
struct real_admission {
  struct real_applicant *oldest;
  struct real_applicant *newest;
  uint64_t count; /* number of applicants that are not authenticated */
  uint64_t bytes;
  unsigned handshakes[2]; /* in this loop iteration, by 'is_preferred' */
  struct real_host members[REAL_MEMBER_HOSTS]; /* the latest first */
  unsigned member_count;
  struct real_failures failures[REAL_FAILING_HOSTS];
};

RAFT_HIDDEN_BEGIN

struct real_host real_host_of (const struct sockaddr_storage *address);

void real_admission_note_member (struct real_admission *admission,
                                 struct real_host host);

/* Lists a new connection until real_admission_remove, which may be repeated. */
void real_admission_add (struct real_admission *admission,
                         struct real_applicant *applicant,
                         struct real_host host);
void real_admission_remove (struct real_admission *admission,
                            struct real_applicant *applicant);
/* Sets the memory that an applicant uses. */
void real_admission_charge (struct real_admission *admission,
                            struct real_applicant *applicant, uint64_t bytes);
/* The applicant has a valid certificate: the limits no longer count it. */
void real_admission_authenticate (struct real_admission *admission,
                                  struct real_applicant *applicant,
                                  bool is_member);

/* Returns the applicant to close when descriptors, or with 'for_memory' bytes,
** run short. NULL: there is none. */
struct real_applicant *real_admission_victim (
  const struct real_admission *admission, bool for_memory);
/* Returns the oldest applicant from the address of 'applicant' if there are
** more than 'most', or NULL. */
struct real_applicant *real_admission_surplus (
  const struct real_admission *admission,
  const struct real_applicant *applicant, uint64_t most);

/* Counts a failed handshake. An address is forgiven 'period_us' after its first
** failure. */
void real_admission_note_failure (struct real_admission *admission,
                                  const struct real_applicant *applicant,
                                  raft_time now, raft_time period_us);
uint64_t real_admission_failures (const struct real_admission *admission,
                                  const struct real_applicant *applicant,
                                  raft_time now);

/* Returns whether this loop iteration has time for one more handshake. */
bool real_admission_take_turn (struct real_admission *admission,
                               const struct real_applicant *applicant);
void real_admission_end_iteration (struct real_admission *admission);

RAFT_HIDDEN_END

#endif
