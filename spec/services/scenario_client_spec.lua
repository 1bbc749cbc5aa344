-- SPDX-License-Identifier: MIT
--
-- Keys, locks and watches of a scenario's client.

local compiled = require "spec.services.compiled"
local raft = require "raft"
local schedule = require "raft.schedule"
local shrink = require "raft.shrink"
local user_line = require "raft.internal.support.user_code.user_line"

local function scenario_of(run)
  return raft.scenario { machine = "raft.services", run = run }
end

local function verdict_of(result)
  return result.violation and result.violation.text or result.not_applicable
    or result.unknown or "ok"
end

local function passes(run)
  assert.equal("ok", verdict_of(compiled.run(function()
    return scenario_of(run):run()
  end)))
end

local function put_twice(cluster)
  local client = cluster:client()
  local id = client:propose({ "put", "q", 1 }, { key = "a" })
  assert(cluster:client():propose({ "put", "q", 1 }, { key = "a" }) == id)
  assert(select(3, client:try("propose", { "put", "q", 2 }, { key = "a" }))
    == "conflict")
end

describe("a key in a scenario", function()
  it("has a command applied once, and refuses another command", function()
    passes(put_twice)
  end)

  it("is not applicable to a program", function()
    assert.matches("the option key needs members of luaraft", raft.scenario {
      program = function() end, run = put_twice }:run().not_applicable)
  end)

  it("gets an old version of a register without a violation", function()
    assert.equal("ok", verdict_of(raft.scenario { machine = "register",
      run = function(cluster)
        local client = cluster:client()
        local first = client:propose({ "set", "k1", 1 }, { key = "a" })
        client:propose { "set", "k1", 2 }
        assert(client:propose({ "set", "k1", 1 }, { key = "a" }) == first)
      end }:run()))
  end)

  it("has a command that waits applied once", function()
    passes(function(cluster)
      local client, take = cluster:client(), { "take", "q", "1h" }
      local call = client:start("propose", take, { key = "a", wait = "9s" })
      cluster:sleep "1s"
      client:propose { "put", "q", 1 }
      client:propose { "put", "q", 2 }
      assert(call:wait().value == 1)
      assert(client:propose(take, { key = "a", wait = "9s" }).value == 1)
      assert(client:propose(take, { key = "b", wait = "9s" }).value == 2)
    end)
  end)
end)

describe("a lock in a scenario", function()
  it("is renewed until it is released", function()
    passes(function(cluster)
      local lock = assert(cluster:client():lock("a", { ttl = "1s" }))
      local other = cluster:client()
      assert(select(3, other:lock("a", { wait = "3s" })) == "not_ready")
      assert(lock:held() and lock:left() > 0.5 and lock:left() < 1)
      assert(select(2, lock:release()) == true and not lock:held())
      assert(other:lock("a", { wait = "0s" }).token > lock.token)
    end)
  end)

  it("waits while the disks are full, until its wait ends", function()
    passes(function(cluster)
      local client = cluster:client()
      local function fill(is_full)
        for _, id in ipairs(cluster:members()) do
          cluster:disk(id, { full = is_full })
        end
      end
      client:propose { "set", "x", 1 }
      fill(true)
      local big = ("x"):rep(500000) -- more than a segment has left
      while client:try("propose", { "set", "x", big }) do
        cluster:sleep "1ms"
      end
      assert(select(3, client:lock("a", { wait = "300ms" })) == "disk_full")
      cluster:spawn(function()
        cluster:sleep "2s"
        fill(false)
      end)
      assert(client:lock "a")
    end)
  end)

  it("lets the run settle and end, as a watch does", function()
    passes(function(cluster)
      local client, seen = cluster:client(), 0
      local lock = assert(client:lock("a", { ttl = "1min" }))
      client:watch("changes", { after = "0-0" }, function() seen = 1 end)
      cluster:sleep "100ms"
      cluster:settle()
      client:propose { "set", "x", 1 }
      assert(cluster:wait_until(function() return seen == 1 end, "1s"))
      assert(lock:held())
    end)
  end)

  it("expires once its process is stopped", function()
    passes(function(cluster)
      local lock
      local process = cluster:spawn(function()
        lock = cluster:client():lock("a", { ttl = "1s" })
      end)
      process:wait()
      cluster:sleep "2s"
      process:stop()
      assert(lock:held())
      assert(cluster:client():lock("a", { wait = "2s" }) and not lock:held())
    end)
  end)

  it("ends a stopped process that waits for it, and its place", function()
    passes(function(cluster)
      local client = cluster:client()
      local lock = assert(client:lock "a")
      local process = cluster:spawn(function()
        cluster:client():lock "a"
        error "the process has gone on"
      end)
      cluster:sleep "1s"
      process:stop()
      process:wait()
      lock:release()
      assert(client:lock("a", { wait = "0s" }))
    end)
  end)
end)

describe("a watch in a scenario", function()
  it("ends at once when it is cancelled, also between two tries", function()
    passes(function(cluster)
      local function check_cancel(call)
        local now = cluster:now()
        assert(call:cancel() and select(3, call:try()) == "cancelled")
        assert(cluster:now() == now and not call:cancel())
      end
      local call = cluster:client():watch("changes", error)
      cluster:sleep "2s"
      check_cancel(call)
      cluster:cut("clients", cluster:members())
      call = cluster:client():watch("changes", { timeout = "1ms",
        on_contact = function() end }, error)
      cluster:sleep "50ms"
      check_cancel(call)
      call = cluster:client():watch("changes", { timeout = "1s",
        on_contact = function() end }, error)
      cluster:sleep "1500ms" -- its second try has begun
      check_cancel(call)
    end)
  end)

  it("reports contact if it replaces a call that has failed", function()
    passes(function(cluster)
      local client, told = cluster:client(), {}
      local function start(name, topic, after)
        client:watch(topic, { after = after, on_contact = function(has)
          told[#told + 1] = name .. (has and "+" or "-")
        end }, error)
        cluster:sleep "2s"
      end
      start("a", "changes", "no position")
      start("b", "changes", "no position")
      start("unrelated", "other")
      start("a", "changes")
      start("b", "changes")
      start("later", "changes")
      assert(table.concat(told) == "a-b-a+b+", table.concat(told))
    end)
  end)

  it("ends with its process, even in the middle of an answer", function()
    passes(function(cluster)
      local client, seen, later, process = cluster:client(), 0, nil, nil
      client:propose { "transact", { set = { a = 1, b = 2 } } }
      process = cluster:spawn(function()
        client:watch("changes", { after = "0-0" }, function()
          seen = seen + 1
          process:stop()
          later = client:watch("changes", error)
        end)
      end)
      cluster:sleep "1s"
      assert(seen == 1 and later:is_done())
      assert(#user_line.unwrap(process).background == 0, "ended calls are kept")
    end)
  end)

  it("fails if its client has too many calls #long", function()
    assert.equal("ok", verdict_of(raft.scenario { settle = false,
      run = function(cluster)
        local client, last = cluster:client(), nil
        for _ = 1, 12288 + 1 do -- see core/client/call.c
          last = client:watch("changes", error)
        end
        cluster:sleep "1us"
        assert(last:is_done() and select(3, last:try()) == "overloaded")
      end }:run()))
  end)
end)

describe("the requests of locks, watches and commands that wait", function()
  local function invoked(run)
    local result, rows = scenario_of(run):run { record = true }, {}
    assert.equal("ok", verdict_of(result))
    for _, row in ipairs(result.schedule.schedule) do
      if row[1] == "invoke" then
        rows[#rows + 1] = row
      end
    end
    return rows
  end

  it("have the lanes, reads and times of a real client", function()
    local rows = invoked(function(cluster)
      local client = cluster:client { timeout = "5s" }
      client:lock("a", { wait = "7s" }):release()
      client:watch("changes", { on_contact = error }, error)
      cluster:sleep "1s"
    end)
    assert.same({ "paced", 7e6 }, { rows[1].lane, rows[1].patience })
    assert.same({ "follower", 5e6 }, { rows[#rows][3], rows[#rows].wait })
  end)

  it("have the command and timeout that 'start' was given", function()
    local rows = invoked(function(cluster)
      local command = { "put", "q", 1 }
      local call = cluster:client():start("propose", command,
        { wait = "1s", timeout = "2s" })
      command[3] = 2
      call:wait()
    end)
    assert.same({ "line.try", { "put", "q", 1 } }, rows[1][4])
    assert.equal(2e6, rows[1].deadline)
  end)

  it("count as calls, except for waits in the background", function()
    local result = raft.scenario { machine = "raft.services",
      expect = { acknowledged = "100%" }, run = function(cluster)
        local client = cluster:client()
        client:watch("changes", error)
        client:try("propose", { "take", "q", "1h" }, { wait = "1s" })
      end }:run()
    local names = {}
    for _, row in ipairs(result.statistics.operations) do
      names[row.name] = true
    end
    assert.same({ ["line.try"] = true, ["line.turn"] = true,
      ["line.leave"] = true }, names)
  end)

  it("are not applicable to a program", function()
    for _, name in ipairs { "lock", "watch" } do
      assert.matches(("client:%s needs members of luaraft"):format(name),
        verdict_of(raft.scenario { program = function() end,
          run = function(cluster)
            local client = cluster:client()
            client[name](client, "a")
          end }:run()))
    end
  end)
end)

describe("misuse of a scenario's client", function()
  for message, fn in pairs {
    ["client:propose: option key: expected a string"] = function(client)
      client:propose(1, { key = 1 })
    end,
    ["client:try: option key: expected 1 to 240 bytes"] = function(client)
      client:try("propose", 1, { key = "", wait = "1s" })
    end,
    ["client:lock: expected a name"] = function(client)
      client:lock()
    end,
    ['client:lock: unknown option "tll"'] = function(client)
      client:lock("a", { tll = "1s" })
    end,
    ["client:watch: expected a function"] = function(client)
      client:watch "changes"
    end,
    ["client:watch: the call was cancelled"] = function(client)
      local call = client:watch("changes", error); call:cancel(); call:wait()
    end,
    ["client:propose: the command was not ready"] = function(client)
      client:start("propose", { "take", "q", "1h" }, { wait = "1s" }):wait()
    end,
  } do
    it("names the user's line: " .. message, function()
      local line = debug.getinfo(fn, "S").linedefined + 1
      assert.matches(("client_spec.lua:%d: %s"):format(line, message),
        verdict_of(scenario_of(function(cluster)
          fn(cluster:client())
        end):run()), 1, true)
    end)
  end

  it("is a lock or watch in a coroutine of the user's own", function()
    for _, name in ipairs { "lock", "watch" } do
      assert.matches(("client:%s: expected to be called in run"):format(name),
        verdict_of(scenario_of(function(cluster)
          local client = cluster:client()
          coroutine.wrap(client[name])(client, "a")
        end):run()))
    end
  end)
end)

describe("a recorded run with keys, locks and watches", function()
  local scenario = scenario_of(function(cluster)
    local client = cluster:client()
    local watch = client:watch("changes", function() end)
    local lock = assert(client:lock("a", { ttl = "1s" }))
    cluster:spawn(function()
      client:propose({ "take", "q", "1h" }, { key = "t", wait = "9s" })
    end)
    cluster:sleep "500ms"
    put_twice(cluster)
    cluster:kill(cluster:await_leader())
    watch:cancel()
    lock:release()
  end)

  -- Replays the text of a schedule, without the scenario's code.
  local function replay(recorded)
    local text = schedule.table_text(recorded, "")
    local read = assert((rawget(_G, "loadstring") or load)(text))()
    return scenario:of_schedule(read):run { record = true }
  end

  it("replays with the same hash", function()
    local first = scenario:run { record = true }
    assert.equal("ok", verdict_of(first))
    assert.equal(first.trace_hash, replay(first.schedule).trace_hash)
  end)

  it("shrinks to the calls that share a key #long", function()
    local function conflicts(candidate)
      local has_conflict
      local result = scenario:of_schedule(candidate):run { record = true,
        watch = function(handle)
          for _, operation in ipairs(handle:operations()) do
            has_conflict = has_conflict or operation.code == "conflict"
          end
        end }
      return has_conflict and "conflict" or nil, result.schedule, result.events
    end
    local keys = {}
    compiled.run(function()
      local smallest = shrink.run(scenario:run { record = true }.schedule,
        conflicts, { runs = 150 })
      for _, row in ipairs(smallest.schedule) do
        if row[1] == "invoke" then
          keys[#keys + 1] = row.key or "none"
        end
      end
    end)
    assert.same({ "a", "a" }, keys)
  end)
end)
