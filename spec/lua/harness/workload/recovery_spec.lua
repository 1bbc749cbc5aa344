-- SPDX-License-Identifier: MIT
--
-- Tests the operations of workload.exactly_once after the faults, and its
-- set-up.

local evidence = require "raft.internal.harness.scenario.evidence"
local raft = require "raft"
local warnings = require "raft.internal.member.watcher.warnings"

local SHOP = "spec/fixture/sold_out.lua"

-- The first three operations succeed. 'later' makes all others, and gets the
-- seconds since the faults have ended, which are negative before.
local function run(later, given)
  local ids = {}
  local options = { machine = SHOP, duration = "1s",
    workload = raft.workload.exactly_once {
      call = function(client, id, cluster)
        local ok, message, code = true, nil, nil
        if id > 1003 then
          ok, message, code = later(client, cluster:now() / 1e6 - 3, cluster)
        end
        if ok then
          table.insert(ids, id)
        end
        return ok, message, code
      end,
      effects = function() return ids, 0 end } }
  for name, value in pairs(given or {}) do
    options[name] = value
  end
  return raft.scenario(options):run { seed = 1, strict = not given }, ids
end

local function never()
  return false, "status\27 500"
end

local function refused(code)
  return function(client)
    return (client:try("propose", { "decline", code }))
  end
end

describe("an application after the faults #long", function()
  it("does not pass if it acknowledges nothing, and fails strict", function()
    local result = run(never, {})
    assert.is_false(result.ok)
    assert.matches("no operation was acknowledged", result.unknown)
    assert.equal("no_recovery", result.warning_details[1].kind)
    assert.matches("recovery_spec.lua:%d+: no operation was acknowledged in"
      .. " 30.0 s .*status\\x1B 500", run(never).violation.text)
  end)

  it("gets no further operation with settle = false", function()
    local result = run(never, { settle = false })
    assert.is_true(result.ok and result.now < 10e6)
    assert.is_nil(result.warnings)
  end)

  it("may back off, and its last operation is checked", function()
    local function backs_off(_, seconds) return seconds > 20 end
    local result, ids = run(backs_off)
    assert(result.ok, tostring(result))
    assert.equal(4, #ids)
    assert.equal(ids[4], result.history.operations[ids[4] - 1000].input)
    assert.same({}, warnings.remarks(result.watched))
  end)

  it("may be sold out, and gets a remark", function()
    for _, sold_out in ipairs { refused "sold_out",
        function() return nil, "no seat", "failed" end,
        refused(nil),
        function(client, seconds)
          return refused(seconds > 20 and "sold_out" or "not_ready")(client)
        end,
        function(_, seconds)
          return nil, "no seat", seconds > 20 and "failed" or "timeout"
        end } do
      local result = run(sold_out)
      assert(result.ok, tostring(result))
      assert.matches("recovery is not proven; the last refusal: .*no seat",
        warnings.remarks(result.watched)[1].text)
    end
  end)

  it("may say in a successful answer that it is sold out", function()
    local result = run(function(client)
      return client:try("propose", { "offer" }) and false
    end)
    assert(result.ok, tostring(result))
    assert.matches("recovery is not proven; .*an answer without an error",
      warnings.remarks(result.watched)[1].text)
  end)

  it("is told how to mark a refusal that no request shows", function()
    assert.matches('return the code "failed"',
      run(function() return false, "sold out" end).violation.text)
  end)

  it("cannot hide an outage behind refusals", function()
    local count = 0
    for _, broken in ipairs { refused "not_ready",
        function(client)
          refused "not_ready"(client)
          return refused "not_found"(client), "no order", "failed"
        end,
        function()
          count = count + 1
          return nil, "no", count % 5 > 0 and "failed" or "timeout"
        end } do
      assert.equal("warning", run(broken).violation.name)
    end
  end)

  it("may be called in a loop while the cluster is running", function()
    local function retries_until(limit)
      return function(_, _, cluster)
        while cluster:is_running() do
          cluster:sleep "100ms"
          if cluster:now() > limit then
            return true
          end
        end
      end
    end
    assert.is_true(run(retries_until(10e6)).ok)
    assert.equal("warning", run(retries_until(math.huge)).violation.name)
  end)

  it("leaves time for the final reads before the timeout", function()
    local result = run(never, { timeout = "15s" })
    assert.matches("no operation was acknowledged", result.unknown)
    assert.equal(1, #result.warnings)
  end)

  it("does not count in the statistics", function()
    local result = run(refused "sold_out", { expect = { warnings = 0 } })
    assert.is_true(result.ok and result.statistics.fail < 50)
  end)

  it("stays inconclusive if it has acknowledged nothing before", function()
    assert.matches("nothing was tested", raft.scenario { duration = "1s",
      workload = raft.workload.exactly_once {
        call = function(_, _, cluster) return cluster:now() > 3e6 end,
        effects = function() return {}, 0 end } }:run { seed = 1 }.unknown)
  end)
end)

describe("the commonest error", function()
  it("is counted for each HTTP status by itself, and escaped", function()
    local errors = {}
    for _, status in ipairs { 503, 500, 500 } do
      evidence.count_error(errors, "\27HTTP status " .. status, "http")
    end
    assert.matches("2 times: \\x1BHTTP status 500", evidence.commonest(errors))
  end)
end)

describe("the option setup of workload.exactly_once", function()
  it("runs once in each run, before the first operation", function()
    local ids
    local scenario = raft.scenario { duration = "1s",
      workload = raft.workload.exactly_once {
        setup = function(client, cluster)
          assert(cluster:history():count() == 0)
          client:propose { "add", "accounts", 1 }
          ids = {}
        end,
        call = function(client, id)
          table.insert(ids, id)
          return client:query { "get", "accounts" } == 1
        end,
        effects = function() return ids, 0 end } }
    for seed = 1, 2 do
      assert.is_true(scenario:run { seed = seed, strict = true }.ok)
    end
  end)
end)
