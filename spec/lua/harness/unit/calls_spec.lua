-- SPDX-License-Identifier: MIT
--
-- raft.unit: options, calls, events and closing.

local files = require "spec.lua.harness.unit.files"
local raft = require "raft"

local LOCKS = "../../../../docs/examples/locks.lua" -- relative to this file

local SHOP = [[
function S:init(options) self.left = options and options.stock or 1 end
function S.command:buy()
  if self.left == 0 then self:refuse("sold_out", "none is left") end
  self.left = self.left - 1
  self:publish("sales", { key = self:caller(), left = self.left })
  return self.left
end
function S.command:who() return self:caller() end
function S.query:who() return self:caller() end
]]

local function pack(...)
  return { n = select("#", ...), ... }
end

teardown(files.remove)

describe("the manual's example of raft.unit:", function()
  -- luacheck: read globals getfenv setfenv _ENV
  local path = "docs/examples/locks_spec.lua"
  if setfenv then
    setfenv(assert(loadfile(path)), getfenv(1))()
  else
    assert(loadfile(path, "t", _ENV))()
  end

  it("is on its page", function()
    local input = require "raft.internal.support.input"
    local example = input.read(path):match "\n.*"
    assert.truthy(input.read("docs/debugging.md"):find(example, 1, true))
  end)
end)

describe("a call of raft.unit", function()
  it("returns what a real client returns", function()
    local shop = raft.unit(files.service(SHOP))
    assert.same(pack(true, 0), pack(shop:propose { "buy" }))
    assert.same(pack(true, nil), pack(shop:query { "who" }))
    assert.same(pack(nil, "none is left", "sold_out", { refused = true }),
      pack(shop:propose { "buy" }))
    local unknown = pack(shop:propose { "sell" })
    assert.matches("^expected a list that begins with", unknown[2])
    assert.same(pack(nil, unknown[2], "apply_failed", nil), unknown)
  end)

  it("reaches a machine that is given as a module", function()
    local kv = raft.unit "raft.kv"
    assert(kv:propose { "set", "x", 1 })
    assert.same({ x = 1 }, kv:state())
  end)

  it("has the name of its caller", function()
    local shop = raft.unit(files.service(SHOP), { caller = "ann" })
    assert.same({ true, "ann" }, { shop:propose { "who" } })
    for i = 1, 100 do
      local given = { caller = "user " .. i }
      assert.same({ true, given.caller }, { shop:propose({ "who" }, given) })
      assert.same({ true, given.caller }, { shop:query({ "who" }, given) })
    end
    assert.same({ true, "ann" }, { shop:query { "who" } })
  end)

  it("runs once with a key", function()
    local shop = raft.unit(files.service(SHOP),
      { machine_options = { stock = 5 } })
    assert.same({ true, 4 }, { shop:propose({ "buy" }, { key = "a" }) })
    assert.same({ true, 4 }, { shop:propose({ "buy" }, { key = "a" }) })
    assert.same({ left = 4 }, shop:state())
  end)

  it("draws random numbers from the seed", function()
    local path = files.machine [[
      return { new = function()
        return { apply = function(_, _, entry) return entry.random(1e9) end }
      end }]]
    local function draw(seed)
      return (select(2, assert(raft.unit(path, { seed = seed }):propose(0))))
    end
    assert.equal(draw(1), draw(1))
    assert.not_equal(draw(1), draw(2))
  end)
end)

describe("a call of raft.unit that waits", function()
  local locks, token
  before_each(function()
    locks = raft.unit(LOCKS)
    token = select(2, locks:propose { "acquire", "a", "ann", "10s" })
  end)

  it("lets time pass until it is ready, or its wait has ended", function()
    local began, command = locks:time(), { "acquire", "a", "bob", "1s" }
    assert.equal("not_ready",
      select(3, locks:propose(command, { wait = "4s" })))
    assert.near(4e6, locks:time() - began, 1000)
    local ok, _, detail = locks:propose(command, { wait = "1min" })
    assert.same({ true, 0 }, { ok, detail.age_us })
    assert.near(10e6, locks:time() - began, 1000)
  end)

  it("has ended when the command that frees it returns", function()
    local query = locks:send_query({ "holder", "a", token }, { wait = "1min" })
    assert.is_false(query:is_done())
    assert(locks:propose { "release", "a", token })
    assert.is_true(query:is_done())
    assert.same({ true, { token = 0 } }, { query:wait() })
  end)

  it("keeps its place through a restart, and leaves it if cancelled", function()
    local calls = {}
    for i, name in ipairs { "bob", "cy", "di" } do
      calls[i] = locks:send_propose({ "acquire", "a", name, "1s" },
        { wait = "1min", caller = name })
    end
    assert.is_true(calls[1]:cancel())
    assert.equal("cancelled", select(3, calls[1]:wait()))
    locks:restart()
    assert(locks:propose { "release", "a", token })
    assert.same({ true, false }, { calls[2]:is_done(), calls[3]:is_done() })
    assert.equal("cy", locks:state().held.a.owner)
  end)

  it("keeps its caller's name while others call", function()
    local gate = raft.unit(files.service [[
      function S.ready:enter() return self.is_open, "gate" end
      function S.command:enter() return self:caller() end
      function S.command:open() self.is_open = true; self:wake "gate" end]])
    local call = gate:send_propose({ "enter" }, { wait = "1s", caller = "ann" })
    assert(gate:propose({ "open" }, { caller = "bob" }))
    assert.equal("ann", (select(2, call:wait())))
  end)

  it("is refused if 64 other callers wait", function()
    local function wait_as(name)
      locks:send_query({ "holder", "a", token }, { wait = "1s", caller = name })
    end
    for i = 1, 64 do
      wait_as("user " .. i)
    end
    assert.error_matches(function() wait_as "late" end, "64 callers")
  end)
end)

describe("unit:events", function()
  it("returns a topic's events, after a position or with a prefix", function()
    local shop = raft.unit(files.service(SHOP),
      { machine_options = { stock = 3 } })
    assert.same({}, shop:events "sales")
    for _, name in ipairs { "ann", "bob", "al" } do
      assert(shop:propose({ "buy" }, { caller = name }))
    end
    local all = shop:events "sales"
    assert.same({ 3, { key = "ann", left = 2 } }, { #all, all[1].value })
    assert.same({ all[3] }, shop:events("sales", { after = all[2].position }))
    assert.same({ all[1], all[3] }, shop:events("sales", { prefix = "a" }))
  end)

  it("returns more than one answer holds", function()
    local store = raft.unit "raft.services.store"
    for i = 1, 8 do
      assert(store:propose { "set", "k" .. i, ("x"):rep(200000) })
    end
    assert.equal(8, #store:events "changes")
  end)
end)

describe("raft.unit", function()
  it("raises an error for a wrong argument at the spec's line", function()
    local locks = raft.unit(LOCKS)
    for expected, misuse in pairs {
      ["raft.unit: .*nowhere.lua"] = function() raft.unit "nowhere.lua" end,
      ["raft.unit: .*caler"] = function() raft.unit(LOCKS, { caler = "" }) end,
      ["option time: expected"] = function() raft.unit(LOCKS, { time = 5 }) end,
      ["unit:advance: expected a duration"] = function() locks:advance(5) end,
      ["unit.state: expected a colon"] = function() locks.state() end,
      ["unit:propose: .*function"] = function() locks:propose { print } end,
      ["unit:query: option wait"] = function() locks:query(1, { wait = 1 }) end,
      ["option caller: expected a name"] = function()
        locks:query(1, { caller = ("x"):rep(64) })
      end,
      ["unit:upgrade: expected a Lua file"] = function() locks:upgrade() end,
      ["unit:events: .*%(invalid%)"] = function() locks:events(false) end,
    } do
      assert.matches("^[^:]*calls_spec.lua:%d+: .*" .. expected,
        (select(2, pcall(misuse))))
    end
    assert(locks:propose { "acquire", "a", "ann", "1s" })
  end)

  it("can be closed", function()
    local locks = raft.unit(LOCKS)
    locks:close()
    locks:close()
    assert.error_matches(function() locks:state() end, "got a closed one")
  end)

  it("is freed by the garbage collector, even while a call waits", function()
    local handles = setmetatable({}, { __mode = "v" })
    local function leave_one()
      local locks = raft.unit(LOCKS)
      assert(locks:propose { "acquire", "a", "ann", "1h" })
      locks:send_propose({ "acquire", "a", "bob", "1s" }, { wait = "1h" })
      handles[1] = locks.member.handle
    end
    leave_one()
    raft.unit(LOCKS):close() -- the limits of user code know the last coroutine
    collectgarbage()
    collectgarbage()
    assert.is_nil(handles[1])
  end)
end)
