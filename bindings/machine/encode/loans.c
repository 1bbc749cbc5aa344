/* SPDX-License-Identifier: MIT
**
** loans.c - see loans.h. */

#include "bindings/machine/encode/loans.h"

#include "base/panic.h"

static int lend (struct machine_loans *loans, size_t at,
                 const struct compact_map *map) {
  struct machine_loan loan = { at, *map };
  if (raft_reserve (&raft_memory_plain, (void **)&loans->list, &loans->capacity,
                    loans->count + 1, sizeof loan) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  loan.map.pairs = compact_map_freeze (map);
  loans->list[loans->count++] = loan;
  loans->bytes += compact_map_bytes (map);
  return RAFT_OK;
}

int machine_loans_add (struct machine_loans *loans,
                       const struct compact_map *map,
                       struct raft_buffer *image) {
  int status = lend (loans, image->size, map);
  return status != RAFT_OK ? status : wire_value_array (image, 0);
}

int machine_loans_copy (const struct machine_loans *loans,
                        struct machine_loans *copy) {
  int status = RAFT_OK;
  *copy = (struct machine_loans){ .list = NULL };
  for (size_t i = 0; status == RAFT_OK && i < loans->count; i++) {
    status = lend (copy, loans->list[i].at, &loans->list[i].map);
  }
  return status;
}

void machine_loans_free (struct machine_loans *loans) {
  for (size_t i = 0; i < loans->count; i++) {
    compact_map_clear (&loans->list[i].map);
  }
  raft_release (&raft_memory_plain, loans->list,
                loans->capacity * sizeof *loans->list);
  *loans = (struct machine_loans){ .list = NULL };
}

struct machine_loan *machine_loans_find (const struct machine_loans *loans,
                                         const struct raft_buffer *image,
                                         struct wire_view part) {
  size_t at = (uintptr_t)part.data - (uintptr_t)image->data;
  size_t low = 0, high = loans->count;
  while (low < high) {
    size_t middle = (low + high) / 2;
    if (loans->list[middle].at < at) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  if (low == loans->count || loans->list[low].at - at >= part.size) {
    return NULL;
  }
  return &loans->list[low];
}

struct compact_map machine_loans_take (struct machine_loans *loans,
                                       struct machine_loan *loan) {
  struct compact_map map = loan->map;
  raft_assert (compact_map_count (&map) > 0);
  compact_map_init (&loan->map, map.pairs.strings.memory);
  loans->bytes -= compact_map_bytes (&map);
  return map;
}

int machine_loans_expand (struct machine_loans *loans,
                          const struct raft_buffer *image,
                          struct wire_view part, struct raft_buffer *out) {
  struct machine_loan *loan;
  while ((loan = machine_loans_find (loans, image, part)) != NULL) {
    size_t before = (size_t)(image->data + loan->at - part.data);
    struct compact_map map = machine_loans_take (loans, loan);
    bool ok = raft_buffer_append (out, part.data, before) == RAFT_OK
              && compact_map_encode (&map, SIZE_MAX, out) == RAFT_OK;
    compact_map_clear (&map);
    if (!ok) {
      return RAFT_ENOMEM;
    }
    part.data += before + 1;
    part.size -= before + 1;
  }
  return raft_buffer_append (out, part.data, part.size);
}
