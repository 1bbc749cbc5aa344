-- SPDX-License-Identifier: MIT
--
-- Checks that the faults of luaraft chaos really affect the members. If the
-- faults did nothing, every run would pass.

local Runs = require "spec.real.chaos_runs"

-- This machine returns the timestamp of each command's entry.
local MACHINE = [[
local Clock = {}
Clock.__index = Clock
function Clock.new() return setmetatable({}, Clock) end
function Clock:apply(_, entry) return entry.time end
function Clock:query() return 0 end
return Clock
]]

local HEAD = [[
return raft.scenario { members = 2, machine = "clock.lua",
-- The first leader stays: it never steps down, and its follower needs its vote.
sim_options = { check_quorum_us = "1h", limits = { sync_stall = "1h" } },
run = function(cluster)
  ready(cluster)
  local client, before = cluster:client { timeout = "20s" }
  local function each(fn)
    fn(1)
    fn(2)
  end
  local function takes(us)
    await_faults(cluster)
    local from = cluster:now()
    client:propose "x"
    local took = cluster:now() - from
    assert(took >= us, ("it took %d us"):format(took))
  end
  before = client:propose "x"
]]

local FAULTS = {
  { "a link is slow", [[
  cluster:slow_link(1, 2, "150ms")
  cluster:slow_link(2, 1, "150ms")
  takes(300000)]] },
  { "messages are late", [[
  cluster:network { delay = { "100ms", "100ms" } }
  takes(200000)]] },
  { "messages are lost", [[
  cluster:network { loss = "100%" }
  await_faults(cluster)
  assert(not cluster:client { timeout = "500ms" }:try("propose", "x"))]] },
  { "disks are slow", [[
  each(function(id) cluster:disk(id, { slow = "200ms" }) end)
  takes(200000)]] },
  { "disks are full", [[
  each(function(id) cluster:disk(id, { full = true }) end)
  await_faults(cluster)
  local code
  for _ = 1, 20 do
    -- A command times out if the leader accepts it before it learns that a
    -- disk is full. The outcome is unknown if the command was sent twice.
    if code == nil or code == "timeout" or code == "unknown" then
      code = select(3, client:try("propose", ("x"):rep(200000),
        { timeout = "2s" }))
    end
  end
  assert(code == "disk_full", code)]] },
  { "clocks jump, and are as wrong when their members start again", [[
  each(function(id) cluster:clock(id, { jump = "300s" }) end)
  await_faults(cluster)
  -- Entry timestamps jump only after the follower's clock confirms the jump.
  local jumped, ends = client:propose "x", cluster:now() + 60e6
  while jumped - before < 300e6 do
    assert(cluster:now() < ends)
    cluster:sleep "50ms"
    jumped = client:propose "x"
  end
  local from = cluster:now()
  each(function(id) cluster:kill(id) end)
  each(function(id) cluster:restart(id) end)
  cluster:sleep "200ms"
  -- If restarts undid the jump, entry timestamps would advance 1/16 slower.
  assert(cluster:wait_until(function()
    local passed = cluster:now() - from
    return client:propose "x" - jumped >= passed * 0.99
  end))]] },
  { "connections end", [[
  cluster:reset(1, 2)
  cluster:await("replica.link_down", 1)]] },
  { "links are cut, which also blocks reconnecting", [[
  cluster:partition({ 1 }, { 2 })
  await_faults(cluster)
  cluster:reset(1, 2)
  assert(not pcall(cluster.await, cluster, "replica.link_up", "1s"))
  cluster:heal()
  cluster:await "replica.link_up"]] },
}

describe("luaraft chaos, and its members, when #once", function ()
  local runs

  lazy_setup(function ()
    runs = Runs.new()
    runs:write("clock", MACHINE)
  end)

  lazy_teardown(function ()
    runs:close()
  end)

  for i, fault in ipairs(FAULTS) do
    it(fault[1], function ()
      local code, said = runs:run(runs:scenario("fault" .. i, HEAD .. fault[2]
        .. "\n  cluster:heal_all()\nend }\n"))
      assert.equal(0, code, said)
    end)
  end
end)

describe("luaraft chaos detects #once", function ()
  local runs

  lazy_setup(function ()
    runs = Runs.new()
    runs:write("own", [[
local Own = {}
Own.__index = Own
function Own.new() return setmetatable({}, Own) end
function Own:apply() return tostring(self) end
function Own:query() return 0 end
return Own
]])
  end)

  lazy_teardown(function ()
    runs:close()
  end)

  local function finds(text, options, body)
    local code, said = runs:run(runs:scenario("seen", ([[
return raft.scenario { members = 3, %s, run = function(cluster)
  local leader, client = cluster:await_leader(), client_of(cluster)
  client:try("propose", { "set", "x", 1 })
  local handle =
    require("raft.internal.support.user_code.user_line").unwrap(cluster).handle
  local members, other = handle.members, cluster:others(leader)[1]
  %s
  cluster:sleep "20s"
end }
]]):format(options, body)))
    assert.equal(1, code, said)
    assert.truthy(said:find("seen.lua: seed 1: " .. text), said)
  end

  it("results that are not the same on all members", function ()
    finds("state machine safety: members %d and %d have different results",
      'machine = "own.lua", sandbox = false',
      "cluster:settle()")
  end)

  it("a member that exits unexpectedly", function ()
    finds("member: member %d has ended: without a message",
      'machine = "raft.kv"',
      'members[other].process:signal "KILL"')
  end)

  it("a member that opens a log in which something old is damaged",
  function ()
    finds("damage: member %d has opened a log", 'machine = "raft.kv"',
      "cluster:kill(other) members[other].must_refuse = true"
      .. " cluster:restart(other)")
  end)
end)
