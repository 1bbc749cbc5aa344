-- SPDX-License-Identifier: MIT
--
-- Whose turn it is in a line, and what dead waiters cost.

local Crowd = require "spec.services.crowd"

local S = 1000 * 1000
local TAKE = { "take", "q", "1h" }
local DOOR = [[
  function S:init() self.admitted = {} end
  function S.command:admit(name) self.admitted[name] = true self:wake "door" end
  function S.ready:enter() return self.admitted[self:caller()], "door" end
  function S.command:enter() return self:caller() end
  function S.query:waiters() return self._service.lines.count end
]]
local QUEUE = [[
  S = service.new((require "raft.services.queue"))
  function S.query:waiters() return self._service.lines.count end
]]

local function put(crowd, count)
  for i = 1, count do
    crowd.rig:run("put", "q", i)
  end
end

describe("a guard with a count", function()
  it("has as many waiters called as there is room for, in order", function()
    local crowd, clients = Crowd.new(QUEUE), {}
    for i = 1, 4 do
      clients[i] = crowd:join(TAKE)
    end
    put(crowd, 3)
    for i, client in ipairs(clients) do
      assert.equal(i <= 3, crowd.rig:ask("line.turn", client.ticket))
    end
    assert.is_string(crowd:try(clients[4]).ticket)
    assert.equal(1, crowd:try(clients[3]).result.value)
  end)

  it("lets a command pass k waiters only with room for k + 1", function()
    local crowd = Crowd.new(QUEUE)
    crowd:join_dead(3, TAKE)
    put(crowd, 3)
    assert.same({ nil, "not_ready" }, { crowd.rig:run("take", "q", "1h") })
    assert.is_false(crowd.rig:ask("ready", TAKE))
    put(crowd, 1)
    assert.is_true(crowd.rig:ask("ready", TAKE))
    assert.is_table(crowd.rig:run("take", "q", "1h"))
    assert.same({ nil, "not_ready" }, { crowd.rig:run("take", "q", "1h") })
  end)

  it("dissolves the line of workers that came before the jobs", function()
    local crowd = Crowd.new(QUEUE)
    for _ = 1, 40 do
      crowd:join(TAKE)
    end
    put(crowd, 400)
    for _ = 1, 360 do
      assert.is_table(crowd:join(TAKE).result)
    end
    crowd:answer()
    assert.same({ 400, 440 }, { #crowd.served, crowd.tries })
  end)

  it("keeps a line for each group", function()
    local crowd = Crowd.new "raft.services.rate"
    crowd:join_dead(1, { "permit", "a", 0, "1s" })
    crowd:join { "permit", "a", 1, "1s" }
    local low = crowd:join { "permit", "a", 1, "1s" }
    assert.equal(0, crowd:join { "permit", "a", 2, "1s" }.result)
    local high = crowd:join { "permit", "a", 2, "1s" }
    assert.near(1, crowd:seconds_until(high, 2), 0.05)
    assert.is_number(crowd:seconds_until(low, 2))
  end)
end)

describe("a line", function()
  it("wakes a waiter whose place another client has given up", function()
    local crowd = Crowd.new(QUEUE)
    local client = crowd:join(TAKE)
    local ticket = client.ticket
    crowd:answer()
    crowd.rig:run("line.leave", ticket)
    crowd:answer()
    assert.is_true(client.ticket > ticket)
  end)

  it("is looked at once, however often an entry wakes its topic", function()
    local crowd = Crowd.new [[
      require "raft.no_rollback" -- which lets a guard count its calls
      local guards = 0
      function S.ready:enter() guards = guards + 1 return false, "a" end
      function S.command:enter() end
      function S.command:stir()
        guards = 0
        for _ = 1, 3 do self:wake "a" self:wake "b" end
      end
      function S.query:guards() return guards end]]
    crowd:join { "enter" }
    crowd.rig:run "stir"
    assert.equal(1, crowd.rig:ask "guards")
  end)

  it("sets no timer while a ready-made lock is held", function()
    local crowd = Crowd.new "raft.services.lock"
    crowd.rig:run("acquire", "x", "a", "1h")
    crowd:pass(S)
    crowd:join_dead(2, { "acquire", "x", "b", "1h" })
    assert.is_true(crowd.rig.next_tick > 3000 * S)
  end)
end)

describe("dead waiters", function()
  for _, row in ipairs { { 1, 1.1 }, { 8, 1.4 }, { 200, 1.7 },
                         { 2000, 2.2 } } do
    it(("delay a live one little: %d of them"):format(row[1]), function()
      local crowd = Crowd.new(QUEUE)
      crowd:join_dead(row[1], TAKE)
      local live = crowd:join(TAKE)
      put(crowd, 1)
      assert.is_true(crowd:seconds_until(live, row[2]) >= 1)
    end)
  end

  it("make few live ones answer, and then nothing is written", function()
    local crowd = Crowd.new(QUEUE)
    crowd:join_dead(1, TAKE)
    for _ = 1, 500 do
      crowd:join(TAKE)
    end
    assert.is_nil(crowd.rig.next_tick)
    crowd.tries = 0
    put(crowd, 1)
    crowd:pass(2 * S)
    assert.same({ 1, 17 }, { #crowd.served, crowd.tries })
    crowd.rig:run("done", crowd.served[1].result.id)
    crowd.rig:pass(60 * S) -- the dead one might have been only late
    assert.is_nil(crowd.rig.next_tick)
  end)

  it("may be live ones that are all slower than the claim", function()
    local crowd = Crowd.new(QUEUE)
    local clients = { crowd:join(TAKE), crowd:join(TAKE), crowd:join(TAKE) }
    for _, client in ipairs(clients) do
      client.is_silent = true
    end
    put(crowd, 1)
    local asked_at = {}
    for step = 1, 200 do -- each client answers after 1.1 s
      crowd:pass(S / 10)
      for i, client in ipairs(clients) do
        if asked_at[i] == step - 11 then
          asked_at[i] = nil
          crowd:try(client)
        end
        if client.ticket and not asked_at[i]
           and crowd.rig:ask("line.turn", client.ticket) then
          asked_at[i] = step
        end
      end
    end
    assert.same({ clients[1] }, crowd.served)
  end)

  it("are found again behind the end of an earlier roll call", function()
    local crowd, clients = Crowd.new(QUEUE), {}
    crowd:join_dead(1, TAKE)
    for i = 1, 40 do
      clients[i] = crowd:join(TAKE)
    end
    put(crowd, 1)
    crowd:seconds_until(clients[1], 2)
    for i = 2, 10 do
      clients[i].is_silent = true
    end
    put(crowd, 1)
    assert.is_number(crowd:seconds_until(clients[11], 1.4))
  end)

  it("are asked at most 1,000 in a tick", function()
    local crowd = Crowd.new(QUEUE)
    crowd:join_dead(1500, TAKE)
    put(crowd, 1)
    crowd:pass(0.9 * S)
    local asked = 0
    for _, client in ipairs(crowd.woken) do
      asked = asked + (crowd.rig:ask("line.turn", client.ticket) and 1 or 0)
    end
    assert.equal(1 + 16 + 256 + 1000, asked)
  end)

  it("cost a slow waiter its place only if it misses its turn", function()
    local crowd = Crowd.new(QUEUE)
    local first, second, slow, last = crowd:join(TAKE), crowd:join(TAKE),
      crowd:join(TAKE), crowd:join(TAKE)
    first.is_silent, slow.is_silent = true, true
    put(crowd, 1)
    crowd:pass(2 * S)
    assert.equal(1, crowd.rig:ask "waiters")
    first.is_silent, slow.is_silent = false, false
    for _ = 1, 3 do
      crowd:answer()
      put(crowd, 1)
    end
    crowd:answer()
    assert.same({ second, slow, last, first }, crowd.served)
  end)

  it("leave quiet lines when over half of the places are taken #slow",
  function()
    local crowd = Crowd.new(QUEUE, { waiters = 3000 })
    for i = 1, 1500 do
      crowd:join_dead(1, { "take", "reply/" .. i, "1s" })
    end
    assert.is_nil(crowd.rig.next_tick)
    local live = crowd:join(TAKE)
    for i = 1, 1499 do
      crowd:join_dead(1, { "take", "more/" .. i, "1s" })
    end
    assert.equal("too_many_waiters", crowd:join(TAKE).code)
    crowd:pass(9 * S)
    assert.equal(1, crowd.rig:ask "waiters")
    put(crowd, 1)
    assert.equal(0, crowd:seconds_until(live, 1))
  end)

  it("are swept again while many remain", function()
    local crowd = Crowd.new(QUEUE, { waiters = 3 })
    local one, other = crowd:join(TAKE), crowd:join(TAKE)
    crowd:pass(20 * S)
    one.is_silent, other.is_silent = true, true
    crowd:pass(7 * S)
    assert.equal(0, crowd.rig:ask "waiters")
  end)

  it("leave when their commands fill the bytes", function()
    local crowd = Crowd.new(QUEUE, { bytes = 10000 })
    local large = { "take", ("q"):rep(500), "1s" }
    crowd:join_dead(2, large)
    assert.equal("full", crowd:join(large).code)
    crowd:pass(7 * S)
    assert.is_string(crowd:join(large).ticket)
  end)
end)

describe("a first waiter that is not ready", function()
  it("has its guard run under its own name", function()
    local crowd = Crowd.new(DOOR)
    local bob = crowd:join({ "enter" }, "bob")
    crowd.rig:apply { command = { "admit", "bob" }, client = "ann" }
    assert.equal(0, crowd:seconds_until(bob, 1))
    assert.equal("bob", bob.result)
  end)

  it("keeps its place while it lives, and loses it when it dies", function()
    local crowd = Crowd.new(DOOR)
    local bob = crowd:join({ "enter" }, "bob")
    crowd.rig:run("admit", "ann")
    local ann = crowd:join({ "enter" }, "ann")
    assert.is_nil(crowd:seconds_until(ann, 60))
    assert.is_true(crowd.tries < 12)
    bob.is_silent = true
    assert.is_number(crowd:seconds_until(ann, 11.1))
  end)

  it("is found dead by a command that does not wait", function()
    local crowd = Crowd.new(DOOR)
    local enter = { command = { "enter" }, client = "ann" }
    crowd:join_dead(1, { "enter" }, "bob")
    crowd.rig:run("admit", "ann")
    assert.same({ nil, "not_ready" }, { crowd.rig:apply(enter) })
    crowd:pass(1.1 * S)
    assert.equal("ann", crowd.rig:apply(enter))
  end)

  it("is found dead when a waiter far behind it becomes ready", function()
    local crowd = Crowd.new(DOOR)
    crowd:join_dead(1200, { "enter" }, "bob")
    local ann = crowd:join({ "enter" }, "ann")
    crowd:pass(3 * S)
    assert.same({ 1201 }, { crowd.rig:ask "waiters", crowd.rig.next_tick })
    crowd.rig:run("admit", "ann")
    assert.is_number(crowd:seconds_until(ann, 5.5))
  end)

  it("gets the error of its guard, and lets the next one in", function()
    local crowd = Crowd.new(DOOR:gsub("return self.admitted",
      'assert(not (self.admitted.ann and self:caller() == "bob")) %0') .. "")
    local bob = crowd:join({ "enter" }, "bob")
    local ann = crowd:join({ "enter" }, "ann")
    crowd.rig:run("admit", "ann")
    assert.is_number(crowd:seconds_until(ann, 1.1))
    assert.matches("assertion failed", bob.code)
  end)

  it("is called after an upgrade that makes it ready, dead or not", function()
    local crowd = Crowd.new(DOOR)
    crowd:join_dead(1, { "enter" }, "bob")
    local ann = crowd:join({ "enter" }, "ann")
    crowd:pass(3 * S)
    crowd:move_to(Crowd.new((DOOR:gsub("return self.admitted%b[]",
      "return true"))).rig)
    assert.is_number(crowd:seconds_until(ann, 1.1))
  end)
end)
