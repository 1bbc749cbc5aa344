-- SPDX-License-Identifier: MIT
--
-- supervisor.lua [ROUNDS] - puts of etcd, alone and under the supervisor.
--
-- Three clusters are measured in turn, so that other programs slow them alike.
-- No fault is active. The benchmark fails if the rate with supervised disks
-- divided by the plain rate is below GOAL, in the median of all rounds.

local arguments = require("lib.arguments")
local core = require("raft.core")
local handle = require("raft.chaos.supervisor.handle")
local load = require("lib.load")
local peers = require("lib.peers")
local shell = require("raft.support.shell")

local SECONDS, GOAL = 1, 0.5
local OUTSTANDING = { 1, 64 }

local rounds = arguments.count(arg[2] or 7, "rounds")
local need = handle.obstacle()
assert(not need, "the supervisor needs " .. tostring(need))

-- A member's process group is killed when this process ends.
local WATCHED = 'exec 3<&0; (read -r line <&3; kill -KILL 0) & exec "$@"'
local processes = {}

local function start_side(side, number)
  local dir = ("%s/%d"):format(arg[1], number)
  local host = ("127.%d.%d.%d"):format(number + 1, core.now() % 250,
    core.now() % 241 + 2)
  side.load = peers.etcd { dir = dir, host = host,
    start = function(name, words)
      local own = dir .. "/" .. name
      assert(shell.run("mkdir -p -- %s", own))
      if side.with_clock ~= nil then
        words = handle.new { dir = own, shared = own .. ".disk",
          with_clock = side.with_clock }:command(words)
      end
      for i, word in ipairs { "sh", "-c", WATCHED, "sh" } do
        table.insert(words, i, word)
      end
      words.log = own .. ".log"
      processes[#processes + 1] = assert(core.process_start(words))
    end }
end

local sides = { { name = "alone" }, { name = "disks", with_clock = false },
  { name = "disks and clock", with_clock = true } }
for number, side in ipairs(sides) do
  start_side(side, number)
end

print(("puts of %d bytes, 3 members of etcd, median of %d rounds of %d s")
  :format(load.BYTES, rounds, SECONDS))
print("  in flight  supervised        puts/s  ratio")
local worst = math.huge
for _, outstanding in ipairs(OUTSTANDING) do
  for round = 1, rounds do
    for _, side in ipairs(sides) do
      side.rates = round > 1 and side.rates or {}
      side.ratios = round > 1 and side.ratios or {}
      side.rates[round] = side.load("propose", outstanding, SECONDS).rate
      side.ratios[round] = side.rates[round] / sides[1].rates[round]
    end
  end
  for _, side in ipairs(sides) do
    print(("  %9d  %-15s %8.0f %6.2f"):format(outstanding, side.name,
      load.percentile(side.rates, 0.5), load.percentile(side.ratios, 0.5)))
  end
  worst = math.min(worst, load.percentile(sides[2].ratios, 0.5))
end

for _, process in ipairs(processes) do
  process:close()
end
if worst < GOAL then
  print(("expected a ratio of %.2f or more for disks, got %.2f"):format(GOAL,
    worst))
  os.exit(1)
end
