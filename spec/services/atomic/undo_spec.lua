-- SPDX-License-Identifier: MIT
--
-- raft.atomic undoes each kind of write, after each kind of failure.

local Rig = require "spec.services.rig"
local workshop = require "spec.support.workshop"

local MACHINE = [[
require "raft.atomic"
local ordered = require "raft.ordered"
local count, cache, behind = 0, {}, {}
local Class = { name = "class" }
Class.__index = Class
local proxy = setmetatable({}, {
  __newindex = setmetatable({}, { __newindex = behind }) })
local object = setmetatable({ 3, 1, 2 }, Class)
local M = {}
M.__index = M
function M.new()
  return setmetatable({ t = { a = 1 }, list = { 5, 3, 4, 1 }, empty = {},
    marked = raft.map {}, map = ordered.compact { a = { 1 }, 7 } }, M)
end
function M.snapshot() end -- so that a command may keep a closure
local function write(self) WRITE end
local function show(self)
  return { self, type(count) == "number" and count, ordered.keys(cache), behind,
    object, object.name or false, getmetatable(self.marked) or false,
    getmetatable(self.empty) ~= nil }
end
function M:apply(how)
  write(self)
  if how == "raise" then error "no" end
  if how == "weak" then Class.__mode = "k" end
  if how == "function" then return print end
  if how == "large" then return ("x"):rep(2 ^ 20 + 1) end
end
function M:query(writes)
  if writes then write(self) end
  return show(self)
end
return M]]

local WRITES = {
  "self.t.a = 2", "self.t.a = nil", "self.t.b = 2", "self.t = {}",
  "self.t.a = 2 self.t.a = 3", "self.t.a, self.list[1], count = 0, 0, 9",
  "local function f() self.t.a = 5 return 6 end self.t.a = f()",
  "count = count + 1", "local function f() count = 4 end f()",
  "function count() end", "function cache.f() end", "function cache:f() end",
  "local t = setmetatable({ x = 1 }, getmetatable(proxy)) t.x, t.x = 2, nil",
  "proxy.x = 1", "rawset(self.t, 'b', 1)", "setmetatable(object, nil)",
  "setmetatable(self.empty, Class)", "raft.map(self.empty)",
  "self.marked.x = 1", "rawset(self.marked, 1, 1)",
  "table.insert(self.marked, 1)", "table.insert(self.list, 9)",
  "table.insert(self.list, 2, 9)", "table.remove(self.list)",
  "table.remove(self.list, 2)", "table.insert(object, 1, 9)",
  "table.remove(object, 1)", "table.move(self.list, 1, 4, 3)",
  "table.move(self.list, 1, 2, 1, self.empty)", "table.sort(self.list)",
  "ordered.sort(object)", "self.map.a = 2", "self.map.a = nil",
  "self.map[1], self.map[2] = 8, 9", "load('(...).t.a = 2')(self)",
  "load('a = 2', 'x', 't', self.t)()",
  "load('function f() end', 'x', 't', cache)()",
  "coroutine.wrap(function() self.t.a = 2 end)()",
  "pcall(function() self.t.a = 2 error 'caught' end)",
  "for i = 1, 2000 do self.list[i] = -i end",
}

describe("raft.atomic undoes", function()
  for _, write in ipairs(WRITES) do
    it(write, function()
      local source = MACHINE:gsub("WRITE", write)
      local machine = assert(workshop.open(source))
      local plain = assert(workshop.open((source:gsub("^[^\n]*",
        workshop.NO_ROLLBACK))))
      local rig, before = Rig.of(machine), { machine:query() }
      assert.same({}, { Rig.of(plain):apply { command = "keep" } })
      local after = { plain:query() }
      assert.equal("ok", after[1])
      assert.not_same(before, after)
      for _, how in ipairs { "raise", "function", "large", "weak" } do
        assert.is_string(select(2, rig:apply { command = how }))
        assert.same(before, { machine:query() }, how)
      end
      assert.same(after, { machine:query(true) })
      assert.same(before, { machine:query() })
      rig:apply { command = "keep" }
      assert.same(after, { machine:query() })
      machine:close()
      plain:close()
    end)
  end
end)

describe("raft.atomic in a plain machine", function()
  local function open(body, top)
    return Rig.of(assert(workshop.open(
      workshop.around(body, 'require "raft.atomic" ' .. (top or "")))))
  end

  it("undoes only the failed command of a batch", function()
    local machine = open([[
      table.insert(self.held, command)
      assert(command ~= 2)
      return self.held]]).machine
    local results = machine:apply { { command = 1 }, { command = 2 },
      { command = 3 } }
    assert.same({ 1, 3 }, results[3].value)
  end)

  it("takes an error's text before undoing", function()
    local rig = open "local e = {} e.code = 7 error(e)"
    assert.same({ nil, "{code=7}" }, { rig:run() })
  end)

  it("undoes a tick that fails, and each next_tick", function()
    local rig = open([[
      return self.held end
      function M:on_tick(entry)
        self.held.ticks = entry.elapsed
        assert(entry.elapsed == 1)
      end
      function M:next_tick()
        self.held.asked = true
        return assert(self.held.ticks)]], 'require "raft.ticks"')
    rig:run()
    rig:apply { elapsed = 1 }
    assert.is_string(select(2, rig:apply { elapsed = 2 }))
    assert.same({ ticks = 1 }, rig:run())
    assert.equal(1, rig.next_tick)
  end)

  it("restores a variable whatever the collector is doing", function()
    -- The collector needs many commands to reach 'held', and many more after.
    local rig = open([[
      local node = chain
      while node.next do node = node.next end
      return node.run(command)]], [[
      local function behind(node)
        for _ = 1, 2000 do node = { next = node } end
        return node
      end
      local held, ballast = nil, behind {}
      local chain = behind { run = function(command)
        local function replace() held = { text = command.text } end
        if command.text then replace() end
        for i = 1, command.garbage do local _ = { i, ballast } end
        assert(command.text ~= "undone")
        return held.text
      end }]])
    rig:apply { command = { garbage = 0, text = "kept" } }
    for round = 1, 400 do
      rig:apply { command = { garbage = 1000, text = "undone" } }
      assert.equal("kept", (rig:apply { command = { garbage = 900 + round } }))
    end
  end)

  it("does not keep what a command has dropped", function()
    for _, writes in ipairs { 0, 1000 } do
      local machine = assert(workshop.open(workshop.around([[
        for i = 1, command[2] do self.held[i] = i end
        self.held.map = command[1] and compact() or nil
        for i = 1, command[1] or 0 do self.held.map[i] = TEXT end]], [[
        require "raft.atomic"
        local compact = require("raft.ordered").compact
        local TEXT = ("x"):rep(1e6)]]),
        { memory = 16e6 }))
      assert(machine:apply { { command = { 10, 0 } },
        { command = { false, writes + 100 } }, { command = { 10, 0 } } })
      machine:close()
    end
  end)
end)
