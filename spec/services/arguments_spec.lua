-- SPDX-License-Identifier: MIT
--
-- The ready-made services understand an ordinary argument, or refuse it.

local Rig = require "spec.services.rig"
local quantity = require "raft.support.quantity"
local raft = require "raft"

local S = 1000 * 1000
local INVALID = { nil, "invalid" }
local ALL = [[
  S = service.new((require "raft.services"))
  function S.question:duration(text) return service.duration(text) end
  function S.question:warnings()
    return self["service.report"](self).warnings
  end
  function S.command:mine(...) return "fine" end
]]

local function quoted(number)
  return ("%.0f"):format(number)
end

describe("an argument", function()
  local rig
  before_each(function()
    rig = assert(Rig.new(ALL))
  end)

  it("is understood as a number in quotes", function()
    local token = quoted(rig:run("acquire", "a", "me", "1s"))
    assert.is_true(rig:run("renew", "a", token, "1s"))
    assert.is_string(select(3, rig.machine:query({ "holder", "a", token },
      { index = rig.index, time = rig.time })))
    assert.is_true(rig:run("release", "a", token))
    local id = quoted(rig:run("put", "q", "x", { attempts = "2" }))
    rig:run("take", "q", "1s")
    assert.is_true(rig:run("extend", id, "1", "1s"))
    assert.same({ queue = "q", value = "x", attempt = 1, attempts = 2 },
      rig:ask("job", id))
    assert.is_true(rig:run("done", id))
    local revision = quoted(rig:run("set", "k", 1))
    assert.is_number(rig:run("transact", { expect = { k = revision } }))
    assert.equal(9, rig:run("permit", "p", "10", "1s"))
  end)

  it("is refused in the place of a token or an attempt", function()
    rig:run("acquire", "a", "me", "1s")
    assert.same(INVALID, { rig:run("renew", "a", "1min") })
    assert.same(INVALID, { rig:run("release", "a", "me") })
    assert.is_false(rig:run("release", "a"))
    assert.is_false(rig:run("release", "a", ""))
    assert.same(INVALID, { rig:run("extend", rig:run("put", "q", 1), "1min") })
  end)

  it("is refused if dropping it would change the meaning", function()
    assert.same(INVALID, { rig:run("set", "n", 2, "1min", "NX") })
    assert.same(INVALID, { rig:run("set", "n", 2, raft.null, raft.null, 1) })
    assert.same({ revision = 0 }, rig:ask("get", "n"))
    assert.is_number(rig:run("set", "n", 2, raft.null, raft.null))
    assert.same(INVALID, { rig:run("permit", "p", 10, "1min", 5) })
    assert.is_false(rig:run("done", 1, "more"))
    assert.equal("fine", rig:run("mine", 1, 2, 3, 4, 5))
  end)

  it("is a duration in a command exactly if it is one in a flag", function()
    for text, us in pairs { ["30 s"] = 30 * S, ["1.5min"] = 90 * S,
      ["2.d"] = 172800 * S, ["0.0000015s"] = 2, ["30"] = false,
      ["30S"] = false, ["1m"] = false, ["30  s"] = false, ["1,5s"] = false,
      [" 1s"] = false, ["-1s"] = false, [("1"):rep(41) .. "s"] = false } do
      assert.equal(us, quantity.duration(text) or false, text)
      assert.equal(us, rig:ask("duration", text) or false, text)
    end
  end)

  it("is warned of as a duration that looks like seconds", function()
    for _, ttl in ipairs { 0, 10000, "5ms", "30us" } do
      rig:run("acquire", "a" .. ttl, "me", ttl)
      rig:run("permit", "a" .. ttl, 100, ttl)
    end
    assert.same({}, rig:ask "warnings")
    assert.is_number(rig:run("acquire", "b", "me", 30))
    rig:run("set", "k", 1, 9999)
    local warnings = rig:ask "warnings"
    assert.equal(1, #warnings)
    assert.matches('write "30s"', warnings[1].text)
  end)

  it("lists all keys as a cursor that comes before the prefix", function()
    rig:run("transact", { set = { a = 1, ["h/"] = 1, ["h/a"] = 1, i = 1 } })
    for after, count in pairs { [""] = 2, a = 2, h = 2, ["h/"] = 1, j = 0 } do
      assert.equal(count, #rig:ask("list", "h/", after).items, after)
    end
  end)
end)

describe("a receipt", function()
  it("names no other job that gets the same id after a restore", function()
    local lost, restored = Rig.new(ALL), Rig.new(ALL)
    lost:run("put", "other", 1) -- pushes the next id ahead of the time
    assert(restored:restore(lost))
    lost:run("put", "q", "old")
    restored.time = restored.time + 1
    restored:run("put", "q", "new")
    local old = lost:run("take", "q", "1s")
    local new = restored:run("take", "q", "1s")
    assert.equal(old.id, new.id)
    assert.is_nil(tonumber(old.receipt))
    assert.is_false(restored:run("extend", old.receipt, 1, 0))
    assert.is_false(restored:run("done", old.receipt))
    assert.is_nil(restored:ask("job", old.receipt))
    assert.is_true(restored:run("extend", new.receipt, 1, 0))
    restored:pass(0)
    assert.equal(new.receipt, restored:run("take", "q", "1s").receipt)
    assert.is_true(restored:run("done", new.receipt))
  end)
end)
