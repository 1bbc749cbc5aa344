-- SPDX-License-Identifier: MIT
--
-- Readers of a prefix are woken by their own events, and lose none.

local Rig = require "spec.services.rig"
local raft = require "raft"
local refusal = require "raft.internal.support.refusal"

local NEWS = [[
  function S.command:say(topic, key, count, fails)
    for _ = 1, count or 1 do self:publish(topic, { key = key }) end
    if fails then self:refuse "failed" end
    return require("raft").atomic.steps()
  end
  function S.command:say_map(key)
    self:publish("t", service.compact { key = key })
  end
  function S.query:both(after)
    return { S.query.events(self, "t", after, "a"),
      S.query.events(self, "t", after, "b") }
  end
]]

-- Returns the answer or the code of the refusal, and the topic of the wait.
local function ask(rig, ...)
  local status, answer, topic = rig.machine:query({ ... },
    { index = rig.index, time = rig.time })
  if status ~= "ok" then
    return select(2, refusal.of_service(answer, status)) or answer
  end
  return answer, topic
end

local function is_woken(rig, topic)
  return rig.woken ~= nil and rig.woken[assert(topic)] == true
end

local function parked(rig, prefix)
  local position = ask(rig, "events", "t").position
  return position, select(2, ask(rig, "events", "t", position, prefix))
end

local function keys_of(answer)
  local keys = {}
  for i, event in ipairs(answer.events) do
    keys[i] = event.value.key
  end
  return keys
end

local function parked_mirror(rig, prefix)
  local cursor
  while true do
    local answer, topic = ask(rig, "mirror", prefix, cursor)
    if topic then
      return cursor, topic
    end
    cursor = answer.cursor
  end
end

describe("a reader of a prefix", function()
  it("is woken only by the events of its keys", function()
    local rig = Rig.new(NEWS)
    local position, topic = parked(rig, "a/")
    for _, other in ipairs { "b/1", "a", 7 } do
      rig:run("say", "t", other)
      assert.is_false(is_woken(rig, topic))
      assert.equal(topic, select(2, ask(rig, "events", "t", position, "a/")))
    end
    rig:run("say", "t", "a/1")
    assert.is_true(is_woken(rig, topic))
    assert.same({ "a/1" }, keys_of(ask(rig, "events", "t", position, "a/")))
    position, topic = parked(rig, "a/")
    rig:run("say_map", "a/2")
    assert.is_true(is_woken(rig, topic))
    assert.same({ "a/2" }, keys_of(ask(rig, "events", "t", position, "a/")))
  end)

  it("takes no steps for the events of other keys", function()
    local rig = Rig.new(NEWS .. 'require("raft.atomic").limit(3000)')
    local position = parked(rig, "a")
    for _ = 1, 200 do
      rig:run("say", "t", "b", 10)
    end
    rig:run("say", "t", "a")
    assert.same({ "a" }, keys_of(ask(rig, "events", "t", position, "a")))
  end)

  it("changes no command's steps", function()
    local function steps(has_readers)
      local rig = Rig.new(NEWS, { keep = { events = 100, total = "20KiB" } })
      for length = 0, has_readers and 200 or -1 do
        parked(rig, ("a"):rep(length))
      end
      return assert(rig:run("say", "t", ("a"):rep(300), 60))
    end
    assert.equal(steps(false), steps(true))
  end)

  it("keeps its position when an operator drops all events", function()
    local rig = Rig.new(NEWS)
    local position, topic = parked(rig, "a")
    parked(rig, "b")
    rig:run("say", "t", "b", 3)
    rig:run("topics.drop", "t", 3)
    assert.is_true(is_woken(rig, topic))
    assert.equal(ask(rig, "events", "t").position,
      ask(rig, "events", "t", position, "a").position)
    assert.equal("position_lost", ask(rig, "events", "t", position, "b"))
    assert.equal("position_lost", ask(rig, "events", "t", "0-1", "a"))
  end)

  it("gets the events of a snapshot that its member installs", function()
    local rig, leader = Rig.new(NEWS), Rig.new(NEWS)
    local position = parked(rig, "a")
    leader:run("say", "t", "a")
    assert(rig:restore(leader))
    assert.same({ "a" }, keys_of(ask(rig, "events", "t", position, "a")))
  end)

  it("does not hold up a query that reads further events", function()
    local rig = Rig.new(NEWS)
    local position = parked(rig, "a")
    rig:run("say", "t", "b")
    assert.is_nil((select(2, ask(rig, "both", position))))
  end)

  it("learns nothing from wakes about events that rules hide", function()
    local rig = Rig.new(NEWS .. [[
      require("raft.callers").restrict_events(S, function() return false end)]])
    assert.equal(select(2, parked(rig, "a")), select(2, parked(rig, "b")))
  end)

  it("is woken by its keys under rules for topics", function()
    local rig = Rig.new(NEWS .. [[
      require("raft.callers").restrict_topics(S, function() return true end)]])
    local _, topic = parked(rig, "a")
    rig:run("say", "t", "b")
    assert.is_false(is_woken(rig, topic))
  end)

  it("waits for the whole topic until unused prefixes are gone", function()
    local rig = Rig.new(NEWS, { bytes = "64KiB" })
    for n = 1, 4 do
      parked(rig, "old" .. n)
    end
    local seen = {}
    for round = 1, 8 do
      local _, topic = parked(rig, "a")
      rig.time = rig.time + 11 * 1000 * 1000
      rig:run("say", "t", "b")
      seen[round] = is_woken(rig, topic)
    end
    assert.same({ true, false }, { seen[1], seen[8] })
  end)

  for limit, keep in pairs { events = { events = 40 },
    bytes = { bytes = "5KiB" }, total = { total = "5KiB" } } do
    it("can change members at any time, with keep." .. limit, function()
      local options, state = { keep = keep }, 1
      local function random(n)
        state = state * 16807 % 2147483647
        return state % n + 1
      end
      local rig, readers, runs = Rig.new(NEWS, options), {}, 0
      for i, prefix in ipairs { "a", "a", "ab", "c", "unused" } do
        readers[i] = { prefix = prefix, position = "0-0", got = 0, due = 0 }
      end
      local function read(reader)
        repeat
          local answer
          answer, reader.topic = ask(rig, "events", "t", reader.position,
            reader.prefix)
          assert.is_table(answer)
          runs = runs + 1
          if not reader.topic then
            reader.got = reader.got + #answer.events
            reader.position = answer.position
          end
        until reader.topic
      end
      for step = 0, 599 do
        local has_moved = step % 150 == 0
        if has_moved then
          local other = Rig.new(NEWS, options)
          assert(other:restore(rig))
          rig = other
        else
          local key = ({ "ab", "ac", "c" })[random(30)] or "x"
          local count, fails = random(3), random(8) == 1
          local topic = step % 150 < 100 and "t" or "other"
          rig.time = rig.time + 1
          rig:run("say", topic, key, count, fails)
          for _, reader in ipairs(readers) do
            if topic == "t" and not fails and key:find("^" .. reader.prefix)
            then
              reader.due = reader.due + count
            end
          end
        end
        for _, reader in ipairs(readers) do
          if has_moved or is_woken(rig, reader.topic) then
            read(reader)
          else
            assert.equal(reader.topic, (select(2,
              ask(rig, "events", "t", reader.position, reader.prefix))))
          end
          assert.equal(reader.due, reader.got)
        end
      end
      assert.is_true(runs < 1500, runs) -- 4,000 if each event woke all
    end)
  end
end)

describe("a mirror of a prefix", function()
  it("is woken only by the changes of its keys", function()
    local rig = Rig.new "raft.services"
    local cursor, topic = parked_mirror(rig, "a")
    rig:run("set", "b", 1)
    assert.is_false(is_woken(rig, topic))
    assert.equal(topic, select(2, ask(rig, "mirror", "a", cursor)))
    rig:run("set", "a", 1)
    assert.is_true(is_woken(rig, topic))
    local answer, next_topic = ask(rig, "mirror", "a", cursor)
    assert.same({ "a" }, { answer.events[1].key, next_topic })
  end)

  it("is woken by a removal that has not reached its keys", function()
    local rig = Rig.new "raft.services"
    for n = 1, 1001 do
      rig:run("set", "aa" .. n, n)
    end
    rig:run("set", "az", 1)
    local cursor, topic = parked_mirror(rig, "az")
    assert.is_true(rig:run("delete_prefix", "a").more)
    assert.is_true(is_woken(rig, topic))
    assert.equal("a", ask(rig, "mirror", "az", cursor).removals[1].prefix)
  end)
end)

describe("watches and mirrors of a prefix in a cluster #slow", function()
  it("outlast crashes after other keys have pushed their events out", function()
    local got, items = {}, nil
    local result = raft.scenario { machine = "raft.services.store",
      machine_options = { keep = { events = 20 } },
      run = function(cluster)
        local client = cluster:client()
        local watch = cluster:client():watch("changes",
          { after = "0-0", prefix = "a" }, function(event)
            got[#got + 1] = event.value.value
          end)
        local mirror = cluster:client():mirror("a", function(all)
          items = all
        end)
        for id = 1, 3 do
          for n = 1, 33 do
            client:propose { "set", "b", n }
          end
          cluster:crash(id)
          cluster:sleep "10s"
          client:propose { "set", "a", id }
          cluster:restart(id)
          cluster:sleep "5s"
          assert.same({ id, id }, { #got, items.a.value })
        end
        watch:cancel()
        mirror:cancel()
      end }:run { seed = 1, keep_traces = 0 }
    assert(result.ok, result.violation and result.violation.text)
    assert.same({ 1, 2, 3 }, got)
  end)
end)
