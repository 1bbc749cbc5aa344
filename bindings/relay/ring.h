/* SPDX-License-Identifier: MIT
**
** ring.h - a packet socket that receives the IPv4 packets of all interfaces of
** a namespace. It receives into shared memory, because an ordinary user cannot
** make a socket's buffer large enough for the bursts of TCP. */

#ifndef RAFT_BINDINGS_RELAY_RING_H
#define RAFT_BINDINGS_RELAY_RING_H

#include "base/types.h"

#define RING_FRAME_BYTES 2048 /* holds a packet of 1500 bytes and its header */

struct ring {
  int socket;
  char *frames; /* mapped until the process ends */
  size_t next;  /* the frame of the next packet */
};

/* Opens the socket, without close-on-exec. Returns 0 or an errno value. The
** caller closes *file in both cases, unless it is -1. */
int ring_open_socket (int *file);

/* Prepares to use such a socket. Returns 0 or an errno value. */
int ring_map (struct ring *self, int file);

/* Copies the next packet, and sets *index to that of its interface. Returns its
** size, or 0 if there is none. */
size_t ring_receive (struct ring *self, char packet[RING_FRAME_BYTES],
                     int *index);

/* Sends a packet to the Ethernet address 'to', or loses it. */
void ring_send (const struct ring *self, int index, const char *to,
                const char *packet, size_t size);

#endif
