-- SPDX-License-Identifier: MIT
--
-- The method add of a collection, in Lua and in C.

local Rig = require "spec.services.rig"
local workshop = require "spec.support.workshop"

local MAX = 9007199254740991
local SOURCE = [[
local args, records = require "raft.arguments", require "raft.records"
records.define(S, "free", { key = { "a", "b" } })
records.define(S, "typed", {
  schema = { n = args.integer { max = 9 }, m = args.optional(args.integer()) },
  indexes = { n = { "n", unique = true } } })
function S:init()
  self.free:put { a = 1, b = "x", n = 1, text = "1" }
  self.typed:put { n = 1 }
  self.typed:put { n = 5 }
end
function S.command:free(field, amount)
  return self.free:add(1, "x", field, amount)
end
function S.command:typed(id, field, amount)
  return self.typed:add(id, field, amount)
end
function S.command:short() return self.free:add(1, "n", 1) end
function S.command:shadow()
  self.free.add = 7
  return self.free.add
end
function S.query:add() return self.typed:add(1, "n", 1) end
function S.query:find(n) return self.typed:by("n", n):first() end
]]

for _, semantics in ipairs { 5, 7 } do
  describe("add under semantics " .. semantics, function()
    local rig

    before_each(function()
      rig = Rig.of(assert(workshop.open(Rig.file_of(SOURCE),
        { semantics = semantics })))
    end)

    local function refusal(...)
      return (select(2, rig:run(...)))
    end

    it("returns the sum as it is stored", function()
      assert.equal(-2, rig:run("free", "n", -3))
      assert.equal(-1.5, rig:run("free", "n", 0.5))
      assert.equal(0, rig:run("free", "n", 1.5))
      assert.same({}, { refusal("typed", 3, "n", 1) })
    end)

    it("obeys the schema, the key and the indexes", function()
      assert.equal(3, rig:run("typed", 1, "n", 2))
      assert.same({ id = 1, n = 3 }, rig:ask("find", 3))
      assert.is_nil((rig:ask("find", 1)))
      assert.equal("duplicate", refusal("typed", 1, "n", 2))
      for _, amount in ipairs { 7, -4, 0.5 } do
        assert.equal("invalid", refusal("typed", 1, "n", amount))
      end
      assert.equal("invalid", refusal("typed", 1, "id", 5))
      assert.equal(3, rig:run("typed", 1, "n", 0))
    end)

    it("refuses an overflow", function()
      assert.equal(MAX, rig:run("free", "n", MAX - 1))
      assert.equal("too_large", refusal("free", "n", 1))
      assert.equal("too_large", refusal("free", "n", -MAX - 1))
      assert.equal(0, rig:run("free", "n", -MAX))
      assert.equal(-MAX, rig:run("free", "n", -MAX))
      assert.equal("too_large", refusal("free", "n", -1))
      assert.equal("too_large", refusal("free", "n", math.huge))
    end)

    it("refuses what is no number, and a misuse", function()
      assert.equal("invalid", refusal("typed", 1, "m", 1))
      assert.equal("invalid", refusal("free", "text", 1))
      assert.equal("invalid", refusal("free", "n", "1"))
      assert.equal("invalid", refusal("free", "n", 0 / 0))
      assert.equal("invalid", refusal("free", 1, 1))
      assert.matches("a field and an amount, got 3 values", refusal "short")
      assert.matches("add: expected a command", (select(2, rig:ask "add")))
    end)

    it("gives way to a field of that name", function()
      assert.equal(7, rig:run "shadow")
    end)
  end)
end
