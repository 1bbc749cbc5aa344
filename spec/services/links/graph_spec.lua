-- SPDX-License-Identifier: MIT
--
-- Tests the names that snapshots give to constants, and the cost of the search.

local Rig = require "spec.services.rig"
local steps = require "spec.services.links.steps"
local workshop = require "spec.support.workshop"

-- Returns the name that a snapshot has for the value of 'kept'.
local function name_of(top, kept, files)
  files = files or {}
  files.main = Rig.file_of(("%s function S:init(options) self.kept = %s end")
    :format(top, kept))
  local rig = steps.open_files(files, { options = { a = {} } })
  local facts =
    require("raft.internal.member.upgrade.version").decode(rig.machine:shape())
  rig.machine:close()
  return facts[1] and facts[1].constant
end

describe("the name of a constant under semantics 5", function()
  local GET = "local C = {} return function() return C end"
  for _, case in ipairs {
    { "A", "local Z = {} local A = Z", "Z or A" },
    { "T[0.5][true][7]", "local T = { [0.5] = { [true] = { [7] = {} } } }",
      "T[0.5][true][7]" },
    { "T[(K)].a", "local K = {} local T = { [K] = { a = {} } }", "T[K].a" },
    { "T(metatable).__index.a",
      "local T = setmetatable({}, { __index = { a = {} } })", "T.a" },
    { "f():C", "local function new() " .. GET .. " end local f, g = new(),"
      .. " new()", "g and f()" },
    { "options.a", "", "options.a" },
    { "(classes).K.a", 'service.class("K", { a = {} })',
      'require("raft.service.classes").by_name.K.a' },
    { "C", "local T = {} do local C = {} T[T] = function() return C end end",
      "T[T]()" },
    { "a:C", 'local get = require "a"', "get()", { a = GET } },
    { "a:(module)", 'require "a"', 'require "a"', { a = "return {}" } },
    { "T." .. ("k"):rep(198) .. "#2",
      'local k = ("k"):rep(300) local T = { [k] = {}, [k .. 2] = {} }',
      "T[k .. 2]" },
  } do
    it("is " .. case[1]:sub(1, 30), function()
      assert.equal(case[1], name_of(case[2], case[3], case[4]))
    end)
  end

  it("has all digits of an integer key", function()
    local key = rawget(math, "maxinteger") or 7
    assert.equal("T[" .. key .. "]",
      name_of("local T = { [" .. key .. "] = {} }", "T[" .. key .. "]"))
  end)

  it("ignores a user's field query_handlers in an earlier service", function()
    local edges = { [".question"] = "queries", [".query_handlers"] = "other" }
    require("raft.machine.legacy.queries").add_old_edge(
      { ["service.library"] = {} }, edges)
    assert.equal("queries", edges[".question"])
  end)

  it("is missing for the tables of luaraft", function()
    assert.is_nil(name_of("", 'require "raft.service.topics"'))
    assert.is_nil(name_of("", "math"))
  end)
end)

describe("the search for constants", function()
  -- The module needs the Lua state of a machine. Its steps are counted there.
  local CHAIN = [[
    local key, count = {}, 0
    local chain = { key }
    for _ = 1, %d do chain[key] = {} key = chain[key] end
    local graph = require "raft.machine.links.graph"
    if jit then jit.off() end
    debug.sethook(function() count = count + 1 end, "", 100)
    local values = graph.of({ sandbox = {},
      origin = { name = "" }, sources = {},
      loaded = { ["raft.service.classes"] = {} } }, chain).values
    debug.sethook()
    return { steps = count, nodes = #values }
  ]]

  it("is linear in a chain of tables that are keys", function()
    local _, short = workshop.try(CHAIN:format(100), { sandbox = false })
    local _, long = workshop.try(CHAIN:format(200), { sandbox = false })
    assert.equal(202, long.nodes)
    assert.is_true(short.steps < long.steps and long.steps < 3 * short.steps)
  end)
end)
