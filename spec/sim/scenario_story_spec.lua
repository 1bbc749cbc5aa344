-- SPDX-License-Identifier: MIT
--
-- Tests the cluster methods that scripted scenarios use in the simulator.

local raft = require("raft")
local tell = require("spec.support.storyteller").tell

describe("scenario: a story", function()
  it("of the majority that serves while the leader is cut off #slow", function()
    local story = raft.scenario {
      name = "the majority serves while the leader is cut off",
      members = 5, machine = "raft.kv",
      run = function(cluster)
        local leader, client = cluster:await_leader(), cluster:client()
        client:propose { "set", "x", 1 }
        cluster:partition({ leader }, cluster:others(leader))
        client:propose { "set", "x", 2 }
        cluster:heal()
        cluster:settle()
        assert(cluster:client(leader):query { "get", "x" } == 2)
      end,
    }
    for seed = 1, 20 do
      local result = story:run { seed = seed }
      assert.is_true(result.ok, result.violation and result.violation.text)
    end
  end)

  it("of a machine in Lua whose state comes back after a crash", function()
    tell(function(cluster)
      local client = cluster:client()
      for i = 1, 20 do
        client:propose { "append", "x", ("%d,"):format(i) }
      end
      for _, id in ipairs(cluster:members()) do
        cluster:crash(id)
      end
      for _, id in ipairs(cluster:members()) do
        assert(cluster:status(id).state == "down")
        cluster:restart(id)
      end
      assert(#client:query { "get", "x" } == 51)
    end)
  end)

  it("of the register that is built in", function()
    tell(function(cluster)
      local client = cluster:client()
      client:propose { "set", "x", 7 }
      assert(client:query { "get", "x" }[1] == 7)
    end, { machine = "register" })
  end)
end)

describe("scenario: clients", function()
  it("return four values from try", function()
    tell(function(cluster)
      local client = cluster:client { timeout = "200ms" }
      cluster:await_leader()
      local ok, old = client:try("propose", { "set", "x", 1 })
      assert(ok == true and old == nil)
      cluster:cut("clients", cluster:members())
      local none, message, code, detail
        = client:try("propose", { "set", "x", 2 })
      assert(none == nil and type(message) == "string" and code == "timeout"
        and type(detail) == "table")
    end)
  end)

  it("have calls under way during faults", function()
    tell(function(cluster)
      local client, leader = cluster:client(), cluster:await_leader()
      client:propose { "set", "x", 1 }
      cluster:cut("clients", leader)
      local call = client:start("propose", { "add", "x", 1 })
      assert(not call:is_done())
      cluster:kill(leader)
      assert(call:wait() == 2 and call:is_done())
      local ok, number = call:try()
      assert(ok and number == 2)
    end)
  end)

  it("ask their own member first, and no other if pinned", function()
    tell(function(cluster)
      local leader = cluster:await_leader()
      local other = cluster:others(leader)[1]
      cluster:client():propose { "set", "x", 1 }
      cluster:settle()
      assert(cluster:client(other):query { "get", "x" } == 1)
      local pinned = cluster:client(other, { only = true,
                                             timeout = "300ms" })
      assert(not pinned:try("query", { "get", "x" }))
      assert(pinned:query({ "get", "x" }, { read = "stale" }) == 1)
    end)
  end)

  it("may read stale state, and can limit its age", function()
    tell(function(cluster)
      local leader, client = cluster:await_leader(), cluster:client()
      client:propose { "set", "x", 1 }
      cluster:sleep "200ms"
      local one = cluster:others(leader)[1]
      local only = cluster:client(one, { only = true, timeout = "1s" })
      local get, bound = { "get", "x" }, { read = "stale", max_age = "3s" }
      assert(only:query(get, bound) == 1) -- the member has to ask the leader
      cluster:partition({ one }, cluster:others(one))
      client:propose { "set", "x", 2 }
      cluster:sleep "1s"
      assert(only:query(get, { read = "stale" }) == 1)
      assert(only:query(get, bound) == 1)
      bound.max_age = "900ms"
      local ok, _, code = only:try("query", get, bound)
      assert(not ok and code == "too_stale", code)
      cluster:heal()
      cluster:settle()
      assert(only:query(get, bound) == 2)
      assert(only:query(get, { read = "follower" }) == 2)
    end)
  end)

  it("refuse an age limit for reads that are never stale", function()
    for _, row in ipairs {
      { { read = "linear", max_age = "1s" },
        'option max_age: expected read = "stale" beside it' },
      { { max_age = "1s" }, 'expected read = "stale" beside it' },
      { { read = "stale", max_age = "0s" },
        "option max_age: expected" },
    } do
      local result = raft.scenario { run = function(cluster)
        cluster:client():query({ "get", "x" }, row[1])
      end }:run { seed = 1 }
      assert.is_false(result.ok)
      assert.truthy(result.violation.text:find(row[2], 1, true),
        result.violation.text)
    end
  end)

  it("open no session with session = false", function()
    tell(function(cluster)
      local leader = cluster:await_leader()
      cluster:settle()
      -- Returns how many entries a new client's first command commits.
      local function entries(options)
        local before = cluster:status(leader).commit
        cluster:client(options):propose { "set", "x", 1 }
        return cluster:status(leader).commit - before
      end
      assert.equal(1, entries { session = false })
      assert.equal(2, entries {}) -- one more entry opens the session
    end)
  end)
end)

describe("scenario: members", function()
  it("are killed, paused, and come back", function()
    tell(function(cluster)
      local leader = cluster:await_leader()
      cluster:kill(leader)
      assert(cluster:status(leader).state == "down")
      assert(cluster:wait_until(function()
        return cluster:leader() ~= nil and cluster:leader() ~= leader
      end, "10s"))
      cluster:restart(leader)
      local second = cluster:leader()
      cluster:pause(second)
      assert(cluster:status(second).paused)
      cluster:sleep "2s"
      cluster:resume(second)
      assert(not cluster:status(second).paused)
      assert(cluster:leader() ~= second)
    end)
  end)

  it("lose a disk only where a quorum recovers", function()
    tell(function(cluster)
      local leader = cluster:await_leader()
      cluster:client():propose { "set", "x", 1 }
      -- The other members will detect the wipe, because they know the old
      -- incarnation.
      assert(cluster:wipe(leader) == true)
      cluster:restart(leader)
      local ok, message = cluster:wipe(cluster:await_leader())
      assert(ok == nil and message == "a quorum might not recover")
      assert(cluster:rot(leader) == nil)
    end, { accept = { "refused_step" } }) -- the refusals are the subject
  end)

  it("show no private state", function()
    tell(function(cluster)
      cluster:await_leader()
      for name in pairs(cluster:status(1)) do
        assert(name ~= "memory" and name ~= "stable" and name ~= "vote", name)
      end
    end)
  end)
end)

describe("scenario: the network", function()
  it("is cut one way, and mended", function()
    tell(function(cluster)
      local leader = cluster:await_leader()
      local others = cluster:others(leader)
      cluster:cut(leader, others)
      assert(cluster:wait_until(function()
        return cluster:leader() and cluster:leader() ~= leader
      end, "10s"))
      cluster:mend(leader, others)
      cluster:partition({ 1 }, { 2 }, { 3 })
      cluster:sleep "3s"
      assert(cluster:leader() == nil)
      cluster:join({ 1 }, { 2 }, { 3 })
      cluster:await_leader "5s"
      cluster:reset(1, 2)
    end)
  end)

  it("loses, delays and duplicates messages, and then heals", function()
    local result = tell(function(cluster)
      cluster:network { loss = "5%", duplicate = "5%", reorder = 50,
        corrupt = "0.5%", reorder_by = "20ms", delay = { "1ms", "4ms" } }
      local client = cluster:client()
      for i = 1, 20 do
        client:propose { "set", "x", i }
      end
      cluster:network { loss = false, duplicate = false, reorder = false,
        corrupt = false, delay = "2ms" }
      local before = #cluster:events "sim.lost"
      cluster:await_leader()
      cluster:sleep "5s"
      assert(before > 0 and #cluster:events "sim.lost" == before)
    end)
    for _, name in ipairs { "lost", "duplicated", "reordered", "corrupted" } do
      assert.is_true(result[name] > 0, name)
    end
  end)
end)

describe("scenario: disks and clocks", function()
  it("are slow, full, fail and jump", function()
    local result = tell(function(cluster)
      local leader, client = cluster:await_leader(), cluster:client()
      client:propose { "set", "x", 1 }
      local before = cluster:now()
      cluster:disk(1, { slow = "300ms" })
      cluster:disk(2, { slow = "300ms" })
      cluster:disk(3, { slow = "300ms" })
      client:propose { "set", "x", 2 }
      assert(cluster:now() - before > 300000)
      for id = 1, 3 do
        cluster:disk(id, { slow = false })
      end
      cluster:disk(leader, { fail = true })
      client:propose { "set", "x", 3 }
      cluster:sleep "1s"
      assert(cluster:status(leader).state ~= "up")
      cluster:restart(leader)
      cluster:clock(1, { jump = "-2s" })
      cluster:clock(2, { skew = "1h" })
      cluster:disk(1, { full = "1KiB" })
      cluster:sleep "1s"
      cluster:disk(1, { full = false })
      cluster:machine(2, { fail = 1 })
      client:propose { "set", "x", 4 }
      cluster:sleep "1s"
    end, { accept = { "idle_step" } }) -- the full disk meets no write
    assert.equal(2, result.jumps)
    assert.equal(1, result.disk_fulls)
    assert.is_true(result.disk_failures > 0)
    assert.is_true(result.machine_failures > 0)
  end)
end)

describe("scenario: processes", function()
  it("run beside each other in the order of their times", function()
    local said = {}
    tell(function(cluster)
      local function say(name, pause)
        for _ = 1, 3 do
          cluster:sleep(pause)
          said[#said + 1] = name
        end
      end
      local one = cluster:spawn(say, "a", "20ms")
      cluster:spawn(say, "b", "30ms")
      one:wait()
      said[#said + 1] = "one"
    end)
    -- Both processes wake at 60 ms, and b runs first because it went to sleep
    -- first.
    assert.equal("a b a b a one b", table.concat(said, " "))
  end)

  it("stop where they wait next", function()
    local turns = 0
    tell(function(cluster)
      local one = cluster:spawn(function()
        while true do
          turns = turns + 1
          cluster:sleep "10ms"
        end
      end)
      cluster:sleep "35ms"
      one:stop()
      assert(one:is_done())
    end)
    assert.equal(4, turns)
  end)

  it("finish the call that is under way when they are stopped", function()
    local ended, began = 0, 0
    tell(function(cluster)
      local client = cluster:client()
      local one = cluster:spawn(function()
        while true do
          began = began + 1
          client:propose { "add", "x", 1 }
          ended = ended + 1
        end
      end)
      cluster:sleep "10ms" -- nobody leads yet
      one:stop()
      assert(not one:is_done())
      one:wait()
    end)
    assert.same({ 1, 2 }, { ended, began }) -- the second call is not sent
  end)

  it("tell what happened", function()
    tell(function(cluster)
      local leader = cluster:await_leader()
      local lines = cluster:events "to=leader"
      assert(#lines == 1)
      assert(lines[1]:find(" ms  " .. leader .. " t2  ", 1, true))
      assert(#cluster:events() > 10)
    end)
  end)
end)

describe("scenario: after the faults", function()
  it("the final checks run automatically", function()
    local result = raft.scenario { run = function(cluster)
      cluster:partition({ 1 }, { 2 }, { 3 })
      cluster:sleep "1s"
      cluster:crash(1)
    end }:run { seed = 1 }
    assert.is_true(result.ok)
    assert.is_true(result.committed > 1)
  end)

  it("an engine violation takes precedence over other errors", function()
    local result = raft.scenario { sim_options = { settle_us = 1 },
      run = function() end }:run { seed = 1 }
    assert.equal("liveness", result.violation.name)
  end)

  it("the run's memory is released",
    function()
      local held = setmetatable({}, { __mode = "k" })
      raft.scenario { run = function(cluster)
        held[cluster] = cluster:now()
        local process = cluster:spawn(function()
          cluster:sleep "9s"
        end)
        cluster:sleep "1s"
        process:stop()
      end }:run { seed = 1 }
      collectgarbage()
      collectgarbage()
      assert.is_nil(next(held))
    end)
end)
