-- SPDX-License-Identifier: MIT
--
-- metric_names.lua - the metrics, their help texts and their status keys.
--
-- A metric's name ends with its unit, a counter's with _total; times are in
-- seconds, sizes in bytes. The meaning of a name never changes, because
-- dashboards depend on it. Source: Prometheus, "Exposition formats" and "Metric
-- and label naming".

local names = {}

-- Simple metrics. Each row is { metric name, type, status field, help text,
-- scale factor }. The factor defaults to 1.
names.PLAIN = {
  { "raft_term", "gauge", "term", "Current term." },
  { "raft_commit_index", "gauge", "commit",
    "Last log entry that is known to be committed." },
  { "raft_applied_index", "gauge", "applied",
    "Last log entry that was applied to the machine." },
  { "raft_last_index", "gauge", "last", "Last entry of the log." },
  { "raft_durable_index", "gauge", "stable",
    "Last log entry that is durable on the member's own disk." },
  { "raft_configuration_index", "gauge", "configuration",
    "Log entry that contains the current configuration." },
  { "raft_features_agreed", "gauge", "features_agreed",
    "Features that all members support and use, as a sum of bits." },
  { "raft_elections_total", "counter", "elections",
    "Elections that the member started." },
  { "raft_leaderships_total", "counter", "leaderships",
    "Elections that the member won." },
  { "raft_leader_changes_total", "counter", "leader_changes",
    "How often the member learned of a new leader." },
  { "raft_log_bytes", "gauge", "log_bytes", "Size of all log segments." },
  { "raft_log_segments", "gauge", "segments", "Log segments." },
  { "raft_synced_bytes_total", "counter", "synced_bytes",
    "Bytes written to the log and synced." },
  { "raft_snapshot_index", "gauge", "snapshot_index",
    "Last log entry that the newest snapshot covers; 0: no snapshot." },
  { "raft_snapshot_bytes", "gauge", "snapshot_bytes",
    "Size of the newest snapshot, without its file format." },
  { "raft_snapshot_age_seconds", "gauge", "snapshot_age_ms",
    "Age of the last log entry that the newest snapshot covers.", 1e-3 },
  { "raft_snapshot_awaited_index", "gauge", "snapshot_awaited",
    "The member lost its state and needs a snapshot of at least this log"
    .. " entry; 0: it has its state." },
  { "raft_snapshots_taken_total", "counter", "snapshots_taken",
    "Snapshots that the member took." },
  { "raft_snapshots_failed_total", "counter", "snapshots_failed",
    "Snapshots that the member could not take." },
  { "raft_snapshots_sent_total", "counter", "snapshots_sent",
    "Snapshots that the member sent and another member installed." },
  { "raft_snapshots_installed_total", "counter", "snapshots_installed",
    "Snapshots that the member received from a leader and installed." },
  { "raft_sessions", "gauge", "sessions", "Open client sessions." },
  { "raft_session_bytes", "gauge", "session_bytes",
    "Size of the results that sessions keep for repeated commands." },
  { "raft_connections", "gauge", "connections", "Client connections." },
  { "raft_pending_proposals", "gauge", "pending_proposals",
    "Commands that the member received and that are not committed yet." },
  { "raft_pending_reads", "gauge", "pending_reads",
    "Linear reads that are not answered yet." },
  { "raft_waiting_reads", "gauge", "waiting_reads",
    "Queries that wait for a topic or an index." },
  { "raft_ticks_total", "counter", "ticks", "Ticks that the machine applied." },
  { "raft_tick_failures_total", "counter", "tick_failures",
    "Errors in the machine's on_tick or next_tick." },
  { "raft_next_tick_seconds", "gauge", "next_tick_us",
    "Time from the last tick to the next one that the machine wants.", 1e-6 },
  { "raft_reads_linear_total", "counter", "reads_linear",
    "Reads answered after a round of heartbeats." },
  { "raft_reads_lease_total", "counter", "reads_lease",
    "Reads answered because the leader held a lease." },
  { "raft_reads_lease_missed_total", "counter", "reads_lease_missed",
    "Lease reads that arrived when the leader held no lease." },
  { "raft_reads_follower_total", "counter", "reads_follower",
    "Linear reads that the member answered as a follower." },
  { "raft_reads_stale_total", "counter", "reads_stale",
    "Stale reads, answered from the member's own state." },
  { "raft_pending_writes", "gauge", "pending_writes",
    "Log writes that are not durable yet." },
  { "raft_cached_entries", "gauge", "cached_entries",
    "Log entries kept in memory." },
  { "raft_cached_bytes", "gauge", "cached_bytes",
    "Size of the log entries kept in memory." },
  { "raft_apply_age_seconds", "gauge", "apply_age_us",
    "Age of the oldest committed log entry that is not applied yet.", 1e-6 },
  { "raft_greetings_refused_total", "counter", "greetings_refused",
    "Connections from other members that this member refused." },
  { "raft_messages_refused_total", "counter", "messages_refused",
    "Received messages that were malformed or damaged." },
  { "raft_messages_dropped_total", "counter", "messages_dropped",
    "Messages that were not sent because memory was short." },
  { "raft_links_up", "gauge", "links_up",
    "Open connections to other members." },
  { "raft_apply_stalled", "gauge", "apply_stalled",
    "1: the machine takes longer than apply_stall_limit for a command." },
  { "raft_sync_stalled", "gauge", "sync_stalled",
    "1: the disk takes longer than sync_stall_limit for a sync." },
  { "raft_disk_full", "gauge", "disk_full",
    "1: the disk has no space for new log entries." },
  { "raft_diverged", "gauge", "diverged",
    "1: members have different results for the same command." },
  { "raft_disk_size_bytes", "gauge", "disk_bytes",
    "Size of the file system of the member's directory." },
  { "raft_disk_free_bytes", "gauge", "disk_free_bytes",
    "Free space in that file system." },
  { "raft_idempotency_keys", "gauge", "keys", "Stored idempotency keys." },
  { "raft_idempotency_key_bytes", "gauge", "key_bytes",
    "Size of these keys and their results." },
  { "raft_idempotency_key_limit_bytes", "gauge", "key_bytes_limit",
    "The size at which new idempotency keys are refused." },
  { "raft_certificate_expiry_timestamp_seconds", "gauge", "certificate_expires",
    "When the member's certificate expires." },
  { "raft_authority_expiry_timestamp_seconds", "gauge", "authority_expires",
    "When the certificate of its authority expires." },
  { "raft_tls_connections", "gauge", "tls_connections",
    "Connections of members and clients with TLS." },
  { "raft_plain_connections", "gauge", "plain_connections",
    "Connections without TLS, at a member with TLS." },
  { "raft_unauthenticated_connections", "gauge", "unauthenticated_connections",
    "Connections that have not shown who they are." },
  { "raft_handshakes_failed_total", "counter", "handshakes_failed",
    "TLS handshakes that failed." },
  { "raft_denied_total", "counter", "denied",
    "Connections and calls refused because of their certificate or role." },
  { "raft_connections_refused_total", "counter", "sockets_refused",
    "Connections refused because of a limit." },
}

-- Counters with an outcome label. Each row is { metric name, status field, help
-- text }.
names.OUTCOMES = {
  { "raft_commands_total", "commands",
    "Commands that the member answered, by outcome: ok or an error code." },
  { "raft_queries_total", "queries",
    "Queries that the member answered, by outcome: ok or an error code." },
}

-- Each row is { metric name, status field with the bucket counts, status field
-- with the sum, help text }. Times are in microseconds, and the bucket bounds
-- are powers of two.
names.HISTOGRAMS = {
  { "raft_propose_duration_seconds", "propose_us", "propose_total_us",
    "Time from the arrival of a command to its result." },
  { "raft_query_duration_seconds", "query_us", "query_total_us",
    "Time from the arrival of a query to its result." },
  { "raft_apply_duration_seconds", "apply_us", "apply_total_us",
    "Time that the machine needed for one batch of commands." },
  { "raft_sync_duration_seconds", "sync_us", "sync_total_us",
    "Time to write and sync one batch of the log." },
  { "raft_engine_turn_duration_seconds", "turn_us", "turn_total_us",
    "Time that one iteration of the member's event loop worked, without"
    .. " waiting." },
}

-- Metrics that a leader reports for each peer. Each row is { metric name, field
-- of the peer's status, help text, scale factor }.
names.PEERS = {
  { "raft_peer_match_index", "match",
    "Leader only: last log entry that the other member is known to have." },
  { "raft_peer_lag_entries", "lag",
    "Leader only: log entries that the other member does not have yet." },
  { "raft_peer_inflight_messages", "inflight_messages",
    "Leader only: messages to the other member that are not answered yet." },
  { "raft_peer_inflight_bytes", "inflight_bytes",
    "Leader only: size of the log entries in those messages." },
  { "raft_peer_silence_seconds", "heard_ms_ago",
    "Leader only: time since the last answer of the other member.", 1e-3 },
}

return names
