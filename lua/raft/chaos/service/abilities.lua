-- SPDX-License-Identifier: MIT
--
-- abilities.lua - lists the faults that a scenario's members can have on this
-- computer, without starting any.

local chaos_hosts = require "raft.chaos.hosts"
local driver = require "raft.chaos.driver"
local kinds = require "raft.nemesis.kinds"
local nemesis_needs = require "raft.nemesis.needs"
local scenario = require "raft.scenario"
local service_cluster = require "raft.chaos.service.cluster"
local sim = require "raft.sim"

local abilities = {}

---@class Ability
---@field nemesis string such as "disk"
---@field kinds string[]? the values of its option 'kind' that the row is about
---@field target string? "leader": the row is about that target instead
---@field possible boolean a scenario can name this fault
---@field in_mix boolean nemesis.mix may choose it
---@field need string? what is missing for either

local ORDER = { "kill", "pause", "partition", "reset", "slow_link", "network",
  "crash", "crash_all", "disk", "wipe", "clock", "transfer", "lose_names",
  "set_back", "membership", "snapshot" }

local function need_in(message)
  return message and (message:match " needs (.*)$" or "members of luaraft")
    :gsub(" to be part of a mix$", "")
end

local function ids_up_to(count)
  local ids = {}
  for id = 1, count do
    ids[id] = id
  end
  return ids
end

-- Returns a function that says what a fault needs, alone and in a mix.
local function asker(read, folder, given)
  local flat = sim.read_options(sim.mix(read.options or {},
    { members = given.members or read.nodes }), 1)
  local nodes, spares = flat.members, flat.spares or 0
  local cluster = {
    handle = read.driver and service_cluster.described { nodes = nodes,
      driver = driver.load(read.driver, folder), namespaces = given.namespaces,
      owns_process = true },
    members = function() return ids_up_to(nodes + spares) end,
    spares = function() return ids_up_to(spares) end }
  return function(name, o)
    ---@type string?
    local need = need_in(nemesis_needs.lack(name, o, cluster))
    if o.kind == "bandwidth" and not read.driver then
      need = chaos_hosts.obstacle()
        or not given.namespaces and "--namespaces" or nil
    end
    return need, need or need_in(nemesis_needs.lack(name, o, cluster, true))
  end
end

local function row_of(ask, name, o)
  local alone, mixed = ask(name, o)
  return { nemesis = name, target = o.target, possible = not alone,
           in_mix = not mixed, need = mixed }
end

--- Lists the faults. Kinds of one nemesis that need the same share a row.
---@param subject Scenario
---@param given { members: integer?, namespaces: boolean? }
---@return Ability[]
function abilities.of(subject, given)
  local read, source = scenario.resolve(subject)
  local ask, rows = asker(read, source.folder, given), {}
  for _, name in ipairs(ORDER) do
    local option, by_need = kinds[name].schema.kind, {}
    rows[#rows + 1] = not option and row_of(ask, name, {}) or nil
    for _, kind in ipairs(option and option.words or {}) do
      local row = row_of(ask, name, { kind = kind })
      local key = tostring(row.possible) .. (row.need or "")
      if not by_need[key] then
        by_need[key], rows[#rows + 1], row.kinds = row, row, {}
      end
      table.insert(by_need[key].kinds, kind)
    end
  end
  rows[#rows + 1] = row_of(ask, "kill", { target = "leader" })
  return rows
end

return abilities
