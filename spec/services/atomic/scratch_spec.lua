-- SPDX-License-Identifier: MIT
--
-- The journal keeps no old values of the tables that a unit has made itself.

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local workshop = require "spec.support.workshop"

local SINCE = require("raft.machine.semantics").SINCE.unnoted_scratch

-- What 'undone' returns shows which writes were noted.
local TOP = [[
local atomic = require "raft.atomic"
local function undone(fn) return select(2, atomic._call("read", type, fn)) end
local function kept(fn) return select(2, atomic._call("write", type, fn)) end
local function filled()
  local t = {}
  t[1], t.name = "a", "b"
  table.insert(t, "c")
  rawset(t, 3, "d")
  return t
end
local function show(t) return table.concat(t) .. (t.name or "") end
]]

local function open(source, semantics)
  return Rig.of(assert(workshop.open(Rig.file_of(TOP .. source),
    { semantics = semantics })))
end

local function run(body, semantics)
  local rig = open("function S:init() self.old = { 1 } end"
    .. " function S.command:go() " .. body .. " end", semantics)
  local result, message = rig:run "go"
  rig.machine:close()
  return result or message
end

describe("a rollback", function()
  it("leaves the unit's own tables alone, unless the semantics are older",
    function()
      assert.equal("acdb", run "return show(undone(filled))")
      assert.equal("", run("return show(undone(filled))", SINCE - 1))
    end)

  it("does so in a query", function()
    local rig = open "function S.query:go() return show(undone(filled)) end"
    assert.equal("acdb", rig:ask "go")
    rig.machine:close()
  end)

  it("does so whichever addresses the tables reuse", function()
    assert.is_true(run [[for _ = 1, 20000 do
      if show(undone(filled)) ~= "acdb" then return "noted" end
    end
    return true]])
  end)

  for name, making in pairs { ["the unit around it"] = "filled()",
                              ["an earlier unit"] = "kept(filled)" } do
    it("restores a table of " .. name, function()
      assert.equal("acdb3", run("local t = " .. making .. [[
        undone(function()
          t[9], t[1], t.name = 9, "x", nil
          kept(function() table.insert(t, 1, "y") end)
        end)
        return show(t) .. #t]]))
    end)
  end

  it("restores an old table behind a new one's __newindex", function()
    assert.same({ 1 }, run [[undone(function()
      setmetatable({}, { __newindex = self.old })[2] = 2
    end)
    return self.old]])
  end)

  it("takes a new table out of the state", function()
    assert.same({ 1 }, run [[undone(function()
      local t = {}
      t.old, self.old = self.old, t
      t.old[1], t[1] = 2, 3
    end)
    return self.old]])
  end)
end)

describe("a write to a new table", function()
  it("takes the same steps as before", function()
    local body = [[local t = filled()
      t[("x"):rep(5000)], t[0.5], t[true], t[t] = 1, 2, 3, 4
      pcall(rawset, t, 0 / 0, 5)
      return atomic.steps()]]
    assert.equal(run(body, SINCE - 1), run(body))
  end)

  it("cannot give a metatable a __gc", function()
    assert.same({ false, 1 }, run [[return {
      (atomic._call("write", type, function()
        local meta = {}
        setmetatable(self.old, meta)
        self.old[1], meta.__gc = 2, true
      end)), self.old[1] }]])
  end)

  it("hides no table that has such a metatable from the search", function()
    local rig = open [[
      function S:init() self.old = setmetatable({}, {}) end
      function S.command:go()
        local t = {}
        t[1], self.old = self.old, nil
        getmetatable(t[1]).__gc, t[1] = true, nil
      end]]
    assert.matches("__gc", (select(2, rig:run "go")))
    rig.machine:close()
  end)
end)

describe("the length of a new table", function()
  it("passes over a gap that its constructor has left", function()
    assert.equal(5, run "local t = { 1, [5] = 5 } t[2] = 2 return #t")
  end)

  it("passes over a gap that a rollback has left", function()
    assert.equal(5, run [[return #undone(function()
      local t = {}
      t[1] = 1
      setmetatable(t, {}) -- its writes now get records
      for at = 2, 4 do t[at] = at end
      setmetatable(t, nil)[5] = 5
      return t
    end)]])
  end)

  it("is that of an old one with the same keys", function()
    local rig = open [[
      local CHANGES = {
        function(t) t[#t + 1] = true end,
        function(t) t[#t] = nil end,
        function(t) table.insert(t, true) end,
        function(t) table.remove(t) end,
        function(t, key) t[key] = true end,
        function(t, key) t[key] = nil end,
        function(t, key) rawset(t, key, true) end,
        function(t, key) setmetatable({}, { __newindex = t })[key] = true end,
        function(t, key) table.insert(t, math.min(key, #t + 1), nil) end,
      }
      local FIRST = { function() return {} end,
        function() return { true, [4] = true } end }
      function S.command:lengths(first, changes)
        local old, lengths = kept(FIRST[first]), { {}, {} }
        for side, t in ipairs { old, FIRST[first]() } do
          for i, change in ipairs(changes) do
            CHANGES[change[1] ](t, change[2])
            lengths[side][i] = #t
          end
        end
        return lengths
      end]]
    helper.check(500, function(random)
      local changes = {}
      for i = 1, random:integer(1, 20) do
        changes[i] = { random:integer(1, random:one_in(4) and 9 or 3),
          random:integer(1, 8) }
      end
      local lengths = assert(rig:run("lengths", random:integer(1, 2), changes))
      assert.same(lengths[1], lengths[2])
    end)
    rig.machine:close()
  end)
end)
