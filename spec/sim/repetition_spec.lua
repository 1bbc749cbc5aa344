-- SPDX-License-Identifier: MIT
--
-- A command with an idempotency key is applied once, whatever comes between its
-- attempts. The members have their default limits.

local raft = require "raft"
local steps = require "raft.internal.client.common.steps"

local PAY = { "add", "paid", 100 }

local CALLERS = {
  ["one call"] = function(client)
    return client:try("propose", PAY, { key = "order", timeout = "30min" })
  end,
  ["a loop"] = function(client)
    while true do
      local ok, result, code, detail = client:try("propose", PAY,
        { key = "order", timeout = "1min" })
      if ok or detail.key_expired then
        return ok, result, code
      end
    end
  end,
}

-- The payment is applied, and its answer is lost. Returns the result or the
-- code that the caller gets after 'fault'.
local function outcome(caller, fault)
  local got, paid
  local result = raft.scenario { members = 3, machine = "raft.kv",
    timeout = "1h", run = function(cluster)
      local all = cluster:members()
      local client = cluster:client(cluster:await_leader())
      client:propose({ "set", "paid", 0 }, { key = "first" })
      cluster:cut(all, "clients")
      local payer = cluster:spawn(function()
        local ok, answer, code = caller(client)
        got = ok and answer or code
      end)
      cluster:sleep "50ms"
      fault(cluster, all)
      payer:wait()
      paid = client:query({ "get", "paid" }, { timeout = "30s" })
    end }:run { seed = 1 }
  assert.equal(100, paid)
  assert.is_true(result.ok)
  return got
end

for name, caller in pairs(CALLERS) do
  describe(name .. " with a key", function()
    it("gets its result after an outage of eleven minutes", function()
      assert.equal(100, outcome(caller, function(cluster, all)
        cluster:crash(all)
        cluster:sleep "11min"
        cluster:heal()
        cluster:start(all)
      end))
    end)

    it("has an unknown outcome if it was cut off for as long", function()
      assert.equal("unknown", outcome(caller, function(cluster)
        cluster:sleep "11min"
        cluster:heal()
      end))
    end)
  end)
end

describe("a command that has waited for longer than key_expire", function()
  it("gives its result to a repetition", function()
    local unit = raft.unit "raft.services"
    local put, options = { "put", "orders", "tea" }, { wait = "1h", key = "k" }
    assert(unit:propose { "set_max_length", "orders", 0 })
    local call = unit:send_propose(put, options)
    unit:advance "11min"
    assert(unit:propose { "set_max_length", "orders", 10 })
    local _, job = assert(call:wait())
    assert.equal(job, (select(2, assert(unit:propose(put, options)))))
    assert.equal(1, select(2, unit:query { "counts", "orders" }).free)
  end)

  -- If its first key ran the command now, the attempt in doubt could still
  -- arrive and run it again.
  it("is repeated from its attempt in doubt", function()
    local attempts = {}
    local task = { now = function() return 0 end,
      copy = function(_, value) return value end }
    function task.send(_, method, command, _, key)
      if method == "query" or not key then
        return true, true
      end
      attempts[#attempts + 1] = { key, command[3] }
      if key == "k" then
        return true, { ticket = "t" }
      end
      return nil, "the outcome is unknown", "timeout"
    end
    for _ = 1, 2 do
      assert.is_nil((steps.propose(task, PAY, { key = "k", wait = 1e6 })))
    end
    assert.same({ { "k", false }, { "k\0try2", "t" }, { "k\0try2", "t" } },
      attempts)
  end)
end)

describe("a simulated member that resumes", function()
  it("drops its clients' requests after a long pause, as a real one", function()
    local paid = {}
    local result = raft.scenario { members = 1, machine = "raft.kv",
      timeout = "1h", run = function(cluster)
        local client = cluster:client(cluster:await_leader())
        for i, pause in ipairs { "4min", "6min" } do
          client:propose({ "set", "paid", 0 }, { timeout = "30s" })
          cluster:pause(1)
          client:try("propose", PAY, { key = pause, timeout = "100ms" })
          cluster:sleep(pause)
          cluster:resume(1)
          cluster:sleep "1s"
          paid[i] = client:query({ "get", "paid" }, { timeout = "30s" })
        end
      end }:run { seed = 1 }
    assert.same({ 100, 0 }, paid)
    assert.is_true(result.ok)
  end)
end)
