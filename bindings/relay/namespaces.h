/* SPDX-License-Identifier: MIT
**
** namespaces.h - network namespaces whose packets all end at one socket.
**
** Host N has the interface eth0 with the address 10.77.0.N; host 0 has
** 10.77.0.254. The other end of each interface is in one more namespace, where
** a packet socket receives from all of them. The namespaces have no names: the
** kernel removes each when no process or descriptor refers to it. */

#ifndef RAFT_BINDINGS_RELAY_NAMESPACES_H
#define RAFT_BINDINGS_RELAY_NAMESPACES_H

#include "base/types.h"

#define NAMESPACES_HOSTS_MAX 64
/* The socket reaches host N through the interface with this index plus N. */
#define NAMESPACES_FIRST_INDEX 100
/* The hardware address of every eth0. The hosts do not use ARP. */
#define NAMESPACES_HARDWARE "\002luar\002"

struct namespaces {
  int home;    /* where the calling thread was; all descriptors: -1 if none */
  int middle;  /* the namespace of the socket */
  int packets; /* the socket; children inherit it */
  int hosts[NAMESPACES_HOSTS_MAX];
  bool has_user;      /* the process has entered a new user namespace */
  const char *failed; /* the step that has failed, as a string literal */
};

/* Creates the hosts 0 to 'last', and moves the calling thread to host 0. A
** process without the right to do so first enters a user namespace, in which it
** keeps its user and group. Returns 0 or an errno value. In both cases the
** caller must call namespaces_close. Safe between fork and exec. */
int namespaces_open (struct namespaces *self, int last);

/* Closes all descriptors. The thread returns to its former namespace, unless it
** has entered a user namespace, which no process can leave. */
void namespaces_close (struct namespaces *self);

#endif
