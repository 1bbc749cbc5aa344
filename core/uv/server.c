/* SPDX-License-Identifier: MIT
**
** server.c - starts and stops a member, on the application's thread. */

#include "uv/server.h"

#include <stdlib.h>
#include <string.h>

#include "uv/internal.h"
#include "uv/net/stream.h"
#include "wire/rpc.h"

static void free_strings (struct real_server *server) {
  free (server->dir);
  free (server->tls);
  free (server->listen);
}

static int copy_strings (struct real_server *server) {
  const struct real_server_options *given = &server->options;
  server->dir = strdup (given->dir);
  server->listen = given->listen != NULL ? strdup (given->listen) : NULL;
  if (given->tls != NULL) {
    server->tls = strdup (given->tls);
    if (server->tls == NULL) {
      return RAFT_ENOMEM;
    }
  }
  server->options.tls = server->tls;
  server->options.dir = server->dir;
  server->options.listen = server->listen;
  return server->dir != NULL
             && (given->listen == NULL || server->listen != NULL)
           ? RAFT_OK
           : RAFT_ENOMEM;
}

/* Initialises everything except the loop and the threads. */
static int make (struct real_server *server) {
  int status = copy_strings (server);
  raft_buffer_init (&server->request, &raft_memory_plain);
  if (status == RAFT_OK) {
    server->chunk = malloc (REAL_CHUNK_BYTES);
    status = server->chunk != NULL ? RAFT_OK : RAFT_ENOMEM;
  }
  if (status == RAFT_OK) {
    status = real_connections_init (server);
  }
  if (status == RAFT_OK) {
    status = real_disk_init (&server->disk, server->dir);
  }
  if (status == RAFT_OK) {
    status = real_mailbox_init (&server->mailbox);
  }
  return status;
}

static void unmake (struct real_server *server) {
  real_disk_free (&server->disk);
  real_connections_free (server);
  tls_directory_free (server->security.dir);
  free (server->chunk);
  free_strings (server);
  free (server);
}

const char *real_server_moved (const struct real_server *server,
                               raft_id member, const char *address) {
  const struct real_server_options *options = &server->options;
  for (uint32_t i = 0; i < options->moved_count; i++) {
    if (options->moved[i].member == member) {
      return options->moved[i].address;
    }
  }
  return address;
}

static void close_unused (uv_handle_t *handle, void *argument) {
  (void)argument;
  uv_close (handle, NULL);
}

/* Closes a loop whose thread has never run. */
static void discard_loop (struct real_server *server) {
  uv_walk (&server->loop, close_unused, NULL);
  (void)uv_run (&server->loop, UV_RUN_DEFAULT);
  (void)uv_loop_close (&server->loop);
}

void real_server_expire_moved (struct real_server *server) {
  struct real_server_options *options = &server->options;
  const struct raft *raft = replica_raft (server->replica);
  struct raft_status status;
  raft_term term;
  uint32_t kept = 0;
  if (options->moved_count == 0 || raft == NULL) {
    return;
  }
  /* options.moved overrides the addresses in the log. Keep all overrides until
  ** this member has committed its latest configuration and an entry of the
  ** current term. An uncommitted configuration may be truncated. Without an
  ** entry of the current term, the member may still be catching up, and may
  ** receive configurations with old addresses. */
  raft_get_status (raft, &status);
  if (status.commit < status.configuration_index
      || status.leader == RAFT_ID_NONE
      || raft_term_of (raft, status.commit, &term) != RAFT_OK
      || term != status.term) {
    return;
  }
  for (uint32_t i = 0; i < options->moved_count; i++) {
    struct real_moved moved = options->moved[i];
    const char *stored = replica_address_of (server->replica, moved.member);
    if (stored == NULL || strcmp (stored, moved.address) != 0) {
      options->moved[kept++] = moved;
    }
  }
  options->moved_count = kept;
}

int real_server_start (struct real_server **made,
                       const struct real_server_options *options,
                       struct raft_detail *detail) {
  struct real_server *server = calloc (1, sizeof *server);
  int status = RAFT_ENOMEM;
  if (server == NULL) {
    options->machine->free (options->machine);
    return RAFT_ENOMEM;
  }
  server->options = *options;
  server->disk.directory = -1;
  status = make (server);
  if (status == RAFT_OK) {
    status = real_loop_init (server);
    if (status == RAFT_OK) {
      status = real_thread_start (&server->thread, real_loop_run, server);
      if (status != RAFT_OK) {
        status = real_thread_fail (detail);
        discard_loop (server);
      }
    }
    if (status != RAFT_OK) {
      real_mailbox_free (&server->mailbox);
    }
  }
  if (status != RAFT_OK) {
    options->machine->free (options->machine);
    unmake (server);
    return status;
  }
  *made = server;
  return RAFT_OK;
}

int real_server_await (struct real_server *server,
                       struct raft_detail *detail) {
  int status;
  if (real_mailbox_await (&server->mailbox)) {
    return RAFT_OK;
  }
  (void)real_mailbox_phase (&server->mailbox, &status, detail);
  return status != RAFT_OK ? status
                           : raft_fail (detail, RAFT_ECLOSED, "%s",
                                        raft_error_text (RAFT_ECLOSED));
}

const char *real_server_address (const struct real_server *server) {
  return server->address;
}

struct real_mailbox *real_server_mailbox (struct real_server *server) {
  return &server->mailbox;
}

/* ---- requests ----------------------------------------------------------- */

static int encode (struct raft_buffer *out, uint32_t id, const char *method,
                   const uint8_t *data, size_t size) {
  struct wire_view params = { data, size };
  raft_buffer_init (out, &raft_memory_plain);
  return wire_rpc_request (out, id, method, params);
}

int real_server_request (struct real_server *server, const char *method,
                         const uint8_t *params, size_t size) {
  struct raft_buffer request;
  uint32_t call = server->calls + 1 == 0 ? 1 : server->calls + 1;
  int status = encode (&request, call, method, params, size);
  if (status != RAFT_OK) {
    raft_buffer_free (&request);
    return status;
  }
  server->calls = call;
  (void)real_mailbox_call (&server->mailbox, call);
  uv_mutex_lock (&server->mailbox.mutex);
  raft_buffer_free (&server->request);
  server->request = request;
  if (!server->is_wake_closed) {
    (void)uv_async_send (&server->wake);
  }
  uv_mutex_unlock (&server->mailbox.mutex);
  return RAFT_OK;
}

/* ---- stopping ----------------------------------------------------------- */

void real_server_stop (struct real_server *server) {
  uv_mutex_lock (&server->mailbox.mutex);
  server->stop_requested = true;
  if (!server->is_wake_closed) {
    (void)uv_async_send (&server->wake);
  }
  uv_mutex_unlock (&server->mailbox.mutex);
}

void real_server_free (struct real_server *server) {
  real_server_stop (server);
  (void)uv_thread_join (&server->thread);
  raft_buffer_free (&server->request);
  if (!server->is_abandoned) {
    real_mailbox_free (&server->mailbox);
    unmake (server);
  }
}
