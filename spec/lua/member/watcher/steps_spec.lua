-- SPDX-License-Identifier: MIT
--
-- steps_spec.lua - invariants that return a function: rules about a step.

local invariants = require "raft.machine.invariants"
local watched = require "spec.lua.member.watcher.watched"
local workshop = require "spec.support.workshop"

local NEVER_FALLS = [[local old = {}
  for key, value in pairs(self.all) do old[key] = value end
  return function () return self.all.n >= old.n, "it was " .. old.n end]]
local TELLS = [[return function (command, ok, answer)
  return false, tostring(command and command[1]) .. " " .. tostring(ok) .. " "
    .. tostring(answer) end]]

local PLAIN = [[
  local Base = {}
  local M = setmetatable({}, { __index = Base })
  function M.new()
    return { n = 0, apply = function (self, by)
      self.n = self.n + by
      return self.n
    end }
  end
  require("raft.service").invariant(%s, "rule", function (self) %s end)
  return M]]

describe("the invariants of a machine", function ()
  it("list each once, also for a service", function ()
    local rule, plain, service = {}, {}, { _parts = {} }
    plain.__index = plain
    service["service.library"] = {
      invariants_of = function () return { rule } end }
    local loader = { loaded = { ["raft.service.invariants"] = {
      plain = { of_part = { [plain] = { rule }, [service] = { rule } } } } } }
    assert.equal(1, #invariants.of(loader, plain, plain))
    assert.equal(1, #invariants.of(loader, service, service))
  end)
end)

for _, head in ipairs { "", 'require "raft.atomic" ' } do
  describe("an invariant of a plain machine " .. head, function ()
    local function broken(part, rule)
      local machine = watched.open(head .. PLAIN:format(part, rule))
      machine:apply { command = 5 }
      machine:apply { command = -7 }
      return machine:broken()
    end

    it("is checked after each entry, also if it is inherited", function ()
      for _, part in ipairs { "M", "Base" } do
        assert.matches('"rule" is broken after entry 2, %-7: it returned false',
          broken(part, "return self.n >= 0"))
      end
      assert.is_nil(broken("M", "return self.n >= -2"))
    end)

    it("may be a rule about a step, whose command is any value", function ()
      assert.matches("entry 2, %-7: 5 %-7 %-2", broken("M", [[local n = self.n
        return function (by, ok, answer)
          return ok and answer > n, n .. " " .. by .. " " .. answer
        end]]))
    end)

    it("may be stated for the class of the instance", function ()
      for _, meta in ipairs { "Class", "{ __index = Class }" } do
        local machine = watched.open(head .. ([[
          local Class = { apply = function () end }
          Class.__index = Class
          require("raft.service").invariant(Class, "rule",
            function () return false end)
          return { new = function () return setmetatable({}, %s) end }
        ]]):format(meta))
        machine:apply { command = 1 }
        assert.matches('"rule" is broken', machine:broken())
      end
    end)

    it("is not that of another machine in the file", function ()
      assert.is_nil(broken("{}", "return false"))
    end)

    it("is not checked unless the machine is watched", function ()
      local handle = assert(workshop.open(head
        .. PLAIN:format("M", "print(self.no.field)")))
      assert.equal(1, handle:apply { { index = 1, command = 1 } }[1].value)
      assert.is_nil(handle:broken())
    end)
  end)

  local function open(rule)
    return watched.open(head .. watched.service([[
      function S:init() self.all = { n = 0 } end
      function S.command:add(by) self.all.n = self.all.n + by return by end
      function S.command:no() self:refuse("no", "never") end
      function S.ready:wait() return false, "never" end
      function S.command:wait() end
      function S.command:fill() for i = 1, 2000 do self.all[i] = i end end
      function S.command:later() self:after("1s", "drop") end
      function S.timer:drop() self.all.n = -1 end
      service.invariant(S, "rule", function (self) ]] .. rule .. " end)"))
  end

  describe("a rule about a step " .. head, function ()
    it("compares the states around a command", function ()
      local machine = open(NEVER_FALLS)
      machine:propose("add", 5)
      machine:propose "no"
      assert.is_nil(machine:broken())
      machine:propose("add", -1)
      assert.matches('after entry 3, {"add", %-1}: it was 5', machine:broken())
    end)

    it("may return a function only in later states", function ()
      local machine = open("if self.all.n < 5 then return true end "
        .. NEVER_FALLS)
      machine:propose("add", -1)
      machine:propose("add", 6)
      assert.is_nil(machine:broken())
      machine:propose("add", -1)
      assert.matches("it was 5", machine:broken())
    end)

    it("judges a timer", function ()
      local machine = open(NEVER_FALLS)
      machine:propose "later"
      machine:wait()
      assert.matches("the timer drop: it was 0", machine:broken())
    end)

    for told, command in pairs {
      ["add true 7"] = { "add", 7 },
      ["later true nil"] = { "later" },
      ["no false refused(no): never"] = { "no" },
      ["add true 8"] = { "line.try", { "add", 8 } },
      ["wait false nil"] = { "line.try", { "wait" } },
    } do
      it("learns of the very first entry: " .. told, function ()
        local machine = open(TELLS)
        machine:propose(command[1], command[2])
        assert.equal(told, machine:broken():sub(-#told))
      end)
    end

    it("takes a restore for no step", function ()
      local machine, pieces = open(NEVER_FALLS), {}
      assert(machine.handle:snapshot())
      repeat
        pieces[#pieces + 1] = assert(machine.handle:pull())
      until pieces[#pieces] == ""
      machine:propose("add", 5)
      assert(machine.handle:restore(pieces))
      machine:propose("add", 1)
      assert.is_nil(machine:broken())
    end)

    it("is checked at the pace of a dry run, or not at all", function ()
      local machine = open(NEVER_FALLS)
      machine.handle:check_invariants "none"
      machine:propose("add", -1)
      assert.is_nil(machine:broken())
      machine.handle:check_invariants "paced"
      machine:propose("add", -1)
      assert.matches("it was %-1", machine:broken())
    end)

    it("causes no warning about the handler", function ()
      local machine = open("next(self.all) local _ = #{ 1, nil, 3 } "
        .. NEVER_FALLS)
      machine:propose "fill"
      machine:propose("add", 1)
      assert.same({}, machine:lines())
    end)

    for rule, message in pairs {
      ["self.all.n = 9 return function () end"] = "changed the state",
      ["local n = self.typo.n return function () end"] = "attempt to index",
      ["return function () return function () end end"] = "expected true or",
    } do
      it("fails for its own mistake: " .. message, function ()
        local machine = open(rule)
        machine:propose("add", 1)
        assert.matches(message, machine:broken())
      end)
    end
  end)
end
