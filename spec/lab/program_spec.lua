-- SPDX-License-Identifier: MIT
--
-- Programs in the simulator: the verbs of a node, checks, faults and replay.

local raft = require "raft"

local function run(program, given, seed)
  given = given or {}
  given.program, given.duration = program, given.duration or "100ms"
  return raft.scenario(given):run { seed = seed }
end

local function passes(program, given, seed)
  local result = run(program, given, seed)
  assert(result.ok, result.violation and result.violation.text)
  return result
end

local function fails(name, pattern, program, given)
  local violation = assert(run(program, given).violation)
  assert.equal(name, violation.name, violation.text)
  assert.matches(pattern, violation.text)
  return violation
end

-- Counts its starts on the disk, and answers with the count.
local function counter(node)
  node.state.starts = (node.stored.starts or 0) + 1
  node:store("starts", node.state.starts)
  node:sync()
  node:on("request", function(request)
    node:reply(request, node.state.starts)
  end)
end

describe("a node", function()
  it("sends a copy, also to itself", function()
    local got = {}
    passes(function(node)
      node:on("hello", function(message, from)
        got[node.id] = { from, message.list }
      end)
      if node.id == 1 then
        local message = { type = "hello", list = { 1, 2 } }
        node:send(1, message)
        node:send(3, message)
        message.list[1] = "changed"
      end
    end)
    assert.same({ [1] = { 1, { 1, 2 } }, [3] = { 1, { 1, 2 } } }, got)
  end)

  it("fires timers in order, and replaces and cancels them", function()
    local fired = {}
    passes(function(node)
      local began = node:now()
      local function set(name, time)
        node:after(name, time, function()
          fired[#fired + 1] = ("%s %d"):format(name,
            math.floor((node:now() - began) / 1000))
        end)
      end
      set("z", "5ms")
      set("a", "5ms")
      set("moved", "1ms")
      set("moved", "9ms")
      set("gone", "2ms")
      node:cancel "gone"
    end, { members = 1 })
    assert.same({ "z 5", "a 5", "moved 9" }, fired)
  end)

  it("holds outputs and inputs until a sync is done", function()
    local times = {}
    passes(function(node)
      node:on("early", function() times.early = node:now() end)
      node:on("late", function() times.late = node:now() end)
      if node.id == 1 then
        node:store("x", 1)
        node:send(2, { type = "early" })
        node:sync()
        node:send(2, { type = "late" })
        node:after("soon", "1ms", function() times.timer = node:now() end)
      end
    end, { sim_options = { sync_min_us = "50ms", sync_max_us = "50ms" } })
    assert.is_true(times.early < 1010000)
    assert.is_true(times.late > 1050000 and times.timer > 1050000)
  end)

  it("keeps synced writes and a prefix of the others at a crash", function()
    local kept = {}
    for seed = 1, 40 do
      passes(function(node)
        if node.stored.synced then
          local count = #node.stored
          kept[count], node.stored.synced = true, nil
          for key in pairs(node.stored) do
            assert(key <= count, "not a prefix")
          end
          return
        end
        node:store("removed", 1)
        node:store("removed", nil)
        node:store("synced", true)
        node:sync()
        for i = 1, 3 do
          node:store(i, ("x"):rep(400))
        end
      end, { members = 1, run = function(cluster)
        cluster:sleep "10ms"
        cluster:crash(1)
        cluster:restart(1)
      end }, seed)
    end
    assert.is_true(kept[0] and kept[1] and kept[3])
  end)

  it("ends its process when a write fails", function()
    passes(counter, { members = 1, run = function(cluster)
      cluster:sleep "10ms"
      cluster:kill(1)
      cluster:disk(1, { fail = 1 })
      cluster:restart(1)
      cluster:sleep "10ms"
      assert(cluster:status(1).state == "down")
      cluster:restart(1)
      local starts = cluster:client():propose "count"
      assert(starts >= 2 and cluster:status(1).program.starts == starts)
    end })
  end)

  it("redirects clients", function()
    passes(function(node)
      node:on("request", function(request)
        if node.id ~= 2 then
          return node:refuse(request, 2)
        end
        node:reply(request, { request.command, request.is_query })
      end)
    end, { run = function(cluster)
      assert.same({ 7, false }, cluster:client(1):propose(7))
      assert.same({ 8, true }, cluster:client(3):query(8))
    end })
  end)

  for _, is_once in ipairs { true, false } do
    it("gets a command again only with exactly_once = " .. tostring(is_once),
      function()
      local got = {}
      passes(function(node)
        node:on("request", function(request)
          got[#got + 1] = { request.client, request.sequence }
          if got[2] then
            node:reply(request, true)
          end
        end)
      end, { exactly_once = is_once, sim_options = { duplicate = 1000 },
        run = function(cluster)
          assert.equal(is_once or nil, (cluster:client():try("propose", 1)))
        end })
      assert.same(is_once and { { 1, 1 }, { 1, 1 } } or { {} }, got)
    end)
  end
end)

describe("a mistake in a program", function()
  for pattern, mistake in pairs {
    ["expected a colon"] = function(node) node.sync() end,
    ['did you mean "after"'] = function(node) node:afte() end,
    ["expected a member, 1 to 3"] = function(node) node:send(4, {}) end,
    ["message.type"] = function(node) node:send(2, {}) end,
    ["function cannot be"] = function(node) node:store("x", print) end,
    ['such as "50ms"'] = function(node) node:after("x", 50, print) end,
    ["has not answered"] = function(node) node:reply({}, 1) end,
    ["attempt to"] = function(node) return node.stored.x + 1 end,
    ["a loop without end"] = function() repeat until false end,
  } do
    it("is named with its line: " .. pattern, function()
      local text = fails("program", pattern, function(node)
        node:on("x", print)
        node:after("later", "1ms", function() mistake(node) end)
      end).text
      assert.matches("program_spec.lua:%d+: .*%(member 1%)$", text)
    end)
  end

  it("is named if a handler is missing", function()
    fails("program", 'handler node:on%("x"', function(node)
      node:send(1, { type = "x" })
    end)
  end)

  it("ends a run in a start from the scenario's code", function()
    local result = run(function(node)
      while node.stored.x do end -- luacheck: ignore
      node:store("x", true)
      node:sync()
    end, { run = function(cluster)
      cluster:sleep "10ms"
      cluster:crash(1)
      cluster:restart(1)
    end })
    assert.matches("a loop without end", result.violation.text)
    assert.is_true(result.violation.is_endless)
  end)

  it("is a storm if messages multiply #slow", function()
    fails("storm", "message ping", function(node)
      node:on("ping", function(message, from)
        node:send(from, message)
        node:send(from, message)
      end)
      node:send(2, { type = "ping" })
    end, { duration = "10s" })
  end)

  it("is refused before the run if the options are wrong", function()
    assert.error_matches(function()
      raft.scenario { run = print, invariants = {} }
    end, "expected the option program beside invariants")
    assert.error_matches(function()
      raft.scenario { program = "missing.lua" }:run()
    end, "cannot open the program missing.lua")
  end)
end)

describe("checks of a program", function()
  it("do not see a turn that a crash undoes during its sync", function()
    local seen = {}
    passes(counter, { members = 1, invariants = { look = function(state)
      seen[#seen + 1] = state.starts
    end }, run = function(cluster)
      cluster:crash(1)
    end })
    assert.same({ 1 }, seen)
  end)

  it("fail under the name of the invariant", function()
    fails("b", "wrong", counter, { invariants = {
      a = function() end, b = function() error "wrong" end, c = error } })
  end)

  it("fail if the cluster does not settle", function()
    fails("liveness", "^1 s after the last fault, never$", counter, {
      sim_options = { settle_us = "1s" },
      settled = function() return false, "never" end })
  end)

  it("show an observer a message as it arrived", function()
    local seen
    passes(function(node)
      node:on("hello", function(message) message.number = 2 end)
      node:send(1, { type = "hello", number = 1 })
    end, { members = 1, observer = function(event)
      seen = event.input == "message" and event.message.number or seen
    end })
    assert.equal(1, seen)
  end)

  it("show an observer each event, and let it fail the run", function()
    local kinds = {}
    fails("mine", "at last", counter, { members = 1, run = function(cluster)
      cluster:client():propose "count"
      cluster:kill(1)
    end, observer = function(event)
      kinds[#kinds + 1] = event.input or event.kind
      return event.kind == "finish" and "mine", "at last"
    end })
    assert.equal("start store sync request reply end start store sync settle"
      .. " finish", table.concat(kinds, " "))
  end)
end)

describe("shrinking a program's run", function()
  it("does not let two commands of one client overlap", function()
    local scenario = raft.scenario { members = 1, exactly_once = true,
      program = function(node)
        node:on("request", function(request)
          node.state.count = (node.state.count or 0) + 1
          node:after(request.sequence, "50ms", function()
            node:reply(request, true)
          end)
        end)
      end,
      invariants = { few = function(state) assert((state.count or 0) < 2) end },
      run = function(cluster)
        local client = cluster:client()
        client:propose(1)
        client:propose(2)
      end }
    local shrink = require "raft.internal.harness.scenario.result.shrink"
    local small = shrink.smallest({ replay = function(it)
      return scenario:of_schedule(it):run { record = true }
    end }, scenario:run { record = true }, function() end)
    assert.is_true(small.schedule[2].at - small.schedule[1].at >= 50000)
  end)
end)

describe("faults of a program", function()
  for _, name in ipairs { "wipe", "transfer", "snapshot", "membership" } do
    it("do not include " .. name, function()
      assert.matches("got a program", run(counter,
        { nemesis = raft.nemesis[name] {} }).not_applicable)
    end)
  end

  it("do not include requests to the engine", function()
    assert.matches("not for a program", run(counter, { run = function(cluster)
      cluster:rot(1)
    end }).not_applicable)
    fails("schedule", "apply to a program", counter,
      { schedule = { { at = "1ms", "snapshot", 1 } } })
  end)

  it("include all others, and replay #slow", function()
    local scenario = raft.scenario { members = 5, duration = "3s",
      nemesis = raft.nemesis.everything { every = { "10ms", "100ms" },
        lasts = { "1ms", "100ms" } },
      program = function(node)
        local function tick()
          node:store("ticks", node:random(1000))
          node:sync()
          node:send(node.peers[node:random(4)], { type = "tick" })
          node:after("tick", { "5ms", "50ms" }, tick)
        end
        node:on("tick", function() end)
        tick()
      end }
    for seed = 1, 5 do
      local first = scenario:run { seed = seed, record = true }
      assert.is_true(first.ok and first.crashes > 0)
      assert.equal(first.trace_hash,
        scenario:of_schedule(first.schedule):run().trace_hash)
    end
  end)
end)

describe("raft.program.raft", function()
  local function state(role, term, commit, ...)
    local log = {}
    for i, one in ipairs { ... } do
      log[i] = { term = one, command = i }
    end
    return { role = role, term = term, commit = commit, log = log }
  end

  -- Each story is a list of turns: a member, and its state afterwards.
  for name, story in pairs {
    election_safety = { 1, state("leader", 2, 0), 2, state("leader", 2, 0) },
    leader_append_only = { 1, state("leader", 2, 0, 1, 2),
      1, state("leader", 2, 0, 1) },
    log_matching = { 1, state("follower", 3, 0, 1, 3),
      2, state("follower", 3, 0, 2, 3) },
    leader_completeness = { 1, state("leader", 2, 1, 2),
      2, state("leader", 3, 0) },
    state_machine_safety = { 1, state("follower", 2, 1, 1),
      2, state("follower", 2, 1, 2) },
  } do
    it("finds a break of " .. name .. ", and of nothing else", function()
      local memory, states, broken = {}, { {}, {} }, {}
      for i = 1, #story, 2 do
        local id = story[i]
        for key, value in pairs(story[i + 1]) do
          states[id][key] = value
        end
        for other, check in pairs(raft.program.raft) do
          broken[#broken + 1] = not pcall(check, states[id], id, memory)
            and other .. " " .. i or nil
        end
      end
      assert.same({ name .. " 3" }, broken)
    end)
  end
end)
