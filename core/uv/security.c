/* SPDX-License-Identifier: MIT
**
** security.c - the certificates of a running member. */

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/checksum.h"
#include "replica/common/status_map.h"
#include "uv/internal.h"

bool real_security_start (struct real_server *server) {
  struct replica_status member;
  struct raft_detail why;
  int status;
  if (server->options.tls == NULL) {
    return true;
  }
  replica_get_status (server->replica, &member);
  status = tls_directory_open (&server->security.dir, server->options.tls,
                               member.name, member.identity.member,
                               server->options.accepts_any_id, &why);
  if (status != RAFT_OK) {
    real_server_fail (server, status, &why);
  } else {
    tls_directory_limit (server->security.dir,
                         server->options.limits.greeting_bytes);
    if (!server->options.member.has_peers
        && !server->options.member.is_waiting) {
      server->security.unused.member = member.identity.member;
    }
  }
  real_security_refresh (server);
  return status == RAFT_OK;
}

bool real_security_is_ready (const struct real_server *server) {
  return server->options.tls == NULL || server->security.dir != NULL;
}

static void call_problem (struct real_server *server, void *argument) {
  replica_warn (server->replica, argument);
}

/* Only a host with the option 'peers' chooses a certificate by its address. */
static void look_for_unused (struct real_server *server) {
  struct tls_unused *unused = &server->security.unused;
  struct real_address own;
  const char *host = NULL;
  if (server->options.member.has_peers) {
    struct replica_status member;
    const char *address;
    replica_get_status (server->replica, &member);
    address = replica_address_of (server->replica, member.identity.member);
    if (address != NULL
        && real_address_parse (address, &own, NULL) == RAFT_OK) {
      host = own.host;
    }
  }
  if (tls_unused_refresh (unused, server->security.dir, host)
      && unused->finding.text[0] != '\0') {
    real_server_enter (server, call_problem, unused->finding.text);
  }
}

void real_security_refresh (struct real_server *server) {
  struct real_security *security = &server->security;
  const char *problem;
  if (security->dir == NULL) {
    return;
  }
  problem = tls_directory_refresh (security->dir);
  security->facts = *tls_directory_facts (security->dir);
  if (problem == NULL) {
    security->problem.text[0] = '\0';
  } else if (strcmp (problem, security->problem.text) != 0) {
    (void)raft_fail (&security->problem, RAFT_EDENIED, "%s", problem);
    real_server_enter (server, call_problem, security->problem.text);
  }
  if (server->state == REAL_STATE_SERVING) {
    look_for_unused (server);
  }
}

void real_security_describe (const struct real_server *server,
                             struct status_map *map) {
  const char *unused = server->security.unused.finding.text;
  const struct tls_facts *facts = &server->security.facts;
  map_number (map, "unauthenticated_connections", server->admission.count);
  map_number (map, "unauthenticated_bytes", server->admission.bytes);
  if (server->options.tls != NULL) {
    MAP_NUMBER (map, certificate_expires, facts->expires);
    MAP_NUMBER (map, authority_expires, facts->authority_expires);
    MAP_NUMBER (map, certificate_renew_by, facts->renew_by);
    MAP_NUMBER (map, authority_renew_by, facts->authority_renew_by);
    map_number (map, "tls_connections", server->tls_connections);
    map_number (map, "plain_connections", server->plain_connections);
    map_number (map, "handshakes_failed", server->handshakes_failed);
  }
  if (unused[0] != '\0') {
    MAP_TEXT (map, certificate_unused, unused);
  }
}

static void call_deny (struct real_server *server, void *argument) {
  replica_deny (server->replica, argument);
}

void real_security_deny (struct real_server *server, const char *format, ...) {
  struct raft_detail why;
  char text[2 * sizeof why.text];
  va_list arguments;
  va_start (arguments, format);
  (void)vsnprintf (text, sizeof text, format, arguments);
  va_end (arguments);
  /* Copies the text, truncating it at a character boundary if necessary. */
  (void)raft_fail (&why, RAFT_EDENIED, "%s", text);
  if (server->state == REAL_STATE_SERVING) {
    real_server_enter (server, call_deny, why.text);
  }
}

void real_security_deny_once (struct real_server *server, const char *text) {
  struct real_security *security = &server->security;
  uint64_t checksum = raft_checksum (text, strlen (text), 0);
  if (server->state != REAL_STATE_SERVING) {
    return;
  }
  for (unsigned i = 0; i < REAL_STRANGERS; i++) {
    if (security->strangers[i] == checksum) {
      real_server_enter (server, call_deny, NULL);
      return;
    }
  }
  security->strangers[security->stranger_count++ % REAL_STRANGERS] = checksum;
  real_security_deny (server, "%s", text);
}

bool real_security_allows_plain (const struct real_server *server,
                                 raft_id member) {
  return server->options.tls == NULL
         || (server->options.tls_allow_plain
             && !real_connections_have_tls_from (server, member));
}
