/* SPDX-License-Identifier: MIT
**
** receive.c - reads a stream's socket, decrypts TLS, and splits the bytes into
** MessagePack objects. */

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "uv/net/stream.h"

/* If a message's length field is corrupt, later messages may be read as part of
** that message. Corruption is suspected once this many socket reads within one
** message have started with a message header (see has_damaged_length). */
#define OPENINGS_MAX 16u
/* A message that arrives at this rate (in bytes per millisecond) or faster is
** never suspected of a corrupt length field. Even if the length were corrupt,
** the announced number of bytes would soon arrive at this rate, so the
** connection would not stall for long. */
#define BRISK_RATE 256u
#define HEAD_BYTES 64u /* enough for the id and the method of a request */

/* ---- delivering complete MessagePack objects ---------------------------- */

/* Passes each complete MessagePack object at the start of 'data' to the owner.
** An earlier call has already fed the first 'seen' bytes to stream->scan, which
** finds the ends of objects. Returns the total size of the objects passed
** on. */
static size_t deliver_objects (struct real_stream *stream, const uint8_t *data,
                               size_t size, size_t seen) {
  /* 'on_batch' must be called both before and after the loop, or not at all. It
  ** is tested only once, because 'on_object' may set it during the loop. */
  bool is_batch = stream->on_batch != NULL;
  size_t start = 0;
  if (is_batch) {
    stream->on_batch (stream, true);
  }
  while (seen < size && !stream->is_closing) {
    uint64_t object = 0;
    if (wire_scan_feed (&stream->scan, data + seen, size - seen, &object)
        != RAFT_OK) {
      real_stream_end (stream, UV_EPROTO);
      start = size;
      break;
    }
    if (object == 0) {
      break;
    }
    stream->openings = 0;
    object -= stream->dropped;
    stream->on_object (stream, data + start, (size_t)object);
    stream->dropped = 0;
    start += (size_t)object;
    seen = start;
  }
  if (is_batch) {
    stream->on_batch (stream, false);
  }
  return start;
}

/* Returns whether the length field of the partly received message is probably
** corrupt, so that later messages are being read as its contents. The signs are
** that many reads start with a message header and that data arrives slowly. A
** large command may also contain bytes that look like a header, but such a
** command would arrive quickly. */
static bool has_damaged_length (struct real_stream *stream, const uint8_t *data,
                                size_t size) {
  uint64_t now = uv_now (stream->tcp.loop);
  size_t length = stream->opening != NULL ? strlen (stream->opening) : 0;
  if (stream->openings == 0) {
    stream->since = now;
    stream->bytes = 0;
  }
  stream->bytes += size;
  if (length == 0 || size < length
      || memcmp (data, stream->opening, length) != 0
      || ++stream->openings < OPENINGS_MAX) {
    return false;
  }
  stream->openings = 0;
  return stream->bytes < (now - stream->since) * BRISK_RATE;
}

static void take_bytes (struct real_stream *stream, const uint8_t *data,
                        size_t size) {
  struct raft_buffer *in = &stream->in;
  size_t seen = in->size;
  size_t used;
  if (seen > 0) {
    if (raft_buffer_append (in, data, size) != RAFT_OK) {
      real_stream_end (stream, UV_ENOMEM);
      return;
    }
    used = deliver_objects (stream, in->data, in->size, seen);
    if (used == 0 && has_damaged_length (stream, data, size)) {
      real_stream_end (stream, UV_EPROTO);
    } else if (used == 0 && stream->kept_most > 0
               && in->size + stream->dropped > stream->kept_most) {
      stream->dropped += in->size - HEAD_BYTES;
      in->size = HEAD_BYTES;
    } else if (used == in->size) {
      raft_buffer_free (in);
    } else {
      raft_buffer_consume (in, used);
    }
    return;
  }
  used = deliver_objects (stream, data, size, 0);
  if (used < size && !stream->is_closing
      && raft_buffer_append (in, data + used, size - used) != RAFT_OK) {
    real_stream_end (stream, UV_ENOMEM);
  }
}

void real_stream_deliver (struct real_stream *stream, const uint8_t *data,
                          size_t size) {
  if (size == 0 || stream->is_closing) {
    return;
  }
  if (stream->on_bytes != NULL) {
    stream->on_bytes (stream, data, size);
  } else {
    take_bytes (stream, data, size);
  }
}

/* ---- TLS ---------------------------------------------------------------- */

/* Decrypts and delivers the 'size' bytes just read into stream->chunk. The TLS
** session copies them, so stream->chunk can be reused for the decrypted
** bytes. */
static void decrypt (struct real_stream *stream, size_t size) {
  struct tls_session *tls = stream->tls;
  bool was_open = tls_session_state (tls) == TLS_STATE_OPEN;
  enum tls_state state;
  tls_session_receive (tls, stream->chunk, size);
  if (!was_open && tls_session_state (tls) == TLS_STATE_OPEN
      && stream->on_secured != NULL) {
    stream->on_secured (stream);
  }
  do {
    size = tls_session_read (tls, stream->chunk, REAL_CHUNK_BYTES);
    real_stream_deliver (stream, stream->chunk, size);
  } while (size == REAL_CHUNK_BYTES);
  state = tls_session_state (tls);
  if (state == TLS_STATE_ENDED && stream->on_half_closed != NULL) {
    if (real_stream_pause (stream, true) == 0) {
      stream->on_half_closed (stream);
    }
    real_stream_flush (stream); /* the handshake may have just ended */
    return;
  }
  if (state == TLS_STATE_ENDED) {
    stream->is_finishing = true; /* the flush below sends close_notify */
  }
  if (!was_open || state != TLS_STATE_OPEN) {
    real_stream_flush (stream); /* sends handshake data or a TLS alert */
  }
  if (state > TLS_STATE_OPEN) {
    real_stream_end (stream, state == TLS_STATE_ENDED ? UV_EOF : UV_EPROTO);
  }
}

const char *real_stream_problem (const struct real_stream *stream) {
  return stream->tls != NULL ? tls_session_problem (stream->tls) : NULL;
}

/* ---- reading from the socket -------------------------------------------- */

static void take_chunk (struct real_stream *stream, size_t size) {
  stream->received += size;
  if (stream->tls != NULL) {
    decrypt (stream, size);
  } else {
    real_stream_deliver (stream, stream->chunk, size);
  }
  /* Reports progress if part of an object has arrived. With TLS every read
  ** counts as progress, because the bytes of an incomplete TLS record stay
  ** inside OpenSSL and do not show in stream->in. */
  if ((stream->in.size > 0 || stream->tls != NULL)
      && stream->on_progress != NULL && !stream->is_closing) {
    stream->on_progress (stream);
  }
}

/* Gives libuv the buffer to read into. If the owner wants to read the socket
** itself ('on_readable'), the buffer is empty. libuv then reads nothing and
** reports UV_ENOBUFS to on_read. */
static void on_chunk (uv_handle_t *handle, size_t suggested, uv_buf_t *out) {
  struct real_stream *stream = handle->data;
  size_t size = stream->on_readable != NULL ? 0 : REAL_CHUNK_BYTES;
  (void)suggested;
  *out = uv_buf_init ((char *)stream->chunk, (unsigned)size);
}

static void on_read (uv_stream_t *handle, ssize_t count,
                     const uv_buf_t *bytes) {
  struct real_stream *stream = handle->data;
  (void)bytes;
  if (count > 0) {
    take_chunk (stream, (size_t)count);
  } else if (count == UV_ENOBUFS && stream->on_readable != NULL) {
    stream->on_readable (stream);
  } else if (count < 0) {
    real_stream_end (stream, (int)count);
  }
}

static size_t receive (struct real_stream *stream, uint8_t *data, size_t size,
                       int flags) {
  ssize_t count = recv (real_stream_descriptor (stream), data, size, flags);
  if (count == 0) {
    real_stream_end (stream, UV_EOF);
  } else if (count < 0 && errno != EAGAIN && errno != EINTR) {
    real_stream_end (stream, uv_translate_sys_error (errno));
  }
  return count > 0 ? (size_t)count : 0;
}

bool real_stream_peek (struct real_stream *stream, uint8_t *byte) {
  return receive (stream, byte, 1, MSG_PEEK) == 1;
}

void real_stream_read (struct real_stream *stream) {
  size_t size = receive (stream, stream->chunk, REAL_CHUNK_BYTES, 0);
  if (size > 0) {
    take_chunk (stream, size);
  }
}

int real_stream_pause (struct real_stream *stream, bool yes) {
  uv_stream_t *tcp = (uv_stream_t *)&stream->tcp;
  if (stream->is_closing || stream->is_finishing) {
    return UV_EINVAL;
  }
  if (yes || (stream->tls != NULL
              && tls_session_state (stream->tls) == TLS_STATE_ENDED)) {
    return uv_read_stop (tcp);
  }
  return uv_read_start (tcp, on_chunk, on_read);
}
