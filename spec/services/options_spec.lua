-- SPDX-License-Identifier: MIT
--
-- Handlers read the options in force, and an upgrade names the settings that it
-- loses.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local try = require "spec.services.try_upgrade"
local version = require "raft.internal.member.upgrade.version"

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
    assert.equal("\129\163map\128", rig.machine:fields().all)
  end)
end)

describe("an upgrade", function()
  local INIT = [[function S:init(options)
    self.ttl, self.count = options.ttl, 0
    self.rules = { most = options.most, least = 1 }
  end
  function S.command:add() self.count = self.count + 1 end]]

  local function notes_of(report)
    return { kept_fields = report.kept_fields, left_fields = report.left_fields,
      dropped_options = report.dropped_options }
  end

  local function noted(old_options, options, source)
    local rig = Rig.new(INIT, old_options)
    rig:run "add"
    return notes_of(select(2, try(rig, source or INIT,
      { machine_options = options })))
  end

  it("names the fields that init would make differently", function()
    local expected = { kept_fields = { "rules.most", "ttl" } }
    assert.same(expected, noted({ ttl = 1 }, { ttl = 2, most = 3 }))
    assert.same({ "rules.least" }, noted({}, {},
      (INIT:gsub("least = 1", "least = 2"))).kept_fields)
  end)

  it("names no field that it adds, or that the code has given up", function()
    assert.same({}, noted({}, { ttl = 2 }))
    assert.same({}, noted({ ttl = 1 }, { ttl = 1 },
      (INIT:gsub("options.ttl", "nil"))))
  end)

  it("names a renamed field, unless migrate moves its data", function()
    local renamed = INIT:gsub("self.count", "self.total")
    local with = noted({}, {}, renamed)
    assert.same({ left_fields = { "count" } }, with)
    assert.same({}, (noted({}, {}, renamed .. [[;
      function S:migrate(image)
        self:restore(image)
        self.total = self.count or self.total
      end]])))
  end)

  it("names the field that an undo of a renaming leaves", function()
    local rig = Rig.new(INIT, {})
    rig:run "add"
    rig:upgrade((INIT:gsub("f.count", "f.total")), {})
    rig:run "add"
    assert.equal("unused:total", (try(rig, INIT)))
  end)

  it("names no field that has no data", function()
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
