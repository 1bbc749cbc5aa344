-- SPDX-License-Identifier: MIT
--
-- clients.lua - where Maelstrom's clients differ from workload/clients.lua.
--
-- Each client stays with one member, and all together keep a rate. Reads are
-- sent as commands, because a client would repeat a query.

local Workload = require "raft.internal.harness.workload.clients"
local judge = require "raft.internal.harness.workload.maelstrom.judge"
local kinds = require "raft.internal.harness.workload.maelstrom.kinds"
local levels = require "raft.internal.checker.transactions.levels"
local objects = require "raft.internal.checker.promises.objects"
local ordered = require "raft.ordered"
local stderr = require "raft.internal.support.warnings"
local topology = require "raft.internal.harness.workload.maelstrom.topology"

---@class MaelstromWorkload: BuiltInWorkload
---@field kind MaelstromKind
local Clients = setmetatable({ is_maelstrom = true, judge = judge.run,
  judge_so_far = judge.run, names_machine = false }, Workload)
Clients.__index = Clients

--- The options mean what Maelstrom's flags of the same names do.
---@class MaelstromWorkloadOptions
---@field name string "echo", "unique-ids", "broadcast", "g-set", "g-counter",
--- "pn-counter", "kafka", "lin-kv", "txn-list-append" or "txn-rw-register"
---@field availability number? the share of operations that must succeed;
--- default: 0, but 1 for echo
---@field consistency_models string? isolation levels, separated by commas;
--- default: "strict-serializable"
---@field key_count integer? keys in use at a time; default: 4
---@field latency integer? the scenario's latency in milliseconds. Clients wait
--- at least ten times as long; default: 0
---@field max_txn_length integer? steps of a transaction; default: 4
---@field max_writes_per_key integer? writes after which a key is replaced;
--- default: 16
---@field rate number? operations per second; default: 5
---@field topology string? "grid", "line", "total", "tree2", "tree3" or "tree4";
--- default: "grid"

Clients.SCHEMA = {
  name = { "one_of", words = ordered.keys(kinds), required = true },
  availability = { "any" },
  consistency_models = { "string", default = "strict-serializable" },
  key_count = { "whole", min = 1, default = 4 },
  latency = { "whole", default = 0 },
  max_txn_length = { "whole", min = 1, default = 4 },
  max_writes_per_key = { "whole", min = 1, default = 16 },
  rate = { "any", default = 5 },
  revision = { "any", inner = true }, -- the manual of 1.10 teaches the value 2
  topology = { "one_of", words = topology.SHAPES, default = "grid" },
}
local RANGES = { availability = { 0, 1 }, rate = { 0, 100000 } }

-- Then each member is read once. More reads would hide a stale read of seq-kv.
local RECOVERY = "10s"

local members = setmetatable({}, { __mode = "k" }) -- by client

---@param o table options that fit Clients.SCHEMA
---@return MaelstromWorkload?
---@return string? message
function Clients.new(o)
  if o.revision ~= nil and o.revision ~= 2 then
    return nil, ("option revision: expected 2, got %s: leave the option out,"
      .. " since every test has the same rules"):format(tostring(o.revision))
  end
  for name, range in ordered.pairs(RANGES) do
    local value = o[name] or range[1]
    if not (type(value) == "number" and value >= range[1] and value <= range[2])
    then
      return nil, ("option %s: expected a number from %g to %g, got %s"):format(
        name, range[1], range[2], tostring(value))
    end
  end
  o.keys, o.per_key, o.levels = o.key_count, o.max_writes_per_key, {}
  for name in (o.consistency_models .. ","):gmatch "%s*(.-)%s*," do
    local level, message = levels.find(name)
    if not level then
      return nil, "option consistency_models: " .. message
    end
    table.insert(o.levels, name)
  end
  return (setmetatable({ name = o.name, kind = kinds[o.name], options = o },
    Clients))
end

-- A cluster has at most 64 clients. So that of process N also sends the first
-- and the last requests to member N.
function Clients:client_of(cluster, process)
  local pinned = self:run_of(cluster).pinned
  if not pinned[process] then
    local member = (process - 1) % cluster.member_count + 1
    local ms = math.max(self.kind.timeout_ms or 5000, 10 * self.options.latency)
    local client = cluster:client(member, { only = true, timeout = ms .. "ms" })
    pinned[process], members[client] = client, member
  end
  return pinned[process]
end

function Clients:client(cluster, process)
  if self.options.additions then -- of a shrunk run
    local client, began = self:client_of(cluster, process), cluster:now()
    for i, row in ipairs(self.options.additions) do
      if row.client == process then
        cluster:sleep(("%.0fus"):format(
          math.max(1, began + row.at - cluster:now())))
        self:perform(cluster, client, i, self.kind.add(row.value))
      end
    end
  elseif self.options.rate > 0 then
    Workload.client(self, cluster, process)
  end
end

function Clients:generate(draw, run, client_state)
  return self.kind.generate(draw, run, self.options, client_state)
end

-- The time that an operation takes is part of the pause.
function Clients:pause_us(cluster, run, client_state)
  if not client_state.follow_up then
    client_state.due = math.max(cluster:now(), client_state.due
      + math.ceil(cluster:random(2000000) * run.clients / self.options.rate))
  end
  return math.max(1, client_state.due - cluster:now())
end

-- Returns whether an error of the program is a result, as "no such key" is.
local function is_result(self, f, body)
  local codes = self.kind.errors and self.kind.errors[f] or {}
  return type(body) == "table" and body.type == "error"
    and codes[body.code] == true
end

function Clients:call(client, _, operation)
  local ok, answer, code, detail = client:try("propose", operation.command)
  client.answered_by = members[client]
  if not ok and is_result(self, operation.f, detail.body) then
    return true, detail.body
  end
  return ok, answer, code, detail
end

local ENVELOPE = { type = true, msg_id = true, in_reply_to = true }

local function remark_on_fields(answer, allowed)
  for name in pairs(answer) do
    if name ~= allowed and not ENVELOPE[name] then
      stderr.once(("Maelstrom would refuse the field %s in %s"):format(
        objects.shown(name), answer.type), nil, "remark")
    end
  end
end

-- Raises an error if the answer has the wrong form.
function Clients:observe(f, answer)
  local verb = f == "add" and self.kind.add_type or f
  local output, expected
  if type(answer) ~= "table"
     or answer.type ~= verb .. "_ok" and not is_result(self, f, answer) then
    expected = ('the type "%s_ok"'):format(verb)
  elseif self.kind.seen[f] then
    output, expected = self.kind.seen[f](answer)
  end
  if expected then
    error(("the answer to %s: expected %s, got %s"):format(verb, expected,
      objects.shown(answer)), 0)
  elseif answer.type ~= "error" then
    remark_on_fields(answer, self.kind.fields[f])
  end
  return output
end

function Clients:setup(cluster)
  if cluster.handle.kind ~= "program" then
    cluster:not_applicable "workload.maelstrom needs the option program"
  end
  cluster.counts_by_type = true
  if self.name == "broadcast" then
    local request = topology.request(self.options.topology,
      cluster.member_count)
    for id = 1, cluster.member_count do
      local ok, answer = self:client_of(cluster, id):try("propose", request)
      if not ok then
        error(("expected topology_ok from member %d: %s"):format(id, answer), 0)
      end
      self:observe("topology", answer)
    end
  end
end

function Clients:finish(cluster)
  judge.note_faults(cluster)
  if not self.kind.final then
    return
  end
  cluster:sleep(RECOVERY)
  local readers = {}
  for id = 1, cluster.member_count do
    local client = self:client_of(cluster, id)
    readers[id] = cluster:spawn(self.kind.final, function(operation)
      return self:perform(cluster, client, "final-" .. id, operation)
    end, self:run_of(cluster), id / cluster.member_count)
  end
  for _, reader in ipairs(readers) do
    reader:wait()
  end
end

return Clients
