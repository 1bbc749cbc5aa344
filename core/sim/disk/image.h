/* SPDX-License-Identifier: MIT
**
** image.h - the contents of a simulated file.
**
** All copies of an image share their sectors and their table of sector
** pointers. Both are copied on write, so copying an image takes constant time.
** Sectors that were never written are NULL, and read as zeros. */

#ifndef RAFT_SIM_DISK_IMAGE_H
#define RAFT_SIM_DISK_IMAGE_H

#include "sim/disk/disk.h"

struct sim_sector {
  size_t owners;
  uint8_t bytes[SIM_SECTOR_BYTES];
};

/* The contents of a file. A zeroed struct is an empty file. */
struct sim_image {
  struct sim_sector_table *table; /* NULL: no sector was written */
  uint64_t size;                  /* size of the file, in bytes */
};

/* sim_sector_retain and sim_sector_release accept NULL. */
static inline struct sim_sector *sim_sector_retain (struct sim_sector *sector) {
  if (sector != NULL) {
    sector->owners++;
  }
  return sector;
}

void sim_sector_release (struct sim_sector *sector);

void sim_image_free (struct sim_image *image);
/* Replaces the contents and the size of 'to' with those of 'from'. */
void sim_image_share (struct sim_image *to, const struct sim_image *from);

/* Returns sector 'number' for writing, after copying it if it is shared. */
struct sim_sector *sim_image_edit (struct sim_image *image, uint64_t number);
/* Makes 'sector' the image's sector 'number', and adds a reference to it. */
void sim_image_put (struct sim_image *image, uint64_t number,
                    struct sim_sector *sector);
/* Sets the file size. Truncated bytes read as zeros if the file grows later. */
void sim_image_resize (struct sim_image *image, uint64_t size);

void sim_image_read (const struct sim_image *image, uint64_t offset,
                     uint8_t *data, size_t size);
/* Adds the size and the contents to 'hash', and returns the result. */
uint64_t sim_image_hash (const struct sim_image *image, uint64_t hash);

#endif
