-- SPDX-License-Identifier: MIT
--
-- invariants_spec.lua - when the invariants of a service are checked, and what
-- counts as broken.

local watched = require "spec.lua.member.watcher.watched"
local workshop = require "spec.support.workshop"

local function counter(body, more)
  return watched.service([[function S:init() self.n = 0 end
    service.invariant(S, "small", function (self) ]] .. body .. [[ end)
    function S.command:add(by) self.n = self.n + by end
    function S.command:later() self:after("1s", "add") end
    function S.timer:add() self.n = self.n + 9 end ]] .. (more or ""))
end

local function snapshot_of(handle)
  assert(handle:snapshot())
  local pieces = {}
  repeat
    pieces[#pieces + 1] = assert(handle:pull())
  until pieces[#pieces] == ""
  return pieces
end

describe("an invariant", function ()
  for body, message in pairs {
    ["return self.n < 5"] = "it returned false",
    ['return self.n < 5, "n is " .. self.n'] = "n is 6",
    ['assert(self.n < 5, "too big")'] = ".*too big",
    ["return self.n < 5 or self.typo"] = "it returned nil",
    ["return self.n < 5 or self.typo.n"] = ".*:2: attempt to index.*",
    ['if self.n > 4 then return "too big" end']
      = 'expected true or no result, got "too big"',
    ['if self.n > 4 then self:after("1s", "add") end'] = "after: expected a.*",
  } do
    it("holds, and then is broken: " .. body, function ()
      local machine = watched.open(counter(body))
      machine:propose("add", 2)
      assert.is_nil(machine:broken())
      machine:propose("add", 4)
      assert.matches('^2: "small" is broken after entry 2, {"add", 4}: '
        .. message .. "$", machine:broken())
    end)
  end

  it("sees the first state, but none again after a rollback", function ()
    local REFUSE = 'function S.command:no() self.n = 9 self:refuse "no" end'
    local machine = watched.open(counter("return self.n > 0", REFUSE))
    machine:propose "no"
    assert.matches("is broken after entry 1", machine:broken())
    machine = watched.open(counter("for _ = 1, 1e6 do end", REFUSE))
    machine:propose "no"
    local before = machine.handle:executed()
    machine:propose "no"
    assert.is_true(machine.handle:executed() - before < 1e5)
  end)

  it("may not change the state without rollback", function ()
    local machine = watched.open(
      counter("self.n = 0 return true", workshop.NO_ROLLBACK))
    machine:propose("add", 1)
    assert.equal('2: "small" changed the state after entry 1, {"add", 1}: an'
      .. " invariant may only read self.n", machine:broken())
  end)

  it("may not loop for ever #slow", function ()
    local machine = watched.open(counter "while true do end",
      { instructions = 100000 })
    assert.equal("ok", machine:propose("add", 1).status)
    assert.matches('^"small" could not be checked: .*:2: more than 100000000'
      .. " instructions", machine.handle:broken())
  end)

  it("is a warning if it returns true or nothing", function ()
    local machine = watched.open(counter "if self.n < 5 then return true end")
    machine:propose("add", 2)
    machine:propose("add", 4)
    assert.matches('"small" returns true at times', machine:lines()[1])
  end)

  it("is checked after a tick, and after a command that fails", function ()
    local machine = watched.open(counter "return self.n < 5")
    machine:propose "later"
    machine:wait()
    assert.matches("after entry 3, the timer %a+", machine:broken())
    machine = watched.open(counter("return self.n < 5",
      'function S.command:bad() self.n = 9 return service.refusal "no" end'))
    machine:propose "bad"
    assert.matches('after entry 1, {"bad"}', machine:broken())
  end)

  it("is checked after a restore", function ()
    local source = counter "return self.n < 5"
    local unwatched = assert(workshop.open(source))
    unwatched:apply { { command = { "add", 9 } } }
    assert.is_nil(unwatched:broken())
    local machine = watched.open(source)
    assert(machine.handle:restore(snapshot_of(unwatched)))
    assert.matches("is broken after a restore", machine:broken())
  end)

  it("is checked after an upgrade", function ()
    local machine = watched.open(counter "return true")
    local new = assert(workshop.open(counter("return self.n < 5",
      "function S:migrate() self.n = 9 end")))
    assert(machine.handle:prepare { code = new:code(), number = 2, index = 1 })
    assert.matches("is broken after an upgrade", machine:broken())
  end)

  it("can read the time, and is skipped while there is none", function ()
    local machine = watched.open(counter "return self:time() < 2000000")
    machine:propose("add", 1)
    assert(machine.handle:restore(snapshot_of(machine.handle)))
    assert.is_nil(machine:broken())
    machine:propose("add", 1)
    assert.matches("after entry 2", machine:broken())
  end)

  it("can belong to a part", function ()
    local machine = watched.open((counter("return self.n < 5")
      :gsub("return S$", "return service.new(service.new(S))")))
    machine:propose("add", 9)
    assert.matches('"small" is broken', machine:broken())
  end)

  it("needs a machine, a name and a function", function ()
    local _, message = workshop.open(
      watched.service 'service.invariant("small", function () end)')
    assert.matches(":1: service.invariant: expected a machine, a name and a"
      .. " function", message)
  end)
end)
