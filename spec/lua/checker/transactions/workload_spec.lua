-- SPDX-License-Identifier: MIT
--
-- Tests the workload rw_register, and custom workloads of transactions.

local limits = require "raft.internal.support.user_code.limits"
local raft = require "raft"

local workload = raft.workload

local function run(made, given)
  given = given or {}
  given.workload, given.duration = made, given.duration or "1s"
  return raft.scenario(given):run { seed = 1 }
end

local function passing(made, given)
  local result = run(made, given)
  assert.is_true(result.ok and not result.doubts, tostring(result))
  return result
end

-- A store that ignores 'expect'.
local function careless(is_silent)
  local values = {}
  return { members = 1, program = function (node)
    node:on("request", function (request)
      local argument = request.command[2]
      if request.is_query then
        return node:reply(request, { value = values[argument], revision = 0 })
      end
      for key, value in pairs(argument.set) do
        values[key] = value
      end
      if is_silent and next(argument.set) then
        return node:fail(request, 13, "the outcome is unknown")
      end
      node:reply(request, 0)
    end)
  end }
end

describe("workload.rw_register", function ()
  it("passes on the store, with conflicts and crashes", function ()
    local result = passing(workload.rw_register { pause = "20ms" }, {
      duration = "2s",
      nemesis = raft.nemesis.crash { every = "700ms", lasts = "100ms" } })
    assert.equal("rw-register", result.detail.model)
    assert.equal("strict-serializable", result.detail.isolation)
    local rollbacks = 0
    for _, operation in result.history:each() do
      rollbacks = rollbacks + (operation.reason == "rollback" and 1 or 0)
    end
    assert.is_true(rollbacks > 0)
  end)

  it("fails a store that compares no revisions", function ()
    assert.matches("^rw_register: not strict%-serializable",
      run(workload.rw_register { pause = "5ms" }, careless()).violation.text)
  end)

  it("does not take a read for an acknowledged write", function ()
    local given = careless(true)
    given.concurrency = 1
    assert.matches("no write succeeded",
      run(workload.rw_register {}, given).unknown)
  end)

  it("is judged without the instruction limit of users' judges", function ()
    local usual = limits.LIMITS.judge.instructions
    finally(function () limits.LIMITS.judge.instructions = usual end)
    limits.LIMITS.judge.instructions = 20000
    passing(workload.rw_register { pause = "10ms" })
  end)

  it("is inconclusive at its limit of states", function ()
    assert.matches("the workload's limit 'states'",
      run(workload.rw_register { states = 1, pause = "1ms" }).unknown)
  end)

  it("says what it needs of a machine", function ()
    local result = run(workload.rw_register {}, { program = function (node)
      node:on("request", function (request) node:reply(request, 1) end)
    end })
    assert.matches("expected get to return a table", result.violation.text)
  end)

  it("refuses max_age", function ()
    assert.error_matches(function ()
      workload.rw_register { read = "stale", max_age = "1s" }
    end, "option max_age: no isolation level")
  end)
end)

describe("workload.custom with transactions", function ()
  local function lists(name, read_prefix)
    return workload.custom { name = name, model = "list-append",
      machine = "raft.machines.lists", operations = {
        txn = function (key, n)
          local steps = { { "append", name .. key, n } }
          return { value = steps, command = { "txn", steps } }
        end,
        read = function (key)
          return { value = { { "r", name .. key } },
            command = { "txn", { { "r", (read_prefix or name) .. key } } } }
        end } }
  end

  local function swaps(initial)
    return workload.custom { model = "rw-register", initial = initial,
      operations = { txn = function (key, n)
        return { value = { { "r", key }, { "w", key, n } },
          command = { "set", "k" .. key, n } }
      end },
      results = { txn = function (old, steps)
        return { { "r", steps[1][2], old or 0 }, steps[2] }
      end } }
  end

  it("checks lists, also as parts", function ()
    assert.equal("list-append", passing(lists "a").detail.model)
    passing(workload.all { lists "a", lists "b" })
    assert.matches("b: not strict%-serializable: lost%-append",
      run(workload.all { lists "a", lists("b", "c") }).violation.text)
  end)

  it("checks registers from their initial value", function ()
    assert.equal("rw-register", passing(swaps(0)).detail.model)
    assert.matches("not strict%-serializable", run(swaps()).violation.text)
  end)

  it("is inconclusive without a read", function ()
    assert.matches("nothing was tested", run(workload.custom {
      model = "rw-register", operations = { txn = function (key, n)
        return { value = { { "w", key, n } }, command = { "set", "k", n } }
      end } }).unknown)
  end)

  it("refuses a value without steps, and initial lists", function ()
    local given = { model = "list-append", operations = { txn = function ()
      return { value = 1, command = { "set", "k", 1 } }
    end } }
    assert.matches("operation txn: expected a value with steps",
      run(workload.custom(given)).violation.text)
    given.initial = {}
    assert.error_matches(function () workload.custom(given) end,
      "always begin empty")
  end)
end)
