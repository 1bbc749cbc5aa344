-- SPDX-License-Identifier: MIT
--
-- A stored log must fail at the same commands in every release. So what
-- raft.atomic counts may change only with a new revision of the sandbox.

local recorded = require "spec.fixture.semantics.5.steps"
local workshop = require "spec.support.workshop"

local LUA = rawget(_G, "jit") and "jit" or _VERSION:match "%d.%d"

-- It uses no library, since each version stores its own.
local MACHINE = [[
local atomic, ordered = require "raft.atomic", require "raft.ordered"
local s = ("x"):rep(640)
local M = {}
function M.new() return setmetatable({}, { __index = M }) end
function M:apply(command)
  local t, list = { a = 1, b = 2, c = 3 }, { 5, 4, 3, 2, 1 }
  local object, marked = setmetatable({ 3, 2, 1 }, {}), raft.map {}
  local heir = setmetatable({}, { __newindex = t })
  local map = ordered.compact { text = s, record = { s } }
  local run = assert(load("local atomic, ordered, s, t, list, object, marked,"
    .. " heir, map, up = ... return function(n) local x " .. command[1]
    .. " end"))(atomic, ordered, s, t, list, object, marked, heir, map)
  local before = atomic.steps()
  run(command[2])
  return atomic.steps() - before - 1
end
return M]]

describe("raft.atomic under semantics 5", function()
  local machine
  before_each(function()
    machine = assert(workshop.open(MACHINE, { semantics = 5 }))
  end)
  after_each(function()
    machine:close()
  end)

  local function result_of(body, levels)
    return assert(machine:apply { { command = { body, levels } } })[1].value
  end

  local function check(rows, measure)
    for _, row in ipairs(rows) do
      if row[LUA] ~= false then
        assert.equal(row[LUA] or row[1], measure(row[2]), row[2])
      end
    end
  end

  it("counts the recorded steps", function()
    check(recorded.steps, result_of)
  end)

  it("allows the recorded depths", function()
    check(recorded.depths, function(call)
      local body = "local function f() n = n - 1 if n > 0 then " .. call
        .. " end end f()"
      local fits, fails = 1, 256
      while fails - fits > 1 do
        local levels = math.floor((fits + fails) / 2)
        if type(result_of(body, levels)) == "number" then
          fits = levels
        else
          fails = levels
        end
      end
      assert.equal("too many nested calls: a recursion without end?",
        result_of(body, fails))
      return fits
    end)
  end)

  it("has the recorded error at the limit", function()
    assert.matches("^more than %d+ steps: a loop without end%?$",
      result_of "atomic.limit(9) repeat until false")
  end)
end)
