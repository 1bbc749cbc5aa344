-- SPDX-License-Identifier: MIT
--
-- Tests, in simulated time, how long a client waits if each snapshot pauses a
-- machine for a second.

local sim = require "raft.sim"

local MS = 1000
local PAUSE = 1000 * MS

-- Writes enough for five snapshots, with the limit snapshot_pause_us set to
-- 'limit'. Returns the longest time that a command took, and the result of the
-- run.
local function run(options, limit)
  local cluster = sim.new(sim.mix({ seed = 1, members = 3, format = 2,
    copy_us = PAUSE, calm_us = 0, limits = { snapshot_bytes = 8192,
      snapshot_pause_us = limit, priority_settle_us = 100 * MS,
      transfer_interval_us = 550 * MS } }, options))
  local function sleep(time)
    cluster:run_until(function () return false end, time)
  end
  cluster:start_all()
  sleep(3000 * MS)
  local client, longest = cluster:client(), 0
  for _ = 1, 60 do
    local started = cluster:now()
    client:propose { "set", "x", ("x"):rep(700) }
    assert.is_true(client:wait().ok)
    longest = math.max(longest, cluster:now() - started)
    sleep(700 * MS)
  end
  local result = cluster:result()
  cluster:close()
  assert.is_nil(result.violation)
  return longest, result
end

describe("sim: a snapshot that pauses the machine", function ()
  it("delays a client if snapshot_pause allows that", function ()
    assert.is_true(run({}, PAUSE) > PAUSE / 4)
  end)

  it("delays no client by default", function ()
    local longest, result = run {}
    assert.is_true(longest < PAUSE / 10, longest)
    assert.equal(4, result.marks.snapshot_transfer)
  end)

  it("causes no transfer that would take longer than the pause", function ()
    local _, result = run { copy_us = 30 * MS, delay_min_us = 15 * MS,
      delay_max_us = 20 * MS }
    assert.equal(0, result.marks.snapshot_transfer)
  end)

  it("ends before a priority brings leadership back", function ()
    local longest, result = run { priorities = 1 }
    assert.is_true(longest < PAUSE / 10, longest)
    assert.is_true(result.marks.priority_transfer >= 2)
  end)
end)
