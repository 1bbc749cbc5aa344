/* SPDX-License-Identifier: MIT
**
** prefill.h - writes zeros ahead of small appends to a preallocated file.
**
** ext4 and XFS mark preallocated blocks as unwritten. The first write to a
** block clears that mark, so the next fdatasync has to write metadata after the
** data. If zeros are written ahead of the appends, a single sync updates the
** metadata for many later appends.
**
**   | data | zeros, written | zeros, unwritten |
**                        written            reserved
**
** Invariant: all bytes after the offset 'written' (struct real_file) are zero.
** So writing zeros there ("prefilling") never changes the file's contents,
** whether the write succeeds, fails or is torn by a crash. In a file that
** was opened again, the end of the data is unknown, so there the bytes are read
** first, and replaced only if they are zeros. */

#ifndef RAFT_UV_PREFILL_H
#define RAFT_UV_PREFILL_H

#include "base/types.h"

/* An open file. */
struct real_file {
  int descriptor;
  uint64_t written;  /* the end of the written data; initially the file size */
  uint64_t reserved; /* end of the preallocated space; 0: do not prefill */
  bool is_reopened;  /* data may follow 'written' */
};

/* Reserves space without fallocate(2): writes zeros after the file's data, up
** to 'size' bytes. Returns 0 or an errno. */
int real_prefill_extend (const struct real_file *file, uint64_t size);
/* Call this after preallocating the file up to 'size' bytes. */
void real_prefill_on_allocated (struct real_file *file, uint64_t size);
/* Call this after opening an existing file, which will not grow. */
void real_prefill_on_reopened (struct real_file *file);
/* Call this after writing 'size' bytes at 'offset'. It may write zeros after
** those bytes. */
void real_prefill_on_written (struct real_file *file, uint64_t offset,
                              uint64_t size);

#endif
