-- SPDX-License-Identifier: MIT
--
-- The workload watch finds readers that stay at a broken follower.

local core = require "raft.core"
local raft = require "raft"

local function verdict_of(broken, bug)
  local result = raft.scenario { machine = "raft.services.store", bug = bug,
    concurrency = 12, duration = "6s",
    workload = raft.workload.watch { broken = broken, within = "3s",
      pause = "100ms", timeout = "500ms" },
    sim_options = { limits = { apply_stall = "500ms", segment_bytes = 8192,
      batch_bytes = 1024 } },
  }:run { seed = 1, keep_traces = 0 }
  return result.violation and result.violation.text or result.unknown or "ok"
end

describe("the readers of the workload watch #long", function()
  for _, row in ipairs { { "full", "the disk of member %d is full" },
                         { "stall", "the machine of member %d stalls" } } do
    it("leave a member that stays broken: " .. row[1], function()
      assert.equal("ok", verdict_of(row[1]))
      if core.bugs[1] then
        assert.matches("client %d+ has waited [%d.]+ s for event %d+%..*"
          .. row[2], verdict_of(row[1], "stuck_follower"))
      end
    end)
  end
end)
