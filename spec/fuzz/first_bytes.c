/* SPDX-License-Identifier: MIT
**
** first_bytes.c - libFuzzer target: input from unauthenticated connections.
**
** The input's first byte chooses a test mode, and its second byte a chunk size.
** Depending on the mode, the rest is parsed as the name in a certificate, or is
** sent in chunks to a stream (a connection of core/uv), which detects the
** protocol from the first byte. The stream must decode the same objects with
** and without TLS, and the input must never give the sender an authenticated
** identity.
**
** The input is also sent to a real member in this process that requires TLS.
** That member must keep running, reveal no data to the sender, and leave its
** state machine untouched. */

#include <ftw.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/panic.h"
#include "uv/disk/directory.h"
#include "uv/incoming/first_byte.h"
#include "uv/net/stream.h"
#include "uv/server.h"
#include "uv/tls/authority.h"

int LLVMFuzzerTestOneInput (const uint8_t *data, size_t size);

static char dir[] = "/tmp/luaraft-fuzz.XXXXXX";
static struct real_server *member;
static struct sockaddr_in member_address;
static struct tls_directory *folder;
static uv_loop_t loop;
static uint8_t chunk[REAL_CHUNK_BYTES];

/* ---- certificates ------------------------------------------------------- */

static const char *text_of (struct raft_buffer *buffer, int status) {
  raft_assert (status == RAFT_OK && raft_buffer_append (buffer, "", 1) == 0);
  return (const char *)buffer->data;
}

static void make_folder (void) {
  static struct raft_buffer made[3];
  const char *names[] = { "tls.key", "ca.crt", "tls.crt" };
  struct tls_order order = {
    .client = { .access = RAFT_ACCESS_MEMBER, .name = "1", .member = 1 },
    .seconds = 1000000,
  };
  struct tls_authority ca = { 0 };
  struct tls_receipt receipt;
  struct raft_detail why;
  char path[64];
  for (int i = 0; i < 3; i++) {
    raft_buffer_init (&made[i], &raft_memory_plain);
  }
  ca.key = order.key = text_of (&made[0], tls_make_key (&made[0], &why));
  ca.certificates = text_of (
    &made[1], tls_make_authority ("fuzz", &order, &made[1], &receipt, &why));
  (void)text_of (&made[2],
                 tls_authority_issue (&ca, &order, &made[2], &receipt, &why));
  raft_assert (mkdtemp (dir) != NULL);
  for (int i = 0; i < 3; i++) {
    FILE *file;
    (void)snprintf (path, sizeof path, "%s/%s", dir, names[i]);
    file = fopen (path, "w");
    raft_assert (file != NULL && fputs ((char *)made[i].data, file) >= 0);
    (void)fclose (file);
  }
  raft_assert (tls_directory_open (&folder, dir, "fuzz", 1, false, &why)
               == RAFT_OK);
}

static void parse_name (const uint8_t *data, size_t size) {
  size_t prefix = strlen (TLS_URI_PREFIX);
  char *given = malloc (prefix + size);
  struct tls_identity first, second;
  char uri[TLS_URI_MAX];
  memcpy (given, TLS_URI_PREFIX, prefix);
  memcpy (given + prefix, data, size);
  if (tls_identity_parse (given, prefix + size, &first)) {
    tls_identity_format (&first, uri);
    raft_assert (tls_identity_parse (uri, strlen (uri), &second));
    raft_assert (memcmp (&first, &second, sizeof first) == 0);
  }
  free (given);
}

/* ---- streams ------------------------------------------------------------ */

static void on_data (struct real_stream *stream, const uint8_t *data,
                     size_t size) {
  uint64_t *hash = stream->owner;
  for (size_t i = 0; i < size; i++) {
    *hash = *hash * 31 + data[i] + 1;
  }
}

static void on_plain (struct real_stream *stream, const uint8_t *data,
                      size_t size) {
  bool is_http = real_protocol_of (data[0]) == REAL_PROTOCOL_HTTP;
  stream->on_bytes = is_http ? on_data : NULL;
  real_stream_deliver (stream, data, size);
}

static void on_first (struct real_stream *stream) {
  uint8_t first;
  if (real_stream_peek (stream, &first)) {
    if (real_protocol_of (first) == REAL_PROTOCOL_TLS) {
      stream->tls = tls_session_accept (folder);
    }
    stream->on_readable = NULL;
    real_stream_read (stream);
  }
}

static void on_end (struct real_stream *stream, int status) {
  (void)status;
  real_stream_close (stream);
}

static void ignore (struct real_stream *stream) {
  (void)stream;
}

static void forbid (struct real_stream *stream) {
  raft_assert (tls_session_peer (stream->tls) == NULL);
}

/* Sends the data between two streams in chunks of 'step' bytes. Returns a hash
** of the bytes that the receiving stream passed to its callbacks. */
static uint64_t transmit (const uint8_t *data, size_t size, size_t step,
                          bool has_tls) {
  const struct wire_scan_limits limits = { 2048, 256, 8 };
  struct real_stream ends[2];
  uint64_t hashes[2] = { 0, 0 };
  int pair[2];
  raft_assert (socketpair (AF_UNIX, SOCK_STREAM, 0, pair) == 0);
  for (int i = 0; i < 2; i++) {
    ends[i] = (struct real_stream){ .chunk = chunk, .owner = &hashes[i],
      .on_bytes = i == 0 ? on_data : on_plain, .on_object = on_data,
      .on_end = on_end, .closed = ignore };
    raft_assert (real_stream_init_pipe (&ends[i], &loop) == 0
                 && uv_pipe_open (&ends[i].pipe, pair[i]) == 0
                 && real_stream_start (&ends[i]) == 0);
    real_stream_set_limits (&ends[i], &limits);
  }
  ends[1].on_readable = on_first;
  ends[1].on_secured = has_tls ? NULL : forbid;
  (void)real_stream_secure (&ends[0], has_tls ? folder : NULL, 1, NULL, ignore);
  real_stream_flush (&ends[0]);
  while (has_tls && tls_session_state (ends[0].tls) != TLS_STATE_OPEN) {
    (void)uv_run (&loop, UV_RUN_ONCE);
  }
  for (size_t at = 0; at < size; at += step) {
    (void)real_stream_send_bytes (&ends[0], data + at,
                                  size - at < step ? size - at : step);
    real_stream_flush (&ends[0]);
    (void)uv_run (&loop, UV_RUN_NOWAIT);
  }
  real_stream_finish (&ends[0]);
  (void)uv_run (&loop, UV_RUN_DEFAULT);
  return hashes[1];
}

/* ---- a real member ------------------------------------------------------ */

static void perform (struct machine *machine, struct machine_request *request) {
  (void)machine;
  if (request->operation == MACHINE_QUERY || request->entry_count > 0) {
    /* No input may reach the state machine. Use abort, because the member would
    ** catch a failed raft_assert and hide it from the fuzzer. */
    abort ();
  }
  request->status = RAFT_OK;
}

static void keep (struct machine *machine) {
  (void)machine;
}

static int remove_one (const char *path, const struct stat *facts, int kind,
                       struct FTW *place) {
  (void)facts;
  (void)kind;
  (void)place;
  return remove (path);
}

static void stop_member (void) {
  real_server_free (member);
  (void)nftw (dir, remove_one, 4, FTW_DEPTH | FTW_PHYS);
}

static void start_member (void) {
  static struct machine machine = { .perform = perform, .free = keep };
  struct wire_configuration alone = { .name = "fuzz", .member_count = 1,
    .members = { { 1, WIRE_VOTER, RAFT_PRIORITY_DEFAULT, "" } } };
  char path[64], host[20];
  struct real_server_options options
    = { .dir = path, .tls = dir, .machine = &machine };
  struct raft_detail why = { "" };
  /* The pid gives each fuzzer process its own loopback address. */
  int pid = getpid ();
  (void)snprintf (host, sizeof host, "127.1.%d.%d", pid >> 8 & 255, pid & 255);
  (void)snprintf (alone.members[0].address, WIRE_ADDRESS_MAX, "%s:7101", host);
  (void)snprintf (path, sizeof path, "%s/1", dir);
  raft_limits_default (&options.limits);
  options.limits.segment_bytes = 65536;
  options.limits.greeting_bytes = 3000; /* the longest inputs exceed it */
  options.limits.address_failures = UINT32_MAX;
  if (real_directory_create (path, 1, &alone, &options.limits, &why) != RAFT_OK
      || real_server_start (&member, &options, &why) != RAFT_OK
      || real_server_await (member, &why) != RAFT_OK) {
    (void)fprintf (stderr, "the member does not start: %s\n", why.text);
    abort ();
  }
  raft_assert (uv_ip4_addr (host, 7101, &member_address) == 0
               && atexit (stop_member) == 0);
}

static void send_handshake (int fd, struct tls_session *tls) {
  while (tls_session_state (tls) != TLS_STATE_OPEN) {
    struct raft_slice out;
    ssize_t count;
    raft_assert (tls_session_output (tls, &out) == RAFT_OK);
    (void)send (fd, out.data, out.size, 0);
    raft_slice_release (&out);
    count = TEMP_FAILURE_RETRY (recv (fd, chunk, sizeof chunk, 0));
    raft_assert (count > 0);
    tls_session_receive (tls, chunk, (size_t)count);
  }
}

/* Sends the bytes to the real member in chunks of 'step' bytes. With TLS, the
** sender uses the member's own certificate, which does not permit a client to
** send commands or queries. */
static void send_to_member (struct raft_slice bytes, size_t step,
                            bool has_tls) {
  int fd = socket (AF_INET, SOCK_STREAM, 0), yes = 1, status;
  struct raft_detail why;
  ssize_t count;
  (void)setsockopt (fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
  raft_assert (TEMP_FAILURE_RETRY (connect (
    fd, (struct sockaddr *)&member_address, sizeof member_address)) == 0);
  if (has_tls) {
    struct tls_session *tls = tls_session_connect (folder, 1, NULL);
    send_handshake (fd, tls);
    raft_assert (tls_session_write (tls, &bytes, 1)
                 && tls_session_output (tls, &bytes) == RAFT_OK);
    tls_session_free (tls);
  }
  for (size_t at = 0; at < bytes.size; at += step) {
    (void)send (fd, bytes.data + at,
                bytes.size - at < step ? bytes.size - at : step, 0);
  }
  raft_slice_release (&bytes);
  (void)shutdown (fd, SHUT_WR);
  while ((count = recv (fd, chunk, sizeof chunk, 0)) > 0) {
    raft_assert (memmem (chunk, (size_t)count, "\254cluster_name\244fuzz", 18)
                 == NULL);
  }
  (void)close (fd);
  raft_assert (real_mailbox_phase (real_server_mailbox (member), &status, &why)
               == REAL_OPEN);
}

int LLVMFuzzerTestOneInput (const uint8_t *data, size_t size) {
  if (folder == NULL) {
    (void)signal (SIGPIPE, SIG_IGN);
    raft_assert (uv_loop_init (&loop) == 0);
    make_folder ();
    start_member ();
  }
  if (size >= 3 && data[0] % 2 == 0) {
    parse_name (data + 2, size - 2);
  } else if (size >= 3) {
    uint64_t plain = transmit (data + 2, size - 2, 1u + data[1], false);
    if (data[0] == 1 && real_protocol_of (data[2]) != REAL_PROTOCOL_TLS) {
      raft_assert (plain == transmit (data + 2, size - 2, 1u + data[1], true));
    }
    /* HTTP has its own fuzz target, http.c. */
    if (real_protocol_of (data[2]) != REAL_PROTOCOL_HTTP) {
      send_to_member (raft_slice_borrowed (data + 2, size - 2), 1u + data[1],
                      data[0] == 3);
    }
  }
  return 0;
}
