-- SPDX-License-Identifier: MIT
--
-- The journal lets go of the values that no rollback needs.

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local workshop = require "spec.support.workshop"

local TOP = [[
local atomic, ordered = require "raft.atomic", require "raft.ordered"
local LONG, HUGE = ("x"):rep(50000), ("x"):rep(600000)
local up, t, list = "up", { text = "field", inner = { 1 } }, { "a", "b", "c" }
local map = ordered.compact { text = "map" }
local function show(value)
  if type(value) ~= "table" and type(value) ~= "userdata" then
    return tostring(value)
  end
  local parts = {}
  for key, inner in pairs(value) do
    parts[#parts + 1] = key .. "=" .. show(inner)
  end
  return "{" .. table.concat(parts, " ") .. "}"
end
local function state() return show { up, t, list, map } end
]]

local function open(body, options)
  return Rig.of(assert(workshop.open(workshop.around(
    "if command[1] == 'state' then return state() end " .. body, TOP),
    options)))
end

describe("a command of raft.atomic needs little memory for", function()
  for _, write in ipairs {
    "t.text = text", "rawset(t, 'text', text)", "up = text", "map.text = text",
    "t.inner = { text }", "t[i] = text t[i] = nil",
    "pcall(function() up = text end)", "local row = {} row.text = text",
    "local row = { text } table.insert(row, 1, i) setmetatable(row, {})",
    "table.insert(list, text) table.remove(list, 1)",
    "atomic._call('write', type, type, 1) t.text = text",
  } do
    it(write, function()
      local rig = open("for i = 1, 1600 do local text = LONG .. i " .. write
        .. " end error('end', 0)", { memory = 40e6 })
      local before = assert(rig:run "state")
      assert.same({ nil, "end" }, { rig:run() })
      assert.equal(before, rig:run "state")
      rig.machine:close()
    end)
  end
end)

-- Each count of writes is just above a size at which the journal could double.
if _VERSION == "Lua 5.4" then
  describe("the journal of new fields", function()
    for _, case in ipairs { { semantics = 7, writes = 11000, bytes = 0.8e6 },
      { semantics = 8, writes = 175000, bytes = 10e6 } } do
      it("stays small under semantics " .. case.semantics, function()
        local rig = open("for _ = 1, command[1] do t.new = nil end",
          { semantics = case.semantics })
        local before = rig.machine:status().bytes
        assert.same({}, { rig:run(case.writes) })
        assert.is_true(rig.machine:status().bytes - before < case.bytes)
      end)
    end
  end)
end

describe("a pruned journal", function()
  local WRITES = {
    "up = V", "pcall(function() up = V end)", "t.text = V", "t.text = nil",
    "t.inner[1] = V", "t.inner = { V }", "t.inner, t.old = {}, t.inner",
    "map.text = V", "map.text = nil", "map[1] = V", "list[1] = V",
    "list[#list] = V", "table.insert(list, V)", "table.insert(list, 1, V)",
    "table.insert(list, 2, V)", "table.insert(list, V) table.remove(list, 1)",
    "table.insert(list, V) table.remove(list, 2)", "grow()", "grow()", "grow()",
  }

  local function writes_of(random, count)
    local lines = {}
    for i = 1, count do
      lines[i] = random:pick(WRITES):gsub("V",
        ("%q"):format(("v"):rep(50) .. random:integer(1, 1e6)))
      if count > 9 and random:one_in(12) then
        lines[i] = ([[do local before = state()
          local ok = atomic._call("write", type, function() %s assert(%s) end)
          assert(ok or state() == before) end]]):format(writes_of(random, 9),
          random:pick { "true", "false" })
      end
    end
    return table.concat(lines, "\n")
  end

  it("rolls back random writes in nested units #slow", function()
    helper.check(helper.full and 40 or 12, function(random)
      local rig = open([[local kept, n = nil, 0
        local function grow()
          n = n + 1 kept = { kept, HUGE .. n, n .. HUGE }
        end ]] .. writes_of(random, 40) .. " assert(command[1], 'end')")
      rig:run(true)
      local before = assert(rig:run "state")
      assert.matches("end$", (select(2, rig:run(false))))
      assert.equal(before, rig:run "state")
      rig.machine:close()
    end)
  end)

  it("changes neither steps nor values", function()
    local rig = open [[for i = 1, 100 do up = LONG .. i t.text = up end
      return { atomic.steps(), #up, #t.text }]]
    assert.same({ 1 + 100 * (1 + 781 + 16) + 7, 50003, 50003 }, rig:run())
    rig.machine:close()
  end)

  it("leaves a table with holes the same length", function()
    local function length_after(growth)
      local rig = open [[local holes = {}
        atomic._call("write", type, function()
          for i = 0, 127 do
            holes[i % 64 + 1] = LONG
            holes[i % 64 + 1] = nil
          end
          up = HUGE:rep(command[1])
          t.text = up
          error "end"
        end)
        holes[1], holes[64] = 1, 1
        return #holes]]
      local length = assert(rig:run(growth))
      rig.machine:close()
      return length
    end
    assert.equal(length_after(0), length_after(4))
  end)

  -- Else the time would be quadratic. Memory shows the spacing without a clock.
  for _, case in ipairs {
    { "records", "for i = 1, 80000 do t.count = i end" },
    { "shifts", "for i = 1, 2800 do table.insert(list, 1, LONG) end" },
  } do
    it("is pruned less often if it has many " .. case[1], function()
      local rig = open("if command[1] then " .. case[2]
        .. " end for i = 1, 560 do list[1] = LONG .. i end")
      for _, is_long in ipairs { false, true } do
        assert.is_nil((select(2, rig:run(is_long))))
        assert.equal(is_long, rig.machine:status().peak > 20e6)
      end
      rig.machine:close()
    end)
  end

  it("still finds a __gc in a metatable that is garbage", function()
    local rig = open [[;(function()
        local meta = {} setmetatable({}, meta) meta.__gc = true
      end)()
      for i = 1, 800 do t.text = LONG .. i end]]
    assert.matches("__gc", (select(2, rig:run())))
    rig.machine:close()
  end)
end)
