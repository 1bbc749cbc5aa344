-- SPDX-License-Identifier: MIT
--
-- Handlers read the options in force, and an upgrade names the settings that it
-- loses.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local emptied = require "raft.upgrade.emptied"
local settings = require "raft.upgrade.settings"
local version = require "raft.upgrade.version"

describe("service.option", function()
  local SOURCE = [[
    function S:init(options) self.shared = options and options.list end
    function S.query:get(name) return service.option(self, name) end
    function S.command:spoil()
      table.insert(self.shared, "state")
      table.insert(service.option(self, "list"), "copy")
    end]]

  it("returns the options in force", function()
    local rig = Rig.new(SOURCE, { ttl = "2s", off = false, none = core.null })
    assert.equal("2s", rig:ask("get", "ttl"))
    assert.is_false(rig:ask("get", "off"))
    rig:upgrade(SOURCE, { ttl = "1h" })
    assert.same({ ttl = "1h" }, rig:ask "get")
    assert.is_nil(Rig.new(SOURCE):ask("get", "ttl"))
  end)

  it("is the same after handlers have changed what they got", function()
    local rig = Rig.new(SOURCE, { list = { 1 } })
    rig:run "spoil"
    assert.same({ 1 }, rig:ask("get", "list"))
    assert(rig:restore(rig))
    assert.same({ 1 }, rig:ask("get", "list"))
  end)

  it("cannot be named keep, and says so", function()
    assert.matches("the option keep says how many events a topic keeps",
      (select(2, Rig.new(SOURCE, { keep = "7min" }))))
  end)

  it("works in init, and keeps an empty map a map", function()
    local rig = Rig.new("function S:init() self.all = service.option(self) end",
      { map = core.map {} })
    assert.equal("\129\163map\128", emptied.fields(rig.machine).all)
  end)
end)

describe("an upgrade", function()
  local INIT = [[function S:init(options)
    self.ttl, self.count = options.ttl, 0
    self.rules = { most = options.most, least = 1 }
  end
  function S.command:add() self.count = self.count + 1 end]]

  -- Returns what is noted with the state at hand, and without it.
  local function noted(old_options, options, source)
    local rig = Rig.new(INIT, old_options)
    rig:run "add"
    local codes, fields = { old = rig.machine:code() }, {}
    fields.old = emptied.fields(rig.machine)
    codes.new = rig:upgrade(source or INIT, options)
    fields.new = emptied.fields(rig.machine)
    local with, without = {}, {}
    settings.note(with, { machine_options = options }, codes, fields)
    settings.note(without, { machine_options = options }, codes)
    return with, without
  end

  it("names the fields that init would make differently", function()
    local expected = { kept_fields = { "rules.most", "ttl" } }
    assert.same({ expected, expected }, { noted({ ttl = 1 }, { ttl = 2,
      most = 3 }) })
    assert.same({ "rules.least" }, noted({}, {},
      (INIT:gsub("least = 1", "least = 2"))).kept_fields)
  end)

  it("names no field that it adds, or that the code has given up", function()
    assert.same({ {}, {} }, { noted({}, { ttl = 2 }) })
    assert.same({ {}, {} }, { noted({ ttl = 1 }, { ttl = 1 },
      (INIT:gsub("options.ttl", "nil"))) })
  end)

  it("names a renamed field, unless migrate moves its data", function()
    local renamed = INIT:gsub("self.count", "self.total")
    local with = noted({}, {}, renamed)
    assert.same({ left_fields = { "count" } }, with)
    assert.matches("in their place: count%. ", settings.warnings(with)[1])
    assert.same({}, (noted({}, {}, renamed .. [[;
      function S:migrate(image)
        self:restore(image)
        self.total = image.count
      end]])))
  end)

  it("names the field that an undo of a renaming leaves", function()
    local rig = Rig.new(INIT, {})
    rig:run "add"
    local codes = { old = rig:upgrade((INIT:gsub("f.count", "f.total")), {}) }
    rig:run "add"
    local fields, result = { old = emptied.fields(rig.machine) }, {}
    codes.new = rig:upgrade(INIT, {})
    fields.new = emptied.fields(rig.machine)
    settings.note(result, {}, codes, fields)
    assert.same({ "total" }, result.left_fields)
  end)

  it("names no field that has no successor, or no data", function()
    assert.same({}, (noted({}, {},
      (INIT:gsub("ttl, self.count = options.ttl, 0", "ttl = options.ttl")))))
    assert.same({}, (noted({}, {}, (INIT:gsub("self.rules", "self.laws")))))
  end)

  it("names no field that migrate sets", function()
    assert.same({}, (noted({ ttl = 1 }, { ttl = 2 }, INIT .. [[;
      function S:migrate(image) image.ttl = 5 self:restore(image) end]])))
  end)

  it("names an option that it drops, and the field of that option", function()
    assert.same({ dropped_options = { "ttl" }, kept_fields = { "ttl" } },
      (noted({ ttl = 1, most = 1 }, { most = 1 })))
  end)

  it("with set_options keeps the other options", function()
    local now = { code = version.collect({ machine = "raft.services",
      machine_options = { claim = "2s", timers = 5, waiters = 6 } }, {}) }
    assert.same({ claim = "2s", timers = 7, bytes = 8 }, version.decode(
      version.collect({ machine = "raft.services", set_options = { timers = 7,
        bytes = 8, waiters = core.null } }, now)).options)
  end)
end)
