-- SPDX-License-Identifier: MIT
--
-- abilities.lua - lists the faults that a scenario's members can have on this
-- computer, without starting any.

local chaos_hosts = require "raft.internal.chaos.hosts"
local driver = require "raft.chaos.driver"
local faults = require "raft.internal.harness.backend.faults"
local interface = require "raft.internal.harness.backend.interface"
local kinds = require "raft.internal.harness.nemesis.kinds"
local nemesis_needs = require "raft.internal.harness.nemesis.needs"
local scenario = require "raft.scenario"
local external_cluster = require "raft.internal.chaos.external.cluster"
local sim = require "raft.sim"

local abilities = {}

---@class Ability
---@field nemesis string such as "disk"
---@field kinds string[]? the values of its option 'kind' that the row is about
---@field target string? "leader": the row is about that target instead
---@field possible boolean a scenario can name this fault
---@field in_mix boolean nemesis.mix may choose it
---@field need string? what is missing for either

-- Stands in for chaos/cluster.lua, and also says what the host lacks.
local function luaraft_members(options)
  return { kind = "processes", lacks = function(self, fault)
    local need = fault.needs_packets and (chaos_hosts.obstacle()
      or not options.namespaces and "--namespaces")
    return need and { need = need } or interface.lacks(self, fault)
  end }
end

local function cluster_of(resolved, dir, options)
  local flat = sim.read_options(sim.mix(resolved.sim_options or {},
    { members = options.members or resolved.members }), 1)
  local handle = resolved.driver and external_cluster.described {
    member_count = flat.members,
    driver = driver.load(resolved.driver, dir, resolved.apps ~= nil),
    namespaces = options.namespaces, owns_process = true, is_forecast = true }
  return nemesis_needs.stand_in(handle or luaraft_members(options),
    flat.members, flat.spares or 0)
end

local function row_of(cluster, name, o)
  local alone = nemesis_needs.lack(name, o, cluster)
  local mixed = alone or nemesis_needs.lack(name, o, cluster, true)
  return { nemesis = name, target = o.target, possible = not alone,
           in_mix = not mixed, need = mixed and mixed.need }
end

local function add_rows(rows, cluster, name)
  local option, by_need = kinds[name].schema.kind, {}
  if not option then
    table.insert(rows, row_of(cluster, name, {}))
    return
  end
  for _, kind in ipairs(option.words) do
    local row = row_of(cluster, name, { kind = kind })
    local key = tostring(row.possible) .. (row.need or "")
    if not by_need[key] then
      by_need[key], rows[#rows + 1], row.kinds = row, row, {}
    end
    table.insert(by_need[key].kinds, kind)
  end
end

--- Lists the faults. Kinds of one nemesis that need the same share a row.
---@param subject Scenario
---@param options { members: integer?, namespaces: boolean? }
---@return Ability[]
function abilities.of(subject, options)
  local resolved, source = scenario.resolve(subject)
  local refusal = driver.refusal(resolved)
  if refusal then
    error(refusal, 0)
  end
  local cluster, rows = cluster_of(resolved, source.dir, options), {}
  for _, fault in ipairs(faults.rows) do
    if fault.nemesis then
      add_rows(rows, cluster, fault.name)
    end
  end
  rows[#rows + 1] = row_of(cluster, "kill", { target = "leader" })
  return rows
end

return abilities
