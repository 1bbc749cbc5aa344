-- SPDX-License-Identifier: MIT
--
-- Crosses a query that runs away with the start of a new cluster, waiting
-- queries, older semantics and --repair.

local Cluster = require "spec.real.cluster"
local input = require "raft.internal.support.input"
local old_logs = require "spec.real.old_logs"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local TANK = input.read(old_logs.TANK)

local RULER = [[
  local raft = require "raft"
  local S = require("raft.service").new()
  function S:init() self.steps = {} end
  function S.command:set(name, step) self.steps[name] = step self:wake(name) end
  function S.query:is_unused() return raft.is_empty(self.steps) end
  function S.query:marks(name, step)
    step = self.steps[name] or step
    if not step then return self:wait(name) end
    local marks = {}
    while #marks * step < 10 do marks[#marks + 1] = ("x"):rep(999) .. #marks end
    return #marks
  end
  return S]]

describe("a rebuild after a runaway query", function ()
  local cluster, client, path

  local function create(source, count)
    cluster = Cluster.new { count = count or 1, member = { memory = "8MiB" } }
    path = workshop.write(source, cluster.dir .. "/machine.lua")
    client = cluster:client()
  end

  after_each(function ()
    client:close()
    cluster:close()
  end)

  local function start(level, more)
    more = more or {}
    more.machine, more.machine_options = more.machine or path, { level = level }
    cluster:kill(1)
    cluster:start(1, nil, more)
    cluster:wait("the log to be applied", function ()
      local _, status = cluster:leader()
      return status.applied == status.last
    end)
  end

  local function snapshot()
    cluster:wait("a snapshot", function ()
      return raft.admin(cluster:dir_of(1)):snapshot()
    end)
  end

  local function assert_level_after_flood(level)
    assert.equal("apply_failed", (select(3, client:query "flood")))
    assert.same({ true, level }, { client:query "level" })
  end

  -- The member cannot write a snapshot, so the stored one stays.
  local function start_old(name)
    create(TANK)
    old_logs.install(cluster, name)
    Cluster.sh("mkdir " .. cluster:dir_of(1) .. "/snapshot-new")
    start(10)
  end

  for writer, name in pairs { ["other options"] = "blank_tank",
      ["another machine"] = "blank_kv" } do
    it("takes no state from a blank snapshot of " .. writer, function ()
      start_old(name)
      assert(client:propose "halve")
      assert.equal(2, cluster:status(1).snapshot_index)
      assert(os.remove(path))
      assert_level_after_flood(5)
    end)
  end

  it("keeps the commands that precede version 1", function ()
    start_old "halved_tank"
    cluster:ready()
    assert_level_after_flood(500)
  end)

  it("goes on if older semantics restore 250.0 as 250", function ()
    create(TANK)
    old_logs.install(cluster, "halved_tank")
    start(10)
    assert(client:propose "halve")
    assert.equal(1, select(2, cluster:ready()).machine_semantics)
    snapshot()
    assert(client:propose "halve")
    assert_level_after_flood(125)
  end)

  it("runs the file of --repair", function ()
    create(TANK:gsub("image.level", "image.lever"), 1)
    start(40)
    assert(client:propose "halve")
    snapshot()
    workshop.write(TANK, path)
    start(40, { repair = 1 })
    assert_level_after_flood(20)
  end)

  it("keeps the newest semantics before the first command", function ()
    create(RULER, 3)
    for id = 1, 2 do
      cluster:start(id, nil, { machine = path })
    end
    cluster:ready()
    local runaway = client:send_query { "marks", "a", 0 }
    local behind = client:send_query { "is_unused" }
    assert.equal("apply_failed", (select(3, runaway:wait())))
    assert.same({ true, true }, { behind:wait() })
    assert.same({ true, true }, { client:query { "is_unused" } })
    assert(client:propose { "set", "a", 5 })
    assert.same({ true, 2 }, { client:query { "marks", "a" } })
  end)

  it("fails a woken query, and leaves the others parked", function ()
    create(RULER)
    cluster:start(1, nil, { machine = path })
    local a = client:send_query({ "marks", "a" }, { wait = "1min" })
    local b = client:send_query({ "marks", "b" }, { wait = "1min" })
    cluster:wait("parked queries", function ()
      return (cluster:status(1) or {}).waiting_reads == 2
    end, client)
    assert(client:propose { "set", "a", 0 })
    assert.equal("apply_failed", (select(3, a:wait())))
    assert(client:propose { "set", "b", 2 })
    assert.same({ true, 5 }, { b:wait() })
  end)
end)
