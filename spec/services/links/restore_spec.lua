-- SPDX-License-Identifier: MIT
--
-- Tests that the state of a service comes back as it was: tables at several
-- places, and objects of named classes.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local input = require "raft.internal.support.input"
local steps = require "spec.services.links.steps"
local stored = require "spec.fixture.links.stored"

local USERS = [[
  function S:init() self.by_id, self.by_mail = {}, {} end
  function S.command:signup(id, mail)
    local user = { credit = 0 }
    self.by_id[id], self.by_mail[mail] = user, user
  end
  function S.command:topup(id, n)
    self.by_id[id].credit = self.by_id[id].credit + n
  end
  function S.query:credit(mail) return self.by_mail[mail].credit end
]]

local ORDERS = [[
  local Order = service.class("Order", {})
  Order.__index = Order
  function Order:total() return self.price * 2 end
  function S:init() self.orders = {} end
  function S.command:add(price)
    table.insert(self.orders, setmetatable({ price = price }, Order))
  end
  function S.query:total(id) return self.orders[id]:total() end
]]

-- Each level holds the one below twice.
local LADDER = [[
  function S:init() self.top = { n = 0 } end
  function S.command:grow(levels)
    for _ = 1, levels do self.top = { self.top, self.top } end
  end
  function S.command:count(side)
    local at = self.top
    while at[side] do at = at[side] end
    at.n = at.n + 1
    return at.n
  end
  function S.command:spoil() self.z = print end
]]

local OLD = { semantics = 3 }
local MIGRATE = " function S:migrate(image) self:restore(image) end "

local function ann(given)
  local rig = steps.open(USERS, given)
  rig:run("signup", 1, "ann")
  return rig
end

local function credit_after_topup(rig)
  rig:run("topup", 1, 10)
  return rig:ask("credit", "ann")
end

describe("a record under two keys", function()
  it("stays one record through restarts and upgrades", function()
    local rig = ann()
    steps.restart(rig)
    assert.equal(10, credit_after_topup(rig))
    steps.restart(rig, true)
    assert.equal(20, credit_after_topup(rig))
    assert(steps.upgrade(rig, steps.code_of(USERS), true))
    assert.equal(30, credit_after_topup(rig))
  end)

  it("is one record for migrate", function()
    local rig = ann()
    assert(steps.upgrade(rig, steps.code_of(USERS .. [[
      function S:migrate(image)
        image.by_id[1].credit = 5
        self:restore(image)
      end]])))
    assert.equal(15, credit_after_topup(rig))
  end)

  it("has the hash of two equal records", function()
    local split = steps.open((USERS:gsub("user, user", "user, { credit = 0 }")))
    split:run("signup", 1, "ann")
    local one, hash = steps.save(ann(), true)
    local two, split_hash = steps.save(split, true)
    assert.same({ "l", "v" }, { one:sub(1, 1), two:sub(1, 1) })
    assert.equal(hash, split_hash)
    assert.equal(steps.upgrade(ann(), steps.code_of(USERS)),
      steps.upgrade(split, steps.code_of(USERS)))
  end)

  it("is split under semantics 3, and on the way from and to it", function()
    local rig = ann(OLD)
    assert.equal("v", steps.save(rig):sub(1, 1))
    assert(steps.upgrade(rig, steps.code_of(USERS), true))
    assert.equal(0, credit_after_topup(rig))
    for _, more in ipairs { "", MIGRATE } do
      rig = ann()
      assert(steps.upgrade(rig, steps.code_of(USERS .. more, OLD), true))
      assert.equal(steps.save(ann(OLD)), steps.save(rig))
      assert.equal(0, credit_after_topup(rig))
    end
  end)

  it("is split by a service's own snapshot under semantics 8", function()
    local rig = steps.open(USERS .. "function S:snapshot() return self end",
      { semantics = 8 })
    rig:run("signup", 1, "ann")
    assert.equal(steps.save(ann(OLD)), steps.restart(rig))
  end)
end)

describe("a state with a class, a constant and a shared table", function()
  it("comes back as it was", function()
    local rig = steps.open_file [[
local service = require "raft.service"
local Users = service.new()

local User = {}
User.__index = User
function User:top_up(amount) self.credit = self.credit + amount end

local ADMIN = { level = 9 }

function Users:init() self.by_id, self.by_mail = {}, {} end

function Users.command:sign_up(id, mail)
  local user = setmetatable({ credit = 0, role = ADMIN }, User)
  self.by_id[id], self.by_mail[mail] = user, user
end

function Users.command:top_up(id, amount)
  local user = self.by_id[id] or self:refuse("not_found", "no such user")
  user:top_up(amount)
end

function Users.query:find(mail)
  local user = self.by_mail[mail] or self:refuse("not_found", "no such user")
  return { credit = user.credit, is_admin = user.role == ADMIN }
end

return Users
]]
    rig:run("sign_up", 1, "ann")
    steps.restart(rig)
    assert(steps.upgrade(rig, rig.machine:code(), true))
    rig:run("top_up", 1, 5)
    assert.same({ credit = 5, is_admin = true }, rig:ask("find", "ann"))
  end)
end)

describe("a state that is a tree", function()
  it("is stored as under semantics 3", function()
    local images = {}
    for semantics = 3, 4 do
      local rig = Rig.of(assert(core.machine_open { machine = "raft.services",
        semantics = semantics, options = { keep = { events = 5 } } }))
      assert(rig:run("put", "mail", { to = "ann" }))
      assert(rig:run("set", "a", { 1, 2 }, "1min"))
      assert(rig:run("acquire", "door", "bob", "1s"))
      assert(rig:run("line.try", { "acquire", "door", "eve", "1s" }).ticket)
      images[semantics] = steps.save(rig)
    end
    assert.equal("v", images[4]:sub(1, 1))
    assert.is_true(images[3] == images[4])
  end)
end)

describe("service.class", function()
  local function one_order()
    local rig = steps.open(ORDERS)
    rig:run("add", 4)
    return rig
  end
  local RENAMED = ORDERS:gsub('"Order"', '"Purchase"')

  it("keeps the methods of objects", function()
    local rig = one_order()
    steps.restart(rig)
    assert(steps.upgrade(rig, steps.code_of(ORDERS .. MIGRATE), true))
    assert.equal(8, rig:ask("total", 1))
  end)

  it("asks for semantics 4", function()
    local _, code = core.decode(steps.code_of(ORDERS, OLD))
    assert.equal(4, code.semantics)
  end)

  it("refuses an upgrade that loses a class, unless it has migrate", function()
    local rig = one_order()
    assert.matches("objects of the class Order, which this code lacks",
      select(2, steps.upgrade(rig, steps.code_of(RENAMED))))
    assert(steps.upgrade(rig, steps.code_of(RENAMED .. [[
      function S:migrate(image)
        assert(getmetatable(image.orders[1]) == nil)
        setmetatable(image.orders[1], Order)
        self:restore(image)
      end]]), true))
    steps.restart(rig)
    assert.equal(8, rig:ask("total", 1))
  end)

  for source, expected in pairs {
    ['service.class({})'] = "FILE:3: service.class: expected a name and a",
    ['service.class("A", {}) service.class("A", {})'] = "two classes have",
    ['service.class("B", service.class("A", {}))'] = "already has the name A",
    ['function S:init() service.class("A", {}) end'] = "at the top of a file",
    ['service.class("A", { __gc = print })'] = "a metatable with __gc",
    ['service.class("A", {}) function S:snapshot() end'] = "keeps no classes",
  } do
    it("refuses " .. source, function()
      assert.matches(expected, select(2, Rig.new(source)), 1, true)
    end)
  end
end)

describe("members whose links differ under semantics 8", function()
  -- The variable is no part of the state, so a restart makes a second table.
  local CACHING = [[
    local cached
    function S:init() self.list = {} end
    function S.command:add()
      cached = cached or { n = 0 }
      table.insert(self.list, cached)
    end
  ]]
  local function hashes(migrate)
    local one = steps.open(CACHING, { semantics = 8 })
    local other = steps.open(CACHING, { semantics = 8 })
    local code = steps.code_of(CACHING .. migrate)
    for _ = 1, 2 do
      steps.restart(other)
      one:run "add"
      other:run "add"
    end
    assert.equal(one.machine:digest(), other.machine:digest())
    return assert(steps.upgrade(one, code, true)),
      assert(steps.upgrade(other, code))
  end

  it("can upgrade", function()
    assert.equal(hashes "")
    assert.equal(hashes(MIGRATE))
  end)

  it("notice a migrate that would give them different states", function()
    assert.not_equal(hashes [[function S:migrate(image)
      image.list[1].n = 1
      self:restore(image)
    end]])
  end)
end)

describe("a state with 2^50 paths", function()
  local function ladder(given, levels)
    local rig = steps.open(LADDER, given)
    rig:run("grow", levels or 50)
    return rig
  end

  it("is saved, hashed, restored and upgraded", function()
    local rig = ladder()
    assert.equal(1, rig:run("count", 1))
    assert.is_true(#steps.restart(rig, true) < 2000)
    assert(rig.machine:digest())
    assert(rig.machine:view "state")
    assert(steps.upgrade(rig, steps.code_of(LADDER .. MIGRATE), true))
    assert.equal(2, rig:run("count", 2))
  end)

  it("may come from init", function()
    local source = LADDER:gsub("{ n = 0 }", "%0 S.command.grow(self, 50)")
    local rig = steps.open(source)
    assert(steps.upgrade(rig, steps.code_of(source .. MIGRATE), true))
    assert.equal(1, rig:run("count", 2))
  end)

  it("is refused where each place needs a copy", function()
    assert.matches("would take more than 256 MiB",
      select(2, steps.upgrade(ladder(), steps.code_of(LADDER, OLD))))
    assert.matches("at too many places",
      select(2, ladder().machine:view "fields"))
    assert.matches("would not fit the memory",
      select(2, ladder(OLD).machine:snapshot()))
    assert.matches("would not fit the memory",
      select(2, steps.upgrade(ladder(OLD), steps.code_of(LADDER))))
  end)

  it("is refused by luaraft state", function()
    local _, question = core.encode { steps = { { "top" } } }
    assert.matches("too many places to be shown; name a smaller part",
      select(2, ladder().machine:look(question)))
  end)

  it("is refused as an answer, and in a compact map", function()
    local rig = steps.open(LADDER .. [[
      local compact = require("raft.ordered").compact
      function S.command:get() return self.top end
      function S.command:set() compact({}).top = self.top end
      function S.command:convert() compact(self.top) end
      function S.command:fill(count)
        local record, list = { ("x"):rep(1000) }, {}
        for i = 1, count do list[i] = record end
        return #compact(list)[count][1]
      end]])
    rig:run("grow", 50)
    for _, command in ipairs { "get", "set", "convert" } do
      assert.matches("at so many places", select(2, rig:run(command)))
    end
    assert.equal(1000, rig:run("fill", 5000))
  end)

  it("has the path of a value that cannot be stored named", function()
    local rig = ladder { semantics = 8 }
    rig:run "spoil"
    assert.matches("value.z: a function", select(2, rig.machine:snapshot()))
  end)

  it("may have 64 levels on every path under semantics 8", function()
    local source = LADDER .. "function S.command:keep() self.%s = self.top end"
    for _, name in ipairs { "a", "b", "c", "x", "y", "z" } do
      local rig = steps.open(source:format(name), { semantics = 8 })
      for _ = 1, 62 do
        rig:run("grow", 1)
        rig:run "keep"
      end
      steps.restart(rig)
      rig:run("grow", 1)
      assert.matches("deeper than 64", select(2, rig.machine:snapshot()))
    end
  end)
end)

describe("a stored snapshot with links", function()
  local image = stored.image:gsub("%s", ""):gsub("..", function(digits)
    return string.char(tonumber(digits, 16))
  end)
  local function open()
    return steps.open_file(assert(input.read "spec/fixture/links/graph.lua"),
      { options = stored.options, semantics = 4 })
  end

  it("opens in this build", function()
    local rig = open()
    assert(rig.machine:restore { image })
    assert.equal(stored.state, rig:ask "describe")
  end)

  it("is restored or refused after any change of a byte #slow", function()
    local refused = 0
    for at = 2, #image, 3 do
      local rig = open()
      local byte = ({ "\193", "\1", "\147", "\192" })[at % 4 + 1]
      local ok, _, code = rig.machine:restore {
        image:sub(1, at - 1) .. byte .. image:sub(at + 1) }
      assert.is_true(ok or code == "machine")
      refused = refused + (ok and 0 or 1)
      rig.machine:close()
    end
    assert.is_true(refused > 50)
  end)
end)
