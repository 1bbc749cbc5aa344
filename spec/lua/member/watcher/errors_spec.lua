-- SPDX-License-Identifier: MIT
--
-- errors_spec.lua - which errors of a machine are warnings.

local warnings = require "raft.internal.member.watcher.warnings"
local watched = require "spec.lua.member.watcher.watched"

local service = watched.service

describe("an error in a watched service", function ()
  local function after_command(body)
    local machine = watched.open(service("function S.timer.t() end\n"
      .. "function S.command:run() " .. body .. " end"))
    machine:propose "run"
    return machine:warnings()
  end

  for _, body in ipairs { 'self:refuse("sold_out")', 'error("no", 0)',
    'error { code = "no" }', 'service.whole("x", "count")',
    'error("closed at 12:30: try later", 0)', 'pcall(error, "caught")',
    'pcall(function () return self.a.b end)' } do
    it("is no warning: " .. body, function ()
      assert.same({}, after_command(body))
    end)
  end

  for _, body in ipairs { "local _ = self.a.b", 'error("no")',
    'assert(false, "no")', 'self:after("1s", "typo")',
    'return self:after("1s", "typo")', 'self:wait "x"', "return print",
    "error(select(2, pcall(function () return self.a.b end)), 0)",
    "coroutine.wrap(function () return self.a.b end)()", "pairs(nil)" } do
    it("is a warning: " .. body, function ()
      local found = after_command(body)
      assert.equal(1, #found)
      assert.same({ "error", 2 }, { found[1].kind, found[1].line })
      assert.matches("^Lua error in the command run: ", found[1].text)
    end)
  end

  it("is no warning if the client names no handler", function ()
    local machine = watched.open(service "")
    machine:propose "typo"
    machine:apply { command = 5 }
    machine.handle:query { "typo" }
    assert.same({}, machine:lines())
  end)

  it("is one warning for each line, whatever its values", function ()
    local machine = watched.open(service [[
      function S.command.buy(_, id) error("no order " .. id) end
      function S.query.show(_, id) error("no order " .. id) end]])
    for id = 1, 300 do
      machine:propose("buy", "a" .. id)
    end
    machine.handle:query { "show", "b" }
    assert.same({ "1: Lua error in the command buy: no order a1 x300",
      "2: Lua error in the query show: no order b x1" }, machine:lines())
    assert.equal(300, warnings.count_raised(machine.handle:notes()))
  end)

  it("has a traceback, which the client does not get", function ()
    local machine = watched.open(service [[
      local function price() error "no price" end
      function S.command.buy(_, _) price() end]])
    assert.matches("^[^\n]*:1: no price$", machine:propose("buy", 7).value)
    local warning = machine:warnings()[1]
    assert.matches(":1%f[%D].*:2%f[%D]", warning.traceback)
    assert.not_matches("raft/", warning.traceback)
    assert.same({ 1, '{"buy", 7}' }, { warning.index, warning.call })
  end)

  it("is found in each timer of a tick, even if it is a refusal", function ()
    local machine = watched.open(service [[
      function S.timer.a() error "typo" end
      function S.timer:b() self:refuse "no" end
      function S.command:set()
        self:after("1s", "a", 1) self:after("1s", "a", 2) self:after("2s", "b")
      end]])
    machine:propose "set"
    machine:wait()
    assert.same({ "1: Lua error in the timer a: typo x2",
      "2: Lua error in the timer b: refused(no): no x1" }, machine:lines())
  end)

  it("is found in the guard of a waiter", function ()
    local machine = watched.open(service [[
      function S.ready:take() assert(not self.open, "bad") return nil, "t" end
      function S.command.take() end
      function S.command:open() self.open = true self:wake "t" end]])
    machine:propose("line.try", { "take" })
    assert.equal("ok", machine:propose("open").status)
    assert.matches("^1: Lua error in the guard of take: .*bad x1$",
      machine:lines()[1])
  end)

  it("of the library's use in init is one warning", function ()
    local machine = watched.open(service [[
      function S:init() self.ttl = service.duration(30) end]])
    machine:propose "any"
    machine:propose "any"
    assert.same({ '1: the duration 30 is in microseconds; for seconds, write'
      .. ' "30s" x1' }, machine:lines())
  end)

  it("cannot forge a line", function ()
    local machine = watched.open(service [[
      function S.command.say(_, text) error(text) end]])
    machine:propose("say", "a\nwarning: b\27[2J\255")
    local text = warnings.text(machine:warnings())
    assert.not_matches("\nwarning", text)
    assert.not_matches("[\27\255]", text)
  end)
end)

describe("an error in a plain machine", function ()
  local SOURCE = [[return { new = function () return {
    apply = function (self, command)
      if command[1] == "refuse" then error("no", 0) end
      if command[1] == "typo" then error "typo" end
    end } end }]]

  for _, sandbox in ipairs { true, false } do
    it("is told from a refusal, sandbox " .. tostring(sandbox), function ()
      local machine = watched.open(SOURCE, { sandbox = sandbox })
      machine:propose "refuse"
      machine:propose "typo"
      machine.handle:query "there is no method for this"
      assert.same({ "4: Lua error in a command: typo x1" }, machine:lines())
    end)
  end

  it("cannot be looked for if the watcher does not load", function ()
    local machine = watched.open((SOURCE:gsub("function %(%)",
      '%0 package.path = ""', 1)), { sandbox = false })
    machine:propose "typo"
    assert.is_nil(machine:broken())
    assert.matches("^the machine could not be watched",
      machine:warnings()[1].text)
  end)

  it("is found in next_tick", function ()
    local machine = watched.open [[require "raft.semantics_3"
      return { new = function () return { apply = function () end,
        on_tick = function () end,
        next_tick = function () error "typo" end } end }]]
    machine:propose "any"
    assert.same({ "4: Lua error in next_tick: typo x1" }, machine:lines())
  end)
end)
