-- SPDX-License-Identifier: MIT
--
-- Schemas, the types map and nullable, and the export of a collection.

local Rig = require "spec.services.rig"
local lint = require "spec.support.brief_lint"
local raft = require "raft"
local replay = require "raft.internal.member.state.replay"
local shop = require "spec.services.records.shop"
local sim_command = require "spec.support.sim_command"
local version = require "raft.internal.member.upgrade.version"

local null = raft.null
local HEAD = [[local args = require "raft.arguments"
local S = require("raft.service").new()
require("raft.records").define(S, "items", { schema = %s,
  indexes = { n = { %q } } })
]]
local CALLS = [[
args.command(S, "put", { record = args.raw() })
args.command(S, "update", { id = args.raw() }, { changes = args.raw() })
function S.command:put(record) return self.items:put(record) end
function S.command:update(id, changes) return self.items:update(id, changes) end
function S.command:page(options) return self.items:by("n"):page(options) end
function S.command:count(n) return self.items:by("n", n):count() end
]]
local N = "{ n = args.integer { max = 9 } }"

describe("a schema", function()
  local folder, unit, count

  before_each(function() folder, count = sim_command.open(), 0 end)
  after_each(function() folder:close() end)

  local function file(schema, code, field)
    count = count + 1
    return folder:write("s" .. count .. ".lua",
      HEAD:format(schema, field or "n") .. (code or CALLS) .. "\nreturn S")
  end

  local function run(...)
    return (select(2, assert(unit:propose { ... })))
  end

  local function refuses(text, ...)
    local _, message, code = unit:propose { ... }
    assert.equal("invalid", code)
    assert.matches(text, message, 1, true)
  end

  it("checks writes and bounds, also after a restart", function()
    unit = raft.unit(file(N), { strict = true })
    run("put", { n = 5 })
    unit:restart()
    refuses("items.n: expected", "put", {})
    refuses("items.n: expected", "put", { n = 10 })
    refuses("the fields id, n", "put", { n = 1, m = 1 })
    refuses("the fields id, n", "update", 1, { m = 1 })
    refuses("items.n: expected", "update", 1, { n = null })
    refuses("expected a number", "page", { max = "1" })
    refuses("expected a number", "count", "5")
    assert.same({ { id = 1, n = 5 } }, run("page", { max = 99.5 }).records)
  end)

  it("stores defaults and microseconds", function()
    unit = raft.unit(file '{ n = args.optional(args.duration(), "1s") }')
    assert.equal(1e6, run("put", {}).n)
    assert.equal(2e6, run("update", 1, { n = "2s" }).n)
    assert.equal(1, run("count", "2s"))
    assert.equal(1e6, run("update", 1, { n = null }).n)
  end)

  it("leaves a nullable field cleared, although it has a default", function()
    local schema = "{ n = args.optional(args.nullable(args.%s()), 7) }"
    unit = raft.unit(file(schema:format "integer"))
    assert.equal(7, run("put", {}).n)
    assert.same({ id = 1 }, run("update", 1, { n = null }))
    assert.same({ id = 2 }, run("put", { n = null }))
    unit:upgrade(file(schema:format "number"))
    assert.equal(0, run("count", 7))
  end)

  it("gives a put no default that the stored record lacks too", function()
    unit = raft.unit(file [[{ n = args.optional(args.nullable(args.any()), 7),
      m = args.optional(args.integer(), 8) }]])
    assert.same({ id = 1, n = 7, m = 8 }, run("put", { id = 1 }))
    run("update", 1, { n = 1, m = 1 })
    assert.same({ id = 1, n = 7, m = 8 }, run("put", { id = 1 }))
    run("update", 1, { n = null })
    assert.same({ id = 1, m = 8 }, run("put", { id = 1 }))
    assert.same({ id = 2, n = 7, m = 8 }, run("put", {}))
  end)

  it("gives ids within their bounds", function()
    local function ids(bounds)
      return file("{ n = args.integer(), id = args.integer " .. bounds .. " }")
    end
    unit = raft.unit(ids "{ min = 1000, max = 1001 }", { strict = true })
    assert.equal(1000, run("put", { n = 1 }).id)
    assert.equal(1001, run("put", { n = 1, id = null }).id)
    assert.equal("full", select(3, unit:propose { "put", { n = 1 } }))
    assert.equal(2, run("put", { n = 2, id = 1001 }).n)
    unit:upgrade(ids "{ min = -5 }")
    assert.equal(1002, run("put", { n = 1 }).id)
  end)

  it("removes the nested nulls of older records", function()
    unit = raft.unit(file "nil")
    run("put", { n = 1, o = { a = 1, b = null } })
    unit:upgrade(file [[{ n = args.integer(), o = args.object {
      a = args.integer(), b = args.optional(args.integer()) } }]])
    assert.same({ a = 1 }, run("page").records[1].o)
  end)

  describe("that an older library has applied", function()
    local UNCHECKED = CALLS .. [[local store = require "raft.records.store"
    function S.command:force(record)
      local schemas, items = self._service.limits.schemas, self.items
      schemas.items = schemas.items:gsub("!$", "")
      store.write(items, store.place(items, items.key, record), nil, record)
    end]]

    it("has its nested nulls removed by the next upgrade", function()
      local schema = "{ n = args.integer(), o = args.list(args.any()) }"
      unit = raft.unit(file(schema, UNCHECKED))
      run("force", { id = 1, n = 1, o = { { a = 1, b = null } } })
      unit:upgrade(file(schema))
      assert.same({ { a = 1 } }, run("page").records[1].o)
    end)

    it("keeps its ids while their bounds are the same", function()
      local schema = "{ n = args.number(), id = args.integer { min = 1000 },"
        .. " o = args.any(), %s }"
      unit = raft.unit(file(schema:format "", UNCHECKED))
      run("force", { id = 1, n = 1, o = { a = 1, b = null } })
      unit:upgrade(file(schema:format ""))
      unit:upgrade(file(schema:format "m = args.optional(args.integer(), 7)"))
      assert.same({ { id = 1, n = 1, m = 7, o = { a = 1 } } },
        run("page").records)
      assert.error_matches(function()
        unit:upgrade(file(schema:format "m = args.integer()", CALLS .. [[
          function S:migrate(image)
            self:restore(image)
            self.items:put { id = 0, n = 1, m = 1, o = 1 }
          end]]))
      end, "{id = 0} does not fit the schema: items.id")
    end)

    it("has its ids checked by a wider schema", function()
      local schema = "{ n = args.integer(), id = args.integer { min = %d } }"
      unit = raft.unit(file(schema:format(1000), UNCHECKED))
      run("force", { id = 1, n = 1 })
      unit:upgrade(file(schema:format(1000)))
      assert.error_matches(function() unit:upgrade(file(schema:format(9))) end,
        "{id = 1} does not fit the schema: items.id")
      unit:upgrade(file(schema:format(1)))
    end)
  end)

  it("refuses an index on an unknown field", function()
    assert.error_matches(function() raft.unit(file(N, nil, "user.mail")) end,
      'a field of the schema, got "user.mail"')
  end)

  it("is checked by an upgrade, which keeps cursors", function()
    local function setting(n)
      return CALLS .. "function S:migrate(image) image.items:update(2, { n = "
        .. n .. " }) self:restore(image) end"
    end
    local function fails(path)
      assert.error_matches(function() unit:upgrade(path) end,
        "{id = 2} does not fit the schema: items.n")
    end
    unit = raft.unit(file(N))
    run("put", { n = 1 })
    unit:upgrade(file "nil")
    run("put", { n = 10 })
    local cursor = run("page", { limit = 1 }).cursor
    fails(file(N))
    unit:upgrade(file(N, setting(2)))
    fails(file(N, setting(10)))
    fails(file(N, CALLS .. [[function S:migrate(image)
      self:restore(image) self.items:put { id = 2 } end]]))
    unit:upgrade(file "{ n = args.any(), m = args.optional(args.any(), 7) }")
    assert.same({ { id = 2, n = 2, m = 7 } },
      run("page", { cursor = cursor }).records)
  end)

  it("takes maps and nulls from declared and generated calls #slow", function()
    local path = file([[{ n = args.nullable(args.integer()),
      tags = args.map(args.string(), args.nullable(args.boolean())) }]], [[
      local N = args.optional(args.nullable(args.integer()))
      args.command(S, "put", { tags = args.map(args.enum { "a", "b", "c" },
        args.nullable(args.boolean()), { min = 2 }) })
      function S.command:put(tags)
        return self.items:put { id = 1, n = 1, tags = tags }
      end
      args.command(S, "set", { n = N })
      function S.command:set(n) return self.items:update(1, { n = n }) end
      args.command(S, "edit", { new = args.object { n = N } })
      function S.command:edit(new) return self.items:update(1, new) end]])
    unit = raft.unit(path)
    refuses("tags.x: expected a key", "put", { x = true })
    refuses("tags.a: expected true or false, or null", "put", { a = 1 })
    refuses("a map of 2 to", "put", { a = true })
    local tags = { a = false, b = null }
    assert.same(tags, run("put", tags).tags)
    assert.equal(1, run("set").n)
    assert.is_nil(run("set", null).n)
    run("set", 2)
    assert.equal(2, run("edit", {}).n)
    assert.is_nil(run("edit", { n = null }).n)
    local report = lint.run { machine = path, commands = 60, strict = true }
    assert.same({ 0 }, { report.errors, report.finding })
  end)

  it("is not needed for lint to remark on a dotted field #slow", function()
    for record, remarks in pairs { ["a = { b = 1 }"] = 1, ["['a.b'] = 1"] = 0 }
    do
      local report = lint.run { commands = 5, machine = file("nil",
        "args.command(S, 'put') function S.command:put() self.items:put { "
        .. "id = 1, " .. record .. " } end", "a.b") }
      local text = table.concat(shop.column(report.remarks, "text"))
      assert.equal(remarks, (select(2, text:gsub('has the field "a.b"', ""))))
    end
  end)
end)

describe("a collection with a schema", function()
  local SOURCE = [[local args = require "raft.arguments"
    local steps = require("raft.atomic").steps
    require("raft.records").define(S, "items", { schema = ]] .. N .. [[ })
    function S.command:put(has_metatable)
      local record = { id = 1, n = 1 }
      if has_metatable then setmetatable(record, {}) end
      local before = steps()
      self.items:put(record)
      return steps() - before
    end
    function S.command:spoil(as_old_library)
      self.items:put { n = 1 }
      self.items.rows[next(self.items.rows)] = { id = 1, n = 10 }
      if as_old_library then self._service.limits.schemas = nil end
    end
  ]]

  it("takes the same steps for a record with a metatable", function()
    assert.equal(assert(Rig.new(SOURCE):run "put"),
      (Rig.new(SOURCE):run("put", true)))
  end)

  it("fails an upgrade that would convert a key", function()
    local rig = shop.open({ key = { "n" } }, { { n = "1s" } })
    assert.error_matches(function()
      rig:upgrade [[require("raft.records").define(S, "items", { key = { "n" },
        schema = { n = require("raft.arguments").duration() } })]]
    end, "its key would change")
  end)

  it("converts the stored texts of a field that becomes a duration", function()
    local rig = shop.open({}, { { n = "30s" }, { n = "1.5s" } })
    rig:upgrade [[require("raft.records").define(S, "items", {
        schema = { n = require("raft.arguments").duration() } })
      function S.query:n(id) return self.items:get(id).n end]]
    assert.same({ 30e6, 1.5e6 }, { rig:ask("n", 1), (rig:ask("n", 2)) })
  end)

  it("is scanned again only after a library without schemas", function()
    local rig = assert(Rig.new(SOURCE))
    rig:run "spoil"
    rig:upgrade(SOURCE)
    rig:run("spoil", true)
    for _, more in ipairs { "",
      "function S:migrate(image) self.items = image.items end" } do
      assert.error_matches(function() rig:upgrade(SOURCE .. more) end,
        "{id = 1} does not fit the schema")
    end
  end)
end)

describe("the export of a collection", function()
  it("is a list, whichever records exist", function()
    local rig = shop.open({}, { {}, {} })
    local function export(name)
      local answer = replay.look({ replayer = rig },
        version.encode { steps = { { name } }, records = true })
      return answer.mistake or replay.value_of(answer)
    end
    rig:run("delete", { 1 })
    assert.same({ { id = 2 } }, export "items")
    assert.equal("expected the name of a collection, got x", export "x")
  end)
end)
