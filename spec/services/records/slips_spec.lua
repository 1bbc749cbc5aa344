-- SPDX-License-Identifier: MIT
--
-- What a collection does with a wrong id, a missing bound, or a key that is
-- taken.

local Rig = require "spec.services.rig"
local null = require("raft").null
local workshop = require "spec.support.workshop"

local SOURCE = [[
  local args, records = require "raft.arguments", require "raft.records"
  local unpack = table.unpack or unpack
  records.define(S, "plain", { indexes = { n = { "n", "-id" } } })
  records.define(S, "typed", { schema = { n = args.integer() } })
  records.define(S, "named", { key = { "name", "day" }, schema = {
    name = args.string { max = 3 }, day = args.optional(args.integer(), 1),
    n = args.integer() } })
  records.define(S, "free", { key = { "id" } })
  records.task(S, "purge", records.delete)
  function S:init()
    for id = 1, 5 do
      self.plain:put { n = 0 }
      self.typed:put { n = 0 }
      self.free:put { id = id, n = 0 }
    end
    self.named:put { name = "ann", n = 0 }
  end
  local function count(self, options)
    local seen = 0
    for _ in self.plain:range(options[1]) do seen = seen + 1 end
    return seen
  end
  local function call(self, name, method, list)
    return self[name][method](self[name], unpack(list))
  end
  S.command.call, S.query.call, S.command.count, S.query.count =
    call, call, count, count
  function S.command:by(list, options)
    return self.plain:by(unpack(list)):count(options)
  end
  function S.command:purge(last)
    records.start(self, "purge", nil, self.plain, { max = last })
  end
  function S.command:purge_all() records.start(self, "purge", 1, self.plain) end
]]

for how, head in pairs { [""] = "",
  [" without rollback"] = 'require "raft.no_rollback"\n' } do
  describe("a collection" .. how, function()
    local rig

    before_each(function() rig = assert(Rig.new(head .. SOURCE)) end)
    after_each(function() rig.machine:close() end)

    -- Returns the codes with which the methods that take a key answer.
    local function codes(name, one, other)
      local found = {}
      for method, more in pairs { get = {}, delete = {}, update = { { n = 1 } },
                                  add = { "n", 1 } } do
        local list = { one, other }
        for _, value in ipairs(more) do
          table.insert(list, value)
        end
        local result, code = rig:run("call", name, method, list)
        assert.is_nil(result)
        found[code or "missing"] = true
      end
      return found
    end

    local function left()
      for _ = 1, 5 do
        rig:pass(100000)
      end
      return rig:ask("call", "plain", "count", {})
    end

    it("refuses an id that put would refuse", function()
      for _, name in ipairs { "plain", "typed" } do
        for _, id in ipairs { "2", true, -1, 2.5, 2 ^ 52 } do
          assert.same({ invalid = true }, codes(name, id))
        end
        assert.same({ missing = true }, codes(name, 0))
        assert.same({ missing = true }, codes(name, 2 ^ 52 - 1))
      end
    end)

    it("refuses a key of another type than its schema has", function()
      assert.same({ invalid = true }, codes("named", 7, 1))
      assert.same({ invalid = true }, codes("named", "ann", "1"))
      assert.same({ missing = true }, codes("named", "annette", 1))
      assert.same({ missing = true }, codes("free", "2"))
    end)

    it("refuses a bound on its ids that is no number", function()
      assert.same({ nil, "invalid" }, { rig:run("purge", "2") })
      assert.same({ nil, "invalid" }, { rig:run("by", { "key", "2" }) })
      assert.same({ nil, "invalid" },
        { rig:run("by", { "n", 0 }, { above = "2" }) })
      assert.equal(3, rig:run("by", { "n", 0 }, { above = 2.5 }))
      assert.equal(5, rig:run("call", "free", "count", { { max = "2" } }))
      assert.equal(5, left())
    end)

    it("refuses empty options, unless a query reads", function()
      assert.same({ nil, "invalid" }, { rig:run "purge" })
      for _, options in ipairs { {}, { max = null } } do
        assert.same({ nil, "invalid" }, { rig:run("count", { options }) })
        assert.equal(5, rig:ask("count", { options }))
      end
      assert.equal(1, rig:run("call", "plain", "first", { {} }).id)
      assert.equal(5, rig:run("count", {}))
      rig:run("purge", 2)
      assert.equal(3, left())
      rig:run "purge_all"
      assert.equal(0, left())
    end)

    it("inserts a record only under a free key", function()
      for name, record in pairs { plain = { id = 5 }, typed = { id = 5 },
        free = { id = 5 }, named = { name = "ann" } } do
        record.n = 1
        assert.same({ nil, "duplicate" },
          { rig:run("call", name, "insert", { record }) })
        assert.equal(0,
          rig:ask("call", name, "first", { { reverse = true } }).n)
      end
      assert.same({ id = 6, n = 1 },
        rig:run("call", "plain", "insert", { { id = null, n = 1 } }))
      assert.same({ name = "bob", day = 1, n = 1 },
        rig:run("call", "named", "insert", { { name = "bob", n = 1 } }))
      for _, record in ipairs { "ann", { id = "5" }, { n = "1" } } do
        assert.same({ nil, "invalid" },
          { rig:run("call", "typed", "insert", { record }) })
      end
    end)
  end)
end

describe("a collection in a log without a version", function()
  it("takes wrong ids and empty options as it always has", function()
    local rig = Rig.of(assert(workshop.open(Rig.file_of(SOURCE),
      { unversioned = true, semantics = 9 })))
    assert.same({}, { rig:run("call", "plain", "get", { "2" }) })
    assert.equal(5, rig:run("by", { "key" }, { max = "2" }))
    assert.equal(5, rig:run("count", { {} }))
    rig.machine:close()
  end)
end)

describe("a collection under semantics 9", function()
  it("takes no more steps to miss a wrong id", function()
    local source = SOURCE .. [[
      local steps = require("raft.atomic").steps
      function S.command:miss(id)
        local before = steps()
        self.plain:get(id)
        return steps() - before
      end]]
    local rig = assert(Rig.new(source))
    rig:upgrade(source, nil, 9)
    assert.equal(assert(rig:run("miss", 99)), rig:run("miss", "2"))
    rig.machine:close()
  end)
end)
