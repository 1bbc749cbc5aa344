-- SPDX-License-Identifier: MIT
--
-- The ready-made services understand an ordinary argument, or refuse it.

local Rig = require "spec.services.rig"
local quantity = require "raft.internal.support.quantity"
local raft = require "raft"

local S = 1000 * 1000
local INVALID = { nil, "invalid" }
local ALL = [[
  S = service.new((require "raft.services"))
  function S.query:duration(text) return service.duration(text) end
  function S.query:negated(number) return service.duration(-number) end
  function S.query:warnings()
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
    assert.is_false(rig:run("release", "a", raft.null))
    assert.is_false(rig:run("release", "a", ""))
    assert.same(INVALID, { rig:run("extend", rig:run("put", "q", 1), "1min") })
  end)

  it("is refused if dropping it would change the meaning", function()
    assert.same(INVALID, { rig:run("set", "n", 2, "1min", "NX") })
    assert.same(INVALID, { rig:run("set", "n", 2, raft.null, raft.null, 1) })
    assert.same({ revision = 0 }, rig:ask("get", "n"))
    assert.is_number(rig:run("set", "n", 2, raft.null, raft.null))
    assert.same(INVALID, { rig:run("permit", "p", 10, "1min", 5) })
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

  it("is refused with the limit if it is too long a duration", function()
    assert.equal(52124 * 86400 * S, rig:ask("duration", "52124d"))
    local _, text = rig.machine:query { "duration", "52125d" }
    assert.matches('expected a duration of at most 142 years, got "52125d"',
      text, 1, true)
  end)

  it("is warned of if a handler makes a duration of seconds", function()
    for _, ttl in ipairs { 0, "5ms", "31us" } do
      rig:ask("duration", ttl)
    end
    rig:ask("negated", -10000)
    assert.same({}, rig:ask "warnings")
    assert.equal(30, rig:ask("negated", -30))
    rig:ask("negated", -9999)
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

describe("a further argument", function()
  local rig
  before_each(function()
    rig = assert(Rig.new(ALL))
  end)

  local function counts()
    local all = rig:ask("counts", "q")
    return { all.free, all.taken, all.delayed }
  end

  it("selects the jobs of a purge", function()
    local ids = rig:run("put_many", "q", { 1, 2, 3, 4, 5 })
    rig:run("put", "q", 6, { delay = "1h" })
    rig:run("take", "q", "1h")
    for _, wrong in ipairs { "delayed", { state = "dead" }, { job = 1 } } do
      assert.same(INVALID, { rig:run("purge", "q", wrong) })
    end
    assert.same(INVALID, { rig:run("purge", "q", {}, { state = "free" }) })
    assert.equal(1, rig:run("purge", "q", { state = "delayed" }))
    assert.same({ 4, 1, 0 }, counts())
    assert.equal(1, rig:run("purge", "q", { after = ids[4] }))
    assert.equal(2, rig:run("purge", "q", { limit = "2" }))
    assert.same({ 2, 0, 0 }, counts())
    assert.is_nil(rig.next_tick)
  end)

  it("makes no purge stop half way", function()
    local list = {}
    for i = 1, 910 do
      list[i] = i
    end
    for _ = 1, 11 do
      rig:run("put_many", "q", list)
    end
    local job = rig:run("take", "q", "1h")
    assert.same({ nil, "too_large" },
      { rig:run("purge", "q", { state = "free" }) })
    rig:run("done", job.id)
    assert.equal(10009, rig:run("purge", "q", { state = "free" }))
  end)

  for _, name in ipairs { "delete", "delete_prefix", "lease.revoke" } do
    it("is the condition of " .. name, function()
      local lease = rig:run("lease.grant", "1h")
      local revision = rig:run("set", "k", 1, { lease = lease })
      local subject = name == "lease.revoke" and lease or "k"
      assert.same({ nil, "changed" },
        { rig:run(name, subject, { expect = { k = 1 } }) })
      for _, wrong in ipairs { 1, "1", { revision = 1 }, { expect = 1 } } do
        assert.same(INVALID, { rig:run(name, subject, wrong) })
      end
      assert.equal(1, rig:ask("get", "k").value)
      assert(rig:run(name, subject, { expect = { k = revision } }))
      assert.same({ revision = 0 }, rig:ask("get", "k"))
    end)
  end

  it("is refused as the condition of transact", function()
    assert.same(INVALID,
      { rig:run("transact", { set = { k = 1 } }, { expect = { k = 1 } }) })
  end)

  it("is the ttl of a renewed lease", function()
    local id = rig:run("lease.grant", "2s")
    local function ttl_after(...)
      assert.is_true(rig:run("lease.renew", id, ...))
      return rig:ask("lease.get", id).ttl / S
    end
    assert.same(INVALID, { rig:run("lease.renew", id, "1m") })
    assert.same({ 1, 2, 60, 60 },
      { ttl_after "1s", ttl_after(), ttl_after "1min", ttl_after() })
    rig:pass(59 * S)
    assert.is_true(rig:ask("lease.lives", id))
    rig:pass(S)
    assert.is_false(rig:ask("lease.lives", id))
  end)

  it("may come from a user's handler by accident", function()
    rig = Rig.new(ALL .. [[function S.command:forget(key)
      return self.command.delete(self, key:gsub(" ", ""))
    end]])
    rig:run("set", "k", 1)
    assert.is_true(rig:run("forget", " k"))
  end)

  it("does not shorten a lease by such an accident", function()
    rig = Rig.new(ALL .. [[function S.command:beat(id)
      return self.command["lease.renew"](self, id:gsub(" ", ""))
    end]])
    local id = rig:run("lease.grant", "2s")
    assert.is_true(rig:run("beat", " " .. id))
    rig:pass(S)
    assert.is_true(rig:ask("lease.lives", id))
  end)

  it("reaches a user's guard only if it is declared", function()
    for name, subject in pairs { purge = "q", delete = "k", transact = {},
      ["lease.renew"] = "id" } do
      local guard = ([[S.ready[%q] = function(_, _, _, user)
        return user == 17, "users"
      end]]):format(name)
      rig = Rig.new(ALL .. guard)
      assert.same(INVALID, { rig:run(name, subject, raft.null, 17) })
      rig = Rig.new(ALL .. guard .. ([[ local args = require "raft.arguments"
        args.command(S, %q, { subject = args.any() },
          { more = args.optional(args.any()) }, { user = args.integer() })
      ]]):format(name))
      assert.is_not_nil((rig:run(name, subject, raft.null, 17)), name)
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
