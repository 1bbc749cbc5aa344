-- SPDX-License-Identifier: MIT
--
-- metrics.lua - generates the page of metrics. Names, types, labels and help
-- texts are those that raft.internal.member.node.metrics prints for a status
-- with every key.

local input = require "raft.internal.support.input"
local markdown = require "scripts.lib.reference.markdown"
local metrics = require "raft.internal.member.node.metrics"
local names = require "raft.internal.member.node.metric_names"
local ordered = require "raft.ordered"

local page = {}

-- 'prefixes' begin the names of a subject's metrics, after "raft_".
local SUBJECTS = {
  { title = "Health", prefixes = "up info trouble diverged engine",
    note = "Only `luaraft metrics` prints `raft_up`. It lacks the labels"
      .. " `cluster` and `member` if no member\nthat answered knows the"
      .. " address." },
  { title = "Leaders and elections",
    prefixes = "role slow witness term leader elections configuration features"
      .. " spares spares_ready replacements" },
  { title = "Replication lag", prefixes = "peer",
    note = "Only the leader has these metrics, with one series for each other"
      .. " member." },
  { title = "Commands and their latency",
    prefixes = "commands propose pending_proposals unapplied overloaded"
      .. " forwarded" },
  { title = "Queries and their latency",
    prefixes = "queries query reads pending_reads waiting_reads",
    note = "`raft_waiting_reads` is absent until the first query has waited." },
  { title = "Log and disk",
    prefixes = "commit last durable log sync disk cached pending_writes" },
  { title = "The machine and its memory",
    prefixes = "applied apply machine tick next_tick",
    note = "Only a machine with [ticks](machines.md#ticks), such as a"
      .. " service, has the metrics of ticks." },
  { title = "Services", prefixes = "service handler",
    note = "Only a [service](../services.md) has these metrics. Those of locks,"
      .. " jobs, keys and leases\nneed the built-in service that holds"
      .. " them." },
  { title = "Snapshots", prefixes = "snapshot" },
  { title = "Sessions and idempotency keys", prefixes = "session idempotency" },
  { title = "Connections",
    prefixes = "connections busy links greetings messages unauthenticated"
      .. " denied" },
  { title = "TLS and certificates",
    prefixes = "certificate authority tls plain handshakes",
    note = "Only a member with [TLS](../secure.md) has these metrics." },
}

local LABELS = {
  address = "The address that `luaraft metrics` has queried.",
  cluster = "The name of the cluster. In a status, the key `cluster` is its id"
    .. " instead.",
  cluster_id = "The id of the cluster.",
  cluster_name = "The name of the cluster.",
  handler = "The name of a handler, or `(other)`.",
  kind = "`command`, `query` or `timer`.",
  le = "The upper bound of a histogram's bucket, in seconds.",
  machine_hash = "The hash of the machine's source.",
  member = "The id of the member that reports the metric, or the address of a"
    .. " host without a log.",
  outcome = "`ok`, `refused` by a service, or an [error code](errors.md). A"
    .. " handler has `ok`, `refused`, `failed` or `waited`.",
  part = "`disk`, `links`, `machine` or `process`.",
  peer = "The id of another member. A trouble has this label only if it is"
    .. " about another member.",
  protocol = "The newest version of the protocol that the member speaks.",
  role = "`follower`, `pre_candidate`, `candidate` or `leader`. A host without"
    .. " a log has only `waiting`.",
  severity = "`critical` or `warning`.",
  trouble = "The name of a [trouble](../troubles.md).",
  vm = "The member's version of Lua.",
}

local function full_status()
  local peer = { id = 2 }
  local status = { id = 1, address = "a:1", leader = 1, protocol = 1,
    members = { peer }, troubles = { { peer = 2 } },
    handlers = { { ok = 0, refused = 0, failed = 0, waited = 0,
      total_us = 0 } } }
  for _, row in ipairs(names.PLAIN) do
    status[row[3]] = 0
  end
  for _, row in ipairs(names.OUTCOMES) do
    status[row[2]] = { ok = 0 }
  end
  for _, row in ipairs(names.HISTOGRAMS) do
    status[row[2]], status[row[3]] = { 0 }, 0
  end
  for _, row in ipairs(names.PEERS) do
    peer[row[2]] = 0
  end
  return status
end

-- Lists all metrics. The first sample of each has all its labels.
local function all_metrics()
  local text, list = metrics.text({ full_status() }, { { "a:1", true } }), {}
  for name, help, kind, labels in
      text:gmatch "# HELP (%S+) ([^\n]*)\n# TYPE %S+ (%a+)\n[%w_]+(%b{})" do
    assert(help:find "%.$", "no sentence explains " .. name)
    local metric = { name = name, help = help, kind = kind, labels = {} }
    for label in labels:gmatch "([%w_]+)=" do
      table.insert(metric.labels, label)
    end
    list[#list + 1] = metric
  end
  return list
end

local function subject_of(metric)
  for _, subject in ipairs(SUBJECTS) do
    for prefix in subject.prefixes:gmatch "%S+" do
      if metric.name:find("^raft_" .. prefix) then
        return subject
      end
    end
  end
  error("no subject has the metric " .. metric.name)
end

local function label_table(list)
  local is_used, rows = {}, {}
  for _, metric in ipairs(list) do
    for _, label in ipairs(metric.labels) do
      assert(LABELS[label], "nothing explains the label " .. label)
      is_used[label] = true
    end
  end
  for label, meaning in ordered.pairs(LABELS) do
    assert(is_used[label], "no metric has the label " .. label)
    rows[#rows + 1] = { "`" .. label .. "`", meaning }
  end
  return markdown.table({ "label", "meaning" }, rows)
end

-- Returns the keys of the status, by the names of the metrics that show them.
local function status_keys()
  local keys = {}
  for _, row in ipairs(names.PLAIN) do
    keys[row[1]] = row[3]
  end
  for _, list in ipairs { names.OUTCOMES, names.HISTOGRAMS, names.PEERS } do
    for _, row in ipairs(list) do
      keys[row[1]] = row[2]
    end
  end
  return keys
end

local function row_of(metric, key)
  local help = metric.help:gsub("%w+_[%w_]+", "`%0`"):gsub("%-%-%a+", "`%0`")
  local labels = {}
  for _, label in ipairs(metric.labels) do
    if label ~= "cluster" and label ~= "member" and label ~= "le" then
      labels[#labels + 1] = "`" .. label .. "`"
    end
  end
  if labels[1] then
    help = ("%s Labels: %s."):format(help, table.concat(labels, ", "))
  end
  if key then
    help = ("%s Key: `%s`."):format(help, key)
  end
  return { ("%s`%s`"):format(markdown.anchor(metric.name), metric.name),
    metric.kind, help }
end

---@return table<string, string>
function page.pages()
  local list, keys = all_metrics(), status_keys()
  local parts = { "## Labels", label_table(list) }
  for _, subject in ipairs(SUBJECTS) do
    table.insert(parts, "## " .. subject.title)
    if subject.note then
      table.insert(parts, subject.note)
    end
    local rows = {}
    for _, metric in ipairs(list) do
      if subject_of(metric) == subject then
        table.insert(rows, row_of(metric, keys[metric.name]))
      end
    end
    table.insert(parts, markdown.table({ "metric", "type", "meaning" }, rows))
  end
  local head = assert(input.read "scripts/lib/reference/texts/metrics.md")
  return { ["docs/reference/metrics.md"] = head .. "\n"
    .. table.concat(parts, "\n\n") }
end

return page
