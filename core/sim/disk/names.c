/* SPDX-License-Identifier: MIT
**
** names.c - the names in a directory, and their unsynced changes. */

#include "sim/disk/names.h"

#include <string.h>

#include "base/checksum.h"
#include "base/error.h"
#include "base/panic.h"

static void name_copy (char *to, const char *from) {
  size_t size = strlen (from);
  raft_assert (size < SIM_NAME_BYTES);
  memset (to, 0, SIM_NAME_BYTES);
  memcpy (to, from, size);
}

/* Returns whether 'name' is in the list. Sets *at to its position, or to where
** it would be inserted. */
static bool locate (const struct sim_entries *entries, const char *name,
                    size_t *at) {
  size_t low = 0, high = entries->count;
  while (low < high) {
    size_t middle = (low + high) / 2;
    int order = strcmp (entries->items[middle].name, name);
    if (order == 0) {
      *at = middle;
      return true;
    }
    low = order < 0 ? middle + 1 : low;
    high = order < 0 ? high : middle;
  }
  *at = low;
  return false;
}

struct sim_file *sim_entries_find (const struct sim_entries *entries,
                                   const char *name) {
  size_t at;
  return locate (entries, name, &at) ? entries->items[at].file : NULL;
}

static void entries_remove (struct sim_entries *entries, size_t at) {
  struct sim_file *file = entries->items[at].file;
  entries->count--;
  memmove (entries->items + at, entries->items + at + 1,
           (entries->count - at) * sizeof *entries->items);
  sim_file_release (file);
}

static void entries_reserve (struct sim_entries *entries, size_t count) {
  void *items = entries->items;
  int status = raft_reserve (&raft_memory_plain, &items, &entries->capacity,
                             count, sizeof *entries->items);
  raft_assert (status == RAFT_OK);
  entries->items = items;
}

static void entries_insert (struct sim_entries *entries, size_t at,
                            const char *name, struct sim_file *file) {
  entries_reserve (entries, entries->count + 1);
  memmove (entries->items + at + 1, entries->items + at,
           (entries->count - at) * sizeof *entries->items);
  entries->count++;
  name_copy (entries->items[at].name, name);
  entries->items[at].file = sim_file_retain (file);
}

void sim_entries_set (struct sim_entries *entries, const char *name,
                      struct sim_file *file) {
  size_t at;
  bool is_there = locate (entries, name, &at);
  if (file == NULL) {
    if (is_there) {
      entries_remove (entries, at);
    }
  } else if (is_there) {
    struct sim_file *old = entries->items[at].file;
    entries->items[at].file = sim_file_retain (file);
    sim_file_release (old);
  } else {
    entries_insert (entries, at, name, file);
  }
}

static void entries_free (struct sim_entries *entries) {
  for (size_t i = 0; i < entries->count; i++) {
    sim_file_release (entries->items[i].file);
  }
  raft_release (&raft_memory_plain, entries->items,
                entries->capacity * sizeof *entries->items);
  memset (entries, 0, sizeof *entries);
}

static void drop_operations (struct sim_names *names) {
  for (size_t i = 0; i < names->count; i++) {
    sim_file_release (names->operations[i].file);
  }
  names->count = 0;
}

void sim_names_free (struct sim_names *names) {
  drop_operations (names);
  raft_release (&raft_memory_plain, names->operations,
                names->capacity * sizeof *names->operations);
  entries_free (&names->seen);
  entries_free (&names->stored);
  memset (names, 0, sizeof *names);
}

static struct sim_name_operation *add_operation (struct sim_names *names) {
  void *operations = names->operations;
  int status = raft_reserve (&raft_memory_plain, &operations,
                             &names->capacity, names->count + 1,
                             sizeof *names->operations);
  raft_assert (status == RAFT_OK);
  names->operations = operations;
  names->count++;
  return &names->operations[names->count - 1];
}

/* Applies a creation, rename or removal to a list of names. The name
** operation->from is removed only if it refers to operation->file in that
** list. */
static void apply (struct sim_entries *entries,
                   const struct sim_name_operation *operation) {
  if (operation->from[0] != '\0'
      && sim_entries_find (entries, operation->from) == operation->file) {
    sim_entries_set (entries, operation->from, NULL);
  }
  if (operation->to[0] != '\0') {
    sim_entries_set (entries, operation->to, operation->file);
  }
}

void sim_names_move (struct sim_names *names, const char *from,
                     const char *to, struct sim_file *file) {
  struct sim_name_operation *operation = add_operation (names);
  name_copy (operation->from, from);
  name_copy (operation->to, to);
  operation->file = sim_file_retain (file);
  apply (&names->seen, operation);
}

void sim_names_sync (struct sim_names *names) {
  for (size_t i = 0; i < names->count; i++) {
    apply (&names->stored, &names->operations[i]);
  }
  drop_operations (names);
}

void sim_names_sync_failed (struct sim_names *names,
                            struct sim_keep_policy *policy) {
  for (size_t i = 0; i < names->count; i++) {
    if (policy != NULL && policy->keep (policy)) {
      apply (&names->stored, &names->operations[i]);
    }
  }
  drop_operations (names);
}

void sim_names_crash (struct sim_names *names, struct sim_keep_policy *policy) {
  struct sim_entries seen = { NULL, 0, 0 };
  sim_names_sync_failed (names, policy);
  for (size_t i = 0; i < names->stored.count; i++) {
    const struct sim_entry *entry = &names->stored.items[i];
    entries_insert (&seen, seen.count, entry->name, entry->file);
  }
  entries_free (&names->seen);
  names->seen = seen;
}

/* Returns whether one of the first 'count' names refers to 'file'. */
static bool has_file (const struct sim_entries *entries, size_t count,
                      const struct sim_file *file) {
  for (size_t i = 0; i < count; i++) {
    if (entries->items[i].file == file) {
      return true;
    }
  }
  return false;
}

void sim_names_each (const struct sim_names *names,
                     void (*visit) (struct sim_file *file, void *argument),
                     void *argument) {
  const struct sim_entries *seen = &names->seen, *stored = &names->stored;
  /* Visit each file only once, although it can be among the visible names, the
  ** durable names and the unsynced operations. After a crash or a failed sync,
  ** it can also have two names in one list. */
  for (size_t i = 0; i < seen->count; i++) {
    if (!has_file (seen, i, seen->items[i].file)) {
      visit (seen->items[i].file, argument);
    }
  }
  for (size_t i = 0; i < stored->count; i++) {
    struct sim_file *file = stored->items[i].file;
    if (!has_file (seen, seen->count, file) && !has_file (stored, i, file)) {
      visit (file, argument);
    }
  }
  for (size_t i = 0; i < names->count; i++) {
    struct sim_file *file = names->operations[i].file;
    bool is_new = !has_file (seen, seen->count, file)
                  && !has_file (stored, stored->count, file);
    for (size_t k = 0; k < i && is_new; k++) {
      is_new = names->operations[k].file != file;
    }
    if (is_new) {
      visit (file, argument);
    }
  }
}

static void add_copy (struct sim_file *file, void *argument) {
  (void)argument;
  file->previous_equal = sim_file_copy (file);
}

static void drop_copy (struct sim_file *file, void *argument) {
  (void)argument;
  sim_file_release (file->previous_equal);
  file->previous_equal = NULL;
}

static void copy_entries (struct sim_entries *to,
                          const struct sim_entries *from) {
  for (size_t i = 0; i < from->count; i++) {
    entries_insert (to, to->count, from->items[i].name,
                    from->items[i].file->previous_equal);
  }
}

void sim_names_copy (struct sim_names *to, const struct sim_names *from) {
  sim_names_each (from, add_copy, NULL);
  copy_entries (&to->seen, &from->seen);
  copy_entries (&to->stored, &from->stored);
  for (size_t i = 0; i < from->count; i++) {
    struct sim_name_operation *operation = add_operation (to);
    *operation = from->operations[i];
    operation->file
      = sim_file_retain (from->operations[i].file->previous_equal);
  }
  sim_names_each (from, drop_copy, NULL);
}

void sim_names_copy_durable (struct sim_names *to,
                             const struct sim_names *from) {
  const struct sim_entry *items = from->stored.items;
  size_t count = from->stored.count;
  entries_reserve (&to->seen, count);
  entries_reserve (&to->stored, count);
  for (size_t i = 0; i < count; i++) {
    /* After a failed sync, a file can have two names. It is copied once. */
    struct sim_file *file = items[i].file;
    file->previous_equal = file->previous_equal == NULL
                             ? sim_file_copy_durable (file)
                             : sim_file_retain (file->previous_equal);
    to->stored.items[i] = to->seen.items[i] = items[i];
    to->stored.items[i].file = file->previous_equal;
    to->seen.items[i].file = sim_file_retain (file->previous_equal);
  }
  for (size_t i = 0; i < count; i++) {
    items[i].file->previous_equal = NULL;
  }
  to->seen.count = to->stored.count = count;
}

static uint64_t hash_entries (const struct sim_entries *entries,
                              uint64_t hash) {
  hash = raft_mix (hash ^ entries->count);
  for (size_t i = 0; i < entries->count; i++) {
    hash = raft_checksum (entries->items[i].name, SIM_NAME_BYTES, hash);
    hash = sim_file_hash (entries->items[i].file, hash);
  }
  return hash;
}

uint64_t sim_names_hash (const struct sim_names *names, uint64_t hash) {
  hash = hash_entries (&names->seen, hash);
  hash = hash_entries (&names->stored, hash);
  hash = raft_mix (hash ^ names->count);
  for (size_t i = 0; i < names->count; i++) {
    hash = raft_checksum (names->operations[i].from, SIM_NAME_BYTES, hash);
    hash = raft_checksum (names->operations[i].to, SIM_NAME_BYTES, hash);
    hash = sim_file_hash (names->operations[i].file, hash);
  }
  return hash;
}
