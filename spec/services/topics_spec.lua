-- SPDX-License-Identifier: MIT
--
-- What topics keep, and what their readers are told about the rest.

local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"

local LOST = { nil, "position_lost" }
local LARGE = 256 * 1024 - 101 -- four such events count 1 MiB
local CHAT = [[
  function S.command:say(topic, count, size)
    local text = ("x"):rep(size or 2) -- 100 bytes with a topic of one letter
    for _ = 1, count do self:publish(topic, text) end
    return self:position(topic)
  end
  function S.command:drop(topic) return service.drop_topic(self, topic) end
  S.query.drop = S.command.drop
  function S.query:stored()
    local counts = {}
    for slot in pairs(self._service.topics.events) do
      counts[slot:sub(17)] = (counts[slot:sub(17)] or 0) + 1
    end
    return counts
  end
]]

local function say(rig, ...)
  rig.time = rig.time + 1
  return assert(rig:run("say", ...))
end

local function restarted(rig, options)
  local new = Rig.new(CHAT, options)
  assert(new:restore(rig))
  assert.equal(rig.machine:digest(), new.machine:digest())
  return new
end

describe("the events of a service", function()
  it("take a quarter of the option bytes, unless keep says more", function()
    for kept, options in pairs { [8] = { bytes = "8MiB" }, [4] = { bytes = 9 },
      [12] = { bytes = "8MiB", keep = { bytes = "3MiB" } } } do
      local rig = Rig.new(CHAT, options)
      say(rig, "a", 20, LARGE)
      assert.same({ a = kept }, rig:ask "stored")
    end
  end)

  it("share the room for bursts", function()
    local rig = Rig.new(CHAT, { bytes = "72MiB" })
    say(rig, "a", 80, LARGE)
    assert.same({ a = 72 }, rig:ask "stored")
    say(rig, "b", 80, LARGE)
    assert.same({ a = 68, b = 68 }, rig:ask "stored")
    rig:run("drop", "a")
    say(rig, "b", 9, LARGE)
    assert.same({ b = 72 }, rig:ask "stored")
  end)

  it("stay at a restart while a burst is being dropped", function()
    local rig = Rig.new(CHAT)
    say(rig, "a", 10200)
    rig.time = rig.time + 11 * 1000 * 1000
    say(rig, "a", 1)
    assert.same({ a = 10101 }, restarted(rig):ask "stored")
  end)

  it("go with drop_topic, which only those notice who miss one", function()
    local rig = Rig.new(CHAT)
    local behind, last = say(rig, "a", 1), say(rig, "a", 2)
    say(rig, "b", 1)
    assert.matches("^drop_topic: expected a c", select(2, rig:ask("drop", "a")))
    assert.equal(3, rig:run("drop", "a"))
    assert.same({ b = 1 }, rig:ask "stored")
    local digest = rig.machine:digest()
    assert.equal(0, rig:run("drop", "unknown"))
    assert.equal(digest, rig.machine:digest())
    say(rig, "a", 1)
    assert.same(LOST, { rig:ask("events", "a", "0-0") })
    assert.same(LOST, { rig:ask("events", "a", behind) })
    assert.equal(1, #rig:ask("events", "a", last).events)
  end)

  it("are the latest of all topics within keep.total", function()
    local options = { keep = { total = 800, events = 3 } }
    local rig, kept, seed = Rig.new(CHAT, options), {}, 1
    local function cut(topic, most) -- of the model, a list of topics
      for i = #kept, 1, -1 do
        if kept[i] == (topic or kept[i]) then
          most = most - 1
          if most < 0 then
            table.remove(kept, i)
          end
        end
      end
    end
    for step = 1, 300 do
      seed = seed * 75 % 65537
      local topic, counts = string.char(97 + seed % 5), {}
      if step % 100 == 50 then
        rig = restarted(rig, options)
      elseif step % 11 == 0 then
        rig:run("drop", topic)
        cut(topic, 0)
      else
        say(rig, topic, 1)
        kept[#kept + 1] = topic
        cut(topic, 3)
        cut(nil, 8)
      end
      for _, name in ipairs(kept) do
        counts[name] = (counts[name] or 0) + 1
      end
      assert.same(counts, rig:ask "stored")
    end
  end)

  it("stay when an upgrade raises a limit after a burst", function()
    local rig = Rig.new(CHAT)
    say(rig, "a", 10200)
    rig.time = rig.time + 11 * 1000 * 1000
    say(rig, "a", 1)
    rig:upgrade(CHAT, { bytes = "1GiB" })
    assert.same({ a = 10101 }, rig:ask "stored")
  end)

  it("of a burst in 93dc9ac4 stay beyond the share #slow", function()
    local rig = first_library.rig(CHAT, { bytes = "8MiB" }, "93dc9ac4")
    say(rig, "a", 70, LARGE)
    rig:upgrade(CHAT, { bytes = "8MiB" }, 5)
    say(rig, "b", 1)
    assert.same({ a = 70, b = 1 }, rig:ask "stored")
  end)

  for commit, semantics in pairs { c24d013f = 3, ["93dc9ac4"] = 4 } do
    it("of " .. commit .. " keep the default of keep.bytes", function()
      local options = { bytes = "4MiB", keep = { events = 5000 } }
      local rig = first_library.rig(CHAT, options, commit)
      say(rig, "a", 6, 250000)
      rig:upgrade(CHAT, options, 5)
      rig = restarted(rig, options)
      rig:upgrade(CHAT, options)
      say(rig, "a", 1, LARGE)
      assert.same({ a = 7 }, rig:ask "stored")
      rig:upgrade(CHAT, { bytes = "4MiB", keep = { bytes = "1MiB" } })
      assert.same({ a = 4 }, rig:ask "stored")
    end)

    it("of " .. commit .. " stay until an upgrade lowers keep", function()
      local rig = first_library.rig(CHAT, { keep = { events = 9 } }, commit)
      local last = say(rig, "b", 5)
      rig:upgrade(CHAT, { keep = { events = 9 } }, semantics)
      say(rig, "a", 5)
      assert.same({ a = 5, b = 5 }, rig:ask "stored")
      rig:upgrade(CHAT, { keep = { events = 3 } }, semantics)
      assert.same({ a = 3, b = 3 }, rig:ask "stored")
      rig:upgrade(CHAT, { keep = { events = 3, total = 299 } }, semantics)
      assert.same({ a = 2 }, rig:ask "stored")
      assert.same(LOST, { rig:ask("events", "b", "0-0") })
      assert.same({}, rig:ask("events", "b", last).events)
    end)
  end
end)
