/* SPDX-License-Identifier: MIT
**
** address.c - parses and resolves addresses. */

#include "uv/net/address.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "uv/thread/worker.h"

static bool parse_port (const char *text, uint16_t *port) {
  unsigned long number = 0;
  size_t i;
  for (i = 0; text[i] >= '0' && text[i] <= '9' && i < 5; i++) {
    number = number * 10 + (unsigned long)(text[i] - '0');
  }
  *port = (uint16_t)number;
  return i > 0 && text[i] == '\0' && number >= 1 && number <= 65535;
}

int real_address_parse (const char *text, struct real_address *address,
                        struct raft_detail *detail) {
  const char *colon = strrchr (text, ':');
  const char *host = text;
  size_t size = colon != NULL ? (size_t)(colon - text) : 0;
  if (size >= 2 && host[0] == '[' && host[size - 1] == ']') {
    host++;
    size -= 2;
  } else if (memchr (host, ':', size) != NULL) {
    size = 0; /* refuse IPv6 without brackets: the port would be ambiguous */
  }
  if (size == 0 || size >= REAL_HOST_MAX
      || !parse_port (colon + 1, &address->port)) {
    return raft_fail (detail, RAFT_EINVALID,
                      "expected an address \"host:port\", got \"%.80s\"",
                      text);
  }
  memcpy (address->host, host, size);
  address->host[size] = '\0';
  return RAFT_OK;
}

bool real_address_numeric (const struct real_address *address,
                           struct sockaddr_storage *found) {
  memset (found, 0, sizeof *found);
  return uv_ip4_addr (address->host, address->port,
                      (struct sockaddr_in *)(void *)found) == 0
         || uv_ip6_addr (address->host, address->port,
                         (struct sockaddr_in6 *)(void *)found) == 0;
}

const char *real_address_server_name (const char *text,
                                      struct real_address *address) {
  struct sockaddr_storage found;
  char *dot;
  if (real_address_parse (text, address, NULL) != RAFT_OK
      || real_address_numeric (address, &found)) {
    return NULL;
  }
  dot = strrchr (address->host, '.');
  if (dot != NULL && dot[1] == '\0') {
    *dot = '\0';
  }
  return address->host;
}

bool real_address_is_loopback (const struct sockaddr_storage *found) {
  if (found->ss_family == AF_INET) {
    const struct sockaddr_in *four = (const void *)found;
    return ntohl (four->sin_addr.s_addr) >> 24 == 127;
  }
  if (found->ss_family == AF_INET6) {
    const struct sockaddr_in6 *six = (const void *)found;
    return IN6_IS_ADDR_LOOPBACK (&six->sin6_addr);
  }
  return false;
}

void real_address_of_peer (const uv_tcp_t *tcp,
                           char text[REAL_ADDRESS_TEXT]) {
  struct sockaddr_storage found;
  int size = (int)sizeof found;
  char host[INET6_ADDRSTRLEN];
  memset (&found, 0, sizeof found);
  if (uv_tcp_getpeername (tcp, (struct sockaddr *)&found, &size) != 0) {
    return;
  }
  if (found.ss_family == AF_INET) {
    const struct sockaddr_in *four = (const void *)&found;
    (void)uv_ip4_name (four, host, sizeof host);
    (void)snprintf (text, REAL_ADDRESS_TEXT, "%s:%u", host,
                    (unsigned)ntohs (four->sin_port));
  } else if (found.ss_family == AF_INET6) {
    const struct sockaddr_in6 *six = (const void *)&found;
    (void)uv_ip6_name (six, host, sizeof host);
    (void)snprintf (text, REAL_ADDRESS_TEXT, "[%s]:%u", host,
                    (unsigned)ntohs (six->sin6_port));
  }
}

/* ---- resolving host names ---------------------------------------------- */

/* Resolves a host name, and blocks meanwhile. Sets *count to the number of its
** addresses, and *found to the address with the index 'choice' modulo *count.
** Returns 0 or an EAI_… error of netdb.h. */
static int resolve (const struct real_address *address, uint32_t choice,
                    uint32_t *count, struct sockaddr_storage *found) {
  static const struct addrinfo streams = { .ai_family = AF_UNSPEC,
                                           .ai_socktype = SOCK_STREAM };
  struct addrinfo *list = NULL;
  struct addrinfo *one;
  char port[8];
  int status;
  (void)snprintf (port, sizeof port, "%u", (unsigned)address->port);
  status = getaddrinfo (address->host, port, &streams, &list);
  if (status == 0) {
    *count = 0;
    for (one = list; one != NULL; one = one->ai_next) {
      (*count)++;
    }
    one = list;
    for (choice %= *count; choice > 0; choice--) {
      one = one->ai_next;
    }
    memcpy (found, one->ai_addr, one->ai_addrlen);
    freeaddrinfo (list);
  }
  return status;
}

int real_address_find (const struct real_address *address, uint32_t choice,
                       uint32_t *count, struct sockaddr_storage *found,
                       struct raft_detail *detail) {
  int status = 0;
  *count = 1;
  if (!real_address_numeric (address, found)) {
    status = resolve (address, choice, count, found);
  }
  return status == 0 ? RAFT_OK
                     : raft_fail (detail, RAFT_EUNREACHABLE, "%s: %s",
                                  address->host, gai_strerror (status));
}

/* The part of a host name lookup that the event loop owns. */
struct real_search {
  uv_poll_t poll;
  int end; /* the read end of a pipe */
  struct real_lookup *lookup;
};

/* The part of a host name lookup that the resolver thread owns. The thread may
** outlive the event loop, so the two share no memory, and the result comes back
** through a pipe. */
struct lookup {
  struct real_address address;
  uint32_t choice;
  int end; /* the write end */
};

struct answer {
  int status;
  uint32_t count;
  struct sockaddr_storage found;
};

static void look_up (void *argument) {
  struct lookup *lookup = argument;
  struct answer answer;
  ssize_t ignored;
  int status;
  memset (&answer, 0, sizeof answer);
  status = resolve (&lookup->address, lookup->choice, &answer.count,
                    &answer.found);
  answer.status = status == 0           ? 0
                  : status == EAI_AGAIN ? UV_EAI_AGAIN
                                        : UV_EAI_NONAME;
  ignored = write (lookup->end, &answer, sizeof answer);
  (void)ignored; /* the read end may be closed already */
  (void)close (lookup->end);
  free (lookup);
}

static int start_thread (const struct real_address *address, uint32_t choice,
                         int end) {
  struct lookup *lookup = malloc (sizeof *lookup);
  uv_thread_t thread;
  if (lookup == NULL) {
    return UV_ENOMEM;
  }
  lookup->address = *address;
  lookup->choice = choice;
  lookup->end = end;
  if (real_thread_start (&thread, look_up, lookup) != RAFT_OK) {
    free (lookup);
    return UV_ENOMEM;
  }
  (void)pthread_detach (thread);
  return 0;
}

static void on_answer (uv_poll_t *poll, int status, int events) {
  struct real_search *search = poll->data;
  struct real_lookup *lookup = search->lookup;
  /* This error is reported if the pipe closes without a result. */
  struct answer answer = { .status = UV_EAI_FAIL };
  ssize_t size = read (search->end, &answer, sizeof answer);
  (void)status;
  (void)events;
  if (size >= 0) { /* small writes to a pipe are atomic */
    real_lookup_cancel (lookup);
    lookup->found = answer.found;
    lookup->count = answer.count;
    lookup->done (lookup, answer.status);
  }
}

static void on_closed (uv_handle_t *handle) {
  free (handle->data);
}

int real_lookup_start (struct real_lookup *lookup, uv_loop_t *loop,
                       const struct real_address *address) {
  struct real_search *search = calloc (1, sizeof *search);
  int ends[2];
  int status = search != NULL ? uv_pipe (ends, UV_NONBLOCK_PIPE, 0)
                              : UV_ENOMEM;
  if (status != 0) {
    free (search);
    return status;
  }
  status = uv_poll_init (loop, &search->poll, ends[0]);
  if (status != 0) {
    free (search);
    (void)close (ends[0]);
    (void)close (ends[1]);
    return status;
  }
  search->poll.data = search;
  search->end = ends[0];
  search->lookup = lookup;
  lookup->search = search;
  (void)uv_poll_start (&search->poll, UV_READABLE, on_answer);
  status = start_thread (address, lookup->choice, ends[1]);
  if (status != 0) {
    (void)close (ends[1]);
    real_lookup_cancel (lookup);
  }
  return status;
}

void real_lookup_cancel (struct real_lookup *lookup) {
  struct real_search *search = lookup->search;
  if (search != NULL) {
    lookup->search = NULL;
    uv_close ((uv_handle_t *)&search->poll, on_closed);
    (void)close (search->end);
  }
}
