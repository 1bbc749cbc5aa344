/* SPDX-License-Identifier: MIT
**
** damage.c - damages a closed log at every offset.
**
** probe.crash_damage (options) truncates each file to every smaller size if the
** option 'way' is "truncate", or flips each bit if it is "flip". With a
** 'stride' of n, only every nth size or bit is tried. The log contains all
** writes of scenario.c, unless the option 'what' is "made", which selects a
** newly created log.
**
** The damaged log must either refuse to open, naming the file and offset, or
** open with all its contents. The returned table counts the logs that were
** 'tried', 'refused' and 'opened'. Its field 'failure' describes the first log
** that broke this rule. */

#include <string.h>

#include "base/panic.h"
#include "spec/probe/crash.h"

void raft_probe_damage (lua_State *L);

struct damage_run {
  struct crash_run run;  /* the states, and the first failure */
  struct sim_disk *disk; /* holds the closed log */
  struct crash_states valid;
  uint64_t tried;
  uint64_t refused;
  uint64_t opened;
};

/* Checks that the damaged log either opens with all its contents, or fails with
** RAFT_ECORRUPT and a message that names the file and the offset. */
static void check_damaged (struct damage_run *damage, struct sim_disk *disk,
                           const char *name) {
  struct crash_run *run = &damage->run;
  struct test_log_options options;
  struct raft_detail why;
  struct test_log log;
  crash_options (2, &options);
  test_log_begin (&log, disk, &options);
  (void)test_log_open (&log);
  while (!log.has_opened && sim_disk_step (disk)) {
  }
  damage->tried++;
  run->moments = damage->tried;
  if (log.open_status == RAFT_OK) {
    damage->opened++;
    if (scenario_match (&log, &damage->valid.set, &why) == NULL) {
      crash_fail (run, name, why.text);
    }
  } else {
    damage->refused++;
    if (log.open_status != RAFT_ECORRUPT
        || strstr (log.detail.text, name) == NULL
        || strstr (log.detail.text, "offset") == NULL) {
      crash_fail (run, name, log.detail.text);
    }
  }
  sim_disk_kill (disk);
  if (test_log_end (&log) != 0) {
    crash_fail (run, "memory leaked", name);
  }
}

static void damage_file (struct damage_run *damage, const char *name,
                         bool flips, uint64_t stride) {
  struct raft_buffer bytes;
  uint64_t size;
  raft_buffer_init (&bytes, &raft_memory_plain);
  (void)sim_disk_contents (damage->disk, name, false, &bytes);
  size = flips ? bytes.size * 8 : bytes.size;
  raft_buffer_free (&bytes);
  for (uint64_t at = 0; at < size && !damage->run.has_failed; at += stride) {
    struct sim_disk *disk = sim_disk_copy (damage->disk);
    if (flips) {
      (void)sim_disk_flip (disk, name, at / 8, (unsigned)(at % 8));
    } else {
      (void)sim_disk_truncate (disk, name, at);
    }
    check_damaged (damage, disk, name);
    sim_disk_free (disk);
  }
}

static void damage_all (struct damage_run *damage, bool flips,
                        uint64_t stride) {
  struct raft_buffer names;
  raft_buffer_init (&names, &raft_memory_plain);
  (void)sim_disk_names (damage->disk, false, &names);
  for (size_t at = 0; at < names.size;) {
    const char *name = (const char *)names.data + at;
    damage_file (damage, name, flips, stride);
    at += strlen (name) + 1;
  }
  raft_buffer_free (&names);
}

static int crash_damage (lua_State *L) {
  static const char *const words[] = { "truncate", "flip" };
  static const struct field_words kinds = { words, 2, 0 };
  static const char *const whats[] = { "told", "made" };
  static const struct field_words stages = { whats, 2, 0 };
  struct field_table table
    = field_open (L, 1, "options", "way what stride ");
  bool is_complete = field_word (&table, "what", &stages, 0) == 0;
  bool flips = field_word (&table, "way", &kinds, -1) == 1;
  uint64_t stride = field_number (&table, "stride", 1, 1000000);
  struct damage_run damage;
  struct test_log_options options;
  struct test_log log;
  memset (&damage, 0, sizeof damage);
  crash_options (1, &options);
  damage.disk = sim_disk_new ();
  test_log_begin (&log, damage.disk, &options);
  if (is_complete) {
    crash_perform (&damage.run, &log);
    raft_assert (log.has_closed);
  } else {
    crash_begin (&damage.run, &log);
    sim_disk_drain (damage.disk);
  }
  crash_valid_states (&damage.run, &log, &damage.valid);
  raft_assert (damage.valid.set.count == 1);
  sim_disk_kill (damage.disk);
  (void)test_log_end (&log);
  damage_all (&damage, flips, stride > 0 ? stride : 1);
  sim_disk_free (damage.disk);
  lua_createtable (L, 0, 4);
  field_set_number (L, "tried", damage.tried);
  field_set_number (L, "refused", damage.refused);
  field_set_number (L, "opened", damage.opened);
  if (damage.run.has_failed) {
    field_set_string (L, "failure", damage.run.failure.text);
  }
  return 1;
}

static const luaL_Reg functions[] = { { "crash_damage", crash_damage },
                                      { NULL, NULL } };

void raft_probe_damage (lua_State *L) {
  luaL_setfuncs (L, functions, 0);
}
