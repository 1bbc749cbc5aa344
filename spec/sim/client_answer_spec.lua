-- SPDX-License-Identifier: MIT
--
-- A call's result or error code must be truthful about whether the command was
-- applied, even while members fail and disks are full.

local raft = require("raft")

local function run(story, seeds)
  for seed = 1, seeds do
    local result = story:run { seed = seed }
    assert.is_true(result.ok, result.violation
      and ("seed %d: %s"):format(seed, result.violation.text))
  end
end

describe("sim: the answer to a client", function()
  it("is a refusal only if no attempt is applied #slow", function()
    run(raft.scenario {
      members = 3, machine = "raft.kv",
      sim_options = { limits = { segment_bytes = 16384, batch_bytes = 8192,
        entry_bytes = 4096 } },
      run = function(cluster)
        local leader = cluster:await_leader()
        local client = cluster:client { timeout = "6s" }
        local others, filler = cluster:others(leader), ("f"):rep(1000)
        for _ = 1, 30 + cluster:random(20) do
          client:propose { "set", "x", filler }
        end
        for _, id in ipairs(others) do
          cluster:disk(id, { full = true })
        end
        cluster:cut(leader, "clients") -- the leader's answers are lost
        local calls, codes = {}, {}
        for i = 1, 3 do
          calls[i] = client:start("propose", { "set", "y" .. i, filler })
        end
        cluster:sleep { "1ms", "40ms" }
        cluster:crash(leader)
        for i, call in ipairs(calls) do
          codes[i] = select(3, call:try()) or "ok"
        end
        for _, id in ipairs(others) do
          cluster:disk(id, { full = false })
        end
        cluster:sleep "3s"
        for i, code in ipairs(codes) do
          local is_done = cluster:client():query { "get", "y" .. i } ~= nil
          local is_refusal = code ~= "ok" and raft.errors[code].is_refusal
          assert(not (is_refusal and is_done), code .. ", and applied")
        end
      end,
    }, 30)
  end)
end)
