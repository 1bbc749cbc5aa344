-- SPDX-License-Identifier: MIT
--
-- workload.custom gives a user's operations what a built-in workload has.

local history = require "raft.history"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"

local workload = raft.workload

local function operations(prefix)
  return {
    write = function (key, n)
      return { value = n, command = { "set", prefix .. key, n } }
    end,
    read = function (key)
      return { query = { "get", prefix .. key } }
    end,
  }
end

local function registers(given)
  given.model = given.model or "register"
  given.operations = given.operations or operations(given.name or "k")
  return (workload.custom(given))
end

local function run(made, given)
  given = given or {}
  given.workload, given.members, given.duration = made, 1, "300ms"
  return raft.scenario(given):run { seed = 1 }
end

local function passing(made, given)
  local result = run(made, given)
  assert.is_true(result.ok, tostring(result))
  return result
end

local function stores_nothing(node)
  node:on("request", function (request)
    node:reply(request, nil)
  end)
end

describe("a custom workload", function ()
  it("refuses wrong options at the caller's line", function ()
    for text, given in pairs {
      ['did you mean "judge"'] = { juge = print },
      ["model: unknown model"] = { model = "regster" },
      ["operations: .*got none"] = { operations = {} },
      ["operations: expected functions"] = { operations = { read = 1 } },
      ["operations: .*poll"] = { operations = { poll = print } },
      ["option final"] = { final = "get" },
      ["option name"] = { name = "bank" },
      ["option promises"] = { promises = { "at-least-once" } },
      ["option initial"] = { initial = 1, promises = { "no-lost-writes" } },
      ["results: unknown"] = { results = { get = print } },
      ["refusals: option read"] = { refusals = { read = true } },
    } do
      assert.matches("_spec.lua:%d+: workload.custom.*" .. text,
        select(2, pcall(registers, given)))
    end
    assert.error_matches(function ()
      workload.custom { operations = operations "k" }
    end, "model or judge")
  end)

  it("names the line of an operation that returns no call", function ()
    for _, made in ipairs { {}, { "get", "k" }, { command = 1, query = 1 } } do
      assert.matches("_spec.lua:%d+: operation read: expected", run(registers {
        operations = { read = function () return made end } }).violation.text)
    end
  end)

  it("finds lost writes with its final reads alone", function ()
    for text, made in pairs {
      ["not linearizable"] = registers { mix = { write = 1 } },
      ["lost"] = registers { mix = { write = 1 }, converge = "0s",
        promises = { "no-lost-writes" } },
    } do
      passing(made)
      assert.matches("^custom: .*" .. text,
        run(made, { program = stores_nothing }).violation.text)
    end
  end)

  it("ends with its queries, whatever their names", function ()
    local own, made, seen = operations "k", 0, { sell = 0, stock = 0 }
    passing(workload.custom { keys = 2, mix = { sell = 1 }, operations = {
      stock = own.read, unused = own.write,
      sell = function (key, n)
        made = made + 1
        return own.write(key, n)
      end },
      judge = function (record)
        for _, operation in record:each() do
          seen[operation.f] = seen[operation.f] + 1
        end
        return true
      end }, { accept = { "blind_judge" } }) -- it only counts, and runs once
    assert.same({ sell = made, stock = 2 }, seen)
  end)

  it("replaces its keys, and empties its queues", function ()
    local result = passing(workload.custom { machine = "raft.machines.queue",
      model = "queue", promises = { "at-least-once" }, keys = 1,
      calls_per_key = 4, mix = { enqueue = 1 }, operations = {
        enqueue = function (key, n)
          return { value = n, command = { "enqueue", "q" .. key, n } }
        end,
        dequeue = function (key)
          return { command = { "dequeue", "q" .. key } }
        end } })
    assert.equal(2, result.history:operation(5).key)
  end)

  it("lets its judge fail a run, or leave it undecided", function ()
    local function judged(message, detail)
      return run(workload.all { registers { judge = function ()
        return nil, message, detail
      end } })
    end
    assert.equal("custom: bad", judged("bad").violation.text)
    assert.matches("_spec.lua:%d+: judge: expected", judged().violation.text)
    assert.equal("custom: hm", judged("hm", { verdict = "unknown" }).unknown)
  end)

  it("points at the operation that the judge of a part names", function ()
    local result = run(workload.all { workload.register {},
      registers { judge = function (record)
        return nil, "bad", { operation = record:operation(1) }
      end } })
    assert.matches("^custom%.",
      result.history:operation(result.violation.operation).f)
  end)

  it("gives its judge no history that was cut short", function ()
    local h = history.new()
    h:ok(h:invoke(1, "read", 1))
    h.is_cut_short = true
    assert.is_true((registers { judge = error }:judge_so_far(h)))
  end)

  it("converts results, alone and beside other workloads", function ()
    local made = registers { keys = 20, initial = "none",
      results = { read = function (result) return result or "none" end } }
    passing(made)
    passing(workload.all { made, registers { name = "other" } },
      { machine = "raft.kv" })
    passing(workload.all { made, workload.bank {} })
    assert.error_matches(function ()
      workload.all { registers { machine = "own.lua" }, workload.bank {} }
    end, "custom cannot share")
  end)
end)

describe("a scenario", function ()
  it("takes its machine from a workload of raft.workload", function ()
    local function machine(given)
      return raft.scenario(given).options.machine
    end
    assert.equal("raft.services.lock", machine { workload = workload.lock {} })
    assert.equal("a", machine { workload = workload.bank {}, machine = "a" })
    assert.equal("raft.kv",
      machine { workload = { client = print, machine = "a" } })
  end)

  it("lets shrinking remove single calls only without user checks", function ()
    assert.is_true(registers({}).independent)
    assert.is_true(registers({ judge = print, independent = true }).independent)
    for option, value in pairs { judge = print, results = { read = print },
      promises = { "no-lost-writes" } } do
      assert.is_false(registers({ [option] = value }).independent, option)
    end
  end)

  it("has a client for each part of workload.all", function ()
    passing(workload.all { workload.register {}, workload.set {} },
      { concurrency = 1 })
  end)
end)

local SERVICE = [[
local S = require("raft.service").new()
function S:init() self.values = {} end
function S.command:set(key, value)
  if value % 2 == 0 then
    if BUG == "keeps" then self.refused = value end
    return require("raft.service").refusal("even")
  end
  if BUG ~= "loses" then self.values[key] = value end
end
function S.query:get(key)
  return self.refused or self.values[key] or self:refuse("missing")
end
return S
]]

local SCENARIO = [[
local raft = require "raft"
return raft.scenario { members = 1, duration = "300ms",
  workload = raft.workload.custom { machine = "machine.lua", model = "register",
    keys = 1, refusals = { read = "missing" }, operations = {
      write = function(key, n)
        return { value = n, command = { "set", key, n } }
      end,
      read = function(key) return { query = { "get", key } } end } } }
]]

describe("a custom workload with refusals #once", function ()
  it("points to that option if a read is refused without it", function ()
    local command = sim_command.open()
    finally(function ()
      command:close()
    end)
    command:write("test.lua", (SCENARIO:gsub("refusals = %b{}",
      "mix = { read = 9, write = 2 }"):gsub("300ms", "1s")))
    for bug, expected in pairs { none = 3, loses = 1 } do
      command:write("machine.lua", ("local BUG = %q\n"):format(bug) .. SERVICE)
      local code, out, err = command:sim "test.lua --seeds 1 --no-shrink"
      assert.equal(expected, code, out)
      assert.matches("missing.*use the option refusals", out .. err)
    end
  end)

  for _, bug in ipairs { "keeps", "loses" } do
    it("shrinks to two calls if a service " .. bug .. " a write", function ()
      local command = sim_command.open()
      finally(function ()
        command:close()
      end)
      command:write("test.lua", SCENARIO)
      command:write("machine.lua", ("local BUG = %q\n"):format(bug) .. SERVICE)
      assert.matches("not linearizable", (select(2, command:sim "test.lua")))
      local small = command:read "test-1-small.lua"
      assert.equal(2, select(2, small:gsub('"invoke"', "")), small)
      assert.equal(1, (command:sim "test-1-small.lua --no-shrink"))
      command:write("machine.lua", "local BUG\n" .. SERVICE)
      local code, out = command:sim "test.lua test-1-small.lua --no-shrink"
      assert.equal(0, code, out)
    end)
  end
end)
