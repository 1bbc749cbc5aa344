-- SPDX-License-Identifier: MIT
--
-- Which changes of a schema spare an upgrade the check of its records.

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local workshop = require "spec.support.workshop"
local null = require("raft").null

describe("an upgrade", function()
  -- The record 2 fits no schema, so the upgrade fails if it reads records.
  local SOURCE = [[local args = require "raft.arguments"
    local integer, optional = args.integer, args.optional
    require("raft.records").define(S, "items", { schema = { %s } })
    function S.command:spoil()
      self.items:put { a = 1 }
      self.items.rows[next(self.items.rows)] = { id = 2, unknown = true }
    end
  ]]
  local function is_checked(old, new, more)
    local rig = assert(Rig.new(SOURCE:format(old)))
    assert.is_nil((select(2, rig:run "spoil")))
    local ok, why = pcall(rig.upgrade, rig, SOURCE:format(new) .. (more or ""))
    rig.machine:close()
    assert(ok or why:find "{id = 2} does not fit the schema", why)
    return not ok
  end

  it("checks no record if the schema only accepts more", function()
    assert.is_false(is_checked(
      [[a = integer { max = 9, examples = { 1 } },
        b = optional(args.list(args.object { c = args.enum { "{,=", 2.5 } }))]],
      [[a = optional(args.number { min = -0.5 }), d = optional(integer()),
        b = optional(args.any()), e = args.nullable(optional(integer(), 1))]]))
  end)

  for _, case in ipairs {
    { "a new default", "optional(integer())", "optional(integer(), 0)" },
    { "a number that must be whole", "args.number()", "integer()" },
    { "a default that a client may have cleared",
      "args.nullable(optional(integer(), 0))", "optional(integer(), 0)" },
    { "a default that was null",
      'optional(optional(args.any(), 0), require("raft").null)', "args.any()" },
    { "nulls that a value may hold", "args.raw()",
      "args.nullable(args.any())" },
    { "a choice that the signature may have rounded",
      "args.enum { 1, 2 ^ 60 }", "args.enum { 1, 2, 2 ^ 60 }" },
  } do
    it("checks the records for " .. case[1], function()
      assert.is_true(is_checked("a = " .. case[2], "a = " .. case[3]))
    end)
  end

  it("checks the records of a wider schema if migrate writes", function()
    assert.is_true(is_checked("a = integer()", "a = optional(integer())",
      [[function S:migrate(image)
          self:restore(image)
          self.items:put { a = 1 }
        end]]))
  end)
end)

describe("a schema that is taken for a wider one", function()
  -- Returns nothing if the records would be checked. Otherwise checks them
  -- anyway, and returns how many there are, and the first difference.
  local SOURCE = [[
    local args = require "raft.arguments"
    local Schema = require "raft.records.schema"
    require("raft.records").define(S, "items")
    local function build(plan)
      local made
      if plan.kind == "object" then
        local fields = {}
        for name, field in pairs(plan.fields) do fields[name] = build(field) end
        made = args.object(fields)
      elseif plan.kind == "map" then
        made = args.map(build(plan.key), build(plan.item), plan.options)
      elseif plan.kind == "list" then
        made = args.list(build(plan.item), plan.options)
      else
        local names = { text = "string", whole = "integer", choice = "enum" }
        made = args[names[plan.kind] or plan.kind](plan.options)
      end
      made = plan.is_nullable and args.nullable(made) or made
      return plan.is_optional and args.optional(made, plan.default) or made
    end
    local function schema_of(items, plan)
      return Schema.new("items", build(plan).fields, items.key, {})
    end
    local encode = require("raft.records.signature").encode
    args.command(S, "compare", { old = args.raw() }, { new = args.raw() },
      { records = args.raw() })
    function S.command:compare(old_plan, new_plan, records)
      local items, limits, count = self.items, {}, 0
      local is_old, old = pcall(schema_of, items, old_plan)
      local is_new, new = pcall(schema_of, items, new_plan)
      if not (is_old and is_new) or old.signature == new.signature then
        return nil
      end
      old:attach(limits)
      new:recognize(items, limits)
      for _, record in ipairs(new.fitting and records or {}) do
        local ok, stored = pcall(items.put, items, record)
        if ok then
          items:delete(stored.id)
          local checked = args.check(new.record, stored)
          for name, field in pairs(new.record.fields) do
            if stored[name] == nil and field.is_nullable then
              checked[name] = nil
            end
          end
          assert(encode(checked) == encode(stored), encode(stored))
          count = count + 1
        end
      end
      return count
    end
  ]]
  local KINDS = { "whole", "number", "duration", "text", "boolean", "choice",
    "any", "list", "map", "object" }
  local NAMES = { "a", "b", "1s" }
  local SCALARS = { 0, 1, 2, 3, 1.5, "", "a", "b", "1s", "abc", true, false }

  local function new_options(random, kind)
    if kind == "choice" then
      return random:list(1, 3, function()
        return SCALARS[random:integer(1, #SCALARS - 2)]
      end)
    end
    local options = { min = random:integer(0, 1), max = random:integer(1, 3) }
    if kind == "text" and random:one_in(3) then
      options.pattern, options.examples = random:pick { "a*", "%l+" }, { "a" }
    end
    return options
  end

  local function new_value(random, plan)
    if random:one_in(6) then
      return random:pick { null, {}, { 1 }, { a = null }, random:pick(SCALARS) }
    elseif plan.kind == "choice" then
      return random:pick(plan.options)
    elseif plan.kind == "list" then
      return random:list(0, 3, function()
        return new_value(random, plan.item)
      end)
    elseif plan.kind == "map" or plan.kind == "object" then
      local value = {}
      for _, name in ipairs(NAMES) do
        local inner = plan.item or plan.fields[name]
        if inner and not random:one_in(plan.item and 2 or 5) then
          value[name] = new_value(random, inner)
        end
      end
      return value
    elseif plan.kind == "text" then
      return SCALARS[random:integer(6, 10)]
    elseif plan.kind == "boolean" then
      return random:boolean()
    end
    return SCALARS[random:integer(1, plan.kind == "any" and #SCALARS or 5)]
  end

  -- Returns a plan of a type. With 'old', most of it is taken from that plan.
  local function new_plan(random, depth, old, kinds)
    local function is_kept() return old and not random:one_in(6) end
    local plan = { kind = is_kept() and old.kind
      or random:pick(kinds or { KINDS[random:integer(1, depth < 3 and 10 or 7)],
        depth < 3 and KINDS[random:integer(8, 10)] or "whole" }) }
    local same = old and old.kind == plan.kind and old or {}
    plan.options = is_kept() and same.options or new_options(random, plan.kind)
    if plan.kind == "object" then
      plan.fields = {}
      for _, name in ipairs(NAMES) do
        local field = same.fields and same.fields[name]
        if field and is_kept() or random:one_in(same.fields and 8 or 2) then
          plan.fields[name] = new_plan(random, depth + 1, field)
        end
      end
    elseif plan.kind == "list" or plan.kind == "map" then
      plan.item = new_plan(random, depth + 1, same.item)
      plan.item.is_optional = nil
      plan.key = is_kept() and same.key or random:pick {
        { kind = "text", options = new_options(random, "text") },
        { kind = "choice", options = { "a", random:pick(NAMES) } } }
    end
    for _, flag in ipairs { "is_nullable", "is_optional" } do
      if is_kept() then
        plan[flag] = old[flag]
      else
        plan[flag] = random:boolean()
      end
    end
    if is_kept() then
      plan.default = old.default
    elseif random:one_in(3) then
      plan.default = new_value(random, plan)
    end
    return plan
  end

  it("accepts each record of the old one as it is #slow", function()
    -- The command gives the library new schemas, which hold closures.
    local rig = assert(Rig.new(workshop.NO_ROLLBACK .. SOURCE))
    local random = helper.random()
    local wider = 0
    for round = 1, helper.full and 40000 or 1200 do
      local old = { kind = "object", fields = { a = new_plan(random, 1) } }
      local new = new_plan(random, 0, old, { "object" })
      new.is_optional, new.is_nullable = nil, nil
      local count, failure = rig:run("compare", old, new,
        random:list(12, 12, function() return new_value(random, old) end))
      assert(not failure, "round " .. round .. ": " .. tostring(failure))
      if (count or 0) > 0 then
        wider = wider + 1
      end
    end
    assert(wider > (helper.full and 300 or 90), wider)
  end)
end)
