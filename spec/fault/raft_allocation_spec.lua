-- SPDX-License-Identifier: MIT
--
-- Makes each allocation of an engine step fail once. The step must report the
-- failure and leave the engine unchanged. Retrying the step must give the same
-- result as a run without the failure.

local probe = require("raft.probe")
local round_table = require("spec.paper.round_table")
local MS = round_table.MS

-- Runs a cluster through an election, a batch of commands, a log conflict,
-- linearizable reads, and a load of old entries from disk.
local function live(watch)
  local t = round_table.new {
    members = 3, limits = { cached_bytes = 300 }, watch = watch,
    logs = { { 1, 1 }, { 1, 1 }, { 1, 2, 2, 2 } }, terms = { 2, 2, 2 },
  }
  t:cut(3, 1)
  t:cut(3, 2)
  t:timeout(1)
  t:settle()
  t:heal()
  t:propose(1, 20)
  for id = 1, 20 do t:read(1, id) end
  t:run(300 * MS)
  assert.equal(t:commit(1), t:commit(3))
end

describe("raft_step: out of memory", function()
  it("changes nothing, whichever allocation fails", function()
    local failures = 0
    live(function(engine, event)
      local before = engine:hash()
      for nth = 1, 1000 do
        local trial = engine:copy()
        trial:fail_allocation(nth)
        local _, _, code = trial:step(event)
        if code ~= "no_memory" then
          trial:close()
          break
        end
        failures = failures + 1
        assert.equal(before, trial:hash())
        trial:fail_allocation(0)
        assert.is_truthy(trial:step(event))
        trial:close()
      end
      assert.equal(before, engine:hash())
    end)
    assert.is_true(failures > 100)
  end)
end)

describe("raft_new, raft_copy: out of memory", function()
  it("report it and leak nothing, whichever allocation fails", function()
    for nth = 1, 100 do
      local failed, bytes = probe.state_new_fails(nth)
      assert.equal(0, bytes)
      if not failed then
        return assert.is_true(nth > 5)
      end
    end
    error("no allocation was the last")
  end)
end)

describe("raft_copy", function()
  it("behaves like the original and shares no memory", function()
    local steps = 0
    live(function(engine, event)
      local copy = engine:copy()
      assert.equal(engine:hash(), copy:hash())
      local expected = copy:step(event)
      local after = copy:hash()
      copy:close()
      return function(effects)
        assert.same(expected, effects)
        assert.equal(after, engine:hash())
        steps = steps + 1
      end
    end)
    assert.is_true(steps > 50)
  end)
end)
