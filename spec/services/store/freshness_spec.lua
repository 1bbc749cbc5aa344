-- SPDX-License-Identifier: MIT
--
-- How a program learns that its mirror is old: age, sync and the warning.

local Rig = require "spec.services.rig"
local freshness = require "raft.internal.client.common.freshness"
local mirrors = require "raft.internal.client.common.mirror"
local raft = require "raft"

describe("a mirror in a scenario #slow", function()
  local items

  local function run(given, story)
    local result = raft.scenario { machine = "raft.services.store",
      run = function(cluster)
        local client = cluster:client()
        local mirror = cluster:client():mirror("k", given, function(all)
          cluster:sleep "100ms"
          items = { k = all.k }
        end)
        story(cluster, client, mirror)
      end }:run { seed = 1, keep_traces = 0 }
    assert(result.ok, result.violation and result.violation.text)
  end

  it("has shown all earlier writes after sync", function()
    run(nil, function(_, client, mirror)
      for n = 1, 5 do
        client:propose { "set", "k", -n }
        client:propose { "set", "k", n }
        assert(mirror:sync())
        assert.equal(n, items.k.value)
      end
      mirror:cancel()
      mirror:try()
      assert.equal("closed", (select(3, mirror:sync())))
    end)
  end)

  it("grows old while it is idle, until sync confirms it", function()
    run(nil, function(cluster, client, mirror)
      assert.equal(math.huge, mirror:age())
      assert(mirror:sync())
      cluster:sleep "3s"
      client:propose { "set", "k", 1 }
      cluster:sleep "1s"
      assert.near(4, mirror:age(), 0.5) -- the answer might have been delayed
      assert(mirror:sync { timeout = "500ms" })
      assert.near(0, mirror:age(), 0.5)
    end)
  end)

  it("stays young with refresh, except in an outage", function()
    run({ refresh = "200ms" }, function(cluster, _, mirror)
      assert(mirror:sync())
      cluster:sleep "3s"
      assert.near(0, mirror:age(), 0.5)
      for id = 1, 3 do
        cluster:crash(id)
      end
      assert.equal("timeout", (select(3, mirror:sync { timeout = "2s" })))
      assert.near(2.3, mirror:age(), 0.3)
      for id = 1, 3 do
        cluster:restart(id)
      end
      assert(mirror:sync { timeout = "20s" })
    end)
  end)
end)

describe("a mirror that stands still after its first copy", function()
  -- The next query gets the answer 'present'.
  local function open(given, present)
    local now, answers = 0, { { cursor = { position = "1-1", epoch = 1 },
      rows = {}, key = { "id" } } }
    local task = { client = { timeout_us = 1e4 }, is_over = function() end,
      now = function() return now end,
      sleep = function(_, us) now = now + us end }
    function task.run(_, body) return body(task) end
    function task.send()
      return answers[1] and true, table.remove(answers), "cancelled"
    end
    local body, _, copy = mirrors.steps({ collection = "c" }, given, type)
    body(task)
    answers[1] = present
    return freshness.extend({ is_done = task.is_over }, copy, nil, task)
  end

  it("has no age after a stale read, until sync confirms it", function()
    local mirror = open({ read = "stale" },
      { cursor = { position = "1-1", epoch = 1 } })
    assert.equal(math.huge, mirror:age())
    assert.is_true(mirror:sync())
    assert.equal(0, mirror:age())
  end)

  for name, present in pairs {
    epoch = { cursor = { position = "1-1", epoch = 2 } },
    removal = { cursor = { position = "1-1", epoch = 1, removal = "2" } },
    answer = { cursor = { position = "1-1", epoch = 1 }, more = true },
  } do
    it("is not in sync if there is another " .. name, function()
      assert.equal("timeout", (select(3, open(nil, present):sync())))
    end)
  end
end)

describe("a mirror that is behind", function()
  -- Returns how many queries fail until it has caught up with 6,000 writes.
  local function failures(source)
    local rig = assert(Rig.new([[S = require "raft.services.store"
      function S.command:fill(n)
        for i = n, n + 19 do self.command.set(self, "k" .. i, i) end
      end ]] .. source))
    local count, last = 0, nil
    local task = { client = { timeout_us = 5e6 }, now = function() return 0 end,
      is_over = function() return last end }
    function task.send(_, _, question)
      if last then
        return nil, "", "cancelled"
      end
      local answer = rig:ask("mirror", "k", question[3], question[4])
      if not answer then
        count = count + 1
        return nil, "", "apply_failed"
      end
      return true, answer
    end
    mirrors.steps("k", function(all)
      last = all.k6000
      if not last then
        for n = 1, 6000, 20 do
          rig:run("fill", n)
        end
      end
    end)(task)
    assert.is_table(last)
    return count
  end

  it("works within a step limit that was enough in 1.4.0", function()
    assert.equal(1, failures 'require("raft.atomic").limit(88000)')
  end)

  it("gives a scale only once to a wrapper that rejects it", function()
    assert.equal(1, failures [[local ask = S.query.mirror
      function S.query:mirror(prefix, cursor, more)
        assert(more == nil)
        return ask(self, prefix, cursor)
      end]])
  end)
end)

describe("a mirror's warning", function()
  -- Each request takes a second, in which writes(second) large values are set.
  -- The scale is dropped, as by the library of 1.4.0.
  local function warnings(options, writes)
    local rig = Rig.new('S = require "raft.services.store"', options)
    local told, second, stderr = {}, 0, io.stderr
    local task = { client = { timeout_us = 5e6 }, is_over = function() end,
      now = function() return second * 1e6 end }
    function task.send(_, _, question)
      second = second + 1
      if second > 30 then
        return nil, "", "cancelled"
      end
      for _ = 1, writes(second) do
        rig:run("set", "k", ("v"):rep(140000))
      end
      local answer, code = rig:ask("mirror", "k", question[3])
      return answer and true, answer, code
    end
    finally(function() rawset(io, "stderr", stderr) end)
    rawset(io, "stderr", { write = function(_, text)
      assert.matches('the mirror of "k" cannot keep up', text)
      told[#told + 1] = second
    end })
    mirrors.steps("k", function() end)(task)
    return told
  end

  it("comes once if the mirror stays behind", function()
    assert.same({ 12 }, warnings(nil, function() return 3 end))
  end)

  it("comes if the mirror always loses its position", function()
    assert.same({ 16 },
      warnings({ keep = { events = 1 } }, function() return 2 end))
  end)

  it("does not come for bursts", function()
    assert.same({}, warnings(nil, function(second) return second % 2 * 3 end))
  end)
end)
