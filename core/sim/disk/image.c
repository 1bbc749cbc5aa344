/* SPDX-License-Identifier: MIT
**
** image.c - contents of files, in sectors that are copied on write. */

#include "sim/disk/image.h"

#include <stdlib.h>
#include <string.h>

#include "base/checksum.h"
#include "base/memory.h"
#include "base/panic.h"

#define TABLE_SPARE 16 /* spare capacity of a new table, in sectors */

struct sim_sector_table {
  size_t owners;
  size_t count; /* the sectors from this number on are zeros */
  size_t capacity;
  struct sim_sector *sectors[];
};

static const uint8_t zeros[SIM_SECTOR_BYTES];

/* ---- sharing sectors between copies of a file -------------------------- */

void sim_sector_release (struct sim_sector *sector) {
  if (sector != NULL && --sector->owners == 0) {
    free (sector);
  }
}

static void table_truncate (struct sim_sector_table *table, size_t count) {
  while (table->count > count) {
    sim_sector_release (table->sectors[--table->count]);
  }
}

static void table_release (struct sim_sector_table *table) {
  if (table != NULL && --table->owners == 0) {
    table_truncate (table, 0);
    free (table);
  }
}

void sim_image_free (struct sim_image *image) {
  table_release (image->table);
  *image = (struct sim_image){ NULL, 0 };
}

void sim_image_share (struct sim_image *to, const struct sim_image *from) {
  if (from->table != NULL) {
    from->table->owners++;
  }
  table_release (to->table);
  *to = *from;
}

/* ---- reading ----------------------------------------------------------- */

static size_t count_of (const struct sim_image *image) {
  return image->table != NULL ? image->table->count : 0;
}

static const uint8_t *bytes_of (const struct sim_image *image,
                                uint64_t number) {
  return number < count_of (image) && image->table->sectors[number] != NULL
           ? image->table->sectors[number]->bytes : zeros;
}

void sim_image_read (const struct sim_image *image, uint64_t offset,
                     uint8_t *data, size_t size) {
  while (size > 0) {
    uint64_t number = offset / SIM_SECTOR_BYTES;
    size_t within = (size_t)(offset % SIM_SECTOR_BYTES);
    size_t part = SIM_SECTOR_BYTES - within;
    if (number >= count_of (image)) {
      memset (data, 0, size);
      return;
    }
    part = part < size ? part : size;
    raft_copy_bytes (data, bytes_of (image, number) + within, part);
    data += part;
    offset += part;
    size -= part;
  }
}

uint64_t sim_image_hash (const struct sim_image *image, uint64_t hash) {
  hash = raft_mix (hash ^ image->size);
  for (size_t i = 0; i < count_of (image); i++) {
    const uint8_t *bytes = bytes_of (image, i);
    if (memcmp (bytes, zeros, sizeof zeros) != 0) {
      hash = raft_mix (hash ^ i) ^ raft_checksum (bytes, sizeof zeros, 0);
    }
  }
  return hash;
}

/* ---- writing ----------------------------------------------------------- */

/* Returns the file's table of sector pointers, unshared so that it can be
** modified, and with at least 'count' elements. */
static struct sim_sector_table *edit_table (struct sim_image *image,
                                            size_t count) {
  struct sim_sector_table *table = image->table;
  if (table == NULL || table->owners > 1 || table->capacity < count) {
    size_t kept = count_of (image);
    size_t capacity = (count > kept ? count : kept) + kept + TABLE_SPARE;
    table = malloc (sizeof *table + capacity * sizeof table->sectors[0]);
    raft_assert (table != NULL);
    table->owners = 1;
    table->count = kept;
    table->capacity = capacity;
    for (size_t i = 0; i < kept; i++) {
      table->sectors[i] = sim_sector_retain (image->table->sectors[i]);
    }
    table_release (image->table);
    image->table = table;
  }
  while (table->count < count) {
    table->sectors[table->count++] = NULL;
  }
  return table;
}

static inline struct sim_sector **edit_slot (struct sim_image *image,
                                             uint64_t number) {
  struct sim_sector_table *table = image->table;
  if (table != NULL && table->owners == 1 && number < table->count) {
    return &table->sectors[number];
  }
  return &edit_table (image, (size_t)number + 1)->sectors[number];
}

struct sim_sector *sim_image_edit (struct sim_image *image, uint64_t number) {
  struct sim_sector **slot = edit_slot (image, number);
  if (*slot == NULL || (*slot)->owners > 1) {
    struct sim_sector *copy = malloc (sizeof *copy);
    raft_assert (copy != NULL);
    copy->owners = 1;
    raft_copy_bytes (copy->bytes, bytes_of (image, number), SIM_SECTOR_BYTES);
    sim_sector_release (*slot);
    *slot = copy;
  }
  return *slot;
}

void sim_image_put (struct sim_image *image, uint64_t number,
                    struct sim_sector *sector) {
  struct sim_sector **slot = edit_slot (image, number);
  struct sim_sector *old = *slot;
  *slot = sim_sector_retain (sector);
  sim_sector_release (old);
}

void sim_image_resize (struct sim_image *image, uint64_t size) {
  size_t whole = (size_t)((size + SIM_SECTOR_BYTES - 1) / SIM_SECTOR_BYTES);
  size_t within = (size_t)(size % SIM_SECTOR_BYTES);
  size_t rest = SIM_SECTOR_BYTES - within;
  if (whole < count_of (image)) {
    table_truncate (edit_table (image, 0), whole);
  }
  if (within > 0
      && memcmp (bytes_of (image, whole - 1) + within, zeros, rest) != 0) {
    memset (sim_image_edit (image, whole - 1)->bytes + within, 0, rest);
  }
  image->size = size;
}
