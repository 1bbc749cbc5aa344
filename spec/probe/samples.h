/* SPDX-License-Identifier: MIT
**
** samples.h - a valid encoding of everything that core/wire writes.
**
** hostile.c mutates these samples to make its inputs. Specs also run each
** sample's encoder with each of its allocations failing in turn. */

#ifndef RAFT_SPEC_PROBE_SAMPLES_H
#define RAFT_SPEC_PROBE_SAMPLES_H

#include "base/buffer.h"

struct probe_sample {
  const char *name;
  int (*encode) (struct raft_buffer *out);
};

extern const struct probe_sample probe_samples[];
extern const unsigned probe_sample_count;

#endif
