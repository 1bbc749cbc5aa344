-- SPDX-License-Identifier: MIT
--
-- costs.lua - the processor time of the services' commands, against a put of
-- raft.kv.
--
-- Each command has a cluster of one member, which runs in this process with its
-- client. The commands take turns, because the computer's speed varies.

local Cluster = require("cluster")
local load = require("lib.load")
local raft = require("raft")
local shell = require("raft.internal.support.shell")

local costs = {}

local TURNS, PER_TURN, UNDER_WAY = 9, 3200, 64
local PER_FILL = 1000 -- keys or jobs in one command
local STRIDE = 7919 -- a prime: successive keys lie far apart
local VALUE = ("x"):rep(load.BYTES - #"key-00000000")

local function key_of(number)
  return "key-" .. 10000000 + number
end

local function set(number, size)
  return { "set", key_of(number * STRIDE % size), VALUE }
end

local function fill_keys(first)
  local items = {}
  for number = first, first + PER_FILL - 1 do
    items[key_of(number)] = VALUE
  end
  return { "transact", { set = items } }
end

local function fill_jobs()
  local jobs = {}
  for i = 1, PER_FILL do
    jobs[i] = load.JOB
  end
  return { "put_many", "mail", jobs }
end

local CASES = {
  { name = "raft.kv", machine = "raft.kv", command = function(number)
    return set(number, load.KEYS)
  end },
  -- With 'keep', each set also drops an event, as under a lasting load.
  { name = "set", command = set, fill = fill_keys,
    machine_options = { keep = { events = 10000 } } },
  { name = "put", fill = fill_jobs, command = function()
    return { "put", "mail", load.JOB }
  end },
  { name = "permit", command = function(number)
    return { "permit", "api" .. number % 100, 1000000, "1h" }
  end },
  { name = "acquire", command = function(number)
    return { "acquire", key_of(number), "ann", "1h" }
  end },
}

local function start(dir, case)
  assert(shell.run("mkdir -p -- %s", dir))
  local cluster = Cluster.new { dir = dir, count = 1 }
  local node = assert(raft.node { dir = dir .. "/1",
    machine = case.machine or "raft.services",
    machine_options = case.machine_options })
  cluster.watcher:close()
  return { case = case, node = node, client = cluster:client("60s"), sent = 0,
    size = 0 }
end

local function fill(member, size)
  while member.case.fill and member.size < size do
    assert(member.client:propose(member.case.fill(member.size)))
    member.size = member.size + PER_FILL
  end
end

-- Returns the microseconds of processor time for one command.
local function take_turn(member)
  local commands = {}
  for i = 1, PER_TURN do
    commands[i] = member.case.command(member.sent + i, member.size)
  end
  member.sent = member.sent + PER_TURN
  local began = os.clock()
  load.send(member.client, commands, UNDER_WAY)
  return (os.clock() - began) / PER_TURN * 1e6
end

local function measure(members, size)
  for _, member in ipairs(members) do
    fill(member, size)
    member.times, member.ratios = {}, {}
  end
  for turn = 1, TURNS do
    for _, member in ipairs(members) do
      member.times[turn] = take_turn(member)
      member.ratios[turn] = member.times[turn] / members[1].times[turn]
    end
  end
  print(("%-40s%12s%12s"):format(("processor time, %d keys or jobs")
    :format(size), "us", "/ raft.kv"))
  for _, member in ipairs(members) do
    print(("  %-38s%12.1f%12.2f"):format(member.case.name,
      load.percentile(member.times, 0.5), load.percentile(member.ratios, 0.5)))
  end
  io.flush()
end

--- Prints the costs at a size, and those of set and put at ten times that size.
---@param dir string
---@param size integer keys or jobs
function costs.run(dir, size)
  local members = {}
  for i, case in ipairs(CASES) do
    members[i] = start(dir .. "/" .. case.name, case)
  end
  measure(members, size)
  measure({ members[1], members[2], members[3] }, 10 * size)
  for _, member in ipairs(members) do
    member.client:close()
    member.node:close()
  end
end

return costs
