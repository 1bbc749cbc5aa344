-- SPDX-License-Identifier: MIT
--
-- The handlers with which an operator drops the events of a topic.

local files = require "spec.lua.harness.unit.files"
local raft = require "raft"

teardown(files.remove)

describe("topics.drop", function()
  local unit

  local function open(code)
    unit = raft.unit(files.machine([[
local S = require("raft.service").new()
function S.command:say(topic, count, size)
  for _ = 1, count do self:publish(topic, ("x"):rep(size or 1)) end
  return self:position(topic)
end
]] .. (code or "") .. "\nreturn S"))
  end

  -- Returns the answer, or the code of a failure.
  local function send(verb, call, caller)
    local ok, answer, code = unit[verb](unit, call, { caller = caller })
    return ok and answer or code
  end

  local function drop(topic, last)
    return send("propose", { "topics.drop", topic, last or 9999 })
  end

  after_each(function()
    unit:close()
  end)

  it("drops the events up to a number, over several entries", function()
    open()
    local last = send("propose", { "say", "a", 1500 })
    send("propose", { "say", "b", 1 })
    assert.same({ last = 1500, can_drop = true },
      send("query", { "topics.last", "a" }))
    assert.same({ count = 1000 }, drop("a", 1500))
    send("propose", { "say", "a", 1 })
    assert.same({ count = 500 }, drop("a", 1500))
    unit:restart()
    assert.equal("position_lost", send("query", { "events", "a", "0-0" }))
    assert.equal(1, #send("query", { "events", "a", last }).events)
    assert.equal(1, #send("query", { "events", "b", "0-0" }).events)
    assert.same({ count = 1 }, drop "a")
  end)

  it("drops about 1 MiB in an entry", function()
    open()
    send("propose", { "say", "a", 8, 200000 })
    assert.same({ count = 6 }, drop "a")
  end)

  it("stores nothing for an unknown topic, and checks arguments", function()
    open()
    local before = unit:state()
    assert.same({ count = 0 }, drop "unknown")
    assert.same(before, unit:state())
    assert.same({ "invalid", "invalid" }, { drop(7), drop("a", "all") })
  end)

  it("gives way to a user's handler", function()
    open 'S.command["topics.drop"] = function(_, _, _) return "own" end'
    assert.equal("own", drop "a")
    assert.is_false(send("query", { "topics.last", "a" }).can_drop)
  end)

  local CALLERS = 'local callers = require "raft.callers"\n'
  for name, code in pairs {
    ["an access table"] = "callers.allow(S, { say = true, events = true })",
    ["a rule for readers"] = "callers.restrict_topics(S, function() end)",
  } do
    it("is closed in a service with only " .. name, function()
      open(CALLERS .. code)
      assert.equal("denied", drop "a")
      assert.equal("denied", send("query", { "topics.last", "a" }))
    end)
  end

  it("is closed to a named caller if the service has a command", function()
    open()
    send("propose", { "say", "a", 1 })
    local _, message, code = unit:propose({ "topics.drop", "a", 1 },
      { caller = "ann" })
    assert.equal("denied", code)
    assert.matches('callers.allow(S, { ["topics.last"] =', message, 1, true)
    assert.equal("denied", send("query", { "topics.last", "a" }, "ann"))
    assert.same({ count = 1 }, drop "a")
  end)

  local function drop_as_ann(parts, code)
    unit = raft.unit(files.machine('local S = require("raft.service").new('
      .. parts:gsub("%a+", '(require "raft.services.%0")') .. ")\n" .. code
      .. "\nreturn S"))
    return send("propose", { "topics.drop", "a", 1 }, "ann")
  end

  it("is open to a named caller if all commands are built in", function()
    assert.same({ count = 0 }, drop_as_ann("store, queue, election, rate",
      "function S.query:own() end"))
  end)

  for _, noun in ipairs { "command", "ready" } do
    it("is closed if the service replaces a " .. noun .. " handler", function()
      assert.equal("denied",
        drop_as_ann("queue", "function S." .. noun .. ":put_many() end"))
    end)
  end

  it("is open to the callers in its row", function()
    open(CALLERS .. 'callers.allow(S, { ["topics.drop"] = "ops" })')
    assert.equal("denied", send("propose", { "topics.drop", "a", 1 }, "ann"))
    assert.equal(0, send("propose", { "topics.drop", "a", 1 }, "ops").count)
  end)
end)
