-- SPDX-License-Identifier: MIT
--
-- The ready-made services on a single instance.

local Rig = require "spec.services.rig"
local raft = require "raft"

local S = 1000 * 1000

describe("raft.services", function()
  local rig
  before_each(function()
    rig = assert(Rig.new("raft.services", { waiters = 3 }))
  end)

  local function try(owner, ticket)
    return rig:run("line.try", { "acquire", "x", owner, "9s" }, ticket)
  end

  it("hands a lock over in order, past a dead waiter", function()
    local token = try("a").result
    local b, c, d = try("b").ticket, try("c").ticket, try("d").ticket
    assert.same({ nil, "too_many_waiters" }, { try "e" })
    assert.is_false(rig:run("release", "x", token + 1))
    assert.is_true(rig:run("release", "x", token))
    assert.same({ nil, "not_ready" }, { rig:run("acquire", "x", "e", "9s") })
    assert.same({ ticket = c }, try("c", c))
    assert.same({ true, false },
      { rig:ask("line.turn", b), rig:ask("line.turn", c) })
    rig:pass(S)
    assert.is_true(rig:ask("line.turn", c))
    assert.is_true(rig:run("line.leave", c))
    assert.is_true(try("d", d).result > token)
    assert.equal("d", rig:ask("holder", "x").owner)
    assert.is_true(try("b", b).ticket > d)
  end)

  it("lets only the current token renew or release a lock", function()
    local old = rig:run("acquire", "x", "a", "1s")
    rig:pass(S)
    local new = rig:run("acquire", "x", "b", "1s")
    for _, token in ipairs { old, new + 1, 0 } do
      assert.is_false(rig:run("renew", "x", token, "1h"))
      assert.is_false(rig:run("release", "x", token))
    end
    assert.equal(new, rig:ask("holder", "x").token)
    assert.is_true(rig:run("release", "x", new))
    assert.is_nil(rig.next_tick)
  end)

  it("extends a job only while it is taken", function()
    local id = rig:run("put", "q", "a")
    rig:run("take", "q", "1s")
    rig:pass(S)
    assert.is_false(rig:run("extend", id, 1, "1h"))
    assert.is_true(rig:run("done", id))
    assert.same({ nil, "not_ready" }, { rig:run("take", "q", "1s") })
  end)

  it("ends the expiry of a key that is set again without a ttl", function()
    rig:run("set", "a", 1, "1s")
    rig:run("set", "a", 2)
    assert.is_nil(rig.next_tick)
    rig:pass(2 * S)
    assert.equal(2, rig:ask("get", "a").value)
  end)

  it("publishes nothing for a key that was not there", function()
    rig:run("delete", "a")
    rig:run("set", "a", raft.null)
    assert.same({}, rig:ask("events", "changes", "0-0").events)
  end)

  it("elects one leader, apart from the lock with that name", function()
    local token = rig:run("campaign", "x", "host:1", "1s")
    assert.same({ nil, "invalid" }, { rig:run("campaign", 1, "b", "1s") })
    assert.is_string((select(3, rig.machine:query({ "leader", "x", token },
      { index = rig.index, time = rig.time })))) -- the topic of its wait
    assert.same({ nil, "not_ready" }, { rig:run("campaign", "x", "b", "1s") })
    assert.is_true(rig:run("reaffirm", "x", token, "3s"))
    rig:pass(2 * S)
    assert.same({ owner = "host:1", token = token }, rig:ask("leader", "x"))
    assert.same({ token = 0 }, rig:ask("holder", "x"))
    assert.is_true(rig:run("resign", "x", token))
    assert.same({ token = 0 }, rig:ask("leader", "x"))
  end)

  it("delays jobs, offers them again, and keeps dead letters", function()
    local id = rig:run("put", "q", "a", { delay = "1s", attempts = 2 })
    rig:run("put", "r", "other")
    for attempt = 1, 2 do
      assert.same({ nil, "not_ready" }, { rig:run("take", "q", "1s") })
      rig:pass(S)
      assert.same({ id = id, value = "a", attempt = attempt,
        receipt = "1700000000000@1700000000000000" },
        rig:run("take", "q", "1s"))
    end
    assert.same({ false, true },
      { rig:run("extend", id, 1, 0), (rig:run("extend", id, 2, 0)) })
    rig:pass(0)
    assert.same({ nil, "not_ready" }, { rig:run("take", "q", "1s") })
    assert.equal("a", rig:run("take", "q/dead", "1s").value)
    assert.same({ true, false }, { rig:run("done", id), (rig:run("done", id)) })
    assert.is_nil(rig.next_tick)
    assert.same({ nil, "invalid" }, { rig:run("put", "q", 1, { dely = 1 }) })
  end)

  it("changes all keys of a transaction, or none", function()
    local one = rig:run("set", "a", false)
    assert.same({ value = false, revision = one }, rig:ask("get", "a"))
    local set = { a = raft.null, b = 2 }
    assert.same({ nil, "changed" },
      { rig:run("transact", { expect = { a = 0 }, set = set }) })
    assert.same({ nil, "too_large" },
      { rig:run("transact", { set = { b = 1, c = ("x"):rep(2 ^ 18) } }) })
    local two = rig:run("transact", { expect = { a = one, b = 0 }, set = set })
    assert.same({ { key = "b", value = 2, revision = two } },
      rig:ask("list").items)
    assert.equal(3, #rig:ask("events", "changes", "0-0").events)
    assert.same({ true, false },
      { rig:run("delete", "b"), (rig:run("delete", "b")) })
  end)

  it("sets at most 1,000 keys in a transaction", function()
    local set = {}
    for i = 1, 1001 do
      set["k" .. i] = i
    end
    assert.same({ nil, "too_large" }, { rig:run("transact", { set = set }) })
    set.k1 = nil
    assert.is_number(rig:run("transact", { set = set }))
  end)

  it("hides an overdue key before its timer fires", function()
    rig:run("set", "a", 1, "1s")
    rig.time = rig.time + S
    local list = rig:ask("list", "a")
    assert.same({ {}, { revision = 0 } }, { list.items, rig:ask("get", "a") })
    rig:pass(0)
    local event = rig:ask("events", "changes", list.position).events[1].value
    assert.same({ "a" }, { event.key, event.value })
  end)

  it("lists a prefix in pages", function()
    for _, key in ipairs { "o", "p", "p1", "p2", "q" } do
      rig:run("set", key, ("x"):rep(150 * 1000))
    end
    local first = rig:ask("list", "p")
    local second = rig:ask("list", "p", first.after)
    assert.same({ 2, "p", "p1" },
      { #first.items, first.items[1].key, first.after })
    assert.same({ 1, "p2" },
      { #second.items, second.items[1].key, second.after })
  end)

  it("counts each period of a name for itself", function()
    for left = 2, 0, -1 do
      assert.equal(0, rig:run("permit", "a", 1, "1s"))
      assert.equal(left, rig:run("permit", "a", 3, "1h"))
      rig:pass(S)
    end
    assert.same({ nil, "not_ready" }, { rig:run("permit", "a", 3, "60min") })
  end)

  it("frees a job whose delay has passed in an outage", function()
    rig:run("put", "q", "job", { delay = "1h" })
    rig:pass(S)
    assert.equal(1, rig:ask("counts", "q").delayed)
    rig.time = rig.time + 3600 * S
    rig:apply { elapsed = 0 }
    assert.equal(1, rig:ask("counts", "q").free)
  end)

  it("permits a count in any period", function()
    assert.equal(1, rig:run("permit", "a b", 2, "2s"))
    rig:pass(S)
    assert.equal(0, rig:run("permit", "a b", 2, "2s"))
    rig:pass(S)
    assert.equal(0, rig:run("permit", "a b", 2, "2s"))
    assert.same({ nil, "not_ready" }, { rig:run("permit", "a b", 2, "2s") })
  end)
end)
