-- SPDX-License-Identifier: MIT
--
-- clients.lua [COMMANDS [JOBS [LANGUAGE]]] - the Python and JavaScript clients.
--
-- Each language gets three new members of raft.services, with default limits.
-- Its client sends the commands in rounds, in turn with bare keep-alive
-- requests of the same language. Then one worker puts and takes jobs of 100 kB.

local arguments = require("lib.arguments")
local input = require("raft.support.input")
local load = require("lib.load")
local shell = require("raft.support.shell")

local ROUNDS = 10
local BARE_SHARE = 5 -- a round has so many commands for each bare request
local SHORT_LIVED = 20000 -- series that are used once, as by brief processes

local LANGUAGES = {
  { name = "Python", at_once = 8, command = { "env",
    "PYTHONPATH=bindings/python", "python3", "-B",
    "scripts/bench.d/clients/load.py" } },
  { name = "JavaScript", at_once = 32,
    command = { "node", "scripts/bench.d/clients/load.mjs" } },
}

local commands = arguments.count(arg[2] or 500000, "commands")
local jobs = arguments.count(arg[3] or 10000, "jobs")

---@param cluster scripts.Cluster
---@return table status of the leader
---@return integer id
local function leader_status(cluster)
  local id = cluster:wait_leader()
  return select(2, assert(cluster.watcher:status(id))), id
end

--- Runs a kind of load, and checks that each call has reached the log.
---@param cluster scripts.Cluster
---@param language table one of LANGUAGES
---@param kind "bare"|"short"|"client"|"jobs"
---@param count integer
---@return number rate per second
local function run(cluster, language, kind, count)
  local before, id = leader_status(cluster)
  local _, text = shell.finish("%s %s %s %d %d", language.command, kind,
    cluster.addresses[id], count, kind == "jobs" and 1 or language.at_once)
  local seconds = assert(tonumber(text), "expected seconds, got: " .. text)
  assert(leader_status(cluster).commit - before.commit >= count,
    "expected a log entry for each call")
  return count / seconds
end

--- A client repeats a refused command by itself, so the member is asked.
---@param cluster scripts.Cluster
---@param name string
---@param rate number
local function print_row(cluster, name, rate)
  local status, id = leader_status(cluster)
  local process = assert(input.read("/proc/" .. cluster.pids[id] .. "/status"))
  print(("  %-26s %10.0f %8d %7d %8.0f %10.0f"):format(name, rate,
    status.commands.overloaded or 0, status.keys, status.key_bytes / 1024,
    process:match("VmRSS:%s*(%d+)") / 1024))
  io.flush()
end

---@param language table one of LANGUAGES
local function measure(language)
  local cluster = load.cluster { dir = arg[1] .. "/" .. language.name,
    machine = "raft.services" }
  local each, ratios = math.ceil(commands / ROUNDS), {}
  print(("%-28s per second  refused    keys  key KiB leader MiB"):format(
    ("%s, %d at once"):format(language.name, language.at_once)))
  for round = 1, ROUNDS do
    local bare = run(cluster, language, "bare", math.ceil(each / BARE_SHARE))
    local rate = run(cluster, language, "client", each)
    ratios[round] = rate / bare
    print_row(cluster, ("%d commands"):format(round * each), rate)
  end
  local short = math.min(SHORT_LIVED, commands)
  print_row(cluster, ("%d short-lived series"):format(short),
    run(cluster, language, "short", short))
  print_row(cluster, ("%d jobs of 100 kB"):format(jobs),
    run(cluster, language, "jobs", jobs))
  print(("  client / bare requests: %.2f (%.2f to %.2f)"):format(
    load.percentile(ratios, 0.5), load.percentile(ratios, 0),
    load.percentile(ratios, 1)))
  cluster:stop()
end

local is_measured = false
for _, language in ipairs(LANGUAGES) do
  if not arg[4] or arg[4]:lower() == language.name:lower() then
    measure(language)
    is_measured = true
  end
end
assert(is_measured, "expected the language python or javascript")
