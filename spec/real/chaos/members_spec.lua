-- SPDX-License-Identifier: MIT
--
-- Tests changes of the membership of another service.

local Runs = require "spec.real.chaos_runs"
local chaos = require "raft.chaos"
local core = require "raft.core"
local installed = require "spec.real.installed"
local enough = require "spec.real.enough"
local raft = require "raft"
local recovery = require("raft.internal.chaos.external.readiness").recovery
local user = require "spec.real.supervisor.user"

describe("a driver that changes members #once", function()
  local runs, steps

  before_each(function()
    runs, steps = Runs.new(), {}
  end)

  after_each(function()
    runs:close()
  end)

  local function step(format, ...)
    table.insert(steps, format:format(...))
  end

  -- A member is ready once it has made the file "up". It exits if a file says
  -- so.
  local function service(changes)
    changes[1] = { name = "mine", call = function() end,
      start = function(place)
        if place.was_added then
          step("start %d (%s%s) with %s", place.id, place.start,
            runs:read(place.id .. "/up") and ", not empty" or "",
            table.concat(place.members))
        end
        return { "sh", "-c", [[cd "$0"; sleep 0.1; : > up
          until [ -e exit ]; do sleep 0.1; done]], place.dir }
      end,
      ready = function(conn) return runs:read(conn.place.id .. "/up") end,
      add_member = function(_, other) step("add %d", other.id) end,
      remove_member = function(_, other)
        step("remove %d%s", other.id, runs:read "4/up" and "" or " too early")
      end }
    return changes
  end

  local function run(changes, script, spares)
    return chaos.run(raft.scenario { driver = service(changes), members = 3,
      -- Several stories aim a step at a member that must ignore or refuse it.
      accept = { "idle_step", "refused_step" },
      sim_options = { spares = spares or 1 }, run = script },
      { dir = runs.dir })
  end

  local function change(cluster, ...)
    cluster:set_members(...)
    cluster:settle()
  end

  local function replace(cluster)
    change(cluster, { 2, 3, 4 })
  end

  local function assert_passed(result)
    assert(result.ok, result.violation and result.violation.text
      or result.unknown or result.not_applicable)
  end

  it("adds, starts, awaits and removes, one member at a time", function()
    local result = run({}, function(cluster)
      assert.equal("down", cluster:status(4).state)
      replace(cluster)
      cluster:restart(1)
      assert.equal("down", cluster:status(1).state)
      change(cluster, { 1, 2, 3, 4 })
    end)
    assert_passed(result)
    assert.same({ "add 4", "start 4 (first) with 1234", "remove 1", "add 1",
      "start 1 (first) with 1234" }, steps)
    assert.same({ 2, 1 }, { result.added_members, result.removed_members })
  end)

  it("asks each member in turn, and lets the leaving one exit", function()
    local asked = {}
    assert_passed(run({ remove_member = function(conn, other)
      asked[conn.place.id] = true
      io.open(other.dir .. "/exit", "w"):close()
      if not (asked[2] and asked[3] and asked[4]) then
        conn:refuse "a follower"
      end
    end }, replace))
    assert.same({ true, true, true }, { asked[2], asked[3], asked[4] })
  end)

  it("is inconclusive if a change never succeeds", function()
    local usual = recovery.limit_us
    finally(function() recovery.limit_us = usual end)
    local result = run({ add_member = function(conn)
      conn:fail "unhealthy"
    end }, function(cluster)
      recovery.limit_us = 0.5e6
      replace(cluster)
    end)
    assert.matches("'add_member' has not succeeded for member 4 (unhealthy)",
      result.unknown, 1, true)
  end)

  it("may leave that to its client program", function()
    assert_passed(run({ add_member = "client", client = { user.PYTHON, "-c", [[
import json, sys
for request in map(json.loads, sys.stdin):
    print(len(request.get("members", [])) or request["other"]["id"], end=" ",
          file=sys.stderr)
    print(json.dumps({"id": request["id"], "result": None}))]] } }, replace))
    assert.equal("4 4 ", runs:read "add_member-1.log")
  end)

  it("lets faults of disks hit a spare", function()
    assert_passed(run({ faults = { disk = true } }, function(cluster)
      cluster:crash(4)
      cluster:disk(4, { slow = "1ms" })
      replace(cluster)
      cluster:crash(1)
    end))
  end)

  it("counts no spare among the members that keep their data", function()
    assert_passed(run({ faults = { disk = true } }, function(cluster)
      assert(cluster:wipe(1))
      assert(not cluster:wipe(2))
    end, 2))
  end)

  it("is needed for that, and has no learners", function()
    assert.matches("set_members on mine needs a driver with the functions",
      run({ add_member = false }, function(cluster) change(cluster, 1) end, 0)
        .not_applicable)
    assert.equal("spares of mine need a driver without 'has_leader'",
      run({ has_leader = true }, replace).not_applicable)
    assert.matches("with learners works only with members of luaraft",
      run({}, function(cluster) change(cluster, { 1, 2 }, 3) end)
        .not_applicable)
  end)

  it("serves the nemesis, and only the members get the final reads", function()
    local wanted = { played = true, calls = 20 }
    local result = enough.run(wanted, raft.scenario { members = 3,
      driver = service { call = function() return 0 end },
      sim_options = { spares = 1 },
      workload = raft.workload.register { keys = 1 },
      nemesis = { run = function(_, cluster)
        raft.nemesis.membership { kind = "replace", target = 1,
          every = "100ms" }:run(cluster, nil, 1)
      end } }, { dir = runs.dir })
    local serves = {}
    for id, row in ipairs(result.evidence.members) do
      serves[id] = row.final_reads > 0
    end
    assert.same({ false, true, true, true }, serves)
    assert.same({}, result.evidence.warnings)
  end)

  it("wastes no fault on a spare", function()
    local wanted = { faults = { crash = 4 } }
    local result = enough.run(wanted, raft.scenario { members = 1,
      driver = service {}, sim_options = { spares = 5 },
      workload = raft.workload.register { keys = 1 },
      nemesis = raft.nemesis.crash { target = "random", every = "100ms",
        lasts = "10ms" } }, { dir = runs.dir, seed = 1 })
    assert.equal(result.nemeses[1].count, result.crashes)
  end)

  it("leaves spares out of partitions and of crash_all", function()
    local nemesis = raft.nemesis
    local wanted = { faults = { partition = 1, crash_all = 1 } }
    local result = enough.run(wanted, raft.scenario { members = 2,
      driver = service { cuts = true }, sim_options = { spares = 3 },
      workload = raft.workload.register { keys = 1 },
      nemesis = nemesis.all {
        nemesis.partition { kind = "isolate", every = "100ms" },
        nemesis.crash_all { every = "100ms" } } }, { dir = runs.dir })
    local hit = {}
    for _, fault in ipairs(result.fault_schedule.faults) do
      for _, call in ipairs(fault) do
        hit[call[1] .. " " .. call[2]] = true
      end
    end
    for _, verb in ipairs { "cut", "crash" } do
      assert.same({ true, true }, { hit[verb .. " 1"], hit[verb .. " 2"],
        hit[verb .. " 3"] })
    end
  end)

  it("asks no paused member, and pauses between its attempts", function()
    local attempts, asked = 0, {}
    local started = core.now()
    assert_passed(run({ add_member = function(conn)
      attempts, asked[conn.place.id] = attempts + 1, true
      if attempts < 3 then
        conn:refuse "busy"
      end
      assert.is_true(core.now() - started > 0.35e6)
    end }, function(cluster)
      cluster:pause(2)
      started = core.now()
      cluster:set_members { 2, 3, 4 }
      assert(cluster:wait_until(function() return attempts == 3 end))
    end))
    assert.same({ [1] = true, [3] = true }, asked)
  end)

  it("excuses the exit of no other member", function()
    local result = run({ remove_member = function(conn, other)
      io.open(other.of(2).dir .. "/exit", "w"):close()
      conn:refuse "busy"
    end }, replace)
    assert.matches("member 2 has ended", result.violation.text)
  end)

  local it_with_etcd = installed("etcd") and it or pending

  it_with_etcd("#full replaces members of etcd", function()
    local code, said = user.run(runs, user.ROOT
      .. "/scripts/chaos/etcd_members.lua --seed 1")
    assert.equal(0, code, said)
    assert.matches("added members %d, removed members %d", said)
  end)
end)
