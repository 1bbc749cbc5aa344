-- SPDX-License-Identifier: MIT
--
-- The names of callers in lint, in luaraft sim and in scenarios.

local bank = require "spec.services.bank"
local files = require "spec.lua.harness.unit.files"
local lint = require "raft.lint"
local raft = require "raft"
local schedules = require "raft.schedule"
local shrink_members = require "raft.internal.harness.shrink.members"
local sim_command = require "spec.support.sim_command"

teardown(files.remove)

-- Anybody can close the door that another has opened.
local DOOR = [[
local callers = require "raft.callers"
local service = require "raft.service"
local S = service.new()
local function who(self) return self:caller() or self:refuse "denied" end
function S.command:open() self.owner = self.owner or who(self) end
function S.command:close() self.closer = self.owner and who(self) end
service.invariant(S, "only owners close", function(self)
  return self.closer == nil or self.closer == self.owner
end)
%s
return S]]

local LISTED = 'callers.test_as(S, { "ann", "bob" })'
local NAMED = [[
function S.commands(random)
  return { random(2) == 1 and "open" or "close" }, "propose",
    random(2) == 1 and "ann" or "bob"
end]]

local function check(source, count)
  return assert(lint.run { machine = files.machine(source), seed = 1,
    commands = count or 30, strict = true })
end

local function open_command()
  local command = sim_command.open()
  finally(function() command:close() end)
  return command
end

local function assert_shrinks(command, file, pattern)
  local code, out, err = command:sim(file .. " --seed 1")
  assert.equal(1, code, out .. err)
  local small = assert(out:match "[%w_./-]*%-1[%w_.-]*%.lua", out)
  assert.matches(pattern, (select(2, command:shell("cat " .. small))))
  code, out = command:sim(small .. " --no-shrink")
  assert.equal(1, code, out)
  assert.matches('"only owners close" is broken', out)
end

describe("generated calls", function()
  for name, code in pairs { list = LISTED, generator = NAMED } do
    it("have the callers of a " .. name .. " in lint", function()
      local finding = check(DOOR:format(code)).finding
      assert.matches("only owners close", finding.text)
      assert.is_string(finding.caller)
    end)
  end

  it("keep their callers in a shrunk run #once #slow", function()
    local command = open_command()
    command:write("door.lua", DOOR:format(LISTED))
    assert_shrinks(command, "door.lua", "as bob: propose")
  end)

  it("have the generator's name in every test of lint #slow", function()
    local report = check(DOOR:format(LISTED .. [[
      function S.command:open() assert(self:caller() == "eve") end
      function S.command:close() assert(self:caller() == nil) end
      function S.query:look(n)
        assert(self:caller() and (n ~= 4711 or self:caller() == "eve"))
      end
      function S.commands(random, earlier)
        local _, _, opener = earlier "open"
        if not opener or random(3) == 1 then
          return { "open" }, "propose", "eve"
        elseif random(2) == 1 then
          return { "look", 4711 }, "query", opener
        end
        return { "close" }, "propose", ""
      end]]))
    assert.same({}, report.warnings)
    assert.is_true(report.ok)
  end)

  it("need a text as the name", function()
    local finding = check(DOOR:format(
      'function S.commands() return { "open" }, "propose", 7 end')).finding
    assert.matches("expected a caller's name", finding.text)
  end)

  it("find no lost wake where a right is withdrawn #slow", function()
    assert.is_nil(check(DOOR:format [[
      function S.command:open() self.is_open = true end
      function S.command:close() self.is_open = false end
      callers.restrict_topics(S, function(self) return self.is_open end)
      function S.commands(random)
        if random(2) == 1 then return { "events", "t", "0-0" }, "query" end
        return { random(2) == 1 and "open" or "close" }
      end]]).finding)
  end)

  it("read the events that rules judge #once #slow", function()
    local source = DOOR:format(LISTED .. [[
      function S.command:close() self:publish("to " .. who(self), {}) end
      callers.restrict_events(S, function(_, _, value) return value.a.b end)]])
    local command = open_command()
    command:write("door.lua", source)
    assert.matches("Lua error in a rule for the topic to ",
      check(source).warnings[1].text)
    local _, out, err = command:sim "door.lua --seed 1"
    assert.matches("Lua error in a rule for the topic to ", out .. err)
  end)

  it("pass the manual's bank #once #slow", function()
    assert.is_nil(check(bank.SOURCE, 60).finding)
    local command = open_command()
    command:write("bank.lua", bank.SOURCE)
    local code, out, err = command:sim "bank.lua --seed 1 --strict"
    assert.equal(0, code, out .. err)
  end)
end)

describe("a scenario's client with a name", function()
  local function run(body)
    return raft.scenario { machine = files.machine(bank.SOURCE), run = body }
      :run { seed = 1, record = true }
  end

  local function open_two(cluster)
    for id, name in ipairs { "ann", "bob" } do
      local client = cluster:client { caller = name }
      assert.equal(id, client:propose({ "open" }, { key = "same" }))
      assert.equal(0, client:query { "balance", id })
    end
  end

  it("has its own keys, and its name in a recording", function()
    local scenario = raft.scenario { machine = files.machine(bank.SOURCE),
      run = open_two }
    local result = scenario:run { record = true }
    assert.is_nil(result.violation)
    local text = schedules.table_text(result.schedule, "")
    local saved = assert((rawget(_G, "loadstring") or load)(text))()
    local again = scenario:of_schedule(saved)
      :run { record = true }
    assert.is_true(again.ok)
    assert.equal(assert(result.trace_hash), again.trace_hash)
  end)

  it("is not merged with another by the shrinker", function()
    local schedule = run(open_two).schedule
    for _, change in ipairs(shrink_members.fewer_clients(schedule)) do
      for _, row in ipairs((change(schedule) or schedule).schedule) do
        if row[1] == "invoke" then
          assert.equal(({ "ann", "bob" })[row[2]], row.caller)
        end
      end
    end
  end)

  it("keeps it in a shrunk run #slow", function()
    local command = open_command()
    command:write("door.lua", DOOR:format "")
    command:write("two.lua", [[
      return require("raft").scenario { machine = "door.lua",
        run = function(cluster)
          cluster:client { caller = "ann" }:propose { "open" }
          cluster:client { caller = "bob" }:propose { "close" }
        end }]])
    assert_shrinks(command, "two.lua", "live = true")
  end)

  it("needs a short name", function()
    assert.matches("option caller: expected a name", run(function(cluster)
      cluster:client { caller = ("x"):rep(64) }
    end).violation.text)
  end)
end)
