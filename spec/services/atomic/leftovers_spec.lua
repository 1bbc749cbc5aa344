-- SPDX-License-Identifier: MIT
--
-- A unit of raft.atomic leaves nothing behind outside the state either: in the
-- journal, in the sandbox, or in the library.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local workshop = require "spec.support.workshop"

local ATOMIC = 'local atomic = require "raft.atomic" '

local function service(source)
  return Rig.of(assert(workshop.open(Rig.file_of(ATOMIC .. source),
    { memory = 16e6 })))
end

describe("a handler that is undone", function()
  -- The door opens by the clock, and only a wake moves the line.
  local DOOR = [[
    function S.ready:enter(from) return self:time() >= from, "door" end
    function S.command:enter() end
    function S.command:knock() self:wake "door" error "no" end
    local attempts = require "raft.service.attempts"
    function S.command:knock_twice()
      pcall(attempts.around("write", S.command.knock), self)
      self:wake "door"
    end]]

  it("moves no line, and does not hide a later wake", function()
    local rig = service(DOOR)
    assert(rig:run("line.try", { "enter", rig.time + 1 }).ticket)
    rig.time = rig.time + 1
    local before = rig.machine:view "state"
    rig:run "knock"
    assert.equal(before, rig.machine:view "state")
    rig:run "knock_twice"
    assert.not_equal(before, rig.machine:view "state")
  end)

  it("hides no key from a later next", function()
    assert.equal("c", service([[
      function S:init() self.set = { a = 1, b = 1, c = 1, d = 1 } end
      function S.ready:go()
        self.set.c = nil
        return next(self.set, "a") == "b"
      end
      function S.command:go() return (next(self.set, "b")) end]]):run "go")
  end)

  it("keeps its warning for the log", function()
    local rig = service [[
      local running = require "raft.service.running"
      function S.command:go() running.warn("test", "mind it") error "no" end]]
    rig:run "go"
    assert.matches("mind it", table.concat(rig.machine:warnings()))
  end)

  it("may have tried NaN as a key", function()
    local rig = service [[
      function S.command:go() self.x = 1 self[0/0] = 1 end]]
    assert.matches(":3: .*NaN", (select(2, rig:run "go")))
  end)

  it("still halts the machine if it has run out of memory", function()
    local rig = service [[
      function S.command:set() self:after("1s", "grow") end
      function S.command:size(bytes) self.size = bytes end
      function S.timer:grow()
        local s = ("x"):rep(self.size)
        return s .. s .. s .. s .. s .. s
      end]]
    rig:run "set"
    rig:pass(1e6)
    rig:run("size", 3e6)
    assert.error_matches(function() rig:run "timers.retry" end, "its limit")
  end)
end)

describe("an atomic machine", function()
  it("may ask itself in init", function()
    assert.equal(7, service([[
      function S.query:seven() return 7 end
      function S:init() self.x = self:query({ "seven" }, {}) end
      function S.query:x() return self.x end]]):ask "x")
  end)

  it("that has halted can be opened with other code", function()
    local path = workshop.write(workshop.around("return s" .. (" .. s"):rep(19),
      ATOMIC .. "atomic.limit(9) local s = ('x'):rep(1e6)"))
    finally(function() os.remove(path) end)
    local machine = assert(core.machine_open { machine = path, memory = 6e6,
      no_credit = true })
    assert.is_nil(machine:apply { { command = 1 } })
    workshop.write(workshop.NO_ROLLBACK .. workshop.around [[
      rawset(self.held, #self.held + 1, #("x"):rep(800))
      return assert(command[1]) and self.held]], path)
    local rig = Rig.of(assert(machine:reopen()))
    rig:run(false)
    assert.same({ 800, 800 }, rig:run(true))
  end)
end)
