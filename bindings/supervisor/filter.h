/* SPDX-License-Identifier: MIT
**
** filter.h - the seccomp filter of a supervised program. */

#ifndef RAFT_BINDINGS_SUPERVISOR_FILTER_H
#define RAFT_BINDINGS_SUPERVISOR_FILTER_H

#include <linux/audit.h>
#include <linux/seccomp.h>
#include <stdbool.h>

#include "base/types.h"

/* The filter and its users assume 64-bit, little-endian arguments. */
#if defined __x86_64__ && defined __LP64__
#define FILTER_ARCH AUDIT_ARCH_X86_64
#elif defined __AARCH64EL__ && defined __LP64__
#define FILTER_ARCH AUDIT_ARCH_AARCH64
#else
#define FILTER_ARCH 0 /* no program can be supervised */
#endif

#define FILTER_NO_FILE (-1)

/* Which calls the filter stops, besides those that change the data of files. */
struct filter_options {
  bool with_clock;
  bool with_names;
};

/* A system call that the filter stops. */
struct filter_rule {
  const char *name;
  int number;
  int file;     /* the argument with the affected descriptor */
  int argument; /* it is stopped if (this argument & mask) == value */
  uint32_t mask;
  uint32_t value;
};

/* Installs the filter in this process and its future children. Returns the
** descriptor on which their calls arrive, or -1 and errno. */
int filter_install (struct filter_options options);

/* Returns the rule that can stop a call, or NULL, as for another ABI. */
const struct filter_rule *filter_rule_of (const struct seccomp_data *call);

#endif
