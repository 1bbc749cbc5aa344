/* SPDX-License-Identifier: MIT
**
** reader.c - reads old entries and verifies them again.
**
** Read requests (loads) are served one after another. Besides the segment that
** is being written, the most recently read segment stays open. Each batch is
** read and verified as a whole before entries are copied from it. So damage
** that occurred after the log was opened is detected before the entries are
** sent or applied.
**
** One disk request reads several batches, up to port_fs.read_ahead_bytes. When
** the log is read sequentially, the batches for the next load are read ahead
** while the caller processes the previous load. Data that was read ahead cannot
** become stale, because a batch never changes once it is written. */

#include <string.h>

#include "base/list.h"
#include "base/panic.h"
#include "raft/message.h"
#include "wal/internal.h"
#include "wal/walk.h"
#include "wire/entry.h"

/* The arrays 'entries' and 'described' of a struct wal_load share one
** allocation. */
#define LOAD_BYTES_PER_ENTRY \
  (sizeof (struct raft_slice) + sizeof (struct raft_entry))

static void serve (struct wal *wal);
static void maybe_read_ahead (struct wal *wal, uint32_t count);

void wal_reader_init (struct wal *wal) {
  raft_buffer_init (&wal->reader.bytes, &raft_memory_plain);
}

void wal_load_free (struct wal_load *load) {
  if (load->entries == NULL) {
    return;
  }
  for (uint32_t i = 0; i < load->loaded; i++) {
    raft_slice_release (&load->entries[i]);
  }
  raft_release (load->wal->memory, load->entries,
                load->count * LOAD_BYTES_PER_ENTRY);
  load->entries = NULL;
  load->loaded = 0;
}

/* Frees all pending read requests without calling their 'done' callbacks. */
void wal_reader_free (struct wal *wal) {
  struct wal_reader *reader = &wal->reader;
  while (reader->first != NULL) {
    struct wal_load *load = reader->first;
    RAFT_QUEUE_POP (reader->first, reader->last, next);
    wal_load_free (load);
  }
  raft_buffer_free (&reader->bytes);
}

/* ---- finishing a request for entries ------------------------------------ */

static void finish (struct wal *wal, int status) {
  struct wal_reader *reader = &wal->reader;
  struct wal_load *load = reader->first;
  uint32_t count = status == RAFT_OK ? load->loaded : 0;
  raft_assert (status != RAFT_OK || load->loaded > 0);
  raft_assert (load->loaded <= load->count);
  reader->bytes_segment = 0;
  RAFT_QUEUE_POP (reader->first, reader->last, next);
  load->next = NULL;
  load->status = status;
  if (status != RAFT_OK) {
    wal_load_free (load);
  }
  load->done (load);
  serve (wal);
  maybe_read_ahead (wal, count);
  if (!reader->is_busy) {
    raft_buffer_free (&reader->bytes);
  }
}

static void finish_read (struct wal *wal, int status, const char *what) {
  char name[WAL_NAME_BYTES];
  wal_segment_name (wal->reader.reading.segment, name);
  (void)raft_fail (&wal->reader.first->detail, status, "%s: %s at offset "
                   "%llu", name, what,
                   (unsigned long long)wal->reader.reading.offset);
  finish (wal, status);
}

void wal_reader_stop (struct wal *wal) {
  struct wal_reader *reader = &wal->reader;
  raft_assert (!reader->is_busy);
  while (reader->first != NULL) {
    struct wal_load *load = reader->first;
    RAFT_QUEUE_POP (reader->first, reader->last, next);
    load->status = RAFT_ECLOSED;
    wal_load_free (load);
    load->done (load);
  }
}

/* ---- handling a batch --------------------------------------------------- */

/* Stores the entry that 'walk' points to as element 'at' of the read request's
** result. Returns false if the entry is invalid, or if the entry and the log
** record that holds it disagree about the index. */
static bool store_entry (struct wal_load *load, uint32_t at,
                         struct wal_walk *walk) {
  const struct wire_entry *entry = wal_walk_entry (walk);
  if (entry == NULL || entry->index != walk->record.a) {
    return false;
  }
  load->entries[at] = raft_slice_borrowed (walk->body, walk->record.size);
  load->described[at] = (struct raft_entry){
    .term = entry->term,
    .checksum = entry->payload_checksum,
    .time = entry->time,
    .size = (uint32_t)wire_entry_weight (entry),
    .kind = entry->kind,
  };
  return true;
}

/* Finds the entries of the current read request in the batch at 'data', and
** stores slices of them in the request's result. If an index occurs twice in
** the batch, the later entry counts, because a truncation removed the earlier
** one. Returns the number of consecutive entries found from reader->next on, or
** 0 if one of them is invalid. */
static uint32_t find_entries (struct wal *wal,
                              const struct wal_batch_head *head,
                              const uint8_t *data) {
  struct wal_reader *reader = &wal->reader;
  struct wal_load *load = reader->first;
  struct wal_walk walk;
  raft_index end = load->first + load->count;
  uint32_t count = 0;
  end = end < reader->reading_end ? end : reader->reading_end;
  wal_walk_begin (&walk, head, data);
  while (wal_walk_next (&walk)) {
    raft_index index = walk.record.a;
    if (walk.record.kind == WAL_ENTRY && index >= reader->next && index < end
        && index - reader->next <= count) {
      uint32_t at = (uint32_t)(index - reader->next);
      if (!store_entry (load, load->loaded + at, &walk)) {
        return 0;
      }
      count += at == count;
    }
  }
  return count;
}

/* Returns how many of the next 'count' entries fit within the read request's
** byte limit, and sets *bytes to the encoded size of those that fit. Each entry
** counts towards the limit with the size that wire_entry_weight returns;
** reader->bytes_loaded holds the running total. */
static uint32_t count_fitting (struct wal *wal, uint32_t count, size_t *bytes) {
  struct wal_reader *reader = &wal->reader;
  const struct wal_load *load = reader->first;
  uint32_t taken = 0;
  *bytes = 0;
  while (taken < count) {
    struct raft_slice next = load->entries[load->loaded + taken];
    bool is_first = load->loaded + taken == 0;
    reader->bytes_loaded += load->described[load->loaded + taken].size;
    if (!is_first && reader->bytes_loaded > load->max_bytes) {
      break;
    }
    *bytes += next.size;
    taken++;
  }
  return taken;
}

/* Copies the next 'taken' entries of the result, 'bytes' bytes in all, to a new
** block, because the read buffer that they point into will be reused. */
static int copy_entries (struct wal *wal, uint32_t taken, size_t bytes) {
  struct wal_load *load = wal->reader.first;
  struct raft_block *block = raft_block_new (wal->memory, bytes);
  size_t at = 0;
  if (block == NULL) {
    return RAFT_ENOMEM;
  }
  for (uint32_t i = 0; i < taken; i++) {
    struct raft_slice *entry = &load->entries[load->loaded + i];
    size_t size = entry->size;
    memcpy (block->bytes + at, entry->data, size);
    *entry = raft_slice_retain (raft_slice_of (block, at, size));
    at += size;
  }
  raft_block_release (block);
  load->loaded += taken;
  wal->reader.next += taken;
  return RAFT_OK;
}

/* Verifies the buffered batch and adds its entries to the current read request.
** Returns true if the request needs another batch, and false if it has
** completed or failed. */
static bool take_batch (struct wal *wal) {
  struct wal_reader *reader = &wal->reader;
  struct wal_load *load = reader->first;
  struct wal_bytes bytes;
  struct wal_batch_head head;
  const char *wrong;
  uint32_t count;
  uint32_t taken;
  size_t size;
  size_t before = (size_t)(reader->reading.offset - reader->bytes_offset);
  bytes.data = reader->bytes.data + before;
  bytes.size = reader->bytes.size - before;
  bytes.offset = reader->reading.offset;
  bytes.salt = reader->salt;
  if (!wal_batch_head_decode (&bytes, bytes.offset, &head)) {
    finish_read (wal, RAFT_ECORRUPT, "expected a batch");
    return false;
  }
  wrong = wal_batch_check (&bytes, bytes.offset, &head);
  if (wrong != NULL) {
    finish_read (wal, RAFT_ECORRUPT, wrong);
    return false;
  }
  count = find_entries (wal, &head, bytes.data);
  if (count == 0) {
    finish_read (wal, RAFT_ECORRUPT, "unexpected entries");
    return false;
  }
  taken = count_fitting (wal, count, &size);
  if (taken > 0 && copy_entries (wal, taken, size) != RAFT_OK) {
    finish_read (wal, RAFT_ENOMEM, "out of memory for a batch");
    return false;
  }
  if (taken < count || load->loaded == load->count) {
    finish (wal, RAFT_OK);
    return false;
  }
  return true;
}

/* Returns the disk location of the batch with the next entry, and copies it to
** reader->reading. Returns NULL if that entry is not in the log. */
static const struct wal_place *locate_next (struct wal *wal) {
  struct wal_reader *reader = &wal->reader;
  const struct wal_place *place;
  if (reader->next <= wal->contents.base_index
      || reader->next > wal->contents.last_index) {
    return NULL;
  }
  place = wal_contents_find (&wal->contents, reader->next,
                             &reader->reading_end);
  reader->reading = *place;
  return place;
}

/* Returns whether the read buffer already holds the batch reader->reading. */
static bool is_buffered (const struct wal_reader *reader) {
  return reader->reading.segment == reader->bytes_segment
         && reader->reading.offset >= reader->bytes_offset
         && reader->reading.offset + reader->reading.size
              <= reader->bytes_offset + reader->bytes.size;
}

static void take_batches (struct wal *wal) {
  while (take_batch (wal)) {
    if (locate_next (wal) == NULL || !is_buffered (&wal->reader)) {
      serve (wal);
      return;
    }
  }
}

/* ---- disk requests ----------------------------------------------------- */

static void submit (struct wal *wal, enum fs_operation operation,
                    void (*done) (struct fs_request *request)) {
  struct wal_reader *reader = &wal->reader;
  raft_assert (!reader->is_busy);
  reader->request.operation = operation;
  reader->request.done = done;
  reader->request.owner = wal;
  reader->is_busy = true;
  wal->fs->submit (wal->fs, &reader->request);
}

/* Returns whether the last disk operation succeeded. If it did not, fails the
** current read request. */
static bool is_good (struct wal *wal, const char *what) {
  struct wal_reader *reader = &wal->reader;
  reader->is_busy = false;
  if (reader->request.status == RAFT_OK) {
    return true;
  }
  finish_read (wal, reader->request.status, what);
  return false;
}

static void on_read (struct fs_request *request) {
  struct wal *wal = request->owner;
  if (is_good (wal, "cannot be read")) {
    take_batches (wal);
  }
  wal_maybe_close (wal);
}

/* Prepares a disk read that appends to the reader's buffer. */
static void prepare_read (struct wal *wal, int64_t file, uint64_t offset,
                          uint64_t size) {
  struct wal_reader *reader = &wal->reader;
  memset (&reader->request, 0, sizeof reader->request);
  reader->request.file = file;
  reader->request.offset = offset;
  reader->request.size = size;
  reader->request.bytes = &reader->bytes;
}

/* Prepares a read that replaces the contents of the reader's buffer. */
static void read_bytes (struct wal *wal, int64_t file, uint64_t offset,
                        uint64_t size) {
  wal->reader.bytes.size = 0;
  wal->reader.bytes_segment = 0;
  prepare_read (wal, file, offset, size);
}

/* Prepares one read for the batch at 'place' and for following batches whose
** first entry has an index below 'end'. */
static void read_span (struct wal *wal, const struct wal_segment *segment,
                       const struct wal_place *place, raft_index end) {
  read_bytes (wal, segment->file, place->offset,
              wal_contents_span (&wal->contents, place, end,
                                 wal->fs->read_ahead_bytes));
  wal->reader.bytes_segment = place->segment;
  wal->reader.bytes_offset = place->offset;
}

static void on_head (struct fs_request *request) {
  struct wal *wal = request->owner;
  struct wal_reader *reader = &wal->reader;
  char name[WAL_NAME_BYTES];
  struct wal_segment_head head;
  if (is_good (wal, "cannot be read")) {
    int status;
    wal_segment_name (reader->opened.number, name);
    status = wal_segment_head_decode (reader->bytes.data, reader->bytes.size,
                                      name, &head, &reader->first->detail);
    if (status == RAFT_OK) {
      reader->opened.salt = head.salt;
      reader->has_head = true;
      serve (wal);
    } else {
      finish (wal, status);
    }
  }
  wal_maybe_close (wal);
}

static void read_head (struct wal *wal) {
  read_bytes (wal, wal->reader.opened.file, 0, WAL_SECTOR);
  submit (wal, FS_READ, on_head);
}

static void on_opened (struct fs_request *request) {
  struct wal *wal = request->owner;
  struct wal_reader *reader = &wal->reader;
  if (is_good (wal, "cannot be opened")) {
    reader->opened.number = reader->reading.segment;
    reader->opened.file = request->file;
    reader->opened.size = request->size;
    reader->has_head = false;
    read_head (wal);
  }
  wal_maybe_close (wal);
}

static void open_segment (struct wal *wal) {
  struct wal_reader *reader = &wal->reader;
  memset (&reader->request, 0, sizeof reader->request);
  wal_segment_name (reader->reading.segment, reader->name);
  reader->request.name = reader->name;
  submit (wal, FS_OPEN, on_opened);
}

static void on_older_closed (struct fs_request *request) {
  struct wal *wal = request->owner;
  wal->reader.is_busy = false;
  serve (wal);
  wal_maybe_close (wal);
}

/* Reads the batch with the next entry. Opens its segment first if necessary. */
static void read_batch (struct wal *wal, const struct wal_place *place) {
  struct wal_reader *reader = &wal->reader;
  const struct wal_segment *segment = &reader->opened;
  if (place->segment == wal->current.number) {
    segment = &wal->current;
  } else if (segment->number == 0) {
    open_segment (wal);
    return;
  } else if (segment->number != place->segment) {
    memset (&reader->request, 0, sizeof reader->request);
    reader->request.file = reader->opened.file;
    reader->opened.number = 0;
    submit (wal, FS_CLOSE, on_older_closed);
    return;
  } else if (!reader->has_head) {
    read_head (wal); /* an earlier read of the header failed */
    return;
  }
  reader->salt = segment->salt;
  if (is_buffered (reader)) {
    /* The batch is already buffered. A read of zero bytes is submitted anyway,
    ** so that the request's 'done' callback runs later and not from inside
    ** wal_read. */
    prepare_read (wal, segment->file, 0, 0);
  } else {
    read_span (wal, segment, place,
               reader->first->first + reader->first->count);
  }
  submit (wal, FS_READ, on_read);
}

/* ---- reading ahead ----------------------------------------------------- */

/* An error while reading ahead is ignored. A request that needs these batches
** will read them again. */
static void on_read_ahead (struct fs_request *request) {
  struct wal *wal = request->owner;
  wal->reader.is_busy = false;
  if (request->status != RAFT_OK) {
    wal->reader.bytes_segment = 0;
  }
  serve (wal);
  wal_remover_continue (wal); /* removing a segment waits for reads */
  wal_maybe_close (wal);
}

/* If the log is being read sequentially, prefetches the batches of the next
** 'count' entries, provided that their segment is already open. */
static void maybe_read_ahead (struct wal *wal, uint32_t count) {
  struct wal_reader *reader = &wal->reader;
  const struct wal_segment *segment;
  const struct wal_place *place;
  if (count == 0 || !reader->is_sequential || reader->is_busy
      || wal->is_closing) {
    return;
  }
  place = locate_next (wal);
  if (place == NULL || place->size > wal->fs->read_ahead_bytes) {
    return;
  }
  segment = place->segment == wal->current.number ? &wal->current
                                                  : &reader->opened;
  if (segment->number == place->segment) {
    read_span (wal, segment, place, reader->next + count);
    submit (wal, FS_READ, on_read_ahead);
  }
}

/* ---- serving requests for entries -------------------------------------- */

static void on_nothing (struct fs_request *request) {
  struct wal *wal = request->owner;
  wal->reader.is_busy = false;
  finish (wal, wal->reader.first->status);
  wal_maybe_close (wal);
}

/* Fails the current read request. The failure is reported after a disk read of
** zero bytes, so that 'done' is not called from inside wal_read. */
static void refuse (struct wal *wal, int status, const char *reason) {
  struct wal_load *load = wal->reader.first;
  load->status = raft_fail (&load->detail, status, "%s", reason);
  read_bytes (wal, wal->current.file, 0, 0);
  submit (wal, FS_READ, on_nothing);
}

/* Allocates the result arrays of the current read request. To keep them small,
** first limits the request's 'count' to the entries that are in the log and
** could fit into 'max_bytes'. Returns false if out of memory. */
static bool make_room (struct wal *wal) {
  struct wal_load *load = wal->reader.first;
  uint64_t most = wal->contents.last_index - load->first + 1;
  if (most > 1 + load->max_bytes / WIRE_ENTRY_HEAD) {
    most = 1 + load->max_bytes / WIRE_ENTRY_HEAD;
  }
  if (load->count > most) {
    load->count = (uint32_t)most;
  }
  load->entries = raft_allocate (wal->memory,
                                 load->count * LOAD_BYTES_PER_ENTRY);
  if (load->entries == NULL) {
    return false;
  }
  load->described = (struct raft_entry *)(load->entries + load->count);
  wal->reader.bytes_loaded = 0;
  return true;
}

static void serve (struct wal *wal) {
  struct wal_reader *reader = &wal->reader;
  struct wal_load *load = reader->first;
  const struct wal_place *place;
  if (load == NULL || reader->is_busy || wal->is_ending) {
    return;
  }
  if (load->entries == NULL) {
    reader->is_sequential = load->first == reader->next;
    reader->next = load->first;
  }
  place = locate_next (wal);
  if (place == NULL) {
    if (load->loaded > 0) {
      /* The remaining entries were truncated in the meantime. */
      finish (wal, RAFT_OK);
    } else {
      refuse (wal, RAFT_EINVALID, "the entries are not in the log");
    }
  } else if (load->entries == NULL && !make_room (wal)) {
    refuse (wal, RAFT_ENOMEM, "out of memory for the entries");
  } else {
    read_batch (wal, place);
  }
}

void wal_read (struct wal *wal, struct wal_load *load) {
  struct wal_reader *reader = &wal->reader;
  raft_assert (load->count > 0 && wal->state != WAL_OPENING
               && wal->state != WAL_CLOSED && !wal->is_ending);
  load->wal = wal;
  load->status = RAFT_OK;
  load->detail.text[0] = '\0';
  load->entries = NULL;
  load->loaded = 0;
  RAFT_QUEUE_PUSH (reader->first, reader->last, load, next);
  serve (wal);
}
