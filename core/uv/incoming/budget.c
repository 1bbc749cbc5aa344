/* SPDX-License-Identifier: MIT
**
** budget.c - shares the file descriptors of a process among its members.
**
** Some descriptors are kept from all incoming connections, so that the logs can
** open files and accept(2) finds one. Before version 1.45, libuv repeats a
** failed accept without returning to its loop, which alone could close a
** connection.
**
** Of the rest, each member has a part of its own, for other members, admins and
** its spare and guest slots (slots.h). Regular slots, and any connections
** beyond that part, draw on a pool that all members share. Members that draw at
** the same moment may overdraw it by one connection each.
**
** This file uses a static variable, because the limit is that of the process. A
** forked child inherits the counts together with the descriptors. */

#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/select.h>

#include "os/os.h"
#include "uv/incoming/internal.h"

/* Connections allowed beyond the limit on the number of clients. They are for
** members, admin requests and connections that are not identified yet. */
#define OTHER_CONNECTIONS ((uint64_t)64)
/* There is one spare slot for this many regular ones. */
#define SPARE_SHARE 32u
/* Guests get as many slots, but at most one in this many of the other
** connections. So they take no descriptor from regular slots. */
#define GUEST_SHARE 4u
#define HTTPS_DESCRIPTORS 3u /* the most that a connection takes */

static struct {
  atomic_size_t members;
  atomic_size_t drawn; /* the sum of their 'descriptors_drawn' */
} budget;

static uint64_t least (uint64_t a, uint64_t b) {
  return a < b ? a : b;
}

static uint64_t excess (uint64_t a, uint64_t b) {
  return a > b ? a - b : 0;
}

static uint64_t limit_of_process (void) {
  struct rlimit files;
  if (getrlimit (RLIMIT_NOFILE, &files) != 0) {
    files.rlim_cur = RLIM_INFINITY;
  }
  /* Without epoll, the HTTP thread uses select. */
  return least (files.rlim_cur, OS_HAS_EPOLL ? UINT32_MAX : FD_SETSIZE);
}

struct division {
  uint64_t pool, own;
  uint64_t spare, guest; /* parts of 'own' */
};

static struct division divide (const struct real_server *server,
                               uint64_t members) {
  uint64_t files = server->descriptors_of_process;
  uint64_t all = files - least (members * REAL_DESCRIPTORS_KEPT, files / 2);
  uint64_t other = least (OTHER_CONNECTIONS, all / 2 / members);
  uint64_t for_clients = all - members * other;
  uint64_t spare = least (HTTPS_DESCRIPTORS * server->clients.spare.count_most,
                          for_clients / SPARE_SHARE / members);
  return (struct division){ .pool = for_clients - members * spare,
                            .own = other + spare, .spare = spare,
                            .guest = other / GUEST_SHARE };
}

uint64_t incoming_budget_join (struct real_server *server) {
  struct real_clients *clients = &server->clients;
  struct division alone;
  server->descriptors_of_process = limit_of_process ();
  clients->regular.count_most = server->options.limits.connections;
  clients->spare.count_most
    = least (clients->regular.count_most, divide (server, 1).pool)
      / SPARE_SHARE;
  clients->guest.count_most = clients->spare.count_most;
  alone = divide (server, 1);
  clients->limit = least (clients->regular.count_most, alone.pool);
  budget.members++;
  return least (clients->limit + clients->spare.count_most + OTHER_CONNECTIONS,
                alone.pool + alone.own);
}

void incoming_budget_leave (struct real_server *server) {
  budget.drawn -= server->descriptors_drawn;
  budget.members--;
}

uint64_t incoming_budget_used (const struct real_server *server) {
  return server->connection_count + server->descriptors_reserved
         + server->descriptors_closing;
}

void incoming_budget_update (struct real_server *server) {
  struct real_clients *clients = &server->clients;
  struct division division = divide (server, budget.members);
  uint64_t placed = clients->regular.descriptors;
  size_t drawn = (size_t)(placed + excess (incoming_budget_used (server),
                                           placed + division.own));
  size_t of_others
    = (budget.drawn += drawn - server->descriptors_drawn) - drawn;
  uint64_t left = excess (division.pool, of_others);
  server->descriptors_drawn = drawn;
  clients->regular.descriptors_most = left;
  clients->spare.descriptors_most = division.spare;
  clients->guest.descriptors_most = division.guest;
  /* A member that starts makes the pool smaller. The clients that no longer fit
  ** keep their slots, but must not lock out members and admins. */
  server->descriptors_most = (left > placed ? left : placed) + division.own;
}
