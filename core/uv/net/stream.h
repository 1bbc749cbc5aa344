/* SPDX-License-Identifier: MIT
**
** stream.h - sends and receives MessagePack objects over a TCP connection.
**
** All received bytes pass through wire/scan.h, which limits the size of
** objects. The stream queues data to send until real_stream_flush is called, so
** that one write per loop iteration is enough. At most one write is in progress
** at a time. With TLS, data is encrypted during the flush, and stays queued
** until the handshake is complete.
**
** A corrupt length field could make a small message appear as a very large one,
** which would absorb all following messages for minutes. The stream therefore
** watches the reads from the socket while an object is incomplete. If many of
** them begin with the header of a new message, and data arrives slowly, the
** stream closes the connection.
**
** The "owner" of a stream is the code that creates it and sets its
** callbacks. */

#ifndef RAFT_UV_NET_STREAM_H
#define RAFT_UV_NET_STREAM_H

#include <uv.h>

#include "base/buffer.h"
#include "base/slice.h"
#include "uv/tls/session.h"
#include "wire/scan.h"

#define REAL_CHUNK_BYTES ((size_t)64 * 1024) /* size of one read */

/* A list of slices. */
struct real_slices {
  struct raft_slice *items;
  size_t count;
  size_t capacity;
  size_t bytes;
};

struct real_stream {
  union {
    uv_tcp_t tcp;            /* tcp.data points to the stream */
    uv_pipe_t pipe;          /* for the admin socket */
  };
  uint8_t *chunk;   /* REAL_CHUNK_BYTES, shared by all streams of a loop */
  uint64_t *writes; /* incremented for each write; may be NULL */
  /* Points to a flag that is set when an assertion has failed in the member or
  ** client that uses this stream. The memory of that member or client (its
  ** arena) is then freed as a whole, so the stream must not release queued
  ** slices from the arena. May be NULL. */
  const bool *is_broken;
  struct tls_session *tls; /* owned by the stream; NULL: plain text */
  uint64_t received;       /* total number of bytes from the socket */
  /* the incomplete object received so far; allocated from raft_memory_plain */
  struct raft_buffer in;
  struct wire_scan scan;
  /* Of an object that outgrows 'kept_most' (0: none does), 'on_object' gets
  ** only the beginning and the end. 'dropped' bytes are missing in between. */
  uint64_t kept_most;
  size_t dropped;
  /* For detecting a corrupt length field: the bytes with which every message
  ** on this connection begins. NULL turns the detection off. */
  const char *opening;
  /* Number of reads that started with the prefix 'opening' although the
  ** previous message was incomplete. A high count suggests a corrupt length
  ** field. */
  unsigned openings;
  /* when the count in 'openings' began, in uv_now time */
  uint64_t since;
  size_t bytes;              /* bytes received after the time 'since' */
  uint64_t accepted;         /* total bytes ever queued for sending */
  struct real_slices queued;
  struct real_slices flying; /* slices of the pending write */
  uv_write_t write;
  bool is_writing;
  bool is_connected;
  bool is_closing;
  bool is_finishing;         /* close after all data is sent */
  /* Unless this is set, the kernel closes the connection once the peer has
  ** accepted none of our data for 5 s. If set, it is up to the owner to close a
  ** connection whose peer does not read. */
  bool may_stop_reading;
  bool is_lent; /* other code writes to the socket, so 'accepted' is too low */
  /* For real_stream_is_stuck, which detects a peer that has stopped reading.
  ** 'taken_at' is when the peer was last seen to make progress or to have
  ** nothing waiting. 'taken' is how many bytes its host had acknowledged by
  ** then. */
  uint64_t taken;
  raft_time taken_at;
  void *owner;
  /* Lets the owner decide when to read. While this callback is set, the stream
  ** reads nothing by itself, and calls the callback in each loop iteration in
  ** which the socket is readable. */
  void (*on_readable) (struct real_stream *stream);
  /* Called when the TLS handshake is complete. May be NULL. */
  void (*on_secured) (struct real_stream *stream);
  /* For data other than MessagePack, such as HTTP. While this callback is set,
  ** it gets all received bytes, decrypted but not parsed, and 'on_object' is
  ** not called. */
  void (*on_bytes) (struct real_stream *stream, const uint8_t *data,
                    size_t size);
  /* Called for each complete object. 'data' is valid during the call. */
  void (*on_object) (struct real_stream *stream, const uint8_t *data,
                     size_t size);
  /* Called before ('begins' is true) and after the series of 'on_object' calls
  ** that one read causes. May be NULL. */
  void (*on_batch) (struct real_stream *stream, bool begins);
  /* Called when the socket is full, before the unsent bytes are passed to
  ** uv_write. Of the stream's writes, only uv_write can raise SIGPIPE, so the
  ** owner can guard against that signal here. 'is_writing' is set until
  ** uv_write has finished. May be NULL. */
  void (*on_congested) (struct real_stream *stream);
  /* Called when bytes of an incomplete object were received. May be NULL. */
  void (*on_progress) (struct real_stream *stream);
  /* Called when the peer has sent close_notify, which in TLS 1.3 closes only
  ** its direction. The stream then reads no more. NULL: the connection ends. */
  void (*on_half_closed) (struct real_stream *stream);
  /* Called once when the connection ends: UV_EOF, another libuv error, or
  ** UV_EPROTO if the received data is invalid. The owner must then close the
  ** stream. */
  void (*on_end) (struct real_stream *stream, int status);
  void (*closed) (struct real_stream *stream); /* the stream may be freed now */
};

/* Initialises a TCP stream. The caller has set 'chunk', 'writes', 'is_broken',
** 'owner' and the callbacks, and all other fields to 0. Returns 0 or a libuv
** error. */
int real_stream_init (struct real_stream *stream, uv_loop_t *loop);

/* Like real_stream_init, for a Unix domain socket. */
int real_stream_init_pipe (struct real_stream *stream, uv_loop_t *loop);

/* Sets the size limits for the objects that are received from now on. */
void real_stream_set_limits (struct real_stream *stream,
                             const struct wire_scan_limits *limits);

/* Call when the connection is established: configures the socket and starts
** reading. Returns 0 or a libuv error. */
int real_stream_start (struct real_stream *stream);

/* Begins a TLS handshake with 'member' (0: any member) on an outgoing
** connection. Call this after real_stream_start. The next flush sends the first
** handshake message. 'dir' holds the certificates; NULL means no TLS. Calls
** 'on_secured' when the handshake is complete, or at once without TLS. Returns
** 0 or UV_ENOMEM. 'host' is as for tls_session_connect. */
int real_stream_secure (struct real_stream *stream, struct tls_directory *dir,
                        raft_id member, const char *host,
                        void (*on_secured) (struct real_stream *stream));

/* Stops or resumes reading. Returns 0 or a libuv error. */
int real_stream_pause (struct real_stream *stream, bool yes);

/* These functions are for use in 'on_readable', or outside the loop.
** real_stream_peek gets the next byte without consuming it, and returns false
** if no byte is available. real_stream_read reads one chunk. Both may call
** 'on_end'. */
bool real_stream_peek (struct real_stream *stream, uint8_t *byte);
void real_stream_read (struct real_stream *stream);

/* Passes 'data' to the stream's current callbacks, as if it had just been
** received and decrypted. A member uses this after it has looked at the first
** bytes of a connection to choose between HTTP and MessagePack-RPC: the member
** sets the callbacks of the chosen protocol, and then delivers those bytes to
** the new callbacks. */
void real_stream_deliver (struct real_stream *stream, const uint8_t *data,
                          size_t size);

/* Returns the socket, or -1. */
int real_stream_descriptor (const struct real_stream *stream);
/* For use in 'on_end': returns why TLS failed on this connection (see
** tls_session_problem), or NULL if the stream does not use TLS. */
const char *real_stream_problem (const struct real_stream *stream);

/* Queues 'bytes' for sending, and takes over the caller's reference to them,
** even after an error.
** Errors: RAFT_ENOMEM, RAFT_ECLOSED. */
int real_stream_send (struct real_stream *stream, struct raft_slice bytes);
/* Queues a copy of 'data'. Errors: RAFT_ENOMEM, RAFT_ECLOSED. */
int real_stream_send_bytes (struct real_stream *stream, const void *data,
                            size_t size);
/* Writes the queued data, unless a write is pending. */
void real_stream_flush (struct real_stream *stream);

/* Returns the number of bytes queued for sending that the kernel has not
** accepted yet. */
size_t real_stream_unsent (const struct real_stream *stream);

/* Sets *waiting to the number of bytes that the peer's host has not
** acknowledged yet. Returns how many bytes that host has acknowledged since the
** connection began. */
uint64_t real_stream_acknowledged (const struct real_stream *stream,
                                   uint64_t *waiting);

/* Returns whether outgoing data has been waiting for 'limit_us' without the
** peer accepting any of it. Only this function checks for progress, so call it
** regularly. It may notice a stuck peer a third of the limit late. */
bool real_stream_is_stuck (struct real_stream *stream, raft_time now,
                           raft_time limit_us);

/* Calls 'on_end', unless the stream is being closed. */
void real_stream_end (struct real_stream *stream, int status);

/* real_stream_finish closes the stream after all data is sent, and
** real_stream_close closes it immediately. Both stop reading from the socket,
** and 'closed' is called once the socket is closed. */
void real_stream_finish (struct real_stream *stream);
void real_stream_close (struct real_stream *stream);

#endif
