-- SPDX-License-Identifier: MIT
--
-- main.lua - runs seeds of play.lua, from the root of the checkout:
--
--   scripts/lua spec/sim/lasting/main.lua --seed 43 --trace build/43.txt
--   scripts/lua spec/sim/lasting/main.lua --seed 1 --to 200
--
-- It tells the story of a single seed, and of each failed one in a range.
-- --trace writes the events of the last seed, and --bug names a known bug.

package.path = "./?.lua;lua/?.lua;lua/?/init.lua;" .. package.path
local build = os.getenv "RAFT_BUILD"
if build then -- the search starts a bare interpreter
  local version = rawget(_G, "jit") and "jit" or _VERSION:match "%d%.%d"
  package.cpath = ("%s/lua-%s/?.so;%s"):format(build, version, package.cpath)
end

local exit_code = require "raft.internal.support.exit_code"
local play = require "spec.sim.lasting.play"

local TRACES = 2000000
local FLAGS = { seed = tonumber, to = tonumber, bug = tostring,
  trace = tostring }

local function refuse()
  io.stderr:write("usage: main.lua --seed SEED [--to SEED] [--bug NAME]"
    .. " [--trace FILE]\n")
  os.exit(exit_code.USAGE)
end

local given, words = {}, { ... }
for at = 1, #words, 2 do
  local name = words[at]:match "^%-%-(.+)"
  local read = words[at + 1] and FLAGS[name] or refuse
  given[name or ""] = read(words[at + 1]) or refuse()
end
if not given.seed then
  refuse()
end

local last, failures = given.to or given.seed, 0
for seed = given.seed, last do
  local outcome = play.seed(seed,
    { bug = given.bug, keep_traces = given.trace and TRACES })
  if outcome.failure or not given.to then
    print(("seed %.0f: %s"):format(seed, table.concat(outcome.story, "\n")))
    io.flush()
  end
  if outcome.failure then
    failures = failures + 1
  end
  if given.trace then
    local file = assert(io.open(given.trace, "w"))
    assert(file:write(table.concat(outcome.trace, "\n"), "\n"))
    assert(file:close())
  end
end
print(("%d of %.0f seeds have failed"):format(failures, last - given.seed + 1))
os.exit(failures == 0 and 0 or exit_code.FAILED)
