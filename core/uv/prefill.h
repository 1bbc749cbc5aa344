/* SPDX-License-Identifier: MIT
**
** prefill.h - writes zeros ahead of small appends to a preallocated file.
**
** ext4 and XFS mark preallocated blocks as unwritten. The first write to a
** block changes that mark, so fdatasync has to write metadata after the data.
** Zeros ahead of the appends let one sync change the marks for many later ones.
**
**   | data | zeros, written | zeros, unwritten |
**                        written            reserved
**
** Invariant: the file has only zeros from 'written' on. So prefilling never
** changes its contents, whether it succeeds, fails or is torn by a crash. */

#ifndef RAFT_UV_PREFILL_H
#define RAFT_UV_PREFILL_H

#include "base/types.h"

/* An open file. */
struct real_file {
  int descriptor;
  uint64_t written;  /* its size when it was opened, or the end of all writes */
  uint64_t reserved; /* the end of blocks to prefill; 0: none */
};

RAFT_HIDDEN_BEGIN

/* Blocks up to 'size' were preallocated. */
void real_prefill_on_allocated (struct real_file *file, uint64_t size);
/* 'size' bytes were written at 'offset'. May write zeros after them. */
void real_prefill_on_written (struct real_file *file, uint64_t offset,
                              uint64_t size);

RAFT_HIDDEN_END

#endif
