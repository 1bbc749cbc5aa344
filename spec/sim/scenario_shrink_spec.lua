-- SPDX-License-Identifier: MIT
--
-- The simulator must also shrink failures that Lua code detects. The output is
-- a smaller scenario that fails in the same way.

local sim_command = require("spec.support.sim_command")

-- From the seventh transfer on, this bank loses money sent from account 2.
local BANK = [[
local Bank = {}
Bank.__index = Bank
function Bank.new()
  return setmetatable({ balances = { 10, 10, 10, 10, 10 }, count = 0 }, Bank)
end
function Bank:apply(command)
  local balances, from, to = self.balances, command[2], command[3]
  self.count = self.count + 1
  if balances[from] < command[4] then return false end
  balances[from] = balances[from] - command[4]
  if self.count < 7 or from ~= 2 then
    balances[to] = balances[to] + command[4]
  end
  return true
end
function Bank:query() return self.balances end
return Bank
]]

local BANK_SCENARIO = [[
local raft = require "raft"
return raft.scenario { members = 3, machine = "loses.lua", duration = "3s",
  workload = raft.workload.bank {},
  nemesis = raft.nemesis.mix { raft.nemesis.kill {},
    raft.nemesis.partition {}, every = "500ms" } }
]]

-- A register that drops every fifth write. It is tested with a custom workload
-- that checks its history against a model.
local FORGETS = [[
local Register = {}
Register.__index = Register
function Register.new() return setmetatable({ count = 0 }, Register) end
function Register:apply(command)
  self.count = self.count + 1
  if self.count % 5 ~= 0 then self.value = command[3] end
  return "done"
end
function Register:query() return self.value end
return Register
]]

local OWN_WORKLOAD = [[
local raft = require "raft"
local workload = { model = "register", independent = true }
function workload:client(cluster, process)
  local client, history = cluster:client(), cluster:history()
  local number = process * 1000
  while cluster:is_running() do
    number = number + 1
    local op = history:invoke(process, "write", "x", number, cluster:now())
    client:propose { "set", "x", number }
    history:ok(op, number, cluster:now())
    op = history:invoke(process, "read", "x", nil, cluster:now())
    history:ok(op, client:query { "get", "x" }, cluster:now())
    cluster:sleep "20ms"
  end
end
return raft.scenario { machine = "forgets.lua", duration = "2s",
  concurrency = 2, workload = workload }
]]

-- This scenario's failure is detected only by its own code.
local STORY = [[
local raft = require "raft"
return raft.scenario { sim_options = { loss = 200 }, run = function(cluster)
  cluster:await_leader()
  local client = cluster:client { timeout = "60s" }
  for i = 1, 20 do
    local began = cluster:now()
    client:propose { "set", "x", i }
    assert(cluster:now() - began < 500000, "too slow")
  end
end }
]]

-- A workload that records operations without sending any request, so that a
-- replay of client requests cannot reproduce its history.
local LIES = [[
local raft = require "raft"
local workload = {}
function workload:client(cluster, process)
  local history, i = cluster:history(), 0
  while cluster:is_running() do
    i = i + 1
    local op = history:invoke(process, "write", nil, i, cluster:now())
    cluster:sleep "20ms"
    history:ok(op, i, cluster:now())
  end
end
function workload:judge(history)
  if #history:events() > 40 then return nil, "too much was done" end
  return true
end
return raft.scenario { workload = workload, duration = "4s",
  concurrency = 4 }
]]

describe("luaraft sim: a failure that only Lua sees #once", function()
  local command
  local outputs = {}

  lazy_setup(function()
    command = sim_command.open()
    command:write("loses.lua", BANK)
    command:write("forgets.lua", FORGETS)
    command:write("bank.lua", BANK_SCENARIO)
    command:write("own.lua", OWN_WORKLOAD)
    command:write("story.lua", STORY)
    command:write("lies.lua", LIES)
  end)

  lazy_teardown(function()
    command:close()
  end)

  -- Runs until a seed fails, once for each file.
  -- @return the name of the failure, the shrunk scenario's file, and the number
  --   of schedule rows after and before shrinking
  local function shrunk(path)
    if not outputs[path] then
      local code, out = command:sim(path .. " --seeds 1..50")
      assert.equal(1, code, out)
      outputs[path] = out
    end
    local out = outputs[path]
    local name = out:match("^%S+: seed %d+: ([%w_]+): ")
    local rows, before, small = out:match(
      "\n  shrunk to (%d+) of (%d+) rows in %d+ runs: ([^%s;]+)")
    assert.is_not_nil(small, out)
    return name, small, tonumber(rows), tonumber(before)
  end

  local function fails_alike(small, name)
    local code, out = command:sim(small .. " --no-shrink")
    assert.equal(1, code, out)
    assert.equal(name, out:match("^%S+: seed %d+: ([%w_]+): "))
    return out
  end

  it("a workload's invariant, judged from the calls alone", function()
    local name, small, rows, before = shrunk "bank.lua"
    assert.equal("workload", name)
    assert.is_true(rows <= 25 and before > 100, rows .. " of " .. before)
    assert.matches("workload: bank: %a", fails_alike(small, name))
    local text = command:read(small)
    assert.matches('of = "bank.lua"', text, 1, true)
    assert.matches('op = { f = "transfer", key = 1, value = {', text, 1, true)
  end)

  it("a non-linearizable history of a custom workload", function()
    local name, small, rows = shrunk "own.lua"
    assert.equal("linearizable", name)
    assert.is_true(rows <= 12, rows)
    assert.matches("no order of %d operations explains",
      fails_alike(small, name))
    assert.matches('saw = "value"', command:read(small), 1, true)
  end)

  it("disappears once the machine is fixed", function()
    local _, small = shrunk "bank.lua"
    command:write("loses.lua", (BANK:gsub("self.count < 7", "true")))
    local code, out = command:sim(small)
    command:write("loses.lua", BANK)
    assert.equal(0, code, out)
  end)

  it("a scripted scenario keeps its actions, with fewer random faults",
      function()
    local name, small, rows, before = shrunk "story.lua"
    assert.equal("scenario", name)
    assert.is_true(rows <= 25 and before > 2 * rows, rows .. " of " .. before)
    assert.matches("story.lua:8: too slow", fails_alike(small, name))
    assert.matches("live = true", command:read(small))
  end)

  it("a check that calls cannot replay gets less time and fewer clients",
      function()
    local name, small, rows = shrunk "lies.lua"
    assert.same({ "workload", 0 }, { name, rows })
    assert.matches("too much was done", fails_alike(small, name))
    local text = command:read(small)
    assert.matches('duration = "%d+ms"', text)
    assert.matches("concurrency = %d", text)
    local _, smaller = shrunk(small) -- the shrunk scenario can itself be run
    assert.matches("too much was done", fails_alike(smaller, name))
  end)

  it("names the faults that the scenario's own code causes", function()
    command:write("nap.lua", [[
return require("raft").scenario { run = function(cluster)
  local id = cluster:await_leader()
  cluster:pause(id)
  cluster:sleep "3s"
  assert(cluster:status(cluster:others(id)[1]).term == 1, "another term")
end }
]])
    local _, out = command:sim "nap.lua"
    assert.matches("0 of %d+ rows .* still runs, with its faults: pause 1\n",
      out)
    assert.matches('\n%-%-   { at = "%w+", "pause", %d }\n$',
      command:read "nap-1-small.lua")
    assert.matches("another term", fails_alike("nap-1-small.lua", "scenario"))
  end)

  it("is found beside the folder it was made in", function()
    os.execute("mkdir " .. command.folder .. "/deeper")
    local _, small = shrunk "bank.lua"
    os.execute(("cd %s && cp %s deeper/"):format(command.folder, small))
    local code, _, err = command:sim("deeper/" .. small .. " --no-shrink")
    assert.same({ 1, "" }, { code, err })
  end)
end)
