-- SPDX-License-Identifier: MIT
--
-- Keys, locks and watches of a scenario's clients, with real members.

local Runs = require "spec.real.chaos_runs"

local SCENARIO = [[
  return raft.scenario { machine = "raft.services", run = function(cluster)
    local client, other = cluster:client { timeout = "60s" },
      cluster:client { timeout = "60s" }
    local seen, take = {}, { "take", "q", "1h" }
    local watch = other:watch("changes", { after = "0-0" }, function(event)
      seen[#seen + 1] = event.value.value
    end)
    local lock = assert(client:lock("a", { ttl = "1h" }))
    assert(select(3, other:lock("a", { wait = "50ms" })) == "not_ready")
    local call = other:start("propose", take, { key = "t", wait = "60s" })
    cluster:kill(cluster:await_leader())
    for _, n in ipairs { 1, 1, 2 } do
      client:propose({ "set", "x", n }, { key = "set " .. n })
      client:propose({ "put", "q", n }, { key = "put " .. n })
    end
    assert(call:wait().value == 1)
    assert(client:propose(take, { key = "t", wait = "60s" }).value == 1)
    assert(cluster:wait_until(function() return seen[2] end) and seen[2] == 2)
    assert(watch:cancel() and select(3, watch:try()) == "cancelled")
    assert(lock:held() and lock:release())
    assert(other:lock("a", { ttl = "1h" }).token > lock.token)
    client:watch("changes", print)
  end }]]

describe("luaraft chaos with keys, locks and watches #once", function ()
  local runs

  before_each(function () runs = Runs.new() end)
  after_each(function () runs:close() end)

  for _, flags in ipairs { "", " --plain" } do
    local tag = flags == "" and "" or " #all"
    it("passes, and ends with a lock held" .. flags .. tag, function ()
      local code, out = runs:run(runs:scenario("locks", SCENARIO) .. flags)
      assert.equal(0, code, out)
      assert.not_matches("cancelled", out)
    end)
  end
end)
