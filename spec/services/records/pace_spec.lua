-- SPDX-License-Identifier: MIT
--
-- How the times in the log size the batches of tasks.

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local json = require "raft.internal.support.json"
local raft = require "raft"
local random = require "raft.internal.support.random"
local workshop = require "spec.support.workshop"

local SOURCE = [[require "raft.atomic"
  local records = require "raft.records"
  records.define(S, "items", {})
  function S:init() self.done = { a = 0, b = 0 } end
  for _, kind in ipairs { "a", "b" } do
    records.task(S, kind, function(self)
      self.done[kind] = self.done[kind] + 1
    end)
  end
  function S.command:fill() for _ = 1, 900 do self.items:put {} end end
  function S.command:start(kind, count)
    for key = 1, count do records.start(self, kind, key, self.items) end
  end
  function S.query:done(kind) return self.done[kind] end
]]
local MS, HOUR = 1000, 3600 * 1000 * 1000

local function started(kind, count)
  local rig = assert(Rig.new(SOURCE))
  rig:run "fill"
  rig:run("start", kind, count)
  return rig
end

-- Ticks as a leader does if a commit takes 'delay', and each record of the kind
-- "a" takes 'cost'. Returns the most such records in a batch, and the last.
local function lead(rig, ticks, cost, delay, previous_size)
  local most, size = 0, previous_size or 0
  for _ = 1, ticks do
    local us, before = delay + size * cost, rig:ask("done", "a")
    rig.time = rig.time + us
    assert(not select(2, rig:apply { elapsed = math.min(us, 500 * MS) }))
    size = rig:ask("done", "a") - before
    most = math.max(most, size)
  end
  return most, size
end

describe("a batch of tasks", function()
  it("stays short if handlers are costly, however many start", function()
    for _, count in ipairs { 1, 200 } do
      assert.near(5, lead(started("a", count), 20, 40 * MS, 11 * MS), 1)
    end
  end)

  it("stays short if costly tasks join a cheap one", function()
    local rig = started("b", 1)
    lead(rig, 9, 0, 11 * MS)
    rig:run("start", "a", 50)
    assert.near(7, lead(rig, 20, 40 * MS, 11 * MS), 3)
  end)

  it("stays short if a costly task follows many cheap ones", function()
    local rig = started("a", 1)
    rig:run("start", "b", 8)
    local _, size = lead(rig, 45, 40 * MS, 11 * MS)
    assert.near(5, lead(rig, 30, 40 * MS, 11 * MS, size), 1)
  end)

  it("stays short if the last functions are costly", function()
    local rig = assert(Rig.new((SOURCE:gsub("kind, function",
      "kind, function() end, function"))))
    rig:run("start", "a", 100)
    assert.near(5, lead(rig, 9, 40 * MS, 11 * MS), 1)
  end)

  it("shrinks at once if handlers become costly", function()
    local rig = started("a", 1)
    lead(rig, 9, 0, 11 * MS)
    assert.near(5, select(2, lead(rig, 2, 40 * MS, 11 * MS)), 1)
  end)

  it("stays full after a clock jump, and recovers on a slow disk", function()
    local rig = started("a", 1)
    lead(rig, 9, 0, 11 * MS)
    rig.time = rig.time + HOUR
    assert.near(125, lead(rig, 1, 0, 11 * MS), 3)
    assert.near(125, select(2, lead(rig, 3, 0, 900 * MS)), 3)
  end)

  it("grows again if costly commands have delayed the ticks", function()
    local rig = started("a", 1)
    lead(rig, 9, 0, 11 * MS)
    assert.near(125, select(2, lead(rig, 3, 0, 300 * MS)), 3)
  end)

  it("stays short if the delay does not explain the long batches", function()
    local rig = started("a", 1)
    lead(rig, 9, 0, 11 * MS)
    lead(rig, 1, 0, 400 * MS)
    local size = select(2, lead(rig, 1, 0, 2600 * MS)) -- 65 records of 40 ms
    assert.equal(1, size)
    assert.near(5, lead(rig, 1, 0, 51 * MS), 1)
  end)

  it("forgets a long batch once a short one has followed", function()
    local rig = started("a", 1)
    lead(rig, 9, 0, 11 * MS)
    for _ = 1, 2 do
      assert.near(88, lead(rig, 1, 0, 300 * MS), 3)
      lead(rig, 1, 0, 11 * MS)
    end
  end)

  it("does not grow back at once if a new kind has joined", function()
    local rig = started("b", 1)
    lead(rig, 9, 0, 11 * MS)
    rig:run("start", "a", 30)
    lead(rig, 1, 0, 11 * MS)
    assert.near(5, lead(rig, 4, 40 * MS, 300 * MS), 5)
  end)

  it("shrinks again after a slow disk has recovered", function()
    local rig = started("a", 1)
    local _, size = lead(rig, 9, 40 * MS, 900 * MS)
    assert.near(5, lead(rig, 9, 40 * MS, 11 * MS, size), 1)
  end)

  it("stays full beside a task with small batches", function()
    for _, batch in ipairs { 1, 10 } do
      local rig = assert(Rig.new(SOURCE .. ([[
        records.task(S, "c", function() end, { batch = %d })]]):format(batch)))
      rig:run "fill"
      rig:run("start", "c", 1)
      rig:run("start", "a", 1)
      lead(rig, 26, 0, 11 * MS)
      assert.equal(900, rig:ask("done", "a"))
    end
  end)

  it("is not limited where batches take no time", function()
    assert.equal(30, (lead(started("a", 30), 2, 0, 10 * MS)))
  end)

  it("is not limited in simulated time, also after an upgrade", function()
    local rig = Rig.of(assert(workshop.open(Rig.file_of(SOURCE),
      { unsteady = 1 })))
    rig:run "fill"
    for _ = 1, 2 do
      rig:run("start", "a", 30)
      assert.equal(30, (lead(rig, 2, 0, 900 * MS)))
      assert.not_matches("delay_us", rig.machine:fields()._service)
      rig:upgrade(SOURCE)
    end
  end)

  it("is the same in the story of a simulated failure #slow", function()
    local path = workshop.write(Rig.file_of(SOURCE:gsub("900", "2") .. [[
      service.invariant(S, "idle", function(self) return self.done.a == 0 end)
    ]]))
    finally(function() os.remove(path) end)
    local scenario = raft.scenario { members = 3, machine = path,
      run = function(cluster)
        local client = cluster:client()
        client:propose { "fill" }
        for id = 1, 3 do
          cluster:slow_link(id, id % 3 + 1, "20ms")
        end
        client:propose { "start", "a", 9 }
        cluster:sleep "1s"
      end }
    local result = scenario:run { story = true }
    assert.matches("0 -> 4", json.encode(result.story.rows), 1, true)
  end)

  it("is the same after restarts, snapshots and clock jumps", function()
    for seed in helper.seeds(helper.full and 10 or 1) do
      local dice, sizes = random.new(seed), {}
      local function pick(list) return list[dice:number(#list)] end
      local steady, other = started("a", 5), started("a", 5)
      for round = 1, 60 do
        if round % 6 == 0 then
          local restarted = assert(Rig.new(SOURCE))
          assert(restarted:restore(other))
          other.machine:close()
          other = restarted
        elseif round % 7 == 0 then
          assert(other:restore(steady))
        end
        local us = pick { 0, 10, 11, 11, 12, 90, 300, 700 } * MS
        local jump = pick { 0, 0, 0, -us, HOUR, -HOUR }
        local before = steady:ask("done", "a")
        for _, rig in ipairs { steady, other } do
          rig.time = rig.time + us + jump
          assert(not select(2, rig:apply { elapsed = us }))
          if round % 25 == 0 then
            rig:run("start", "b", 3)
          end
        end
        sizes[steady:ask("done", "a") - before] = true
        assert.same(assert(steady.machine:fields()), other.machine:fields())
      end
      assert.is_true(require("raft.ordered").count(sizes) > 4)
    end
  end)
end)
