/* SPDX-License-Identifier: MIT
**
** read_backup.c - reads a backup, from which recovery creates the directory of
** a member of a new cluster.
**
** A backup is a snapshot file. Recovery treats it like an old directory that
** has this snapshot and no entries. The operator restores the backup once for
** each member of the new cluster.
**
** Rule: recovery writes log entry 1, the snapshot, and a configuration entry
**       after the snapshot. All three depend only on the backup and the new
**       configuration. So members that are restored from the same file have
**       equal logs (Log Matching, Paper 5.3), and members restored from
**       different files belong to different clusters.
** Rule: the new directory does not refer to the old members, because they may
**       still be running. */

#include "recover/internal.h"
#include "wire/machine_version.h"

static void describe_machine (struct recover_job *job) {
  struct wire_view bytes
    = { job->meta.machine.data, job->meta.machine.size };
  struct wire_versions versions;
  struct wire_machine_version version;
  struct wire_code code;
  if (wire_versions_decode (bytes, &versions) == RAFT_OK
      && wire_machine_version_decode (versions.current, &version) == RAFT_OK
      && wire_code_decode (version.code, &code) == RAFT_OK) {
    job->survivor.machine_number = version.replaces + 1;
    job->survivor.machine_hash = code.hash;
  }
}

static void on_read (struct recover_job *job) {
  struct replica_survivor *survivor = &job->survivor;
  const struct wal_snapshot_head *head = &job->head;
  if (job->snapshot_status != RAFT_OK) {
    job->status = job->snapshot_status; /* 'detail' explains it */
  } else {
    survivor->identity = head->identity;
    survivor->term = survivor->last_term = head->term;
    survivor->last_index = survivor->snapshot_index = head->index;
    survivor->last_time = head->time;
    survivor->configuration = job->meta.configuration;
    survivor->configuration_index = job->meta.configuration_index;
    survivor->bytes = wal_snapshot_file_size (head->size);
    survivor->checksum = job->checksum;
    describe_machine (job);
  }
  session_meta_free (&job->meta);
  recover_looked (job);
}

void recover_look_at_backup (struct recover_job *job) {
  /* Accept a session table of any size, because the limits of the cluster that
  ** wrote the backup are unknown. */
  struct session_bounds any
    = { UINT32_MAX, RAFT_INDEX_MAX, UINT32_MAX, RAFT_TIME_MAX, false };
  session_table_init (&job->like, job->options.memory, &any);
  recover_read_snapshot (job, 0, on_read);
}

void recover_backup_configuration (struct recover_job *job) {
  job->survivor.identity.member = job->options.backup->id;
  job->value = *job->options.backup->value;
  job->value.recovered = job->survivor.checksum >> 11 | 1;
}

/* Adapts the backup's metadata to the new cluster: sets the new configuration
** and closes all sessions. The idempotency keys are kept, because the restored
** state includes the effects of the commands that used those keys. */
void recover_backup_meta (struct recover_job *job) {
  struct session_meta *meta = &job->meta;
  meta->configuration = job->value;
  meta->configuration_index = 1;
  while (meta->sessions.least_recent != NULL) {
    (void)session_close (&meta->sessions,
                         meta->sessions.least_recent->id);
  }
}
