-- SPDX-License-Identifier: MIT
--
-- The store at its limits, beside a user's handlers, and between libraries.

local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"

local S = 1000 * 1000
local STORE = 'S = service.new((require "raft.services.store"))\n'

-- Sets the keys k/1 to k/2500.
local function fill(rig, lease)
  for first = 0, 2000, 500 do
    local set = {}
    for i = first + 1, first + 500 do
      set["k/" .. i] = i
    end
    assert(rig:run("transact", { set = set, lease = lease }))
  end
end

local function count_events(rig)
  return tonumber(rig:ask("list", "none").position:match "^%d+")
end

describe("the store", function()
  it("removes 1,000 keys in an entry, and hides the others", function()
    local rig = Rig.new(STORE)
    fill(rig)
    local answer = rig:run("delete_prefix", "k/")
    assert.same({ 1000, true, 3500 },
      { answer.count, answer.more, count_events(rig) })
    assert.same({ revision = 0 }, rig:ask("get", "k/999"))
    rig:apply { elapsed = 0 }
    assert.equal(4500, count_events(rig))
    rig:apply { elapsed = 0 }
    assert.same({ 5000 }, { count_events(rig), rig.next_tick })
  end)

  it("lets a small removal pass a large one", function()
    local rig = Rig.new(STORE)
    local large = rig:run("lease.grant", "1s")
    local small = rig:run("lease.grant", "1s")
    fill(rig, large)
    for i = 1, 9 do
      rig:run("set", "s" .. i, i, { lease = small })
    end
    rig:pass(S)
    local position = rig:ask("list").position
    rig:pass(0)
    local found, answer = 0, { position = position }
    repeat
      answer = rig:ask("events", "changes", answer.position, "s")
      found = found + #answer.events
    until not answer.more
    assert.same({ 8, 0 }, { found, rig.next_tick })
  end)

  it("has few turns in a tick, and ends it after a page of bytes", function()
    for size, events in pairs { [1] = 200, [100 * 1024] = 3 } do
      local rig = Rig.new(STORE)
      for i = 1, events + 9 do
        assert(rig:run("transact", { lease = rig:run("lease.grant", "1s"),
          set = { ["a" .. i] = 1, ["b" .. i] = ("v"):rep(size) } }))
      end
      rig:pass(S)
      local before = count_events(rig)
      rig:apply { elapsed = 0 }
      assert.equal(before + events, count_events(rig))
    end
  end)

  it("lets removals of large values take turns", function()
    local rig = Rig.new(STORE)
    for _, prefix in ipairs { "a", "b" } do
      for i = 1, 12 do
        assert(rig:run("set", prefix .. i, ("v"):rep(100 * 1024)))
      end
      rig:run("delete_prefix", prefix)
    end
    local position = rig:ask("list").position
    rig:pass(0)
    assert.equal(3, #rig:ask("events", "changes", position, "b").events)
  end)

  it("counts values against the size of a page", function()
    local rig, value = Rig.new(STORE), ("v"):rep(100 * 1024)
    local id = rig:run("lease.grant", "1h")
    for i = 1, 9 do
      assert(rig:run("set", "k" .. i, value, { lease = id }))
    end
    assert.same({ "k1", "k2", "k3" }, rig:ask("lease.get", id).keys)
    assert.equal(3, rig:run("delete_prefix", "k").count)
    rig:run("lease.revoke", id)
    assert.equal(9 + 6, count_events(rig))
  end)

  for _, by in ipairs { "a ttl", "a lease" } do
    it("ends a tick after 2 MiB of keys with " .. by, function()
      local rig, value = Rig.new(STORE), ("v"):rep(250 * 1024)
      for i = 1, 12 do
        local options = { ttl = "1s" }
        if by == "a lease" then
          options = { lease = rig:run("lease.grant", "1s") }
        end
        assert(rig:run("set", "k" .. i, value, options))
      end
      rig:pass(S)
      assert.equal(12 + 9, count_events(rig))
      rig:idle(0)
      assert.equal(12 + 12, count_events(rig))
    end)
  end

  it("has shorter pages while many prefixes are being deleted", function()
    local rig = Rig.new(STORE)
    fill(rig)
    for length = 1, 16 do
      local prefix = ("p"):rep(length) .. "/"
      assert(rig:run("set", prefix .. 1, ("v"):rep(128 * 1024)))
      assert(rig:run("transact", { set = { [prefix .. 3] = 3,
        [prefix .. 2] = ("v"):rep(128 * 1024) } }))
      assert.is_true(rig:run("delete_prefix", prefix).more)
    end
    assert.is_true(#rig:ask("list", "k/").items < 256)
    assert.is_true(rig:run("delete_prefix", "k/").count < 256)
  end)

  it("keeps nothing of a key that has left its lease", function()
    local rig = Rig.new(STORE .. [[function S.query:attached()
      return next(service.map(self, "store.attached")) ~= nil
    end]])
    local id = rig:run("lease.grant", "1h")
    for _, command in ipairs { { "set", "k", 2 }, { "delete", "k" } } do
      rig:run("set", "k", 1, { lease = id })
      assert.is_true(rig:ask "attached")
      rig:apply { command = command }
      assert.is_false(rig:ask "attached")
    end
  end)

  it("names the first cause, also among entries of the same time", function()
    local rig = Rig.new(STORE)
    fill(rig, rig:run("lease.grant", "1h"))
    local id = rig:ask("get", "k/999").lease
    rig:run("delete_prefix", "k/")
    rig:run("lease.revoke", id)
    local position = rig:ask("list").position
    rig:pass(0)
    assert.equal("deleted",
      rig:ask("events", "changes", position, "k/999").events[1].value.cause)
  end)

  it("names the lease in the event of a key's end", function()
    local rig = Rig.new(STORE)
    local id = rig:run("lease.grant", "1h")
    rig:run("set", "k", 1, { lease = id })
    local _, _, topic = rig.machine:query({ "lease.lives", id },
      { index = rig.index, time = rig.time })
    rig:run("lease.revoke", id)
    assert.is_true(rig.woken[topic])
    assert.equal(id, rig:ask("events", "changes", "0-0").events[2].value.lease)
  end)

  it("lists a prefix from its start if 'after' is before it", function()
    local rig = Rig.new(STORE)
    rig:run("transact", { set = { b = 1, c = 2 } })
    assert.equal(1, #rig:ask("list", "c", "a").items)
  end)

  it("tells a mirror at once of the removals that concern it", function()
    local rig = Rig.new(STORE)
    fill(rig)
    rig:run("delete_prefix", "k/")
    local cursor = rig:ask("mirror", "other").cursor
    assert.same({}, rig:ask("mirror", "other", cursor).removals)
    local _, answer, topic = rig.machine:query({ "mirror", "k", cursor },
      { index = rig.index, time = rig.time })
    assert.same({ 1 }, { #answer.removals, topic })
  end)

  it("stores nothing of a value whose event is too large", function()
    local rig, value = Rig.new(STORE), ("v"):rep(256 * 1024 - 100)
    local id = rig:run("lease.grant", "1h")
    while not rig:run("set", "k", value, { lease = id }) do
      assert.equal(0, rig:ask("get", "k").revision)
      value = value:sub(2)
    end
  end)

  it("keeps a mirror's answer within the limit of an answer", function()
    local rig, long = Rig.new(STORE), ("k"):rep(254 * 1024)
    assert(rig:run("set", "a", long:sub(1, 63 * 1024)))
    assert(rig:run("set", long, 1) and rig:run("set", "l", 1))
    local answer = { cursor = { position = rig:ask("list", "none").position } }
    assert(rig:run("set", "x", long) and rig:run("set", "y", long))
    local count = 0
    repeat
      answer = assert(rig:ask("mirror", "", answer.cursor))
      count = count + #answer.items
    until not answer.more
    assert.equal(5, count)
  end)

  it("removes the longest key that it has accepted", function()
    local rig, key = Rig.new(STORE), ("k"):rep(256 * 1024 - 100)
    while not rig:run("set", key, 1) do
      key = key:sub(2)
    end
    assert.is_true(rig:run("delete", key))
  end)

  it("counts leases against its limits, and frees at the limit", function()
    local rig = Rig.new(STORE, { bytes = 1000 })
    local id = assert(rig:run("lease.grant", "1h"))
    assert(rig:run("set", "k", 1, { lease = id }))
    assert.same({ nil, "full" }, { rig:run("lease.grant", "1h") })
    assert.is_true(rig:run("lease.renew", id))
    assert.is_true(rig:run("lease.revoke", id))
    assert(rig:run("lease.grant", "1h"))
    rig = Rig.new(STORE, { timers = 1 })
    assert(rig:run("lease.grant", "1h"))
    assert.same({ nil, "too_many_timers" }, { rig:run("lease.grant", "1h") })
    rig = Rig.new(STORE, { timers = 0 })
    fill(rig)
    assert.is_true(rig:run("delete_prefix", "", { all = true }).more)
    assert.same({}, rig:ask("list").items)
  end)

  it("counts its leases again after a recount", function()
    local rig = Rig.new(STORE .. [[
      function S.command:recount() service.recount(self, "keys") end]],
      { bytes = 800 })
    assert(rig:run("lease.grant", "1h"))
    rig:run "recount"
    assert.same({ nil, "full" }, { rig:run("lease.grant", "1h") })
  end)

  it("reports its keys and leases", function()
    local rig = Rig.new(STORE .. [[function S.query:gauges()
      return self["service.report"](self).gauges
    end]])
    fill(rig, rig:run("lease.grant", "1h"))
    assert.same({ keys = 2500, leases = 1 }, rig:ask "gauges")
  end)

  it("refuses wrong arguments", function()
    local rig = Rig.new(STORE)
    for _, command in ipairs { { "lease.grant" }, { "lease.renew", 1 },
      { "lease.revoke" }, { "delete_prefix" }, { "set", "k", 1, { tll = 1 } },
      { "set", "k", 1, { lease = false } }, { "transact", { lease = 7 } } } do
      assert.same({ nil, "invalid" }, { rig:apply { command = command } })
    end
    for _, cursor in ipairs { 7, { position = 7 }, { key = 7 },
      { is_listed = true, removal = {} } } do
      assert.same({ nil, "invalid" }, { rig:ask("mirror", "", cursor) })
    end
  end)
end)

describe("a store of the library of commit c24d013f", function()
  it("takes leases, and loses its keys to delete_prefix", function()
    local old, rig = first_library.rig(STORE), Rig.new(STORE)
    old:run("set", "k/old", 1, "1h")
    assert(rig:restore(old))
    assert.equal(1, rig:ask("get", "k/old").value)
    fill(rig, rig:run("lease.grant", "1h"))
    rig:run("delete_prefix", "k/")
    assert.same({ revision = 0 }, rig:ask("get", "k/old"))
  end)
end)
