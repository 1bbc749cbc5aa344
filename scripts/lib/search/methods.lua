-- SPDX-License-Identifier: MIT
--
-- methods.lua - the methods of the search. docs/internals/seeds.md has the
-- same table.

local profile_names = require "raft.internal.harness.sim.profile_names"
local profiles = require "raft.internal.harness.sim.profiles"
local shell = require "raft.internal.support.shell"
local specs = require "scripts.lib.search.specs"

local methods = {}

---@class search.Method
---@field name string
---@field share number of the time, among the methods with the same 'is_real'
---@field is_real boolean? whether it runs real members
---@field is_simulated boolean? whether it can run with a known bug
---@field from number? seconds; a shorter search leaves it out by default
---@field needs string[] names of the steps in prepare.lua
---@field subjects fun(given: search.Options): any[]
---@field plan fun(turn: search.Turn, given: search.Options): search.Plan

---@class search.Turn what a method gets for one slice
---@field method string its name
---@field subjects any[] all of them; each turn has another one first
---@field seconds number how long the slice should take
---@field seed integer the first of the slice's own seeds
---@field short_seed integer its own seed of 31 bits
---@field random raft.support.Random

---@class search.Plan one slice
---@field subject string
---@field seed integer
---@field command raft.support.shell.Line prints the lines of slice.lua
---@field again raft.support.shell.Line? the same command for people
---@field limit number seconds after which the slice counts as hanging

local HANG = 300 -- seconds for the last seed or input of a slice

-- ---- subjects -------------------------------------------------------------

local SCENARIOS = { "bank_under_partition", "bridge", "clocks", "everything",
  "extremes", "flaky_network", "members", "partition_leader", "power_loss",
  "rolling_restart", "slow", "slow_disk" }
local STORM = "spec/services/storm.lua"
local EDGE = "spec/services/atomic/edge.lua"

local function only(name)
  return function ()
    return { name }
  end
end

local function scenarios()
  local list = {}
  for _, name in ipairs(SCENARIOS) do
    list[#list + 1] = "scripts/chaos/" .. name .. ".lua"
  end
  return list
end

-- Adds a random 'heal' to the profiles that lack one. It does not suit
-- priorities, with which the simulator could not tell which leader must stay.
local function other_profiles(given)
  if given.profile then
    return given.profile
  end
  local list = {}
  for _, name in ipairs(profile_names) do
    local profile = profiles[name]
    if name == "swarm" or profile.heal or profile.priorities
       or profile.slow_leader_us then -- it needs a healthy majority beside it
      list[#list + 1] = name
    elseif not profile.swarm then
      list[#list + 1] = "healed:" .. name
    end
  end
  return list
end

local function all_simulated()
  local list = scenarios()
  table.insert(list, STORM)
  table.insert(list, EDGE)
  table.insert(list, "lasting")
  for _, name in ipairs(profile_names) do
    table.insert(list, name)
  end
  return list
end

local function fuzzers()
  local pipe, list = shell.open "ls spec/fuzz", {}
  for name in pipe:read "a":gmatch "(%S+)%.c\n" do
    list[#list + 1] = "build/fuzz/fuzz_" .. name
  end
  pipe:close()
  return list
end

local function soaks(given)
  return specs.soaks(not given.no_setup)
end

-- ---- plans ----------------------------------------------------------------

local function sweep_with(lua, turn, given)
  return { subject = turn.method, seed = turn.seed, limit = turn.seconds + HANG,
    command = shell.line("%s scripts/lib/search/sweep.lua %.2f %d %s", lua,
      turn.seconds, turn.seed, { lua.text, given.bug or "", turn.subjects }) }
end

local function sweep(turn, given)
  return sweep_with(shell.line("RAFT_BUILD=%s lua5.4", given.build), turn,
    given)
end

-- scripts/spec makes this interpreter, and explains the option.
local function sweep_asan(turn, given)
  return sweep_with(shell.line("ASAN_OPTIONS=intercept_tls_get_addr=0"
    .. " RAFT_BUILD=build/asan build/asan/lua-5.4/bin/lua5.4"), turn, given)
end

local function spec(turn, given)
  local subject = turn.subjects[1]
  if subject.path:find "bugs_spec%.lua$" then
    return specs.plan(subject, turn, "build/bugs")
  end
  return specs.plan(subject, turn, given.build)
end

local function spec_asan(turn)
  return specs.plan(turn.subjects[1], turn, "build/asan")
end

local function fuzz(turn, given)
  local fuzzer = turn.subjects[1]
  return { subject = fuzzer, seed = turn.short_seed,
    limit = turn.seconds + HANG,
    command = shell.line("scripts/lib/search/fuzz %s %s %d %d", fuzzer,
      given.dir, math.ceil(turn.seconds), turn.short_seed) }
end

-- ---- the table ------------------------------------------------------------

local function simulated(name, share, subjects, from)
  return { name = name, share = share, subjects = subjects, plan = sweep,
    is_simulated = true, from = from, needs = { "plain" } }
end

---@type search.Method[]
methods.ALL = {
  simulated("birth", 12, only "birth"),
  simulated("tiny", 8, only "tiny"),
  simulated("wide", 7, only "wide"),
  simulated("sessions", 5, only "sessions"),
  simulated("profiles", 13, other_profiles),
  simulated("lasting", 8, only "lasting"),
  simulated("scenarios", 6, scenarios, 120),
  simulated("storm", 5, only(STORM), 120),
  simulated("atomic", 4, only(EDGE), 120),
  { name = "properties", share = 12, subjects = specs.properties, plan = spec,
    from = 600, needs = { "all", "plain", "bugs" } },
  { name = "fuzz", share = 10, subjects = fuzzers, plan = fuzz,
    from = 600, needs = { "all", "fuzz" } },
  { name = "asan", share = 7, subjects = all_simulated, plan = sweep_asan,
    from = 600, needs = { "all", "asan" } },
  { name = "asan_specs", share = 3, subjects = specs.sanitized,
    plan = spec_asan, from = 600, needs = { "all", "asan" } },
  { name = "real", share = 50, subjects = specs.real, plan = spec,
    is_real = true, from = 600, needs = { "all", "luas", "bugs" } },
  { name = "soaks", share = 50, subjects = soaks, plan = spec,
    is_real = true, from = 3600, needs = { "full", "luas", "bugs" } },
}

--- Returns the methods that a command line asks for.
---@param given search.Options
---@return search.Method[]
function methods.chosen(given)
  local named, list = {}, {}
  for _, name in ipairs(given.method or {}) do
    named[name] = true
  end
  if given.profile then
    named.profiles = true
  end
  for _, method in ipairs(methods.ALL) do
    local is_default = given.time >= (method.from or 0)
      and (method.is_simulated or not given.bug)
    if named[method.name] or is_default and not next(named) then
      list[#list + 1] = method
    end
  end
  return list
end

return methods
