-- SPDX-License-Identifier: MIT
--
-- An example of docs/examples/incidents fails with the known bug that its
-- header names.

local probe = require "raft.probe"
local sim_command = require "spec.support.sim_command"
local whole_file = require "spec.support.whole_file"

-- The example, its bug, and a pattern for the failure.
local CASES = probe.bugs and {
  { "all_lose_power", "ack_before_sync", "durable_ack: " },
  { "one_member_loses_power", "commit_unsynced", "committed_on_quorum: " },
  { "paused_lease_holder", "read_without_round",
    "scenario: [^\n]*the old leader has answered" },
  { "promoted_in_absence", "learner_refuses",
    "scenario: [^\n]*no leader is known" },
  { "two_single_changes", "change_before_noop", "changes: " },
  { "wiped_follower", "wiped_accepted", "identity: " },
} or {}

describe("the incidents", function()
  for _, case in ipairs(CASES) do
    local name, bug, failure = case[1], case[2], case[3]
    it("fail with their bug: " .. name, function()
      local folder = sim_command.open()
      finally(function() folder:close() end)
      local source =
        whole_file.read(("docs/examples/incidents/%s.lua"):format(name))
      assert.equal(bug, source:match "known bug ([%w_]+)")
      folder:write("example.lua", source)
      assert.equal(0, (folder:sim "example.lua --seed 1"))
      local code, out, err =
        folder:sim("example.lua --seed 1 --no-shrink --bug " .. bug)
      assert.equal(1, code, out .. err)
      assert.matches("seed 1: " .. failure, out)
    end)
  end
end)
