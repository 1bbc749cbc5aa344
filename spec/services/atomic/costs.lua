-- SPDX-License-Identifier: MIT
--
-- costs.lua - prints the steps of the largest commands and timers of the
-- ready-made services, from which the default limit of raft.atomic follows.
--
--   scripts/lua spec/services/atomic/costs.lua

local Rig = require "spec.services.rig"
local core = require "raft.core"
local ordered = require "raft.ordered"

local SHOWN_FROM = 100000 -- steps

local function list_of(count, value)
  local list = {}
  for i = 1, count do
    list[i] = value
  end
  return list
end

local function queue(rig, value, count)
  local batch = list_of(count, value)
  local ids = assert(rig:run("put_many", "q", batch, { attempts = 1 }))
  assert(rig:run("take_many", "q", "1s", count))
  rig:pass(1e6)
  assert(rig:run("revive", "q"))
  assert(rig:run("done_many", ids))
  assert(rig:run("set_max_length", "q", 20000))
  for _ = 1, 13 do
    assert(rig:run("put_many", "q", batch, { delay = "1h" }))
  end
  assert(rig:run("purge", "q", { limit = 10 * count }))
  assert(rig:run("purge", "q"))
  rig:pass(0)
end

-- The last transactions also drop the events of a burst.
local function store(rig, value, count)
  local lease = rig:run("lease.grant", "1h")
  for round = 1, 24 do
    local set = {}
    for i = 1, count do
      set[("%d/%d"):format(round % 3, i)] = value
    end
    assert(rig:run("transact", { set = set, ttl = "1h", lease = lease }))
    rig:pass(round == 22 and 20e6 or 0)
  end
  assert(rig:run("delete_prefix", "1/"))
  assert(rig:run("lease.revoke", lease))
  rig:pass(0)
end

local function measure(title, story, value, count)
  local rig = Rig.of(assert(core.machine_open { options = {},
    machine = "spec/fixture/atomic/cut.lua" }))
  story(rig, value, count)
  print(title)
  for name, steps in ordered.pairs(rig:ask "costs") do
    if steps >= SHOWN_FROM then
      print(("%12d %s"):format(steps, name))
    end
  end
  rig.machine:close()
end

measure("jobs of one number", queue, 1, 1000)
measure("jobs of 1,000 bytes of text", queue, ("x"):rep(1000), 1000)
measure("jobs of 1,000 numbers", queue, list_of(1000, 1), 1000)
measure("keys of one number", store, 1, 1000)
measure("keys of 1,000 numbers", store, list_of(1000, 1), 1000)
