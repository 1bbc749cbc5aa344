/* SPDX-License-Identifier: MIT
**
** admission.c - counts unauthenticated connections and failed handshakes. */

#include "uv/incoming/admission.h"

#include <netinet/in.h>
#include <string.h>

#include "base/list.h"

/* Maximum number of TLS handshakes per loop iteration. The members' addresses
** share one such quota, and all other addresses share a second one. Each
** handshake needs a signature and a key exchange, and hundreds at once would
** delay heartbeats long enough to cause an election. */
#define HANDSHAKES_MAX 4u

/* ---- addresses ---------------------------------------------------------- */

struct real_host real_host_of (const struct sockaddr_storage *address) {
  struct real_host host = { { 0 } };
  if (address->ss_family == AF_INET6) {
    const struct sockaddr_in6 *six = (const void *)address;
    memcpy (host.bytes, &six->sin6_addr, 16);
  } else if (address->ss_family == AF_INET) {
    const struct sockaddr_in *four = (const void *)address;
    memset (host.bytes + 10, 0xff, 2);
    memcpy (host.bytes + 12, &four->sin_addr, 4);
  }
  return host;
}

static bool is_same_host (const struct real_host *a,
                          const struct real_host *b) {
  return memcmp (a->bytes, b->bytes, sizeof a->bytes) == 0;
}

/* Returns the index of 'host' among the members' addresses, or 'member_count'
** if it is not among them. */
static unsigned find_member (const struct real_admission *admission,
                             const struct real_host *host) {
  unsigned i = 0;
  while (i < admission->member_count
         && !is_same_host (&admission->members[i], host)) {
    i++;
  }
  return i;
}

void real_admission_note_member (struct real_admission *admission,
                                 struct real_host host) {
  unsigned at = find_member (admission, &host);
  if (at == REAL_MEMBER_HOSTS) {
    at--;
  } else if (at == admission->member_count) {
    admission->member_count++;
  }
  memmove (admission->members + 1, admission->members, at * sizeof host);
  admission->members[0] = host;
}

/* Returns the index of the host's entry in 'failures'. If the host has no
** entry, returns the index of the entry that expires first. */
static unsigned find_failures (const struct real_admission *admission,
                               const struct real_host *host) {
  unsigned first = 0;
  for (unsigned i = 0; i < REAL_FAILING_HOSTS; i++) {
    if (is_same_host (&admission->failures[i].host, host)) {
      return i;
    }
    if (admission->failures[i].until < admission->failures[first].until) {
      first = i;
    }
  }
  return first;
}

/* ---- connections that are not yet admitted ------------------------------ */

static bool is_counted (const struct real_applicant *applicant) {
  return applicant->is_listed && !applicant->is_authenticated;
}

void real_admission_add (struct real_admission *admission,
                         struct real_applicant *applicant,
                         struct real_host host) {
  memset (applicant, 0, sizeof *applicant);
  applicant->host = host;
  applicant->is_listed = true;
  applicant->is_preferred
    = find_member (admission, &host) < admission->member_count;
  RAFT_DEQUE_APPEND (admission->oldest, admission->newest, applicant);
  admission->count++;
}

void real_admission_charge (struct real_admission *admission,
                            struct real_applicant *applicant, uint64_t bytes) {
  if (is_counted (applicant)) {
    admission->bytes = admission->bytes - applicant->bytes + bytes;
    applicant->bytes = bytes;
  }
}

static void stop_counting (struct real_admission *admission,
                           struct real_applicant *applicant) {
  if (is_counted (applicant)) {
    real_admission_charge (admission, applicant, 0);
    admission->count--;
  }
}

void real_admission_authenticate (struct real_admission *admission,
                                  struct real_applicant *applicant,
                                  bool is_member) {
  struct real_failures *row
    = &admission->failures[find_failures (admission, &applicant->host)];
  if (is_same_host (&row->host, &applicant->host)) {
    row->count = 0;
  }
  stop_counting (admission, applicant);
  applicant->is_authenticated = true;
  applicant->is_preferred = is_member;
}

void real_admission_remove (struct real_admission *admission,
                            struct real_applicant *applicant) {
  if (!applicant->is_listed) {
    return;
  }
  stop_counting (admission, applicant);
  applicant->is_listed = false;
  RAFT_DEQUE_REMOVE (admission->oldest, admission->newest, applicant);
}

struct real_applicant *real_admission_victim (
  const struct real_admission *admission, bool for_memory) {
  struct real_applicant *oldest = NULL, *stranger = NULL;
  for (struct real_applicant *one = admission->oldest; one != NULL;
       one = one->next) {
    if (for_memory && one->bytes == 0) {
      continue;
    }
    if (one->is_dispensable) {
      return one;
    }
    if (stranger == NULL && !one->is_preferred && !one->is_authenticated) {
      stranger = one;
    }
    oldest = oldest != NULL ? oldest : one;
  }
  return stranger != NULL ? stranger : oldest;
}

struct real_applicant *real_admission_surplus (
  const struct real_admission *admission,
  const struct real_applicant *applicant, uint64_t most) {
  struct real_applicant *oldest = NULL;
  uint64_t count = 0;
  if (applicant->is_preferred) {
    return NULL;
  }
  for (struct real_applicant *one = admission->newest; one != NULL;
       one = one->previous) {
    if (is_counted (one) && is_same_host (&one->host, &applicant->host)) {
      oldest = one;
      count++;
    }
  }
  return count > most ? oldest : NULL;
}

/* ---- handshakes --------------------------------------------------------- */

void real_admission_note_failure (struct real_admission *admission,
                                  const struct real_applicant *applicant,
                                  raft_time now, raft_time period_us) {
  struct real_failures *row
    = &admission->failures[find_failures (admission, &applicant->host)];
  if (row->until <= now || !is_same_host (&row->host, &applicant->host)) {
    *row = (struct real_failures){ applicant->host, 0, now + period_us };
  }
  row->count++;
}

uint64_t real_admission_failures (const struct real_admission *admission,
                                  const struct real_applicant *applicant,
                                  raft_time now) {
  const struct real_failures *row
    = &admission->failures[find_failures (admission, &applicant->host)];
  return !applicant->is_preferred && row->until > now
             && is_same_host (&row->host, &applicant->host)
           ? row->count
           : 0;
}

bool real_admission_take_turn (struct real_admission *admission,
                               const struct real_applicant *applicant) {
  return admission->handshakes[applicant->is_preferred]++ < HANDSHAKES_MAX;
}

void real_admission_end_iteration (struct real_admission *admission) {
  memset (admission->handshakes, 0, sizeof admission->handshakes);
}
