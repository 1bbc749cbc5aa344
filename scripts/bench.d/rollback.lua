-- SPDX-License-Identifier: MIT
--
-- rollback.lua [ROUNDS] - CPU time of handlers with and without rollback.
--
-- One service is opened in this process with and without rollback, so the
-- figures leave out the network and the disk. The two take turns in each round.

local arguments = require("lib.arguments")
local core = require("raft.core")
local load = require("lib.load")

local SOURCE = [[
local S = require("raft.service").new()
%s
function S:init()
  self.balances, self.orders = {}, {}
  for n = 1, 1000 do self.balances[n] = 1000 end
end
function S.command:transfer(n)
  local balances, from, to = self.balances, n %% 1000 + 1, n * 7 %% 1000 + 1
  balances[from] = balances[from] - 1
  balances[to] = balances[to] + 1
end
function S.command:order(n)
  local lines = {}
  for i = 1, 10 do lines[i] = { item = "item " .. i, count = n } end
  self.orders[n %% 1000 + 1] = { lines = lines }
end
function S.command:sum(_)
  local sum = 0
  for _, balance in ipairs(self.balances) do sum = sum + balance end
  return sum
end
function S.command:report(_)
  local list, counts = {}, {}
  for n, balance in ipairs(self.balances) do
    list[#list + 1] = balance
    counts[n %% 100] = (counts[n %% 100] or 0) + 1
  end
  return #list
end
function S.command:interest(_)
  local balances = self.balances
  for n = 1, 1000 do balances[n] = balances[n] + 1 end
end
return S
]]
local CASES = {
  { "transfer", "changes two numbers", count = 100000 },
  { "order", "stores a new record with ten lines", count = 20000 },
  { "sum", "reads 1,000 numbers", count = 5000 },
  { "report", "lists and counts 1,000 numbers", count = 2000 },
  { "interest", "changes 1,000 numbers", count = 2000 },
}
local BATCH = 50

-- Returns a function that applies commands, and returns microseconds for each.
local function open(name, options)
  local path = ("%s/%s.lua"):format(arg[1], name)
  local file = assert(io.open(path, "w"))
  assert(file:write(SOURCE:format(options)))
  assert(file:close())
  local machine, index = assert(core.machine_open { machine = path }), 0
  return function(command, count)
    local began = os.clock()
    for _ = 1, count / BATCH do
      local entries = {}
      for i = 1, BATCH do
        index = index + 1
        entries[i] = { index = index, command = { command, index } }
      end
      local result = assert(machine:apply(entries))[BATCH]
      assert(result.status == "ok", result.value)
    end
    return (os.clock() - began) / count * 1e6
  end
end

local round_count = arguments.count(arg[2] or 5, "rounds")
local bare = open("bare", 'require "raft.no_rollback"')
local atomic = open("atomic", "")
print(("%-36s %10s %10s  ratio"):format("microseconds for a command that",
  "without", "with"))
for _, case in ipairs(CASES) do
  local without, with, ratios = {}, {}, {}
  for round = 1, round_count do
    without[round] = bare(case[1], case.count)
    with[round] = atomic(case[1], case.count)
    ratios[round] = with[round] / without[round]
  end
  print(("%-36s %10.1f %10.1f %6.1f"):format(case[2],
    load.percentile(without, 0.5), load.percentile(with, 0.5),
    load.percentile(ratios, 0.5)))
end
