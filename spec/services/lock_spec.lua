-- SPDX-License-Identifier: MIT
--
-- Semaphores, periods and the list of raft.services.lock, on one instance.

local Crowd = require "spec.services.crowd"
local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"

local S = 1000 * 1000
local HOUR = 3600 * S
local SOURCE = [[
  S = service.new((require "raft.services"))
  function S.query:bytes() return self._service.bytes end
  function S.command:seize(name)
    return self.command.acquire(self, name, "", "1h")
  end
  function S.command:recount() service.recount(self, "locks") end
  function S.command:share(...) return self.command.acquire_slot(self, ...) end
  function S.command:erase(name) self.locks[name] = nil end
  function S.query:holds()
    return (require("raft.services.lock.slots").check(self))
  end
  function S.command:force(name) self.timer.unlock(self, name) end]]

local function slot(owner, count, ttl)
  return { "acquire_slot", "a", owner, ttl or "1h", count }
end

local function take(rig, ...)
  return rig:apply { command = slot(...) }
end

-- Returns a text for each row of the list, and the number of pages.
local function listed(rig, prefix)
  local rows, pages, after = {}, 0, nil
  repeat
    local page = assert(rig:ask("locks", prefix or "", after))
    for _, row in ipairs(page.rows) do
      rows[#rows + 1] = ("%s %s %s"):format(row.owner or "?", row.state,
        row.name)
    end
    pages, after = pages + 1, page.after
  until not after
  return rows, pages
end

describe("a lock with a count", function()
  local crowd, rig

  before_each(function()
    crowd = Crowd.new(SOURCE)
    rig = crowd.rig
  end)

  it("gives each holder a token and a lease of its own", function()
    local ann, bob = take(rig, "ann", 2, "1s"), take(rig, "bob", "2", "1s")
    assert.is_true(bob > ann)
    assert.same({ nil, "not_ready" }, { take(rig, "cy", 2) })
    assert.is_true(rig:run("renew", "a", bob, "1h"))
    assert.equal("bob", rig:ask("holder", "a", bob).owner)
    assert.equal("ann", rig:ask("holder", "a").owner)
    rig:pass(S)
    assert.same({ "bob holds a" }, (listed(rig)))
    for _, token in ipairs { ann, bob + 0.5, 1e300, "" } do
      assert.is_false(rig:run("release", "a", token))
    end
    assert.is_false(rig:run("release", "a", require("raft").null))
    assert.is_true(rig:run("release", "a", bob))
    assert.same({ { token = 0 }, 0 }, { rig:ask("holder", "a"),
      rig:ask "bytes" })
  end)

  it("obeys the smallest count of its holders and the caller", function()
    local ann = take(rig, "ann", 2)
    assert(take(rig, "bob", 5))
    assert.is_nil((take(rig, "cy", 5)))
    rig:run("release", "a", ann)
    assert(take(rig, "cy", 5))
    assert.is_nil((take(rig, "dee", 2)))
    assert(take(rig, "dee", 3))
    assert.same({ nil, "not_ready" }, { rig:run("acquire", "a", "eve", "1h") })
    assert(rig:run("acquire", "b", "eve", "1h"))
    assert.is_nil((rig:run("acquire_slot", "b", "ann", "1h", 9)))
  end)

  it("is not taken from its holders by a user's handler", function()
    assert(take(rig, "ann", 2))
    assert.same({ nil, "not_ready" }, { rig:run("seize", "a") })
    assert.same({ nil, "not_ready" }, { rig:run("force", "a") })
    assert.same({ nil, "not_ready" }, { rig:run("share", "a", "", "1h", 1) })
    assert.same({ "ann holds a" }, (listed(rig)))
  end)

  it("loses all holders if a user's handler erases it", function()
    local ann = take(rig, "ann", 2, "1s")
    rig:run("erase", "a")
    assert.is_true(rig:ask "holds")
    local bob = assert(take(rig, "bob", 3))
    assert.is_false(rig:run("renew", "a", ann, "1s"))
    assert.is_nil((select(2, rig:pass(S))))
    assert.same({ nil, "not_ready" }, { rig:run("acquire", "a", "cy", "1h") })
    assert.is_true(rig:run("renew", "a", bob, "1s"))
    rig:run("erase", "a")
    assert(rig:run("acquire", "a", "cy", "1h"))
    assert.is_nil((select(2, rig:pass(S))))
    assert.same({ "cy holds a" }, (listed(rig)))
  end)

  it("refuses a wrong ttl before the client waits", function()
    assert(take(rig, "ann", 1))
    assert.equal("invalid", crowd:join(slot("bob", 2, "soon")).code)
    assert.equal("invalid", crowd:join { "acquire", "a", "bob", "soon" }.code)
  end)

  it("wakes those who watch it while it is free", function()
    for name, verb in pairs { a = "acquire", b = "acquire_slot" } do
      local _, _, topic = rig.machine:query({ "holder", name, 0 },
        { index = rig.index, time = rig.time })
      assert(rig:run(verb, name, "ann", "1h", name == "b" and 2 or nil))
      assert.is_true(rig.woken[topic])
    end
  end)

  it("refuses a count that is none", function()
    for _, count in ipairs { 0, -1, 1.5, "many" } do
      assert.same({ nil, "invalid" }, { take(rig, "ann", count) })
    end
    assert.same({ nil, "invalid" }, { take(rig, "ann") })
  end)

  it("serves its waiters in order, whatever their counts", function()
    local ann = take(rig, "ann", 9)
    local writer = crowd:join { "acquire", "a", "writer", "1h" }
    local readers = { crowd:join(slot("bob", 9)), crowd:join(slot("cy", 9)) }
    crowd:pass(3 * S)
    assert.same({ "ann holds a", "writer waits a", "bob waits a",
      "cy waits a" }, (listed(rig)))
    rig:run("release", "a", ann)
    crowd:answer()
    rig:run("release", "a", writer.result)
    crowd:answer()
    assert.same({ writer, readers[1], readers[2] }, crowd.served)
  end)

  for _, dead in ipairs { { "acquire", "a", "dead", "1h" }, slot("dead", 2) } do
    it("passes a dead waiter of " .. dead[1] .. " with a low count", function()
      local ann = take(rig, "ann", 3)
      assert(take(rig, "bob", 3) and take(rig, "cy", 3))
      crowd:join_dead(1, dead)
      local dee = crowd:join(slot("dee", 3))
      assert.is_nil(crowd:seconds_until(dee, 3))
      assert.is_true(rig.next_tick > 60 * S) -- a full lock's line is at rest
      rig:run("release", "a", ann)
      assert.is_number(crowd:seconds_until(dee, 3))
    end)
  end

  it("has an invariant that notices a holder too many", function()
    rig = Rig.new(SOURCE .. [[

      local slots = require "raft.services.lock.slots"
      function S.command:add() slots.add(self, "a", "bob", "1h", 9) end]])
    assert(take(rig, "ann", 1))
    assert.is_true(rig:ask "holds")
    rig:run "add"
    assert.is_false(rig:ask "holds")
  end)

  it("wakes only the query of the holder that leaves", function()
    local ann, bob = take(rig, "ann", 2), take(rig, "bob", 2)
    local function topic_of(token)
      return (select(3, rig.machine:query({ "holder", "a", token },
        { index = rig.index, time = rig.time })))
    end
    local of_ann, of_bob = topic_of(ann), topic_of(bob)
    rig:run("release", "a", bob)
    assert.same({ true }, { rig.woken[of_bob], rig.woken[of_ann] })
  end)
end)

describe("the periods of a lock", function()
  local rig

  local function wins(id, every)
    return assert(rig:run("claim_period", "a", "ann", every or "1h", id))
      .is_yours
  end

  before_each(function()
    rig = Rig.new(SOURCE)
    rig.time = rig.time - rig.time % (24 * HOUR)
  end)

  it("have one winner each if cron is 29 s early or late", function()
    local midnight = rig.time
    for hour, offsets in ipairs { { -29, 29 }, { 29, 29 }, { -29, -29 },
      { -1, 0, 1 }, { 1020 }, { -29 } } do
      for host, offset in ipairs(offsets) do
        rig:pass(midnight + hour * HOUR + offset * S - rig.time)
        local claim = rig:run("claim_period", "a", host, "1h")
        assert.same({ host == 1, 1, midnight + hour * HOUR },
          { claim.is_yours, claim.owner, claim.period })
      end
    end
  end)

  it("lose one run at most if the clock is set back", function()
    assert.is_true(wins())
    rig.time = rig.time - 24 * HOUR
    rig:pass(HOUR)
    assert.is_false(wins())
    rig:pass(HOUR)
    assert.is_true(wins())
  end)

  it("are won again, and given back, only with the winner's id", function()
    assert.same({ true, false, false, true }, { wins "x", wins "y", wins(),
      wins "x" })
    assert.is_false(rig:run("forget_period", "a", "y"))
    assert.is_true(rig:run("forget_period", "a", "x"))
    assert.is_true(wins())
    assert.is_false(wins())
  end)

  it("are those of the caller if the length changes", function()
    assert.is_true(wins(nil, "1d"))
    rig:pass(HOUR)
    assert.same({ true, false }, { wins(nil, "1h"), wins(nil, "1d") })
    assert.same({ nil, "invalid" }, { rig:run("claim_period", "a", "", 0) })
  end)

  it("are not forgotten because a caller had a shorter one", function()
    assert.is_true(wins(nil, "1d"))
    rig:pass(HOUR)
    assert.is_true(wins(nil, "1min"))
    rig:pass(HOUR)
    assert.is_false(wins(nil, "1d"))
  end)

  it("are not forgotten because a shorter one is given back", function()
    assert.is_true(wins("day", "1d"))
    for _, id in ipairs { "x", "y" } do
      rig:pass(HOUR)
      assert.is_true(wins(id, "1min"))
      assert.is_true(rig:run("forget_period", "a", id))
      assert.is_false(wins(nil, "1d"))
    end
    assert.is_true(wins("x", "1min"))
    rig:pass(HOUR)
    assert.is_true(wins("y", "1min"))
    rig:run("forget_period", "a", "y")
    rig:run("forget_period", "a", "x")
    assert.is_false(wins(nil, "1d"))
    local bytes = rig:ask "bytes"
    assert.is_true(wins("z", "1min"))
    assert.is_true(rig:ask "bytes" > bytes + 400)
    bytes = rig:ask "bytes"
    rig:run "recount"
    assert.equal(bytes, rig:ask "bytes")
    rig:pass(48 * HOUR)
    assert.same({ {}, 0 }, { listed(rig), rig:ask "bytes" })
  end)

  it("leave nothing behind, even if the clock stands still", function()
    assert.is_true(wins())
    rig:apply { elapsed = 0 }
    rig:apply { elapsed = 1.5 * HOUR }
    assert.same({ {}, 0 }, { listed(rig), rig:ask "bytes" })
    assert.is_nil(rig.next_tick)
  end)
end)

describe("the bytes of a lock", function()
  local MIB = 1024 * 1024

  for _, verb in ipairs { "acquire", "acquire_slot", "claim_period" } do
    local function add(rig, name, size)
      return rig:run(verb, name, ("x"):rep(size), "1h",
        verb == "acquire_slot" and 2 or nil)
    end

    it("are counted, limited and freed after " .. verb, function()
      local rig = Rig.new(SOURCE, { bytes = MIB })
      assert.same({ nil, "too_large" }, { add(rig, "a", MIB - 80) })
      assert(add(rig, "a", 600000))
      assert.same({ nil, "full" }, { add(rig, "b", 600000) })
      local bytes = rig:ask "bytes"
      rig:run "recount"
      assert.equal(bytes, rig:ask "bytes")
      rig:pass(2 * HOUR)
      assert.equal(0, rig:ask "bytes")
    end)
  end

  it("cannot hide in the id of a claim", function()
    assert.same({ nil, "invalid" },
      { Rig.new(SOURCE):run("claim_period", "a", "ann", "1h", { "x" }) })
  end)
end)

describe("the list of locks", function()
  it("has each row once, in pages", function()
    local crowd, expected = Crowd.new(SOURCE), {}
    local function add(state, name, command)
      expected[#expected + 1] = ("%s %s %s"):format(command[3], state, name)
      crowd:join(command)
    end
    for i = 1, 1100 do
      add("holds", "a", slot(i, 1100))
    end
    add("holds", "ab", { "acquire", "ab", "ann", "1h" })
    crowd:join { "acquire", "b", ("x"):rep(5000), "1h" }
    for i = 1, 1100 do
      add("waits", "ab", { "acquire", "ab", i, "1h" })
    end
    crowd:join { "acquire", "b", "bob", "1h" }
    crowd:join { "take", "a", "1h" }
    add("claimed", "a", { "claim_period", "a", "ann", "1h" })
    assert.same({ expected, 3 }, { listed(crowd.rig, "a") })
    assert.same({ "? holds b", "bob waits b" }, (listed(crowd.rig, "b")))
    assert.same({ nil, "invalid" }, { crowd.rig:ask("locks", "", "a") })
  end)

  it("has the count of each holder and waiter", function()
    local crowd = Crowd.new(SOURCE)
    crowd:join(slot("ann", 1))
    crowd:join(slot("bob", "3"))
    local rows = crowd.rig:ask("locks").rows
    assert.same({ 1, 3 }, { rows[1].count, rows[2].count })
  end)

  it("has short pages if names are long", function()
    local rig = Rig.new(SOURCE)
    for i = 1, 11 do
      rig:run("acquire", i .. ("x"):rep(100000), "ann", "1h")
    end
    local rows, pages = listed(rig)
    assert.same({ 11, 4 }, { #rows, pages })
  end)

  it("reads few large commands of other waiters for a page", function()
    local crowd = Crowd.new(SOURCE)
    crowd.rig:run("set_max_length", "q", 0)
    crowd:join_dead(7, { "put", "q", ("x"):rep(100000) })
    assert.same({ {}, 3 }, { listed(crowd.rig) })
  end)
end)

describe("locks and the first library", function()
  it("keep holders and waiters on the way up, and at a restart", function()
    local crowd = Crowd.new(SOURCE)
    crowd:attach(first_library.rig(SOURCE))
    local ann = crowd.rig:run("acquire", "a", "ann", "1h")
    assert.matches("expected a list", (select(2, take(crowd.rig, "bob", 2))))
    local bob = crowd:join { "acquire", "a", "bob", "1s" }
    crowd:move_to(Rig.new(SOURCE))
    local cy = crowd:join(slot("cy", 2))
    crowd.rig:run("release", "a", ann)
    crowd:pass(2 * S)
    assert.same({ bob, cy }, crowd.served)
    crowd.rig:run("claim_period", "a", "cy", "1h")
    local bytes = crowd.rig:ask "bytes"
    crowd:move_to(Rig.new(SOURCE))
    assert.same({ "cy holds a", "cy claimed a" }, (listed(crowd.rig)))
    assert.equal(bytes, crowd.rig:ask "bytes")
  end)

  it("open no way round a user's checks", function()
    local rig = assert(Rig.new([[local Lock = require "raft.services.lock"
      function Lock.ready.acquire() return false, "never" end
      function Lock.query.holder() end
      S = service.new(Lock)]]))
    for _, command in ipairs { slot("ann", 2), { "forget_period", "a" },
      { "claim_period", "a", "ann", "1h" } } do
      assert.same({ nil, "unsupported" }, { rig:apply { command = command } })
    end
    assert.same({ nil, "unsupported" }, { rig:ask "locks" })
  end)

  it("give way to a user's handlers of the new names", function()
    local rig = assert(Rig.new(SOURCE .. [[

      function S.command.acquire_slot() return 1 end
      function S.command.claim_period() return 2 end
      function S.command.forget_period() return 3 end
      function S.query.locks() return 4 end]]))
    assert.same({ 1, 2, 3, 4 }, { rig:run "acquire_slot",
      rig:run "claim_period", rig:run "forget_period", rig:ask "locks" })
  end)
end)
