-- SPDX-License-Identifier: MIT
--
-- sim.lua [CHECKOUT] - the speed of the simulator, also against another build.
--
-- The first table times whole commands with machines in Lua. CHECKOUT is an
-- earlier version, built alike; its template runs in both versions.
--
-- The case "dense" has five members, heartbeats every 50 ms, 20 operations and
-- more than one fault per simulated second, and all checks. "quiet" has no
-- operations and no faults. The output ends with published speeds of other
-- simulators, which were measured with other workloads on other computers.

local shell = require "raft.internal.support.shell"
local sim = require "raft.sim"

local S = 1000 * 1000
local SEEDS = 20
local SCENARIO = "scripts/chaos/everything.lua"

local work, other = arg[1], arg[2]

local ROWS = {
  { name = "dense", options = sim.mix(sim.profiles.everything, {
    members = 5, clients = 5, heartbeat_us = 50 * 1000,
    operation_us = 165 * 1000, fault_us = S / 2, duration_us = 30 * S,
    uses = 0,
  }) },
  { name = "quiet", options = {
    members = 5, clients = 0, heartbeat_us = 50 * 1000,
    duration_us = 600 * S,
  } },
  { name = "quiet, unchecked", options = {
    members = 5, clients = 0, heartbeat_us = 50 * 1000,
    duration_us = 600 * S, checks = 0,
  } },
}

local function measure(row)
  local events, messages, simulated, operations = 0, 0, 0, 0
  local cpu = os.clock()
  for seed = 1, SEEDS do
    local result = sim.run(sim.mix(row.options, { seed = seed }))
    assert(result.ok, result.violation and result.violation.text)
    events = events + result.events
    messages = messages + result.messages
    operations = operations + result.invoked
    simulated = simulated + result.now / S - 1
  end
  cpu = os.clock() - cpu
  print(("  %-16s %10.0f %10.0f %10.0f %8.1f"):format(row.name,
    events / cpu, messages / cpu, simulated / cpu, operations / simulated))
end

-- Returns the processor time of a command, and its output.
local function luaraft(checkout, ...)
  local build = os.getenv "RAFT_BUILD"
  if checkout ~= "." then
    build = checkout .. "/build/" .. build:match "([^/]+)/*$"
  end
  local _, text = assert(shell.finish("RAFT_BUILD=%s lua5.4 %s %s; times",
    build, checkout .. "/scripts/luaraft", { ... }))
  local cpu = 0
  for minutes, seconds in text:match "[^\n]*$":gmatch "(%d+)m([%d.]+)s" do
    cpu = cpu + 60 * minutes + seconds
  end
  return cpu, text
end

local function template(checkout, name)
  luaraft(checkout, "new", work .. "/" .. name)
  return work .. "/" .. name .. "/seats.lua"
end

-- 'before' is the processor time in the other checkout.
local function measure_file(name, file, before)
  local cpu, text = luaraft(".", "sim", file, "--no-search")
  print(("  %-16s %10.2f %10s%s"):format(name, cpu,
    text:match "([%d.]+ %a+) simulated",
    before and (" %10.2f %8.1f"):format(before, before / cpu) or ""))
end

print("  luaraft sim         seconds  simulated"
  .. (other and "    earlier    ratio" or ""))
measure_file("everything.lua", SCENARIO,
  other and luaraft(other, "sim", SCENARIO))
local before
if other then
  local file = template(other, "earlier")
  before = luaraft(other, "sim", file, "--seeds=1..5") -- omits the search
  measure_file("earlier template", file, before)
end
measure_file("template", template(".", "today"), before)

print "  on one core       events/s messages/s  times real  ops/s"
for _, row in ipairs(ROWS) do
  measure(row)
end
print "  goals: dense 2000000 events/s; quiet, unchecked 1000000 messages/s"
print "  others publish: VOPR 1000, virtraft2 150-200, FoundationDB 10"
