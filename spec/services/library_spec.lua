-- SPDX-License-Identifier: MIT
--
-- raft.service on a single instance.

local Rig = require "spec.services.rig"

local S = 1000 * 1000
local TIMERS = [[
  function S:init() self.fired = {} end
  function S.command:after(ttl, key) self:after(ttl, "ring", key) end
  function S.command:at(later, key) self:at(self:time(later), "ring", key) end
  function S.command:cancel(key) return self:cancel("ring", key) end
  function S.timer:ring(key)
    table.insert(self.fired, key)
    assert(key ~= "bad")
  end
  function S.query:fired() return self.fired end
]]
local EVENTS = 'function S.command:say(value) self:publish("t", value) end'

describe("raft.service", function()
  it("starts a timer at the next tick, and fires it once", function()
    local rig = Rig.new(TIMERS)
    rig:run("after", "1s", "a")
    assert.equal(0, rig.next_tick)
    rig:apply { elapsed = 5 * S }
    assert.equal(S, rig.next_tick)
    rig.time = rig.time + 60 * S
    rig:apply { elapsed = S - 1 }
    assert.same({}, rig:ask "fired")
    rig:pass(1)
    rig:pass(S)
    assert.same({ "a" }, rig:ask "fired")
    assert.is_nil(rig.next_tick)
  end)

  it("replaces, cancels and orders timers, also past an error", function()
    local rig = Rig.new(TIMERS)
    for _, timer in ipairs { { 1, "a" }, { 4, "a" }, { 2, 1 }, { 3, "1" },
                             { 1, "gone" }, { 0.5, "bad" } } do
      rig:run("after", timer[1] .. "s", timer[2])
    end
    rig:run("at", "2s", "wall")
    assert.same({ true, false },
      { rig:run("cancel", "gone"), (rig:run("cancel", "gone")) })
    assert.matches("assertion failed", (select(2, rig:pass(9 * S))))
    rig:pass(0)
    assert.same({ 1, "1", "a", "wall" }, rig:ask "fired")
  end)

  it("fires 1,000 timers per tick, and refuses past its limit", function()
    local rig = Rig.new(TIMERS, { timers = 1001 })
    for key = 1, 1001 do
      rig:run("after", "1s", key)
    end
    assert.same({ nil, "too_many_timers" }, { rig:run("after", "1s", 0) })
    assert.same({}, { rig:run("after", "1s", 1) })
    rig:pass(S)
    assert.same({ 1000, 0 }, { #rig:ask "fired", rig.next_tick })
  end)

  it("keeps timers in snapshots, and needs their handlers", function()
    local rig, copy = Rig.new(TIMERS), Rig.new(TIMERS)
    rig:run("after", "1s", "a")
    assert(copy:restore(rig))
    assert.equal(rig.machine:digest(), copy.machine:digest())
    copy:pass(S)
    assert.same({ "a" }, copy:ask "fired")
    assert.matches("timers of the kind ring are set, but have no handler",
      (select(2, Rig.new(EVENTS):restore(rig))))
  end)

  it("restores no field that was removed, and keeps a new one", function()
    local source = [[function S:init() self.a = 1 %s end
      function S.command:drop() self.a = nil end
      function S.query:all() return { a = self.a, b = self.b } end]]
    local old, new = Rig.new(source:format ""),
      Rig.new(source:format "self.b = 2")
    old:run "drop"
    assert(new:restore(old))
    assert.same({ b = 2 }, new:ask "all")
  end)

  it("gives each event once, or position_lost", function()
    local rig = Rig.new(EVENTS, { keep = { events = 2 } })
    rig:run("say", "a")
    local first = rig:ask("events", "t", "0-0")
    assert.same({ { position = first.position, index = 1, value = "a" } },
      first.events)
    rig:run("say", { key = "b" })
    rig:run("say", { key = "c" })
    assert.equal(2, #rig:ask("events", "t", first.position).events)
    assert.equal(1, #rig:ask("events", "t", first.position, "c").events)
    for _, lost in ipairs { "0-0", "2-5", "9-0" } do
      assert.same({ nil, "position_lost" }, { rig:ask("events", "t", lost) })
    end
    assert.same({ nil, "invalid" }, { rig:ask("events", "t", "x") })
    assert.same({ nil, "too_large" }, { rig:run("say", ("x"):rep(2 ^ 18)) })
  end)

  it("tells refusals from errors, whose texts have no lines", function()
    local rig = Rig.new(TIMERS .. [[
      function S.command:no() self:refuse("sold_out", "none left") end
      function S.query:write() self:after(1, "ring") end]])
    assert.same({ nil, "sold_out" }, { rig:run "no" })
    assert.same({ nil, "invalid" }, { rig:run("after", "soon") })
    assert.matches("^after: expected a command", (select(2, rig:ask "write")))
    assert.matches("^expected a list that begins", (select(2, rig:run "what")))
  end)

  it("refuses parts with equal names", function()
    for source, message in pairs {
      ["function S.command:put() end S = service.new(S, Q)"] = "command.put",
      ["S = service.new(Q) function S.command:put() end"] = "command.put",
      ["S = service.new(Q) function S:init() self.jobs = 1 end"] = "name jobs",
      ["function S:init() self.time = 1 end"] = "name time",
    } do
      assert.matches(message, (select(2,
        Rig.new('local Q = require "raft.services.queue"\n' .. source))))
    end
  end)
end)

describe("the timers of a service", function()
  it("ask for a tick at once if one is set after an idle time", function()
    local rig = Rig.new(TIMERS)
    rig:apply { elapsed = 0 }
    rig:run("at", "1h", "a")
    rig:run("at", "1h", "b")
    assert.equal(0, rig.next_tick)
    rig:apply { elapsed = 0 }
    assert.equal(3600 * S, rig.next_tick)
  end)

  it("need no handler in the next version once they are gone", function()
    local rig = Rig.new(TIMERS)
    rig:run("after", "1s", "a")
    rig:run("cancel", "a")
    assert(Rig.new(EVENTS):restore(rig))
  end)

  it("may pass their limit in a timer, and be cancelled there", function()
    local rig = Rig.new(TIMERS .. [[
      function S.command:arm() self:after("1s", "split") end
      function S.command:check() self:check_timers(1) end
      function S.timer:split()
        for key = 1, 16 do self:after("1s", "ring", key) end
      end]], { timers = 15 })
    rig:run "arm"
    assert.same({}, { rig:pass(S) })
    assert.is_false(rig:run("cancel", "none"))
    assert.same({ nil, "too_many_timers" }, { rig:run "check" })
  end)
end)

describe("the events of a service", function()
  it("wake their topic, and leave the state when they are dropped", function()
    local rig = Rig.new(EVENTS .. [[ function S.query:stored()
      return #require("raft.ordered").keys(self._service.topics.events)
    end]], { keep = { bytes = 300 } }) -- an event counts about 100 bytes
    for value = 1, 9 do
      rig:run("say", value)
    end
    assert.is_string((next(rig.woken)))
    assert.equal(3, rig:ask "stored")
    assert.matches("later events were dropped", (select(2, rig.machine:query(
      { "events", "t", "0-0" }, { index = rig.index, time = rig.time }))))
  end)

  it("come in answers of a limited size, also if they are skipped", function()
    local rig = Rig.new(EVENTS)
    for _ = 1, 20 do
      rig:run("say", ("x"):rep(200000))
    end
    local all, none = rig:ask("events", "t", "0-0"),
      rig:ask("events", "t", "0-0", "p")
    assert.same({ 2, true }, { #all.events, all.more })
    assert.same({ "11", true }, { none.position:match "%d+", none.more })
  end)

  it("match no prefix without a key that is a text", function()
    local rig = Rig.new(EVENTS)
    rig:run("say", 1)
    rig:run("say", { key = 1 })
    assert.same({}, rig:ask("events", "t", "0-0", "1").events)
  end)
end)

describe("the methods of a service", function()
  local METHODS = [[
    function S.timer:ring() end
    function S.command:call(method, ...) return self[method](self, ...) end
    S.query.call = S.command.call]]

  it("refuse what they cannot use", function()
    local rig = Rig.new(METHODS)
    for _, call in ipairs { { "after", 0, "ring", {} }, { "at", 0.5, "ring" },
      { "token", 1 }, { "wake", 1 }, { "publish", 1 }, { "position", 1 } } do
      assert.same({ nil, "invalid" },
        { rig:run("call", call[1], call[2], call[3], call[4]) })
    end
    assert.matches("a kind of timer that has a handler",
      (select(2, rig:run("call", "after", 0, "other"))))
    assert.matches("expected a code",
      (select(2, rig:run("call", "refuse", "Sold out"))))
    assert.equal("refused(no): no", (select(2, rig.machine:query(
      { "call", "refuse", "no" }, { index = rig.index, time = rig.time }))))
  end)

  it("do not write in a question", function()
    local rig = Rig.new(METHODS)
    for _, method in ipairs { "token", "publish", "wake" } do
      assert.matches("^" .. method .. ": expected a command",
        (select(2, rig:ask("call", method, "t"))))
    end
  end)

  it("keep counters apart, and need no key for a timer", function()
    local rig = Rig.new(METHODS)
    local token = rig:run("call", "token", "a")
    assert.same({ token + 1, token },
      { rig:run("call", "token", "a"), (rig:run("call", "token", "b")) })
    rig:run("call", "after", "1s", "ring")
    assert.is_true(rig:run("call", "cancel", "ring"))
  end)
end)
