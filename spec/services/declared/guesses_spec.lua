-- SPDX-License-Identifier: MIT
--
-- Arguments without a declaration: a guess that is always refused changes its
-- type, and any other guess stays.

local Commands = require "raft.internal.fuzz.generate.commands"
local Guided = require "raft.internal.fuzz.search.guided"
local Runner = require "raft.internal.fuzz.run.runner"
local drive = require "raft.drive"
local files = require "spec.lua.harness.unit.files"
local input = require "raft.internal.support.input"
local lint = require "raft.lint"
local ordered = require "raft.ordered"
local sim_search = require "raft.internal.cli.test.sim.search"

-- Returns the types of the calls of a handler, such as "number string".
local function types_of(text, name)
  local commands = Commands.new(files.service(text),
    { seed = 1, sandbox = true })
  local seen = {}
  for _ = 1, 100 do
    for _, call in ipairs { (commands:next()), (commands:query()) } do
      if type(call) == "table" and call[1] == name then
        local types = {}
        for at = 2, #call do
          types[at - 1] = type(call[at])
        end
        seen[table.concat(types, " ")] = true
      end
    end
  end
  return table.concat(ordered.keys(seen), ", ")
end

local function retyped(path, name)
  return Commands.new(path, { seed = 1, sandbox = true })
    .handlers:find { name }.retyped
end

local WITHDRAW = [[
  function S.command:withdraw(account, amount, note)
    service.text(account, "account")
    self.is_overdrawn = true
  end]]
local COVERED = [[
  service.invariant(S, "covered", function (self)
    return not self.is_overdrawn
  end)]]
local GO = " function S.command:go() end"

describe("the names of the search #all", function()
  after_each(files.remove)

  local function chairs(count, declaration)
    return files.service(([[
      local args = require "raft.arguments"
      function S:init() self.seated, self.count = {}, 0 end
      %s
      function S.command:sit(player)
        if self.seated[player] then self:refuse "seated" end
        self.seated[player], self.count = true, self.count + 1
      end
      function S.command:rise(player)
        if not self.seated[player] then self:refuse "absent" end
        self.seated[player], self.count = nil, self.count - 1
      end
      service.invariant(S, "chairs", function (self)
        return self.count <= %d
      end)]]):format(declaration or "", count))
  end

  local function ended(path)
    return sim_search.here({ label = path }, {}, 1).ended
  end

  local function declared(options)
    return ('args.command(S, "sit", { player = args.string %s })')
      :format(options)
  end

  it("exceed a limit of three", function()
    assert.equal("failure", ended(chairs(3)))
  end)

  it("exceed a limit of twenty, guessed or declared", function()
    assert.equal("failure", ended(chairs(20)))
    assert.equal("failure", ended(chairs(20, declared "{}")))
  end)

  it("keep to a declared length", function()
    assert.equal("stale", ended(chairs(99, declared "{ max = 1 }" .. [[
      local apply = S.apply
      function S:apply(command, entry)
        assert(command[1] ~= "sit" or #command[2] <= 1)
        return apply(self, command, entry)
      end]])))
  end)

  it("are new near the end of the budget, if it is never stale", function()
    local path = chairs(3)
    local given = { machine = path, seed = 1, sandbox = true }
    local runner = Runner.new(path, given, {})
    local guided = Guided.new(runner, Commands.new(path, given), function() end)
    runner.work = 8000000
    repeat
      guided:play_round()
    until runner.failure or guided.player.calls > 300
    runner:close()
    assert.equal("invariant", runner.failure.kind)
  end)
end)

describe("a guessed argument", function()
  after_each(files.remove)

  it("keeps its type where many commands use up the names", function()
    local commands = Commands.new(files.service [[
      function S:init() self.owners = {} end
      for i = 1, 200 do
        S.command["book" .. i] = function(self, seat)
          if self.owners[seat] then self:refuse "taken" end
          self.owners[seat] = true
        end
      end]], { seed = 1, sandbox = true })
    for _ = 1, 1000 do
      assert.is_string(commands:next()[2])
    end
  end)

  it("changes its type, unlike those that the handler ignores", function()
    assert.equal("string number string", types_of(WITHDRAW, "withdraw"))
  end)

  it("changes in lint #all", function()
    local report = lint.run { commands = 50,
      machine = files.service(WITHDRAW .. COVERED .. GO) }
    assert.matches('"covered" is broken', report.finding.text)
  end)

  it("changes in the search of sim", function()
    assert.equal("failure", sim_search.here(
      { label = files.service(WITHDRAW .. COVERED .. GO) },
      { search_steps = 30 }, 1).ended)
  end)

  it("changes together with others, also after a Lua error", function()
    assert.equal("string string number", types_of([[
      function S.command:send(account, country, cents)
        return #account + #country + cents
      end]], "send"))
  end)

  it("changes in a query, and to a boolean", function()
    assert.equal("boolean", types_of([[
      function S.command:go() end
      function S.query:list(all) assert(type(all) == "boolean") end
    ]], "list"))
  end)

  it("becomes a duration with a unit", function()
    assert.equal("string", types_of([[
      function S.command:wait(span) service.duration(span) end]], "wait"))
  end)

  it("stays in use if a rare state may accept it", function()
    assert.equal("number, string", types_of([[
      function S:init() self.known = {} end
      function S.command:open(name) self.known[name] = true end
      function S.command:close(account)
        if not self.known[account] then self:refuse "unknown" end
      end]], "close"))
  end)

  it("stays if it succeeds, even late, or if no other type does", function()
    local text = [[
      function S:init() self.calls = 0 end
      function S.command:go() self.calls = self.calls + 1 end
      function S.command:late(count)
        if type(count) == "number" and self.calls < 15 then
          self:refuse "invalid"
        end
      end
      function S.command:never(count) self:refuse "invalid" end]]
    assert.equal("number", types_of(text, "late"))
    assert.equal("number", types_of(text, "never"))
  end)

  it("changes if the handler answers false", function()
    assert.equal("number, string", types_of([[
      function S.command:pay(account) return type(account) == "string" end
    ]], "pay"))
  end)

  it("changes if only a timer opens the handler", function()
    assert.equal("string", types_of([[
      function S.command:go() self:after("1h", "open") end
      function S.timer:open() self.is_open = true end
      function S.command:pay(account)
        assert(self.is_open and type(account) == "string")
      end]], "pay"))
  end)

  it("takes the type that its name has needed elsewhere", function()
    assert.equal("boolean boolean boolean", types_of([[
      local function need(flag) assert(type(flag) == "boolean") end
      function S.command:a(x) need(x) end
      function S.command:b(y) need(y) end
      function S.command:c(z) need(z) end
      function S.command:all(x, y, z) need(x); need(y); need(z) end]], "all"))
  end)

  it("is tried again after a change of the file", function()
    local path = files.service(WITHDRAW)
    assert.is_table(retyped(path, "withdraw"))
    local text = assert(input.read(path)):gsub("service.text", "tostring")
    local file = assert(io.open(path, "w"))
    assert(file:write(text))
    file:close()
    assert.is_nil(retyped(path, "withdraw"))
  end)

  it("is none that is declared, or of a built-in service", function()
    local path = files.machine [[
      local service = require "raft.service"
      local args = require "raft.arguments"
      local S = service.new(require "raft.services.queue")
      args.command(S, "never", { seat = args.string {} })
      function S.command:never(seat) self:refuse "invalid" end
      return S]]
    local commands = Commands.new(path, { seed = 1, sandbox = true })
    assert.is_true(#commands.handlers.command > 1, commands.problem)
    for _, handler in ipairs(commands.handlers.command) do
      assert.is_nil(handler.retyped, handler.name)
    end
  end)

  it("stays if only the state has refused it", function()
    for votes = 21, 23 do -- so rare that the first success has other types
      assert.equal("string number number number", types_of(([[
        function S:init() self.votes = 0 end
        function S.command:vote() self.votes = self.votes + 1 end
        function S.command:ping() end
        function S.command:award(name, amount, count, limit)
          if self.votes < %d then self:refuse "too_early" end
          self.votes = 0
        end]]):format(votes), "award"))
    end
  end)

  it("changes in a scenario", function()
    assert.equal(1, drive.scenario { machine = files.service(WITHDRAW),
      members = 1, steps = { { "call", 1 } } }:run().driven.counts.succeeded)
  end)
end)
