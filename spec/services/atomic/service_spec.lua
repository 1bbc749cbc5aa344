-- SPDX-License-Identifier: MIT
--
-- Under raft.atomic, each handler of a service is a unit of its own.

local Rig = require "spec.services.rig"

local SOURCE = [[
local atomic = require "raft.atomic"
atomic.limit(20000)
function S:init() self.done, self.is_open = {}, false end
local create, resume = coroutine.create, coroutine.resume
local function spin() while true do end end
local function work(self, how)
  table.insert(self.done, how)
  self:publish("news", how)
  self:token()
  service.add_bytes(self, "mine", 10)
  self:after("1h", "work", how)
  if how == "refuse" then self:refuse "no" end
  if how == "typo" then self.takne[1] = 1 end
  if how == "table" then local e = {} e.code = "late" error(e) end
  if how == "weak" then getmetatable(setmetatable({}, {})).__mode = "k" end
  if how == "function" then return print end
  if how == "caught" then resume(create(spin)) end
  while how == "loop" do end
  if how:find "^long" then for _ = 1, 15000 do end end
  return atomic.steps()
end
S.command.work, S.command.enter, S.timer.work = work, work, work
function S.command:later(how) self:after("1s", "work", how) end
function S.command:cancel(how)
  self:cancel("once", how)
  return atomic.steps()
end
function S.command:once(how) self:after("1s", "once", how) end
function S.timer:once() end
function S.ready:enter(how)
  table.insert(self.done, "guard")
  while how == "spin" and self.is_open do end
  return self.is_open, "door"
end
service.retry_after(S.ready.enter, function(self) self.done[1] = "estimate" end)
service.gauge(S, "jobs", function(self) self.done[1] = "gauge" return 1 end)
function S.command:open()
  self.is_open = true
  self:wake "door"
  return true
end
function S.query:done(how)
  self.done[#self.done + 1] = how
  while how == "loop" do end
  return self.done
end
function S.query:waiters() return service.waiters(self, "door") end
]]

describe("an atomic service", function()
  local rig
  before_each(function()
    rig = assert(Rig.new(SOURCE))
  end)
  after_each(function()
    rig.machine:close()
  end)

  for _, case in ipairs { { "refuse", "^no$" }, { "typo", ":15: .*'takne'" },
    { "table", '{code="late"}' }, { "function", "cannot be encoded" },
    { "loop", "20000 steps" }, { "caught", "20000 steps" },
    { "weak", "__mode" },
  } do
    local how, message = case[1], case[2]
    it("keeps nothing of a command that fails: " .. how, function()
      assert(rig:run("work", "fine"))
      local before = rig.machine:view "state"
      assert.matches(message, (select(2, rig:run("work", how))))
      assert.equal(before, rig.machine:view "state")
    end)

    it("lets a waiter that fails leave its line: " .. how, function()
      local ticket = rig:run("line.try", { "enter", how }).ticket
      rig:run "open"
      assert.matches(message,
        (select(2, rig:run("line.try", { "enter", how }, ticket))))
      assert.same({ 0, {} }, { rig:ask "waiters", rig:ask "done" })
    end)
  end

  it("keeps a timer as failed that has set itself again", function()
    for _, how in ipairs { "long 1", "table", "long 2" } do
      rig:run("later", how)
    end
    rig:pass(1e6)
    assert.same({ "long 1", "long 2" }, rig:ask "done")
    local failed = rig:ask("timers.failed").timers
    assert.same({ 1, "table", "late" },
      { #failed, failed[1].key, failed[1].error })
  end)

  it("lets commands in after a timer that has used up its steps", function()
    for _, how in ipairs { "loop", "caught", "fine" } do
      rig:run("later", how)
    end
    rig:pass(1e6)
    assert.same({ {}, 0 }, { rig:ask "done", rig.next_tick })
    rig:pass(0)
    assert.same({ "fine" }, rig:ask "done")
    local answer = rig:run "timers.retry"
    assert.same({ 1, 1 }, { answer.count, answer.failed })
    assert.equal(1, rig:run("timers.retry", answer.rest).count)
  end)

  it("keeps nothing of questions, guards, estimates and gauges", function()
    assert.same({ "own" }, rig:ask("done", "own"))
    assert.matches("20000 steps", (select(2, rig:ask("done", "loop"))))
    assert.same({ nil, "not_ready" }, { rig:run("enter", "fine") })
    rig.machine:warnings()
    rig:run "open"
    assert(rig:run("enter", "fine"))
    assert.same({ "fine" }, rig:ask "done")
  end)

  it("fails only the waiter whose guard has no end", function()
    local ticket = rig:run("line.try", { "enter", "spin" }).ticket
    assert.is_true(rig:run "open")
    assert.is_true(rig:ask("line.turn", ticket))
    assert.matches("20000 steps",
      (select(2, rig:run("line.try", { "enter", "spin" }, ticket))))
  end)

  it("takes as many steps as a member that has just restarted", function()
    for _, command in ipairs { "work", "cancel" } do
      rig:run("once", "fine")
      rig:run("work", "fine")
      rig:pass(1e6)
      local restarted = Rig.new(SOURCE)
      assert(restarted:restore(rig))
      assert.equal(assert(rig:run(command, "fine")),
        restarted:run(command, "fine"))
    end
  end)

  it("undoes the user's own apply around the library's", function()
    local wrapped = Rig.new(SOURCE .. [[
      local apply = S.apply
      function S:apply(command, entry)
        table.insert(self.done, "around")
        return apply(self, command, entry)
      end]])
    wrapped:run("work", "refuse")
    wrapped:run("work", "fine")
    assert.same({ "around", "fine" }, wrapped:ask "done")
  end)

  it("hides a query or a restart from its own apply and on_tick", function()
    local source = SOURCE .. [[
      local apply, on_tick = S.apply, S.on_tick
      local function note(self)
        self:publish("log", service.refusal("no").code)
        table.insert(self.done, self:time())
      end
      function S:apply(...) note(self) return apply(self, ...) end
      function S:on_tick(...) note(self) return on_tick(self, ...) end]]
    local queried, restarted = Rig.new(source), Rig.new(source)
    local time = queried.time
    queried:ask "done"
    queried:run("work", "fine")
    queried:ask "done"
    queried:apply { elapsed = 0 }
    assert(restarted:restore(queried))
    restarted:apply { elapsed = 0 }
    assert.same({ time, "fine", time, time }, restarted:ask "done")
    restarted:upgrade(source .. " -- again")
    restarted:apply { elapsed = 0 }
    assert.equal(5, #restarted:ask "done")
  end)
end)

describe("the store as a part of an atomic service", function()
  it("finishes a removal whose failed timer was dropped", function()
    local rig = assert(Rig.new [[require "raft.atomic"
      S = service.new(require "raft.services.store")
      function S.command:write(key, item) self.items[key] = item end
      function S.query:stored() return (next(self.items)) end]])
    local id = rig:run("lease.grant", "1s")
    rig:run("transact", { set = { a = 1, b = 2, c = 3 }, lease = id })
    local item = rig:ask("get", "b")
    rig:pass(1e6)
    rig:run("write", "b", 7) -- which is no item
    rig:pass(0)
    assert.equal(1, rig:run("timers.drop").count)
    rig:run("write", "b", item)
    rig:pass(60e6)
    rig:pass(0)
    assert.same({}, { rig:ask "stored", rig.next_tick })
  end)
end)
