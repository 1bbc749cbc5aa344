/* SPDX-License-Identifier: MIT
**
** install.c - installs a received snapshot that the engine has accepted.
**
** The member syncs and renames the file, and then resets the log. Once the
** machine has completed its earlier requests, the machine is restored from the
** snapshot. Finally the engine receives the event INSTALLED.
**
** Rule: each step is durable before the next. After a crash the member finds
**       either its old state or a snapshot that is newer than its log. In the
**       second case the member resets the log while opening (choose.c).
** Rule: a member that had no usable snapshot keeps its log if the new snapshot
**       ends within that log (raft/snapshot.c). Instead of resetting the log,
**       the member then only waits until the log is durable up to the
**       snapshot's index.
** Rule: the member does not read its log during an installation, and sends no
**       queries to the machine while the machine is being restored. */

#include <string.h>

#include "replica/common/activity.h"
#include "replica/inside.h"
#include "replica/log/log.h"
#include "replica/machine/machine.h"
#include "replica/machine/standing.h"
#include "replica/machine/versions.h"
#include "replica/members/members.h"
#include "replica/replies/replies.h"
#include "replica/snapshot/inside.h"

void replica_install_snapshot (struct replica *replica, bool keeps_log) {
  replica->snapshots->receive.is_install_wanted = true;
  replica->snapshots->receive.keeps_log = keeps_log;
}

void replica_install_start (struct replica *replica) {
  struct replica_receive *receive = &replica->snapshots->receive;
  replica_claim (replica, ACTIVITY_INSTALL);
  receive->state = INSTALL_NAMING;
  receive->is_busy = true;
  wal_snapshot_end (&receive->writer);
}

/* ---- reporting the installation's result to the engine ----------------- */

static bool tell (struct replica *replica, int status) {
  struct raft_event event;
  memset (&event, 0, sizeof event);
  event.kind = RAFT_EVENT_INSTALLED;
  event.as.installed.status = status;
  if (replica_step (replica, &event) != RAFT_OK) {
    replica_retry (replica);
    return false;
  }
  return true;
}

/* ---- the phases of an installation ------------------------------------- */

static bool process_naming (struct replica *replica) {
  struct replica_receive *receive = &replica->snapshots->receive;
  if (receive->status != RAFT_OK) {
    if (!tell (replica, receive->status)) {
      return false;
    }
    replica_trace_text (replica, RAFT_TRACE_SNAPSHOT_FAILED,
                        receive->what.index,
                        (uint64_t)(int64_t)receive->status,
                        receive->writer.detail.text);
    replica_receive_answer (replica, WIRE_SNAPSHOT_REFUSED);
    replica_receive_done (replica);
    return true;
  }
  replica->snapshots->previous = replica->snapshots->index;
  replica->snapshots->index = receive->what.index;
  replica->snapshots->is_interim = false;
  replica->snapshots->time = receive->what.time;
  replica->snapshots->bytes = receive->what.size;
  receive->state = INSTALL_RESETTING;
  receive->ticket = 0;
  return true;
}

int replica_reset_log (struct replica *replica, struct wal_write *write,
                       const struct replica_meta *meta) {
  struct wire_entry envelope;
  struct raft_block *members;
  int status;
  memset (&envelope, 0, sizeof envelope);
  envelope.group = replica->options.group;
  /* The snapshot does not store the term of its configuration entry, so use a
  ** dummy value. */
  envelope.term = 1;
  envelope.index = meta->configuration_index;
  members = wire_configuration_entry (replica->memory, &envelope,
                                      &meta->configuration);
  if (members == NULL) {
    return RAFT_ENOMEM;
  }
  write->is_reset = true;
  write->members_index = meta->configuration_index;
  write->members = raft_slice_of (members, 0, members->size);
  status = replica_log_write (replica, write);
  raft_block_release (members);
  return status;
}

static bool reset_log (struct replica *replica) {
  struct replica_receive *receive = &replica->snapshots->receive;
  struct raft_status status;
  struct wal_write write;
  raft_get_status (replica->raft, &status);
  memset (&write, 0, sizeof write);
  write.term = status.term;
  write.vote = status.vote;
  write.first = receive->what.index + 1;
  write.reset_term = receive->what.last_term;
  if (replica_reset_log (replica, &write, &receive->meta) != RAFT_OK) {
    replica_retry (replica);
    return false;
  }
  receive->ticket = write.ticket;
  return true;
}

/* Used when the installation does not discard the log. Waits until the log is
** durable up to the snapshot's index. */
static bool process_kept (struct replica *replica) {
  struct raft_status status;
  raft_get_status (replica->raft, &status);
  if (status.stable < replica->snapshots->receive.what.index) {
    return false;
  }
  replica->snapshots->receive.state = INSTALL_WAITING;
  return true;
}

static bool process_resetting (struct replica *replica) {
  struct replica_receive *receive = &replica->snapshots->receive;
  if (receive->keeps_log) {
    return process_kept (replica);
  }
  if (receive->ticket == 0) {
    return !replica_log_is_resetting (replica) && reset_log (replica);
  }
  if (!replica_log_has_stepped (replica, receive->ticket)) {
    return false;
  }
  receive->state = INSTALL_WAITING;
  return true;
}

static void on_restored (struct replica *replica, int status) {
  if (status != RAFT_OK) {
    replica_stop (replica, status, replica->snapshots->restore.detail.text);
    return;
  }
  replica->snapshots->receive.state = INSTALL_REPORTING;
}

static bool process_waiting (struct replica *replica) {
  if (!replica_has_applied (replica)) {
    return false;
  }
  if (!replica->snapshots->receive.keeps_log) {
    /* A version 1 in the discarded log may never have been committed. If the
    ** snapshot has no version, the restore would open the machine with it. */
    replica_first_version_cut (replica, 0);
  }
  replica_claim (replica, ACTIVITY_RESTORE);
  replica->snapshots->receive.state = INSTALL_RESTORING;
  replica_restore_start (replica, replica->snapshots->receive.what.index,
                         on_restored);
  replica_restore_reuse (replica, &replica->snapshots->receive.meta);
  return true;
}

/* Called when the installation has emptied the log. Switches to the snapshot's
** configuration, fails the commands that were waiting for their entries, and
** restarts the cache of entries after 'index'. */
static void adopt_log (struct replica *replica, raft_index index) {
  const struct replica_meta *meta = &replica->snapshots->restore.meta;
  replica_configuration_replace (replica, &meta->configuration,
                                 meta->configuration_index);
  replica_connect_members (replica);
  replica_fail_calls (replica);
  replica_log_restart (replica, index);
}

static void adopt (struct replica *replica) {
  struct replica_receive *receive = &replica->snapshots->receive;
  raft_index index = receive->what.index;
  if (!receive->keeps_log) {
    adopt_log (replica, index);
  }
  if (replica->snapshots->restore.wants_machine) {
    replica_machine_was_reset (replica);
  }
  replica_machine_continue (replica, index, receive->what.time);
  replica_restore_adopt (replica, &receive->meta.sessions);
  replica_machine_hash_from (replica, index);
  replica->snapshots->take.log_bytes = 0;
  replica_interim_reset (replica);
  replica->snapshots->work_us = replica_work_us (replica);
  replica->snapshots->take.error.text[0] = '\0';
  replica_mark_clear (replica);
  replica_compare_reset (replica);
  replica->snapshots->awaited = 0;
  receive->copy_least = 0;
  replica_release (replica, ACTIVITY_AWAIT);
  replica_standing_replaced (replica, receive->from);
  receive->is_adopted = true;
}

static bool process_reporting (struct replica *replica) {
  struct replica_receive *receive = &replica->snapshots->receive;
  if (!receive->is_adopted) {
    adopt (replica);
  }
  if (!tell (replica, RAFT_OK)) {
    return false;
  }
  receive->installed++;
  replica_trace (replica, RAFT_TRACE_RESTORED, receive->what.index,
                 receive->from, 0);
  replica_stall_applied (replica, replica_applied (replica));
  replica_receive_answer (replica, WIRE_SNAPSHOT_INSTALLED);
  replica_receive_done (replica);
  replica_take_cleanup (replica);
  return true;
}

enum replica_install_step replica_install_next (const struct replica *replica) {
  const struct replica_receive *receive = &replica->snapshots->receive;
  if (receive->is_busy) {
    return INSTALL_STEP_OTHER;
  }
  if (receive->state == INSTALL_WAITING) {
    return INSTALL_STEP_RESTORE;
  }
  if (receive->state == INSTALL_REPORTING && !receive->is_adopted) {
    return INSTALL_STEP_ADOPT;
  }
  return INSTALL_STEP_OTHER;
}

bool replica_install_continue (struct replica *replica) {
  struct replica_receive *receive = &replica->snapshots->receive;
  if (receive->is_busy) {
    return false;
  }
  switch (receive->state) {
    case INSTALL_NAMING: return process_naming (replica);
    case INSTALL_RESETTING: return process_resetting (replica);
    case INSTALL_WAITING: return process_waiting (replica);
    case INSTALL_REPORTING: return process_reporting (replica);
    default: return false;
  }
}
