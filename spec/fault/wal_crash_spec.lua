-- SPDX-License-Identifier: MIT
--
-- wal_crash_spec - crashes a short sequence of log writes at every point.
--
-- Everything reported as durable must survive any crash, and the recovered log
-- must equal a state that the log had before the crash.
--
-- The sequence (spec/probe/scenario.c) votes, appends, truncates, records peers
-- and changes the configuration. It uses several segments of 4 KiB and batches
-- of at most six sectors. spec/probe/crash.c enumerates the crashes, and this
-- file checks the totals.

local probe = require "raft.probe"

-- Injects the kind of fault that 'way' names, and returns the totals. In these,
-- 'moments' counts the crash points: one before and one after each disk
-- request. 'images' counts the distinct disk contents that were checked.
local function run(way)
  local result = probe.crash_run { way = way }
  print(("%s: %d moments, %d images, %d recoveries"):format(way,
    result.moments, result.images, result.recoveries))
  assert.is_nil(result.failure)
  return result
end

describe("wal: every legal crash image #long", function ()
  it("recovers after power was lost, with any subset of the unsynced, and "
    .. "again at each moment of the recovery", function ()
    local result = run "power"
    assert.is_true(result.moments > 5000)
    assert.is_true(result.images > 700)
    assert.is_true(result.most_unsynced <= 14, "subsets were left out")
  end)

  it("recovers when a process was killed first, then power lost", function ()
    local result = run "kill"
    assert.is_true(result.images > 700)
  end)

  it("recovers when a sync failed first, then power lost", function ()
    local result = run "sync"
    assert.is_true(result.images > 700)
  end)

  it("recovers when a write failed first, then power lost", function ()
    local result = run "write"
    assert.is_true(result.images > 700)
  end)

  it("recovers when a sync of the recovery failed, then power lost",
  function ()
    local result = run "recovery"
    assert.is_true(result.images > 2000)
  end)
end)
