-- SPDX-License-Identifier: MIT
--
-- Tests the warning about the length of a list with a hole.

local watched = require "spec.lua.member.watcher.watched"

local STEADY = require("raft.machine.semantics").SINCE.steady_length

-- Returns the warnings and remarks about a command after a hole was made.
local function warnings_of(body, semantics, top)
  local machine = watched.open((top or "") .. watched.service([[
    local Sized = require("raft.service").class("Sized", { __len = type })
    function S:init() self.rooms, self.whole = { a = { 1, 2, 3 } }, { 1, 2 } end
    function S.command:leave() self.rooms.a[2] = nil end
    function S.command:use(id)
      local seats, own, unpack = self.rooms[id], { 1, nil, 3 }, table.unpack
      ]] .. body .. "\nend"), { instructions = 1000000,
    semantics = semantics or STEADY - 1 })
  machine:propose "leave"
  assert.equal("ok", machine:propose("use", "a").status)
  return machine:lines(), machine:remarks()
end

describe("a list of the state with a hole", function()
  for _, body in ipairs { "return #self.rooms.a", "return #self.rooms[id]",
    "seats[#seats + 1] = 4", "return #(seats)", "return #own + #seats",
    "return (function() return #seats end)()", "table.unpack(seats)",
    "return #self.rooms['a']", "unpack(seats)" } do
    it("is reported at: " .. body, function()
      local lines = warnings_of(body)
      assert.equal(1, #lines)
      assert.matches("^6: %S+ got state.rooms.a, which has a nil before item 3",
        lines[1])
    end)
  end

  for _, body in ipairs { "if not id then return #seats end",
    "return id or #seats", "return not id and #seats",
    "for _ = 1, 0 do unpack(seats) end", "seats[2] = 2 return #seats",
    "repeat seats = {} until #seats" } do
    it("gets only a remark at: " .. body, function()
      local lines, remarks = warnings_of(body)
      assert.same({}, lines)
      assert.matches("may get state.rooms.a", remarks[1].text)
    end)
  end

  it("is reported at table.insert", function()
    assert.matches("^6: table.insert got a list with a nil",
      warnings_of("table.insert(seats, 4)")[1])
  end)

  for _, body in ipairs { "return #seats", "table.insert(seats, 4)" } do
    it("needs a warning only without rollback at: " .. body, function()
      assert.same({ {}, {} }, { warnings_of(body, STEADY) })
      assert.equal(1, #warnings_of(body, STEADY, 'require "raft.no_rollback" '))
    end)
  end

  it("is reported at ipairs even if lengths are steady", function()
    assert.matches("^6: ipairs got a list with a nil",
      warnings_of("for _ in ipairs(seats) do end", STEADY)[1])
  end)

  for _, body in ipairs { "return #self.whole", "return #own", "-- #seats",
    "return '#seats'", "table.unpack(seats, 1, 3)", "return #self.rooms",
    "return table.concat(seats, ' ', 1, 1)",
    "seats.aa = {}\nreturn #seats[id .. id]",
    "local function sort(seats) end", "local function f() return #seats end",
    "local function sort() end\nsort(seats)",
    "local maps = { concat = next }\nmaps.concat(seats)",
    "setmetatable(seats, Sized)\nreturn #seats",
    "for i = 1, #self.whole do self.whole[i] = nil end" } do
    it("is harmless at: " .. body, function()
      assert.same({ {}, {} }, { warnings_of(body) })
    end)
  end
end)
