-- SPDX-License-Identifier: MIT
--
-- metrics.lua - formats the status of members as metrics for Prometheus.
--
-- A metric's name ends with its unit, a counter's with _total; times are in
-- seconds, sizes in bytes. The meaning of a name never changes, because
-- dashboards depend on it. Source: Prometheus, "Exposition formats" and "Metric
-- and label naming".

local number = require "raft.support.number"
local ordered = require "raft.ordered"
local troubles = require "raft.node.troubles"

local metrics = {}

-- Simple metrics. Each row is { metric name, type, status field, help text,
-- scale factor }. The factor defaults to 1.
local PLAIN = {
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
local OUTCOMES = {
  { "raft_commands_total", "commands",
    "Commands that the member answered, by outcome: ok or an error code." },
  { "raft_queries_total", "queries",
    "Queries that the member answered, by outcome: ok or an error code." },
}

-- Each row is { metric name, status field with the bucket counts, status field
-- with the sum, help text }. Times are in microseconds, and the bucket bounds
-- are powers of two.
local HISTOGRAMS = {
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
local PEERS = {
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

local ROLES = { "follower", "pre_candidate", "candidate", "leader" }

-- ---- the format ------------------------------------------------------------

local function number_text(value)
  if value == true or value == false then
    return value and "1" or "0"
  end
  return number.text(value)
end

local ESCAPES = { ["\\"] = "\\\\", ['"'] = '\\"', ["\n"] = "\\n" }

local function label_text(labels)
  local parts = {}
  for i, pair in ipairs(labels) do
    parts[i] = ('%s="%s"'):format(pair[1],
      (tostring(pair[2]):gsub('[\\"\n]', ESCAPES)))
  end
  return "{" .. table.concat(parts, ",") .. "}"
end

-- Appends the HELP and TYPE lines that precede the samples of a metric.
local function header(out, name, kind, help)
  out[#out + 1] = ("# HELP %s %s"):format(name, help)
  out[#out + 1] = ("# TYPE %s %s"):format(name, kind)
end

local function sample(out, name, labels, value)
  out[#out + 1] = name .. label_text(labels) .. " " .. number_text(value)
end

-- Returns a copy of 'labels' with one label added.
local function with_label(labels, name, value)
  local more = {}
  for i, pair in ipairs(labels) do
    more[i] = pair
  end
  more[#more + 1] = { name, value }
  return more
end

-- ---- metrics ---------------------------------------------------------------

local function labels_of(status)
  return { { "cluster", status.name }, { "member",
    ("%.0f"):format(status.id) } }
end

-- Returns the labels of the metric raft_up for one address: the address, the
-- cluster name and the member id. If the member did not answer, its id is
-- looked up in the status of the other members.
local function labels_of_address(list, address)
  local labels = { { "address", address } }
  for _, status in ipairs(list) do
    local id = status.address == address and status.id
    for _, member in ipairs(status.members) do
      id = id or member.address == address and member.id
    end
    if id then
      labels[2] = { "cluster", status.name }
      labels[3] = { "member", ("%.0f"):format(id) }
      return labels
    end
  end
  return labels
end

-- Appends the metrics listed in PLAIN. A member of an older version may lack
-- some fields.
local function plain(out, list)
  for _, row in ipairs(PLAIN) do
    local name, key, factor = row[1], row[3], row[5]
    local is_headed = false
    for _, status in ipairs(list) do
      local value = status[key]
      if value ~= nil then
        if not is_headed then
          header(out, name, row[2], row[4])
          is_headed = true
        end
        sample(out, name, labels_of(status),
          factor and value * factor or value)
      end
    end
  end
end

---@param out string[]
---@param list table[] statuses
local function outcomes(out, list)
  for _, row in ipairs(OUTCOMES) do
    local is_headed = false
    for _, status in ipairs(list) do
      for _, outcome in ipairs(ordered.keys(status[row[2]] or {})) do
        if not is_headed then
          header(out, row[1], "counter", row[3])
          is_headed = true
        end
        sample(out, row[1], with_label(labels_of(status), "outcome", outcome),
          status[row[2]][outcome])
      end
    end
  end
end

local function buckets(out, row, status)
  local labels, counts, sum = labels_of(status), status[row[2]], 0
  for i, count in ipairs(counts) do
    sum = sum + count
    if i < #counts then
      sample(out, row[1] .. "_bucket", with_label(labels, "le",
        number_text(2 ^ (i - 1) / 1e6)), sum)
    end
  end
  sample(out, row[1] .. "_bucket", with_label(labels, "le", "+Inf"), sum)
  sample(out, row[1] .. "_sum", labels, status[row[3]] / 1e6)
  sample(out, row[1] .. "_count", labels, sum)
end

local function histograms(out, list)
  for _, row in ipairs(HISTOGRAMS) do
    local is_headed = false
    for _, status in ipairs(list) do
      if status[row[2]] then
        if not is_headed then
          header(out, row[1], "histogram", row[4])
          is_headed = true
        end
        buckets(out, row, status)
      end
    end
  end
end

local function peers(out, list)
  for _, row in ipairs(PEERS) do
    local is_headed = false
    for _, status in ipairs(list) do
      for _, peer in ipairs(status.members) do
        if peer[row[2]] ~= nil and peer.id ~= status.id then
          if not is_headed then
            header(out, row[1], "gauge", row[3])
            is_headed = true
          end
          sample(out, row[1], with_label(labels_of(status), "peer",
            ("%.0f"):format(peer.id)), peer[row[2]] * (row[4] or 1))
        end
      end
    end
  end
end

local function states(out, list)
  header(out, "raft_role", "gauge", "1 for the member's current role, else 0.")
  for _, status in ipairs(list) do
    for _, role in ipairs(ROLES) do
      sample(out, "raft_role", with_label(labels_of(status), "role", role),
        status.role == role)
    end
  end
  header(out, "raft_leader_id", "gauge",
    "Id of the leader, as far as the member knows; 0: none.")
  for _, status in ipairs(list) do
    sample(out, "raft_leader_id", labels_of(status), status.leader)
  end
  header(out, "raft_info", "gauge",
    "Always 1; the labels describe the cluster, the machine and the build.")
  for _, status in ipairs(list) do
    local labels = labels_of(status)
    labels[#labels + 1] = { "cluster_name", status.name }
    labels[#labels + 1] = { "cluster_id", status.cluster }
    labels[#labels + 1] = { "machine_hash", status.machine_hash }
    labels[#labels + 1] = { "vm", status.vm }
    labels[#labels + 1] = { "protocol", ("%.0f"):format(status.protocol) }
    sample(out, "raft_info", labels, 1)
  end
end

---@param out string[]
---@param list table[] statuses
local function trouble_samples(out, list)
  header(out, "raft_troubles", "gauge",
    "How many troubles the member has; raft_trouble names them.")
  for _, status in ipairs(list) do
    sample(out, "raft_troubles", labels_of(status), #troubles.of(status))
  end
  local is_headed = false
  for _, status in ipairs(list) do
    for _, trouble in ipairs(troubles.of(status)) do
      local labels = labels_of(status)
      labels[#labels + 1] = { "trouble", trouble.name }
      labels[#labels + 1] = { "severity", trouble.severity }
      labels[#labels + 1] = trouble.peer
        and { "peer", ("%.0f"):format(trouble.peer) }
      if not is_headed then
        header(out, "raft_trouble", "gauge",
          "1 for each current trouble of the member; absent otherwise.")
        is_headed = true
      end
      sample(out, "raft_trouble", labels, 1)
    end
  end
end

--- Formats the metrics of one or more members.
---@param list table[] the status of each member that answered
---@param up table[]? { { "127.0.0.1:7101", true }, … }: each address and
--- whether the member answered; adds the metric raft_up
---@return string
function metrics.text(list, up)
  local out = {}
  if up then
    header(out, "raft_up", "gauge", "1: the member answered, 0: it did not.")
    for _, pair in ipairs(up) do
      sample(out, "raft_up", labels_of_address(list, pair[1]), pair[2])
    end
  end
  if #list > 0 then
    states(out, list)
    trouble_samples(out, list)
    plain(out, list)
    outcomes(out, list)
    histograms(out, list)
    peers(out, list)
  end
  return table.concat(out, "\n") .. "\n"
end

return metrics
