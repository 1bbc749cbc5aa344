-- SPDX-License-Identifier: MIT
--
-- Bugs that random runs have found in luaraft, as shrunk schedules. A seed
-- alone would lose its bug as soon as the timing changes. Where a schedule
-- depends on one allocation or one disk request, the spec tries each of them.

local sim = require "raft.sim"

local function passes(members, seed, options, schedule)
  local result = sim.replay { members = members, seed = seed,
    schedule = schedule, sim_options = sim.mix({ clients = 0 }, options) }
  assert.is_nil(result.violation)
  return result
end

describe("sim: a bug that a seed has found", function ()
  -- Member 1 has applied a command without sources, and is being removed.
  it("version 1 stopped a member that was being removed", function ()
    local result = passes(3, 71, { bits_by_time = 1, duration_us = 295602,
      heartbeat_us = 20000, redial_us = 10000, sourceless = 1 }, {
        { at = "160ms", "fail", 3, "machine", 1 },
        { at = "236ms", "invoke", 1, "write", { "set", "k1", 1 } },
        { at = "280ms", "start", 3 },
        { at = "284ms", "crash", 2 },
        { at = "291ms", "start", 2 },
        { at = "291ms", "set_members", 3, { 2, 3 }, {} },
      })
    assert.same({ 1, 1, 1 },
      { result.commands, result.versions, result.removed })
  end)

  -- The leader's snapshot replaces a damaged one with the same index.
  it("a failed sync removed the only snapshot's name", function ()
    local SNAPSHOT = 2 -- its place among the files of member 3
    local failures = 0
    for nth = 1, 45 do
      local rows = {}
      for i = 1, 6 do
        rows[i] = { at = 900 + 20 * i .. "ms", "invoke", 1, "write",
          { "set", "x", i } }
      end
      for _, row in ipairs {
        { at = "1500ms", "snapshot", 1 },
        { at = "1500ms", "snapshot", 2 },
        { at = "1500ms", "snapshot", 3 },
        { at = "2s", "kill", 3 },
        { at = "2s", "rot", 3, "flip", file = SNAPSHOT, place = 100 },
        { at = "2s", "start", 3 },
        { at = "2s", "fail", 3, "disk", nth },
      } do
        table.insert(rows, row)
      end
      local result = passes(3, 1, { duration = "4s", limits = {
        retained_entries = 0, segment_bytes = 2048, batch_bytes = 1024 } },
        rows)
      assert.is_true(result.snapshots_installed > 0)
      failures = failures + result.disk_failures
    end
    assert.is_true(failures > 20)
  end)

  it("a successful upgrade was answered with no_memory", function ()
    local upgrades = 0
    for nth = 1, 15 do
      local result = passes(3, 164, { bits_by_time = 1, duration_us = 172585,
        editions = 1, election_spread_us = 80000, election_us = 100000,
        forwards = 1, heartbeat_us = 25000, settle_us = 0, spares = 2,
        sync_min_us = 1500 }, {
          { at = "34ms", "fail", 1, "machine", 1 },
          { at = "145ms", "upgrade", 2, "third", "close_first", 106778 },
          { at = "147ms", "fail_memory", 2, nth, 2 },
        })
      if result.versions == 2 and result.orders_refused == 1 then
        upgrades = upgrades + 1
      end
    end
    assert.is_true(upgrades > 0, "no answer has lacked memory")
  end)
end)
