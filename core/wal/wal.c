/* SPDX-License-Identifier: MIT
**
** wal.c - opens and closes the log and handles its errors. */

#include "wal/wal.h"

#include <string.h>

#include "base/panic.h"
#include "wal/internal.h"

raft_time wal_now (const struct wal *wal) {
  return wal->options.clock->now (wal->options.clock);
}

void wal_trace (const struct wal *wal, enum raft_trace_kind kind,
                const uint64_t *fields, size_t count) {
  struct raft_tracer *tracer = wal->options.tracer;
  struct raft_trace trace;
  if (tracer == NULL || (tracer->levels & raft_trace_level_of (kind)) == 0) {
    return;
  }
  raft_zero (&trace, sizeof trace);
  trace.time = wal_now (wal);
  trace.member = wal->options.member;
  trace.term = wal->contents.term;
  trace.kind = kind;
  memcpy (trace.fields, fields, count * sizeof *fields);
  tracer->emit (tracer, &trace);
}

void wal_format_error (const struct wal *wal, int status, const char *text,
                       struct raft_detail *detail) {
  const char *place = wal->options.place;
  size_t size = place == NULL ? 0 : strlen (place);
  bool is_long = size > WAL_PLACE_SHOWN;
  struct raft_detail said;
  if (is_long) {
    place += size - WAL_PLACE_SHOWN;
    while (((unsigned char)*place & 0xc0) == 0x80) {
      place++; /* skip the rest of a UTF-8 character */
    }
  }
  /* Copy 'text' first, because it may point into 'detail'. */
  (void)raft_fail (&said, status, "%s", text);
  (void)raft_fail (detail, status, "%s%s%s%s", is_long ? "..." : "",
                   size == 0 ? "" : place,
                   size == 0 ? "" : ": ", said.text);
}

void wal_fail (struct wal *wal, int status, const char *what,
               const char *name, uint64_t offset) {
  uint64_t fields[2] = { (uint64_t)(int64_t)status, offset };
  bool is_closing = wal->is_closing;
  if (wal->state == WAL_OPEN || wal->state == WAL_CLOSING) {
    wal->state = WAL_FAILED;
    wal_trace (wal, RAFT_TRACE_DISK, fields, 2);
    (void)raft_fail (&wal->detail, status, "%s: %s at offset %llu failed: %s",
                     name, what, (unsigned long long)offset,
                     raft_error_text (status));
    wal_format_error (wal, status, wal->detail.text, &wal->detail);
    wal->options.failed (wal->options.owner, status, &wal->detail);
  }
  /* Unless the log was already closing, the callback 'failed' may have freed
  ** it, so 'wal' must not be used. */
  if (is_closing) {
    wal_maybe_close (wal);
  }
}

/* ---- opening ----------------------------------------------------------- */

int wal_open (struct wal **result, const struct wal_options *options) {
  struct wal *wal = raft_allocate_zeroed (options->memory, sizeof *wal);
  if (wal == NULL) {
    return RAFT_ENOMEM;
  }
  wal->options = *options;
  wal->memory = options->memory;
  wal->fs = options->fs;
  wal->state = WAL_OPENING;
  wal_contents_init (&wal->contents, options->memory);
  wal_segment_create_init (&wal->create, options->fs);
  wal_reader_init (wal);
  wal->mark = wal_batch_new (options->memory);
  if (wal->mark == NULL
      || wal_batch_reserve (wal->mark, 0, WAL_MARK_NOTES) != RAFT_OK
      || wal_recovery_start (wal) != RAFT_OK) {
    wal_free (wal);
    return RAFT_ENOMEM;
  }
  *result = wal;
  return RAFT_OK;
}

void wal_free (struct wal *wal) {
  if (wal == NULL) {
    return;
  }
  wal_recovery_free (wal);
  wal_reader_free (wal);
  wal_writer_free (wal);
  wal_remover_free (wal);
  wal_contents_free (&wal->contents);
  raft_release (wal->memory, wal, sizeof *wal);
}

/* ---- closing ----------------------------------------------------------- */

static bool is_busy (const struct wal *wal) {
  return wal->recovery != NULL || wal->writing != NULL || wal->is_making
         || wal->is_removing || wal->reader.is_busy || wal->is_closing_file;
}

static struct wal_segment *next_to_close (struct wal *wal) {
  if (wal->current.number != 0) {
    return &wal->current;
  }
  if (wal->spare.number != 0) {
    return &wal->spare;
  }
  return wal->reader.opened.number != 0 ? &wal->reader.opened : NULL;
}

void wal_maybe_close (struct wal *wal) {
  struct wal_segment *segment;
  if (!wal->is_closing || is_busy (wal)
      || (wal->state == WAL_CLOSING && wal_writer_has_work (wal))) {
    return;
  }
  if (!wal->is_ending) {
    wal->is_ending = true;
    wal_reader_stop (wal);
  }
  wal->state = WAL_CLOSED;
  segment = next_to_close (wal);
  if (segment != NULL) {
    wal_close_segment (wal, segment);
  } else {
    wal->is_closing = false;
    wal->closed (wal->options.owner);
  }
}

void wal_close (struct wal *wal, void (*done) (void *owner)) {
  raft_assert (!wal->is_closing && wal->state != WAL_CLOSED);
  wal->closed = done;
  wal->is_closing = true;
  if (wal->state == WAL_OPEN) {
    wal->state = WAL_CLOSING;
  }
  wal_writer_continue (wal);
}

/* ---- inspection --------------------------------------------------------- */

bool wal_is_full (const struct wal *wal) {
  return wal->is_full;
}

bool wal_lacks_space (const struct wal *wal) {
  return wal->is_full && (wal->is_delayed || !wal->lacks_descriptor);
}

struct wal_syncs wal_get_syncs (const struct wal *wal) {
  bool is_syncing = wal->writing != NULL && !wal->is_delayed;
  return (struct wal_syncs){ .count = wal->status.syncs,
                             .total_us = wal->status.took.total,
                             .started = is_syncing ? wal->sync_started : 0 };
}

void wal_get_status (const struct wal *wal, struct wal_status *status) {
  raft_copy_bytes (status, &wal->status, sizeof *status);
  status->sync_started = wal_get_syncs (wal).started;
}
