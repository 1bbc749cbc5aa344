-- SPDX-License-Identifier: MIT
--
-- Reads and mirrors leave a member that is slow, or that has stood aside.

local raft = require "raft"

-- Runs a story in which member 1 leads at first.
local function passes(witnesses, story)
  local result = raft.scenario { members = 3, machine = "raft.services.store",
    sim_options = { witnesses = witnesses, delay_min_us = 100,
      delay_max_us = 200 },
    run = function (cluster)
      local writer = cluster:client()
      writer:propose { "set", "x", 0 }
      cluster:sleep "1s"
      if cluster:leader() ~= 1 then
        cluster:transfer(1)
      end
      cluster:sleep "1s"
      story(cluster, writer)
    end }:run { seed = 1 }
  assert(result.ok, result.traceback or tostring(result))
end

-- Returns a table with the latest x of a mirror that begins at member 'id'.
local function mirror_at(cluster, id)
  local client, seen = cluster:client(id), {}
  client:mirror("x", function (items) seen.x = items.x.value end)
  return seen
end

describe("sim: readers", function ()
  it("leave a follower with a slow disk", function ()
    passes({}, function (cluster, writer)
      local seen = mirror_at(cluster, 2)
      local follower, stale = cluster:client(2), cluster:client(2)
      cluster:disk(2, { slow = "200ms" })
      local took, got
      for x = 1, 60 do
        writer:propose { "set", "x", x }
        local began = cluster:now()
        follower:query({ "get", "x" }, { read = "follower" })
        took = cluster:now() - began
        cluster:sleep "100ms"
        got = stale:query({ "get", "x" }, { read = "stale" })
      end
      assert(took < 10000, took)
      assert.same({ 60, 60 }, { seen.x, got.value })
    end)
  end)

  it("stay at a stalled member if no other can lead", function ()
    for _, case in ipairs { { 1, "4s", "1ms" }, { 2, "4s", "1ms" },
      { 2, "1800ms", "900ms" } } do -- in 900 ms, member 3 begins a term
      local id, sync, gap = case[1], case[2], case[3]
      passes({}, function (cluster, writer)
        cluster:disk(id, { slow = sync })
        cluster:spawn(function () writer:try("propose", { "set", "x", 1 }) end)
        cluster:sleep "20ms"
        cluster:spawn(function ()
          cluster:sleep "50ms"
          cluster:crash(3 - id)
          cluster:sleep(gap)
          cluster:crash(3)
        end)
        assert.equal(1, cluster:client(id):query({ "get", "x" },
          { read = "follower", wait = "5s" }).value)
      end)
    end
  end)

  it("leave a leader that has stood aside with a hung disk", function ()
    passes({ 3 }, function (cluster, writer)
      local seen = mirror_at(cluster, 1)
      cluster:sleep "1s"
      cluster:partition({ 1 }, { 2 })
      cluster:disk(1, { slow = "20s" })
      repeat until writer:try("propose", { "set", "x", 1 })
      cluster:sleep "1s"
      assert.equal(1, seen.x)
    end)
  end)
end)
