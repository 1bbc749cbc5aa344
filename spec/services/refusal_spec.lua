-- SPDX-License-Identifier: MIT
--
-- service.refusal: a refusal that a handler returns keeps its changes.

local Crowd = require "spec.services.crowd"
local Rig = require "spec.services.rig"
local raft = require "raft"
local search = require "raft.internal.fuzz.search"
local workshop = require "spec.support.workshop"

local LOCKOUT = [[
  local DENIED = service.refusal("denied", "wrong password")
  function S:init() self.wrong = 0 end
  function S.command:login()
    self.wrong = self.wrong + 1
    return DENIED
  end
  function S.query:wrong() return self.wrong end
]]

local function file_of(source)
  local path = workshop.write(Rig.file_of(source))
  finally(function() os.remove(path) end)
  return path
end

describe("a returned refusal", function()
  it("refuses, and keeps the changes, with or without rollback", function()
    for _, top in ipairs { "", workshop.NO_ROLLBACK } do
      local rig = assert(Rig.new(top .. LOCKOUT))
      assert.same({ nil, "denied" }, { rig:run "login" })
      assert.equal(1, rig:ask "wrong")
    end
  end)

  it("is forgotten by the next command, as by a restarted member", function()
    local rig = Rig.new(LOCKOUT .. [[
      local running = require "raft.service.running"
      function S.command:has_kept() return running.has_kept end]])
    rig:run "login"
    assert.is_false(rig:run "has_kept")
  end)

  it("is told from an answer with the same fields", function()
    local rig = Rig.new [[function S.command:ask()
      return { code = "no", message = "no" }
    end]]
    assert.same({ code = "no", message = "no" }, (rig:run "ask"))
  end)

  it("cannot be lost for want of a return", function()
    local rig = Rig.new(LOCKOUT .. [[
      function S.command:unlock(pin)
        if pin ~= 7 then service.refusal "denied" end
        self.wrong = 99
        return "open"
      end
      function S.query:peek()
        service.refusal "denied"
        return "secret"
      end]])
    local wrong = { "unlock", 1 }
    for _, call in ipairs { wrong, { "line.try", wrong } } do
      local result, message = rig:apply { command = call }
      assert.is_nil(result)
      assert.matches("unlock: expected it to return.*denied", message)
      assert.equal(0, rig:ask "wrong")
    end
    assert.same({ nil, "denied" }, { rig:ask "peek" })
    assert.equal("open", rig:run("unlock", 7))
  end)

  it("keeps nothing if its command then fails", function()
    local rig = Rig.new(LOCKOUT
      .. 'function S.command:both() S.command.login(self) self:refuse "no" end')
    assert.same({ nil, "no" }, { rig:run "both" })
    assert.equal(0, rig:ask "wrong")
  end)

  it("leaves the other commands of a batch alone", function()
    local rig = Rig.new(LOCKOUT
      .. 'function S.command:spoil() self.wrong = 99 self:refuse "no" end')
    local entries = {}
    for index, name in ipairs { "login", "spoil", "login" } do
      entries[index] = { index = index, time = 1, command = { name } }
    end
    assert.equal("refused(denied): wrong password",
      rig.machine:apply(entries)[3].value)
    assert.equal(2, rig:ask "wrong")
  end)

  it("reaches a waiter, and the next one gets its turn", function()
    local crowd = Crowd.new(LOCKOUT .. [[
      function S.ready:login() return self.is_open, "door" end
      function S.command:open() self.is_open = true self:wake "door" end]])
    local first, second = crowd:join { "login" }, crowd:join { "login" }
    crowd.rig:run "open"
    crowd:pass(100000)
    assert.same({ "denied", "denied" }, { first.code, second.code })
    assert.equal(2, crowd.rig:ask "wrong")
  end)

  it("passes through the store, which calls a user's transact", function()
    local rig = Rig.new [[
      local Store = require "raft.services.store"
      function Store.command:transact()
        self.has_tried = true
        return service.refusal "denied"
      end
      S = service.new(Store)
      function S.query:has_tried() return self.has_tried end]]
    assert.same({ nil, "denied" }, { rig:run("set", "a", 1) })
    assert.is_true(rig:ask "has_tried")
  end)

  it("ends a timer, which keeps its changes", function()
    local rig = Rig.new(LOCKOUT .. [[
      function S.command:later() self:after(0, "try") end
      S.timer.try = S.command.login]])
    rig:run "later"
    assert.same({}, { rig:pass(1) })
    assert.equal(1, rig:ask "wrong")
  end)

  -- The rollback of a guard or a rule takes the metatable from a new refusal.
  for name, value in pairs { old = "DENIED",
                             new = 'service.refusal "denied"' } do
    it("never counts as true in a query, a guard or a rule: " .. name,
      function()
        local rig = Rig.new(LOCKOUT
          .. "local function deny() return " .. value .. [[ end
          local callers = require "raft.callers"
          S.query.secret, S.ready.login = deny, deny
          function S.command:tell() self:publish("news", 1) end
          function S.command:enter() end
          callers.restrict_events(S, deny)
          callers.allow(S, { secret = true, login = true, tell = true,
            events = true, wrong = true, enter = deny })]])
        local before = rig:ask("events", "news").position
        rig:run "tell"
        assert.same({}, rig:ask("events", "news", before).events)
        assert.same({ nil, "denied" }, { rig:ask "secret" })
        assert.same({ nil, "denied" }, { rig:run "login" })
        assert.equal(0, rig:ask "wrong")
        assert.same({ nil, "denied" }, { rig:run "enter" })
      end)
  end

  it("is an error where a user's apply would roll it back", function()
    local rig = Rig.new(LOCKOUT .. [[
      local apply = S.apply
      function S:apply(...) return apply(self, ...) end]])
    assert.matches("replaces the method apply", (select(2, rig:run "login")))
  end)

  it("needs a code", function()
    assert.matches('FILE:3: service.refusal: expected a code such as "denied"',
      (select(2, Rig.new 'service.refusal "Wrong password"')))
  end)

  it("is no mistake in a unit test, and survives a restart", function()
    local unit = raft.unit(file_of(LOCKOUT))
    assert.equal("denied", select(3, unit:propose { "login" }))
    unit:restart()
    assert.equal("denied", select(3, unit:propose { "login" }))
    assert.same({ true, 2 }, { unit:query { "wrong" } })
    unit:close()
  end)

  it("is followed by the invariants in the search #slow", function()
    local _, searched = search.run { seed = 1, sandbox = true,
      search_steps = 2000, machine = file_of [[
        function S.command:login()
          self.is_broken = math.random(200) == 1
          return service.refusal "denied"
        end
        function S.command:pass() self.is_broken = false end
        service.invariant(S, "whole", function(self)
          assert(not self.is_broken)
        end)]] }
    assert.equal("invariant", searched.runner.failure.kind)
  end)
end)
