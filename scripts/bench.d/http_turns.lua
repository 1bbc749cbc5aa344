-- SPDX-License-Identifier: MIT
--
-- http_turns.lua - the longest loop iteration that costly HTTP requests cause.
--
-- Each measurement starts a new member, because a member's status reports only
-- the longest iteration since that member started.

local load = require("lib.load")
local shell = require("raft.support.shell")

local REFUSED = { "endless line", "endless header", "endless body", "announced",
  "large body", "large value", "deep value", "bad chunk", "abandoned",
  "slow line", "slow headers", "slow body" }

local row_count = 0

local function print_row(name, send)
  row_count = row_count + 1
  local cluster = load.cluster { dir = arg[1] .. "/" .. row_count, count = 1 }
  send(cluster.addresses[1])
  local _, status = assert(cluster.watcher:status(1))
  print(("%-44s %5.1f"):format(name, status.turn_longest_cpu_us / 1000))
  cluster:stop()
end

-- Returns a function that proposes a command over HTTP. The command holds an
-- array of 'count' elements, chosen at random from the JSON texts in 'choices'.
local function proposer(count, choices)
  local path, elements = arg[1] .. "/body", {}
  for i = 1, count do
    elements[i] = choices[math.random(#choices)]
  end
  local file = assert(io.open(path, "w"))
  file:write('["set","a",[', table.concat(elements, ","), "]]")
  file:close()
  return function (address)
    assert(shell.finish("curl -fsS --noproxy '*' --json %s %s", "@" .. path,
      address .. "/propose?timeout=1min"))
  end
end

math.randomseed(1)
print("longest turn of the member's loop, in ms of processor time")
print_row("slow, endless, oversized, malformed requests", function (address)
  assert(shell.finish("python3 spec/real/http/hostile.py %s %s", address,
    REFUSED))
end)
print_row("a command of a million numbers", proposer(1000000, { "1" }))
print_row("a command of 2 MB of mixed small values",
  proposer(570000, { "1", "[]", '"x"', "255", "[1]" }))
