-- SPDX-License-Identifier: MIT
--
-- The order of keys that are objects. spec/services/atomic/twin_spec.lua tries
-- random sets of them, and renames_spec.lua their identity in an upgrade.

local Rig = require "spec.services.rig"
local ordered = require "raft.ordered"
local steps = require "spec.services.links.steps"

-- Objects show as their field 'is'.
local TOP = [[
local atomic, raft = require "raft.atomic", require "raft"
local A, B, C = { is = "A" }, { is = "B" }, { is = "C" }
local function f() end
local function show(t)
  local words = {}
  for key in pairs(t) do
    words[#words + 1] = type(key) == "table" and key.is
      or type(key) == "string" and key or type(key)
  end
  return table.concat(words, " ")
end
]]

local function upgrade(rig, text)
  assert(steps.rename(rig, text, nil, { variables = { ["*"] = "keep" } }))
end

local function file_of(top, act, set)
  return Rig.file_of(([[%s %s
    function S.command:act() %s end
    function S.query:show() return show(%s), A, B, C, f and nil end]]):format(
    TOP, top, act, set or "self.set"))
end

local function result(body)
  return steps.open_file(file_of("", body)):run "act"
end

describe("the order of keys that are objects", function()
  for name, case in ordered.pairs {
    ["follows the other keys"] = { "number x boolean B function A userdata",
      "self.set = { [B] = 1, [f] = 1, x = 1, [A] = 1, [true] = 1, 1,"
        .. " [raft.null] = 1 }" },
    ["is that of each nested constructor"] = { "A B", [[
      self.set = { [A] = { [B] = 1, [A] = 1 }, [B] = { [A] = 1 } }
      assert(show(self.set[A]) == "B A")]] },
    ["survives an error in a constructor"] = { "B A", [[self.set = { [B] = 1,
      [A] = pcall(function() return { [A] = 1, [B] = error() } end) }]] },
    ["has a repeated key once"] = { "B A", [[
      self.set = { [A] = 1, [B] = 2, [A] = 3 } assert(self.set[A] == 3)]] },
    ["ignores a new value, and a nil for an absent key"] = { "A B C", [[
      local t = {} t[C] = nil t[A] = 1 t[B] = 1 t[A] = 2 t[C] = 1
      self.set = t]] },
    ["puts a key last that enters again"] = { "B A", [[
      local t = { [A] = 1, [B] = 1 } t[A] = nil t[A] = 1 self.set = t]] },
    ["sees rawset and __newindex"] = { "C A B", [[self.set = {}
      local proxy = setmetatable({}, { __newindex = self.set })
      proxy[C] = 1 rawset(self.set, A, 1) proxy[B] = 1]] },
    ["comes back with an inner rollback"] = { "B A C", [[
      local t = { [A] = 1, [B] = 1, [C] = 1 } self.set = t
      t[A] = nil t[A] = 1 t[C] = nil t[C] = 1
      local _, problem = atomic._call("write", tostring, function()
        t[B] = nil t[B] = 2 t[A] = nil t[A] = 2 error(show(t), 0)
      end)
      assert(problem == "C B A")]] },
    ["is kept by raft.copy"] = { "C new A", [[
      self.set = raft.copy { [C] = {}, [{ is = "new" }] = 1, [A] = 1 }
      assert(self.set[C] and self.set[A])]] },
    ["is kept in the instance"] = { "B new A", [[
      self[B] = 1 self[{ is = "new" }] = 1 self[A] = 1]], nil,
      "(function() local t = {} for key in pairs(self) do"
        .. " t[key] = type(key) == 'table' or nil end return t end)()" },
    ["is kept in a table of the file"] = { "own B A", "T[A] = nil T[A] = 1",
      'local T = { [A] = 1, [{ is = "own" }] = 1, [B] = 1 }', "T" },
    ["reaches the variables of a key"] = { "1 function", "(next(T))()",
      "local T = {} do local n = 0 T[function(k) n = n + (k or 1) return n"
        .. " end] = 1 end", "{ [tostring(next(T)(0))] = 1, [f] = 1 }" },
  } do
    it(name, function()
      local text = file_of(case[3] or "", case[2], case[4])
      local rig = steps.open_file(text)
      assert.same({}, { rig:run "act" })
      assert.equal(case[1], rig:ask "show")
      local digest = rig.machine:digest()
      steps.restart(rig)
      assert.equal(case[1], rig:ask "show")
      assert.equal(digest, rig.machine:digest())
      upgrade(rig, text .. " -- an edit")
      assert.equal(case[1], rig:ask "show")
    end)
  end

  it("has the keys that init makes only once", function()
    local text = [[local ordered = require "raft.ordered"
      local M, T = {}, {} M.__index = M
      function M.new() T[{}] = 1 return setmetatable({ [{}] = 1 }, M) end
      function M:apply() end
      function M:query() return { #ordered.keys(self), #ordered.keys(T) } end
      return M]]
    local rig = steps.open_file(text)
    steps.restart(rig)
    assert.same({ 1, 1 }, rig:ask "count")
    upgrade(rig, text .. " -- an edit")
    assert.same({ 1, 1 }, rig:ask "count")
  end)

  it("does not let a service's init give self such a key", function()
    assert.matches("got a table as a key of self",
      select(2, Rig.new "function S:init() self[{}] = 1 end"))
  end)

  it("is the first one again when init runs for a restore", function()
    local rig = steps.open_file(file_of([[local T = { [A] = 1, [B] = 1 }
      function S:init() assert(next(T) == A) T[A] = nil T[A] = 1 end]], "",
      "T"))
    steps.restart(rig)
    assert.equal("B A", rig:ask "show")
  end)

  it("lets an upgrade change the keys that no command has moved", function()
    local act = 'T[{ is = "new" }] = 1'
    local rig = steps.open_file(file_of(
      'local T = { [{ is = "old" }] = 1, [A] = 1 }', act, "T"))
    rig:run "act"
    upgrade(rig, file_of("local T = { [B] = 1, [A] = 1 }", act, "T"))
    assert.equal("B A new", rig:ask "show")
  end)

  it("lets a class reach its subclasses", function()
    local rig = steps.open [[
      local function class(super)
        local made = { subclasses = setmetatable({}, { __mode = "k" }) }
        made.__index = made
        if super then super.subclasses[made] = true end
        return made
      end
      local Animal = class()
      local Dog = class(Animal)
      for sub in pairs(Animal.subclasses) do sub.legs = 4 end
      function S.command:buy() self.dog = setmetatable({}, Dog) end
      function S.query:legs() return Animal and self.dog.legs end]]
    rig:run "buy"
    steps.restart(rig)
    assert.equal(4, rig:ask "legs")
  end)
end)

describe("a loop over keys that are objects", function()
  it("may remove a key twice", function()
    assert.equal(3, result [[local t, n = { [A] = 1, [B] = 1, [C] = 1 }, 0
      for key in next, t do t[key] = nil t[key] = nil n = n + 1 end
      return n]])
  end)

  it("cannot go on from a key that an earlier command has removed", function()
    local rig = steps.open_file(file_of("", [[
      if self.set then return next(self.set, A).is end
      self.set = { [A] = 1, [B] = 1 } self.set[A] = nil]]))
    rig:run "act"
    assert.matches("invalid key to 'next'", select(2, rig:run "act"))
  end)

  for _, count in ipairs { 5, 50 } do
    it("finds any of " .. count .. " keys with an iterator", function()
      assert.matches("invalid key to 'next'", result(([=[
        local t, list = { x = 1 }, {}
        for i = 1, %d do list[i] = {} t[list[i]] = i end
        local step = pairs(t)
        for i = #list - 1, 1, -1 do assert(step(t, list[i]) == list[i + 1]) end
        assert(step(t, "x") == list[1])
        return select(2, pcall(step, t, A))]=]):format(count)))
    end)
  end

  it("fails without rollback, and in semantics 9", function()
    local text = Rig.file_of "function S.command:act() next { [{}] = 1 } end"
    for _, rig in ipairs { steps.open_file(text, { semantics = 9 }),
      steps.open_file('require "raft.no_rollback" ' .. text) } do
      assert.matches("a table as a key has no order", select(2, rig:run "act"))
    end
  end)

  it("fails only where semantics 9 has counted a key", function()
    local source = [[local A = {} local T = {}
      function S.command:act()
        self.k = {} self.known, self.counted = { [self.k] = 1 }, { [{}] = 1 }
        T[A] = 1
      end
      function S.query:known() return next(self.known) == self.k
        and next(T) == A end
      function S.query:counted() return next(self.counted) end]]
    local rig = steps.open(source, { semantics = 9 })
    rig:run "act"
    upgrade(rig, Rig.file_of(source))
    for _ = 1, 2 do
      assert.is_true(rig:ask "known")
      assert.matches("a table as a key has no order",
        select(2, rig:ask "counted"))
      steps.restart(rig)
    end
  end)
end)

describe("an object that is no key of a table #slow", function()
  for name, write in pairs {
    ["any more"] = "room[user] = true room[user] = nil",
    ["and never was"] = "room[user] = nil",
    ["after a rollback"] = "room[user] = true",
  } do
    it("takes no memory there: " .. name, function()
      local rig = steps.open([[
        function S:init()
          self.rooms, self.users = {}, {}
          for i = 1, 300 do self.rooms[i] = {} end
          for i = 1, 600 do self.users[i] = {} end
        end
        function S.command:visit(i, fails)
          local user = self.users[i]
          for _, room in ipairs(self.rooms) do ]] .. write .. [[ end
          return not fails or self:refuse("no", "no")
        end]], { memory = 7 * 1024 * 1024 })
      local fails = name == "after a rollback"
      for i = 1, 600 do
        assert.equal(not fails or nil, (rig:run("visit", i, fails)))
      end
      rig.machine:close()
    end)
  end
end)
