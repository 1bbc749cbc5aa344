-- SPDX-License-Identifier: MIT
--
-- compact_migrate_spec.lua - compact maps that stay compact in an upgrade.

local Rig = require "spec.services.rig"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local ASK = 'require "raft.compact_migrate"\n'
local TYPE = "function S.query:type(name) return type(self[name]) end\n"
local OLD = [[require "raft.semantics_4"
  function S:init()
    self.kept, self.left = service.compact { 1 }, service.compact { { 2 } }
    self.plain = { { 3 } }
  end
  function S.command:make() self.late = service.compact() end
  function S.command:share() self.a = {} self.b = self.a end]]
local NEW = TYPE .. [[
  function S:init()
    self.kept, self.plain = service.compact(), service.compact()
  end
  function S.query:get(name) return self[name] end
]]
local MIGRATE = [[
  function S:migrate(image)
    image.seen = { kept = type(image.kept), left = type(image.left),
      plain = type(image.plain), late = type(image.late) }
    self:restore(image)
  end]]

describe("migrate", function ()
  it("gets plain tables unless the file asks", function ()
    local rig = Rig.new(OLD)
    rig:upgrade(NEW .. MIGRATE, nil, 5)
    assert.same({ kept = "table", left = "table", plain = "table",
      late = "nil" }, rig:ask("get", "seen"))
  end)

  for _, command in ipairs { "make", "share" } do
    it("gets the maps of the old init, after " .. command, function ()
      local rig = Rig.new(OLD)
      rig:run "make"
      rig:run(command)
      rig:upgrade(ASK .. NEW .. MIGRATE)
      assert.same({ kept = "userdata", left = "userdata", plain = "table",
        late = "table" }, rig:ask("get", "seen"))
    end)
  end

  it("gets them without asking if the service uses records", function ()
    local rig = Rig.new(OLD)
    rig:upgrade('require "raft.records"\n' .. NEW .. MIGRATE)
    assert.equal("userdata", rig:ask("get", "seen").left)
  end)

  for name, source in pairs { defined = NEW .. MIGRATE, missing = NEW,
    atomic = 'require "raft.atomic"\n' .. NEW .. MIGRATE } do
    it("leaves the types of a restart if it is " .. name, function ()
      local rig = Rig.new(OLD)
      rig:upgrade(ASK .. source)
      local restarted = Rig.new(ASK .. source)
      assert(restarted:restore(rig))
      for _, one in ipairs { rig, restarted } do
        assert.equal("userdata", one:ask("type", "kept"))
        assert.equal("userdata", one:ask("type", "plain"))
        assert.equal("table", one:ask("type", "left"))
        assert.same({ { 2 } }, one:ask("get", "left"))
      end
    end)
  end

  it("gets the maps of new() in a machine that is no service", function ()
    local source = [[local M = {} M.__index = M
      local compact = require("raft.ordered").compact
      function M.new() return setmetatable({ map = compact { 7 } }, M) end
      function M:apply() return { type(self.map), self.map[1] } end
      function M:snapshot() return self.map end
      function M:restore(map) self.map = map end
      M.migrate = M.restore
      return M]]
    local rig = Rig.of(assert(workshop.open(source)))
    local path = workshop.write(ASK .. source)
    local code = assert(version.collect({ machine = path }, {}))
    os.remove(path)
    assert(rig.machine:prepare { code = code, number = 2, index = 1, time = 1,
      trial = true })
    assert(rig.machine:switch())
    assert.same({ "userdata", 7 }, rig:run())
  end)
end)

describe("an upgrade with maps at 40 % of the memory #slow", function ()
  local BOOK = [[require "raft.semantics_4"
    function S:init() self.orders = service.compact() end
    function S.command:fill(first)
      for id = first, first + 99 do
        self.orders[id] = { id = id, account = "ann", market = "BTC-EUR",
          side = "buy", price = 100, units = 5, left = 5, fills = {} }
      end
    end
    function S.query:read() return { self.fee, self.orders[33000].id } end
  ]]
  local FEE = "function S:migrate(image) self:restore(image) self.fee = 25 end"

  local function filled()
    local rig = Rig.of(assert(workshop.open(Rig.file_of(BOOK),
      { memory = 8 * 1024 * 1024 })))
    for first = 1, 33000, 100 do -- an order takes about 102 bytes
      rig:run("fill", first)
    end
    return rig
  end

  it("names the line with which it can set a field", function ()
    local rig = filled()
    assert.error_matches(function () rig:upgrade(BOOK .. FEE) end,
      'limit of 8388608 bytes; require "raft.compact_migrate"')
    rig:upgrade(ASK .. BOOK .. FEE)
    assert.same({ 25, 33000 }, rig:ask "read")
  end)

  it("can drop a map that the new init does not make", function ()
    local rig = filled()
    rig:upgrade(ASK .. TYPE
      .. "function S:migrate(image) image.orders = nil self:restore(image) end")
    assert.equal("nil", rig:ask("type", "orders"))
  end)
end)
