-- SPDX-License-Identifier: MIT
--
-- A full built-in service refuses only producers, and counts what it stores.

local Rig = require "spec.services.rig"
local null = require("raft").null
local first_library = require "spec.services.first_library"

local S = 1000 * 1000
local ALL = [[
  S = service.new((require "raft.services"))
  function S.command:erase(name) self.locks[name] = nil end
  function S.command:recount()
    for _, name in ipairs { "jobs", "keys", "locks", "permits" } do
      service.recount(self, name)
    end
  end
  function S.query:bytes() return self._service.bytes end
  function S.query:timers() return self._service.timers.count end
]]

local function new_random(seed)
  return function(n)
    seed = seed * 16807 % 2147483647
    return math.floor(seed / 16) % n + 1
  end
end

-- Each service has producers, and commands that no limit may refuse. 'got' has
-- the latest result of each command, and 'name' that of the latest lock.
local SERVICES = {
  queue = function(name, ttl, got)
    local job = got.take or { id = 1, attempt = 1 }
    return { { "put", "q", name }, { "put", name, 1, { delay = ttl } },
      { "put_many", "q", { 1, 2, 3 }, { attempts = 1 } },
      { "set_max_length", name, 5 },
    }, { { "take", "q", ttl }, { "take_many", "q", ttl, 3 }, { "done", job.id },
      { "extend", job.id, job.attempt, ttl }, { "purge", name },
      { "revive", "q" }, { "set_max_length", name, null } }
  end,
  store = function(name, ttl, got)
    local lease = got["lease.grant"] or "none"
    return { { "set", name, ttl }, { "set", name, 1, ttl },
      { "lease.grant", ttl }, { "set", name, 1, { lease = lease } },
      { "transact", { set = { [name] = 1, other = 2 }, ttl = ttl } },
    }, { { "delete", name }, { "set", name, null },
      { "delete_prefix", "n1" },
      { "lease.renew", lease }, { "lease.revoke", lease } }
  end,
  lock = function(name, ttl, got)
    return { { "acquire", name, ttl, ttl }, { "campaign", name, "ann", ttl },
      { "acquire_slot", name, "bob", ttl, 3 },
      { "claim_period", name, "ann", ttl, ttl },
    }, { { "release", got.name or name, got.acquire or null },
      { "renew", got.name or name, got.acquire or null, ttl },
      { "resign", name, got.campaign or null }, { "forget_period", name } }
  end,
  rate = function(name, ttl)
    return { { "permit", name, 3, ttl }, { "permit", "n", 1000, ttl } }, {}
  end,
}
local LIMITS = {
  { "full", { bytes = 2500 } }, { "too_many_timers", { timers = 2 } },
  { "too_many_timers", { timers = 0 } },
}

local function play(rig, random, commands_of, refusal)
  local got, refused = {}, 0
  for _ = 1, 400 do
    local name = "n" .. random(20)
    local producers, others = commands_of(name, random(9) .. "s", got)
    local list = others[1] and random(3) == 1 and others or producers
    local command = list[random(#list)]
    local result, code = rig:apply { command = command }
    if code == refusal and list == producers then
      refused = refused + 1
    elseif code then
      assert(code == "not_ready" or code == "lease_ended",
        command[1] .. ": " .. code)
    elseif command[1] == "acquire" then
      got.name = name
    end
    got[command[1]] = result or got[command[1]]
    if random(20) == 1 then
      assert.same({}, { rig:pass(S) })
      local bytes = rig:ask "bytes"
      rig:run "recount"
      assert.equal(bytes, rig:ask "bytes")
      assert.is_true(bytes >= 200 * rig:ask "timers")
    end
  end
  return refused
end

local function empty(rig)
  for n = 1, 20 do
    assert(rig:run("purge", "n" .. n))
    assert(rig:run("set_max_length", "n" .. n, null))
  end
  assert(rig:run("purge", "q") and rig:run("purge", "q/dead"))
  assert(rig:run("delete_prefix", "", { all = true }))
  rig:pass(7200 * S)
  rig:pass(0)
  assert.same({ 0, 0 }, { rig:ask "bytes", (rig:ask "timers") })
end

describe("with random commands and tiny limits", function()
  for _, part in ipairs { "lock", "queue", "rate", "store" } do
    for i, limit in ipairs(LIMITS) do
      it(part .. " refuses only producers, case " .. i, function()
        for seed = 1, 3 do
          local rig = Rig.new(ALL, limit[2])
          assert(play(rig, new_random(seed), SERVICES[part], limit[1]) > 0)
          empty(rig)
        end
      end)
    end
  end
end)

describe("at the limit on waiters", function()
  it("commands that need not wait still run", function()
    local rig = Rig.new(ALL, { waiters = 0 })
    local acquire, take = { "acquire", "a", "ann", "1h" }, { "take", "q", "1h" }
    local token = rig:run("line.try", acquire).result
    assert.same({ nil, "too_many_waiters" }, { rig:run("line.try", acquire) })
    assert.same({ nil, "too_many_waiters" }, { rig:run("line.try", take) })
    assert(rig:run("put", "q", 1))
    assert.is_true(rig:run("done", rig:run("line.try", take).result.receipt))
    assert.is_true(rig:run("release", "a", token))
    empty(rig)
  end)
end)

describe("a waiter that has missed its turn", function()
  it("leaves little behind, however long the name of its line", function()
    local rig = Rig.new(ALL .. [[
      function S.query:size()
        local _, timer = next(self._service.timers.due)
        return service.size(timer)
      end
    ]])
    local acquire = { "acquire", ("n"):rep(10000), "ann", "1h" }
    local token = rig:run("line.try", acquire).result
    assert(rig:run("line.try", acquire).ticket)
    assert(rig:run("release", acquire[2], token))
    rig:pass(2 * S)
    assert.same({ 0, 1 }, { rig:ask "bytes", (rig:ask "timers") })
    assert.is_true(rig:ask "size" < 1000)
  end)
end)

describe("permits", function()
  it("count a timer for each period", function()
    local rig = Rig.new(ALL, { bytes = 100 * 405 })
    for n = 1, 100 do
      assert(rig:run("permit", "a", 1000, 60 * S + n .. "us"))
    end
    assert.same({ nil, "full" }, { rig:run("permit", "a", 1000, "60s") })
    assert(rig:run("permit", "a", 1000, "60000001us"))
  end)
end)

describe("a lock that a handler has taken away", function()
  for _, command in ipairs { { "recount" }, { "forget_period", "a" },
      { "acquire", "a", "bob", "1h" }, { "acquire_slot", "a", "bob", "1h", 2 },
  } do
    it("frees its bytes after " .. command[1], function()
      local rig = Rig.new(ALL)
      assert(rig:run("acquire", "a", ("x"):rep(500), "1s"))
      rig:run("erase", "a")
      assert.is_nil((select(2, rig:apply { command = command })))
      assert.same({}, { rig:pass(2 * S) })
      empty(rig)
    end)
  end

  it("counts in full if it is taken again after a recount", function()
    local rig = Rig.new(ALL)
    assert(rig:run("acquire", "a", "ann", "1h"))
    local bytes = rig:ask "bytes"
    rig:run("erase", "a")
    rig:run "recount"
    assert(rig:run("acquire", "a", "bob", "1h"))
    assert.equal(bytes, rig:ask "bytes")
  end)
end)

describe("under a low limit on steps", function()
  it("all keys of an expired lease get their events", function()
    local rig = Rig.new('require("raft.atomic").limit(20000)' .. ALL)
    local lease = rig:run("lease.grant", "1s")
    for n = 1, 500 do
      assert(rig:run("set", "k" .. n, n, { lease = lease }))
    end
    for _ = 1, 100 do
      assert.same({}, { rig:pass(S / 10) })
    end
    assert.equal(0, rig:ask "bytes")
    assert.matches("^1000%-", rig:ask("list").position)
  end)

  it("a purge frees all jobs, though its later pages cost more", function()
    local rig = Rig.new('require("raft.atomic").limit(100000)' .. ALL)
    for n = 1, 2000 do
      assert(rig:run("put", "q", n <= 1000 and n or ("x"):rep(700)))
    end
    assert.equal(2000, rig:run("purge", "q"))
    for _ = 1, 10 do
      assert.same({}, { rig:pass(S / 10) })
    end
    assert.equal(0, rig:ask "bytes")
  end)

  it("smaller commands free what a first page cannot", function()
    local rig = Rig.new('require("raft.atomic").limit(20000)' .. ALL)
    local lease = rig:run("lease.grant", "1h")
    for n = 100, 499 do
      assert(rig:run("set", "k" .. n, n, { lease = lease }))
      assert(rig:run("set", "p" .. n, n) and rig:run("put", "q", n))
    end
    local bytes = rig:ask "bytes"
    assert.is_nil((rig:run("lease.revoke", lease)))
    assert.is_nil((rig:run("delete_prefix", "p")))
    assert.is_nil((rig:run("purge", "q")))
    assert.equal(bytes, rig:ask "bytes")
    assert(rig:run("lease.renew", lease, "1ms"))
    for n = 10, 49 do
      assert(rig:run("delete_prefix", "p" .. n))
      assert(rig:run("purge", "q", { limit = 10 }))
      assert.same({}, { rig:pass(S) })
    end
    assert.equal(0, rig:ask "bytes")
  end)
end)

describe("a state of 1.9.0", function()
  it("keeps everything, though it now counts more than its limit", function()
    local options = { bytes = 30000 }
    local rig = first_library.rig(ALL, options, "1.9.0")
    local token = assert(rig:run("acquire", "a", "ann", "1h"))
    assert(rig:run("acquire", "b", "bob", "1h"))
    assert(rig:run("put", "q", 1) and rig:run("put", "q", 2, { delay = "1h" }))
    assert(rig:run("set", "k", 1, "1h"))
    for n = 1, 200 do
      assert(rig:run("permit", "p", 1000, 60 * S + n))
    end
    local timers = rig:ask "timers"
    rig:upgrade(ALL, options)
    assert.is_true(rig:ask "bytes" > 200 * 400)
    assert.equal(timers, rig:ask "timers")
    assert.same({ nil, "full" }, { rig:run("permit", "p", 1000, "1s") })
    assert.equal(1, rig:ask("get", "k").value)
    assert.equal("bob", rig:ask("holder", "b").owner)
    assert.equal(1, rig:ask("counts", "q").delayed)
    assert.is_true(rig:run("release", "a", token))
    assert.is_true(rig:run("done", rig:run("take", "q", "1s").receipt))
    empty(rig)
  end)
end)

describe("a mirror", function()
  local EDIT = "function S:migrate(image) self:restore(image)"
    .. " self.items.k = nil end"

  local function cursor_of(rig)
    local answer = rig:ask("mirror", "")
    return assert(rig:ask("mirror", "", answer.cursor)).cursor
  end

  it("starts over after each migrate that changes keys", function()
    local rig = Rig.new(ALL)
    for _ = 1, 2 do
      rig:run("set", "k", 1)
      local cursor = cursor_of(rig)
      rig:upgrade(ALL)
      assert.is_false(rig:ask("mirror", "", cursor).more)
      rig.time = rig.time + S
      rig:upgrade(ALL .. EDIT)
      assert.same({ nil, "position_lost" }, { rig:ask("mirror", "", cursor) })
    end
    local cursor = cursor_of(rig)
    rig:run("set", "new", 1)
    assert.equal("new", rig:ask("mirror", "", cursor).events[1].key)
  end)
end)
