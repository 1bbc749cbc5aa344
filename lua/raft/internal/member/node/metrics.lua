-- SPDX-License-Identifier: MIT
--
-- metrics.lua - formats the status of members as metrics for Prometheus.

local names = require "raft.internal.member.node.metric_names"
local number = require "raft.internal.support.number"
local ordered = require "raft.ordered"
local printable = require "raft.internal.support.printable"
local tables = require "raft.internal.support.tables"

local metrics = {}

local ROLES = { "follower", "pre_candidate", "candidate", "leader" }
local WAITING = { "waiting" }
local HANDLER_OUTCOMES = { "ok", "refused", "failed", "waited" }
local PARTS = { "disk", "links", "machine", "process" }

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
    -- The text \xFF must not look like the escape of that byte.
    local text = printable.text((tostring(pair[2]):gsub("\\x", "\\x5Cx")))
    parts[i] = ('%s="%s"'):format(pair[1], (text:gsub('[\\"\n]', ESCAPES)))
  end
  if not parts[1] then
    return ""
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
  local more = tables.append({}, labels)
  more[#more + 1] = { name, value }
  return more
end

-- ---- metrics ---------------------------------------------------------------

local function labels_of(status)
  -- Hosts that wait for their peers all have the id 0.
  local member = status.founding and status.founding.address
  return { { "cluster", status.name },
    { "member", member or ("%.0f"):format(status.id) } }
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
    if id == 0 then
      return tables.append(labels, labels_of(status))
    elseif id then
      labels[2] = { "cluster", status.name }
      labels[3] = { "member", ("%.0f"):format(id) }
      return labels
    end
  end
  return labels
end

-- Appends the metrics listed in PLAIN. A status leaves out the keys that do not
-- apply to its member.
local function plain(out, list)
  for _, row in ipairs(names.PLAIN) do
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
  for _, row in ipairs(names.OUTCOMES) do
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
  for _, row in ipairs(names.HISTOGRAMS) do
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
  for _, row in ipairs(names.PEERS) do
    local is_headed = false
    for _, status in ipairs(list) do
      for _, peer in ipairs(status.members) do
        -- A member that has never answered this leader may lack nothing.
        local is_unknown = row[2] == "lag" and peer.match == 0 and peer.silent
        if peer[row[2]] ~= nil and peer.id ~= status.id and not is_unknown then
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

local function handlers(out, list)
  local calls, seconds = {}, {}
  for _, status in ipairs(list) do
    for _, handler in ipairs(status.handlers or {}) do
      local labels = tables.append(labels_of(status),
        { { "kind", handler.kind }, { "handler", handler.name } })
      for _, outcome in ipairs(HANDLER_OUTCOMES) do
        sample(calls, "raft_handler_calls_total",
          with_label(labels, "outcome", outcome), handler[outcome])
      end
      sample(seconds, "raft_handler_seconds_total", labels,
        handler.total_us / 1e6)
    end
  end
  if calls[1] then
    header(out, "raft_handler_calls_total", "counter",
      "Runs of a handler on this member, by outcome.")
    tables.append(out, calls)
    header(out, "raft_handler_seconds_total", "counter",
      "Time that those runs of the handler took.")
    tables.append(out, seconds)
  end
end

local function states(out, list)
  header(out, "raft_role", "gauge", "1 for the member's current role, else 0.")
  for _, status in ipairs(list) do
    for _, role in ipairs(status.role == "waiting" and WAITING or ROLES) do
      sample(out, "raft_role", with_label(labels_of(status), "role", role),
        status.role == role)
    end
  end
  header(out, "raft_slow", "gauge",
    "1 for the part that makes the member much slower than a majority, else 0.")
  for _, status in ipairs(list) do
    for _, part in ipairs(PARTS) do
      sample(out, "raft_slow", with_label(labels_of(status), "part", part),
        status.slow == part)
    end
  end
  header(out, "raft_leader_id", "gauge",
    "Id of the leader, or 0 if the member knows no leader.")
  for _, status in ipairs(list) do
    sample(out, "raft_leader_id", labels_of(status), status.leader)
  end
  header(out, "raft_info", "gauge",
    "Always 1. The labels describe the cluster, the machine and the build.")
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
    "How many troubles the member has. The metric raft_trouble names them.")
  for _, status in ipairs(list) do
    sample(out, "raft_troubles", labels_of(status), #status.troubles)
  end
  local is_headed = false
  for _, status in ipairs(list) do
    for _, trouble in ipairs(status.troubles) do
      local labels = labels_of(status)
      labels[#labels + 1] = { "trouble", trouble.name }
      labels[#labels + 1] = { "severity", trouble.severity }
      labels[#labels + 1] = trouble.peer
        and { "peer", ("%.0f"):format(trouble.peer) }
      if not is_headed then
        header(out, "raft_trouble", "gauge",
          "1 for each current trouble of the member. Absent without troubles.")
        is_headed = true
      end
      sample(out, "raft_trouble", labels, 1)
    end
  end
end

-- The format forbids a repeated series, but a member may have answered at two
-- addresses. The first line of each series stays.
local function without_repeats(lines)
  local kept, is_seen = {}, {}
  for _, line in ipairs(lines) do
    local series = line:match "^([^#].*) " or line
    if not is_seen[series] then
      kept[#kept + 1], is_seen[series] = line, true
    end
  end
  return kept
end

--- Formats the metrics of one or more members.
---@param list table[] the status of each member that answered
---@param up table[]? { { "127.0.0.1:7101", true }, … }: each address and
--- whether the member answered; adds the metric raft_up
---@return string
function metrics.text(list, up)
  local out = {}
  if up then
    header(out, "raft_up", "gauge", "1 if the member answered, else 0.")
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
    handlers(out, list)
  end
  return table.concat(without_repeats(out), "\n") .. "\n"
end

--- Formats the gauges of a service.
---@param gauges raft.service.Gauges
---@return string
function metrics.gauges(gauges)
  local out = {}
  for gauge, value in ordered.pairs(gauges.values) do
    local name = "service_" .. gauge
    local samples = {}
    if type(value) == "table" then
      for key, count in ordered.pairs(value) do
        sample(samples, name, { { "key", key } }, count)
      end
    else
      sample(samples, name, {}, value)
    end
    if samples[1] then
      header(out, name, name:find "_total$" and "counter" or "gauge",
        "The service's gauge " .. gauge .. ".")
      tables.append(out, samples)
    end
  end
  header(out, "raft_metric_failed", "gauge",
    "1 if a gauge's function has failed, else 0. The member's log says why.")
  for gauge, has_failed in ordered.pairs(gauges.failed) do
    sample(out, "raft_metric_failed", { { "metric", gauge } }, has_failed)
  end
  return table.concat(out, "\n") .. "\n"
end

return metrics
