-- SPDX-License-Identifier: MIT
--
-- Tests admin operations, waiting for events, and trace notes in scenarios.

local blame = require("raft.internal.support.user_code.user_line")
local raft = require("raft")
local tell = require("spec.support.storyteller").tell

-- For stories about steps that are refused, or that meet a stopped member.
local REFUSALS = { accept = { "refused_step", "idle_step" } }

describe("scenario: operators", function()
  it("transfer leadership to a given member or to any member", function()
    tell(function(cluster)
      local leader = cluster:await_leader()
      local heir = cluster:others(leader)[2]
      assert(cluster:transfer(heir) == true)
      assert(cluster:leader() == heir)
      cluster:sleep "100ms"
      cluster:transfer(nil, { wait = false })
      local _, third = cluster:await("to=leader", "200ms")
      assert(third ~= heir)
    end)
  end)

  it("replace members by spares", function()
    local result = tell(function(cluster)
      assert(#cluster:members() == 5)
      cluster:client():propose { "set", "x", 1 }
      cluster:set_members({ 3, 4 }, { 5 })
      assert(#cluster:events "configure.*voters=2 outgoing=0 learners=1" > 0)
      assert(cluster:wait_until(function()
        return cluster:status(1).state ~= "up"
          and cluster:status(2).state ~= "up"
      end, "10s"))
      assert(cluster:await_leader() > 2)
    end, { sim_options = { spares = 2 } })
    assert.equal(5, result.nodes)
  end)

  it("have one member take a snapshot, whoever leads", function()
    local small = { limits = { retained_entries = 2 } }
    tell(function(cluster)
      local client, leader = cluster:client(), cluster:await_leader()
      for i = 1, 8 do
        client:propose { "set", "x", i }
      end
      local other = cluster:others(leader)[1]
      assert(cluster:wait_until(function()
        return cluster:status(other).applied >= 9
      end))
      assert(cluster:status(other).snapshot_index == 0)
      cluster:snapshot(other)
      assert(cluster:status(other).snapshot_index >= 9)
      assert(cluster:wait_until(function()
        return cluster:status(other).log_base > 0
      end, "2s"))
      assert(cluster:status(leader).snapshot_index == 0)
    end, { sim_options = small })
  end)

  it("have a member that lags take its snapshot later", function()
    tell(function(cluster)
      cluster:crash(3)
      assert(select(2, cluster:snapshot(3)) == "no snapshot: member 3 is down")
      for i = 1, 2 do -- without an earlier snapshot, and with one
        cluster:crash(3)
        cluster:client():propose { "set", "x", i }
        cluster:restart(3)
        assert(cluster:snapshot(3, { wait = false }))
        cluster:await("raft.snapshot", 3, "5s")
      end
      cluster:settle()
      cluster:snapshot(3)
      cluster:sleep "1s"
      assert(select(2, cluster:snapshot(3, { wait = false }))
        == "no snapshot: member 3 has applied nothing since its last snapshot")
    end, REFUSALS)
  end)

  it("note that a member never caught up for its snapshot", function()
    tell(function(cluster)
      cluster:partition({ 3 }, { 1, 2 })
      assert(cluster:snapshot(3, { wait = false }))
      cluster:sleep "11s"
      assert(blame.unwrap(cluster).notes[1].text
        == "no snapshot: member 3 has applied nothing")
    end, REFUSALS)
  end)

  it("get an error for invalid members", function()
    for _, call in ipairs {
      function(cluster) cluster:snapshot(4) end,
      function(cluster) cluster:transfer(4) end,
      function(cluster) cluster:set_members { 1, 4 } end,
      function(cluster) cluster:set_members({ 1 }, { "x" }) end,
    } do
      local result = raft.scenario { run = call }:run { seed = 1 }
      assert.matches("_spec.lua:%d+: cluster:[%l_]+: expected a member, 1 to 3",
        result.violation.text)
    end
  end)

  it("get an error for invalid arguments", function()
    for most, call in ipairs {
      function(cluster) cluster:pause(1, 2) end,
      function(cluster) cluster:cut(1, 2, 3) end,
      function(cluster) cluster:slow_link(1, 2, "1s", 4) end,
    } do
      local result = raft.scenario { run = call }:run { seed = 1 }
      assert.matches(("_spec.lua:%%d+: cluster:[%%l_]+: expected at most %d"
        .. " arguments?, got %d$"):format(most, most + 1),
        result.violation.text)
    end
  end)

  it("get an error for a machine without snapshots", function()
    local bare = "spec/real/machines/bare.lua"
    local idle = { client = function() end }
    for _, given in ipairs {
      { run = function(cluster) cluster:snapshot(1) end },
      { workload = idle, nemesis = raft.nemesis.snapshot {} },
    } do
      given.machine = bare
      local result = raft.scenario(given):run { seed = 1 }
      assert.equal("scenario", result.violation.name)
      assert.matches("_spec.lua:%d+: cluster:snapshot: expected a machine with"
        .. " the methods 'snapshot' and 'restore', got " .. bare
        .. " without them",
        result.violation.text)
    end
    assert.is_true(raft.scenario { workload = idle, duration = "2s",
      accept = { "no_check" }, -- only the choice of faults matters
      machine = bare, nemesis = raft.nemesis.everything {
        without = { "snapshot" } } }:run { seed = 1 }.ok)
  end)

  it("need no snapshots when a member tries one by itself", function()
    raft.scenario { machine = "spec/real/machines/bare.lua",
      run = function(cluster)
        cluster:crash(cluster:await_leader()) -- so version 1 follows a command
        cluster:client():propose(1)
      end }:check { seeds = 1 }
  end)

  it("can take snapshots as a nemesis", function()
    local result = raft.scenario {
      workload = raft.workload.register {}, duration = "5s",
      nemesis = raft.nemesis.snapshot { every = "300ms" },
    }:run { seed = 1 }
    assert.is_true(result.ok, result.violation and result.violation.text)
    assert.is_true(result.snapshots_taken > 5)
  end)

  it("can act as a nemesis", function()
    local result = raft.scenario {
      workload = raft.workload.register {}, duration = "5s",
      nemesis = raft.nemesis.transfer { every = "300ms" },
    }:run { seed = 1 }
    assert.is_true(result.ok, result.violation and result.violation.text)
    assert.is_true(result.orders_done > 5)
  end)
end)

describe("scenario: events and notes", function()
  it("wait for the next event of any member or a given member", function()
    tell(function(cluster)
      local line, leader = cluster:await "raft.role.*to=leader"
      assert(leader == cluster:leader())
      assert(line:find(" ms  " .. leader .. " t2  raft.role", 1, true))
      cluster:kill(leader)
      for _, one in ipairs(cluster:others(leader)) do
        cluster:spawn(function()
          local _, id = cluster:await("raft.role", one)
          assert(id == one)
        end)
      end
      local _, second = cluster:await("to=leader", "10s")
      assert(second ~= leader and cluster:leader() == second)
    end)
  end)

  it("ignore past events, and name the awaited event on timeout", function()
    local result = raft.scenario { run = function(cluster)
      cluster:await("to=leader", cluster:await_leader(), "500ms")
    end }:run { seed = 1 }
    assert.equal("scenario", result.violation.name)
    assert.matches('_spec.lua:%d+: cluster:await: expected "to=leader" within '
      .. "500ms, got none", result.violation.text)
    result = raft.scenario { run = function(cluster)
      cluster:await("to=nobody", "1s")
    end }:run { seed = 1, keep_traces = 0 }
    assert.matches("got a run that keeps no events", result.violation.text,
      1, true)
  end)

  it("are found also when older ones are not kept any more", function()
    assert.is_true(raft.scenario { run = function(cluster)
      local leader = cluster:await_leader()
      cluster:sleep "5s"
      assert(#cluster:events() == 100)
      cluster:kill(leader)
      assert(cluster:await("to=leader"):find "to=leader")
    end }:run { seed = 1, keep_traces = 100 }.ok)
  end)

  it("refuse invalid arguments", function()
    for words, call in pairs {
      ["cluster:await: expected a pattern"] = function(cluster)
        cluster:await(1)
      end,
      ["cluster:await: expected a member"] = function(cluster)
        cluster:await("x", 4)
      end,
      ["cluster:await: option timeout"] = function(cluster)
        cluster:await("x", "soon")
      end,
      ["cluster:note: expected a string"] = function(cluster)
        cluster:note {}
      end,
    } do
      local result = raft.scenario { run = call }:run { seed = 1 }
      assert.matches("_spec.lua:%d+: " .. words, result.violation.text)
    end
  end)

  it("can follow a random delay between two bounds", function()
    local function slept(seed)
      local times = {}
      local result = raft.scenario { run = function(cluster)
        for i = 1, 9 do
          local from = cluster:now()
          cluster:sleep { "1ms", "2s" }
          times[i] = cluster:now() - from
        end
        cluster:sleep { "2s", "1ms" }
      end }:run { seed = seed }
      assert.matches("_spec.lua:%d+: cluster:sleep: expected the shorter time"
        .. " first, got 2s before 1ms", result.violation.text)
      return times
    end
    local times = slept(1)
    assert.same(times, slept(1))
    assert.not_same(times, slept(2))
    table.sort(times)
    assert.is_true(times[1] >= 1000 and times[9] <= 2000000)
    assert.is_true(times[9] > 2 * times[1])
  end)

  it("record all logs and the stopped members at each note", function()
    local result = raft.scenario { run = function(cluster)
      local client, leader = cluster:client(), cluster:await_leader()
      client:propose { "set", "x", 1 }
      cluster:sleep "200ms"
      local other = cluster:others(leader)[1]
      cluster:crash(other)
      client:propose { "set", "x", 2 }
      cluster:note "one has less"
      local logs = blame.unwrap(cluster).notes[1].logs
      assert(#logs == 3 and logs[other].down and not logs[leader].down)
      assert(logs[leader].last == cluster:status(leader).last)
      assert(logs[other].last == logs[leader].last - 1)
      assert(logs[leader].terms[1] == 1) -- the entry written by init
      assert(logs[leader].terms[logs[leader].last]
             == cluster:status(leader).term)
      assert(logs[leader].commit == cluster:status(leader).commit)
    end }:run { seed = 1 }
    assert(result.ok, result.violation and result.violation.text)
  end)

  it("add notes to the result without affecting the run", function()
    local function run(note)
      return raft.scenario { run = function(cluster)
        cluster:await_leader()
        if note then
          cluster:note(note)
        end
      end }:run { seed = 1 }
    end
    local with, without = run "there is a leader", run(nil)
    assert.equal(1, #with.notes)
    assert.equal("there is a leader", with.notes[1].text)
    assert.is_true(with.notes[1].time > 1000000)
    assert.equal(without.trace_hash, with.trace_hash)
  end)
end)
