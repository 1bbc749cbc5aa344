-- SPDX-License-Identifier: MIT
--
-- A step of a script takes effect, or is named with its line.

local doubts = require "raft.internal.checker.doubts"
local every_verb = require "spec.support.every_verb"
local faults = require "raft.internal.harness.backend.faults"
local ordered = require "raft.ordered"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"

local function run(script, options, seed)
  options = options or {}
  options.run = script
  local result = raft.scenario(options):run { seed = seed or 1 }
  assert.is_nil(result.violation, tostring(result))
  return result
end

local function run_beside_workload(fault)
  fault.name, fault.every = "own", "1s"
  return raft.scenario { duration = "3s",
    workload = raft.workload.register {}, nemesis = raft.nemesis.custom(fault),
  }:run()
end

local function texts_of(doubted)
  local texts = {}
  for i, doubt in ipairs(doubts.list(doubted)) do
    texts[i] = doubt.name .. " " .. doubt.text:gsub("^%S*:%d+: ", "")
  end
  return table.concat(texts, "\n")
end

local function remove_follower(cluster, given)
  local leader = cluster:await_leader()
  return cluster:set_members(cluster:others(cluster:others(leader)[1]), nil,
    given)
end

local function transfer_to_dead(cluster)
  local heir = cluster:others(cluster:await_leader())[1]
  cluster:client():propose { "set", "x", 1 }
  cluster:kill(heir)
  return cluster:transfer(heir)
end

describe("every verb of a simulated cluster", function()
  for _, script in ipairs(every_verb.SCRIPTS) do
    it("is named where it has no effect: " .. script.options.name, function()
      local scenario, expected = every_verb.open(script)
      for seed = 1, 3 do
        assert.same(expected,
          every_verb.doubts_of(scenario:run { seed = seed }))
      end
    end)
  end

  it("is in those scripts, unless only one back end has it", function()
    local missing = {}
    for _, row in ipairs(faults.rows) do
      missing[row.name] = row.effect and true
    end
    for _, script in ipairs(every_verb.SCRIPTS) do
      for verb in pairs(every_verb.open(script):run().verbs) do
        missing[verb] = nil
      end
    end
    missing.heal, missing.heal_all = nil, nil -- these are not counted
    assert.same({ "action", "machine", "upgrade" }, ordered.keys(missing))
  end)

  it("has an effect for each of its options", function()
    for verb in ("network disk clock machine"):gmatch "%a+" do
      local names
      run(function(cluster)
        local given = { unknown = true }
        names = select(2, pcall(function()
          return verb == "network" and cluster:network(given)
            or cluster[verb](cluster, 1, given)
        end)):match "one of (.*)"
      end)
      for name in names:gmatch "[%w_]+" do
        assert.is_table(faults.LASTING[faults.row(verb).effect.options[name]],
          name)
      end
    end
  end)

  it("includes the faults of machines, and upgrades", function()
    assert.equal("refused_step cluster:upgrade was refused\n"
      .. "idle_step cluster:machine { fail } met nothing\n"
      .. "idle_step cluster:machine { stalls } met nothing",
    (texts_of(run(function(cluster)
      local client = cluster:client { timeout = "30s" }
      local other = cluster:others(cluster:await_leader())
      client:propose { "set", "x", 1 }
      cluster:machine(other[1], { stalls = true })
      client:propose { "set", "x", 2 }
      cluster:sleep "300ms"
      cluster:machine(other[1], { stalls = false, fail = true })
      client:propose { "set", "x", 3 }
      cluster:sleep "300ms"
      cluster:machine(other[1], { fail = true, stalls = true })
      cluster:kill(cluster:members())
      assert(not cluster:upgrade("raft.machines.bank", { timeout = "1s" }))
    end)):gsub(": [^\n]*", "")))
  end)
end)

describe("a step without an effect", function()
  local function idle(cluster)
    cluster:await_leader()
    cluster:kill(1)
    cluster:kill(1)
  end

  it("makes a run inconclusive, unless the script accepts it", function()
    assert.matches('steps_spec.lua:%d+: cluster:kill met nothing.*"idle_step"',
      run(idle).unknown)
    assert.is_true(run(idle, { accept = { "idle_step" } }).ok)
  end)

  it("is only a remark if it undoes nothing", function()
    local result = run(function(cluster) cluster:heal() end)
    assert.is_true(result.ok)
    assert.matches("^idle_undo cluster:heal", texts_of(result))
  end)

  it("is forgiven by a seed in which its line strikes, and no other", function()
    local function seed(does)
      return run(function(cluster)
        if does == "misses" then
          cluster:kill(1)
        end
        if does ~= "skips" then
          cluster:kill(1)
        end
      end)
    end
    local function merged(...)
      local doubted
      for _, does in ipairs { ... } do
        doubted = doubts.merge(doubted, seed(does))
      end
      return texts_of(doubted)
    end
    assert.matches("^idle_step", merged("misses", "skips"))
    assert.matches("^idle_step", merged("skips", "misses"))
    assert.equal("", merged("misses", "strikes", "misses"))
    assert.equal("", merged("strikes", "skips", "misses"))
  end)

  it("is not forgiven by a later fault on the same link", function()
    assert.matches("^idle_step cluster:cut [^\n]*$", texts_of(run(function(c)
      local leader = c:await_leader()
      local follower = c:others(leader)[1]
      c:cut(leader, follower)
      c:mend(leader, follower)
      c:cut(leader, follower)
      c:sleep "1s"
      c:heal()
      c:sleep "1s"
    end)))
  end)

  it("is not forgiven by a later fault that replaces it", function()
    assert.matches("^idle_step cluster:disk [^\n]*$", texts_of(run(function(c)
      local leader = c:await_leader()
      c:disk(leader, { slow = "1s" })
      c:disk(leader, { slow = "1ms" })
      c:client():propose { "set", "x", 1 }
    end)))
  end)

  it("is found in a tail call", function()
    assert.matches("^refused_step cluster:snapshot", texts_of(run(function(c)
      c:kill(1)
      c:wait_until(function() return c:snapshot(1) end, "10ms")
    end)))
    assert.matches("^idle_step cluster:restart.*\nidle_undo cluster:resume",
      texts_of(run_beside_workload {
        act = function(cluster, id) return cluster:restart(id) end,
        heal = function(cluster, id) return cluster:resume(id) end }))
  end)

  it("is found if it still waits when the workload ends", function()
    assert.matches("cluster:transfer has never returned",
      run_beside_workload { act = transfer_to_dead }.unknown)
  end)

  it("is found in a schedule that a user has written", function()
    local result = raft.scenario { duration = "2s",
      workload = raft.workload.register {}, nemesis = raft.nemesis.schedule {
        { at = "500ms", "kill", 2 }, { at = "600ms", "pause", 2 } } }:run()
    assert.matches("the scheduled pause at 600ms met nothing", result.unknown)
  end)

  it("is never one of a built-in nemesis", function()
    assert.equal("", texts_of(run(function(cluster)
      cluster:await_leader()
      raft.nemesis.transfer {}:once(cluster)
      cluster:kill(1)
      raft.nemesis.disk { target = 1 }:once(cluster)
    end, { accept = { "idle_fault" } })))
  end)
end)

describe("a refused step", function()
  it("is forgiven only by a success for the same member", function()
    local function snapshots(...)
      local ids = { ... }
      return texts_of(run(function(cluster)
        cluster:client():propose { "set", "x", 1 }
        cluster:kill(1)
        for _, id in ipairs(ids) do
          cluster:snapshot(id)
          cluster:heal_all()
          cluster:client { timeout = "30s" }:propose { "set", "x", 1 }
          cluster:sleep "2s"
        end
      end))
    end
    assert.equal("", snapshots(1, 1))
    assert.matches("^refused_step cluster:snapshot was refused: [^\n]*$",
      snapshots(1, 2))
  end)

  it("is not forgiven by a change to other voters", function()
    local function changes(...)
      local lists = { ... }
      return texts_of(run(function(cluster)
        cluster:kill(cluster:members())
        for _, voters in ipairs(lists) do
          cluster:set_members(voters, nil, { timeout = "5s" })
          cluster:heal_all()
        end
      end))
    end
    assert.equal("", changes({ 1, 2 }, { 2, 1 }))
    assert.matches("^refused_step cluster:set_m", changes({ 1, 3 }, { 1, 2 }))
  end)

  it("is forgiven by any success beside a workload", function()
    local result = run_beside_workload { act = function(cluster)
      cluster:kill(1)
      for id = 1, 2 do
        cluster:snapshot(id)
      end
    end }
    assert.is_true(result.ok, tostring(result))
  end)
end)

describe("a request to the leader", function()
  it("has happened when it returns, also at a new leader", function()
    for seed = 1, 5 do
      local result = run(function(cluster)
        assert.is_true(remove_follower(cluster))
        local status = cluster:status(cluster:leader())
        assert.equal(4, #status.voters)
        assert.same({}, status.outgoing)
        assert.equal(status.last, status.commit)
      end, { members = 5 }, seed)
      assert.is_true(result.ok)
      assert.same({ membership_changes = 1 }, result.step_counts)
    end
  end)

  it("is repeated after its leader has died", function()
    run(function(cluster)
      local leader = cluster:await_leader()
      cluster:client():propose { "set", "x", 1 }
      cluster:cut(leader, cluster:others(leader))
      cluster:spawn(function() cluster:crash(leader) end)
      assert.is_true(cluster:set_members(cluster:others(leader)))
      assert.same(cluster:others(leader),
        cluster:status(cluster:leader()).voters)
    end)
  end)

  it("can return once a leader has accepted it", function()
    assert.is_true(run(function(cluster)
      assert.is_true(remove_follower(cluster, { wait = false }))
      local leader = cluster:leader()
      assert.is_true(cluster:status(leader).commit
        < cluster:status(leader).last)
      cluster:crash(leader)
    end, { members = 5 }).ok)
  end)

  it("says so if it has not happened in time", function()
    assert.matches("cluster:transfer was refused: after 30 s, it was accepted",
      run(function(cluster)
        assert.is_nil((transfer_to_dead(cluster)))
      end).unknown)
  end)

  it("is not repeated if it is invalid", function()
    assert.matches("set_members was refused: ids are never used again",
      run(function(cluster)
        assert.is_true(remove_follower(cluster))
        cluster:set_members(cluster:members())
      end).unknown)
  end)

  it("of a built-in nemesis is sent once", function()
    assert.equal(1, run(function(cluster)
      cluster:await_leader()
      local began = cluster:now()
      raft.nemesis.membership { kind = "replace" }:once(cluster)
      assert.equal(began, cluster:now())
    end, { sim_options = { spares = 1 } }).orders)
  end)
end)

describe("a snapshot that the script does not wait for", function()
  it("is named if its member never catches up", function()
    local function remarks(is_cut_off)
      return texts_of(run(function(cluster)
        if is_cut_off then
          cluster:partition(1, { 2, 3 })
        end
        cluster:snapshot(1, { wait = false })
        cluster:sleep "11s"
      end))
    end
    assert.equal("", remarks(false))
    assert.matches("^refused_step cluster:snapshot was dropped", remarks(true))
  end)

  it("is what a built-in nemesis takes", function()
    run(function(cluster)
      cluster:client():propose { "set", "x", 1 }
      local began = cluster:now()
      raft.nemesis.snapshot {}:once(cluster)
      assert.equal(began, cluster:now())
    end)
  end)
end)

describe("the counts of steps", function()
  it("leave out a fault that the simulator counts itself", function()
    local result = run(function(cluster)
      cluster:network { duplicate = "50%" }
      cluster:client():propose { "set", "x", 1 }
    end)
    assert.is_true(result.duplicated > 0)
    assert.same({}, result.step_counts)
  end)
end)

describe("luaraft sim", function()
  it("lists each fault that struck, and doubts over all workers", function()
    local command = sim_command.open()
    finally(function() command:close() end)
    command:write("a.lua", [[
      return require("raft").scenario { run = function(c)
        local leader = c:await_leader()
        c:disk(leader, { slow = "5ms" })
        c:slow_link(leader, c:others(leader)[1], "2ms")
        c:network { delay = "2ms" }
        c:clock(leader, { drift = "1%" })
        c:transfer()
        c:client():propose { "set", "x", 1 }
        c:kill(leader)
        c:kill(leader == 1 and 2 or leader)
        c:pause(leader)
      end }]])
    local code, out, err = command:sim "a.lua --seeds 1..8 --jobs 2"
    assert.equal(3, code)
    assert.matches("faults: kills 16, drifts 8, slow disks 8, slow links 8,"
      .. " network delays 8, transfers 8\n", out .. err)
    assert.matches("a.lua:11: cluster:pause met nothing", out .. err)
    assert.not_matches("a.lua:10", out .. err)
  end)
end)
