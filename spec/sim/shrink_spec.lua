-- SPDX-License-Identifier: MIT
--
-- Tests the shrinker with artificial failures. A schedule fails if it contains
-- certain rows, so the smallest failing schedule is known.

local helper = require "spec.support.helper"
local shrink = require "raft.shrink"

-- Builds 'count' random rows, with the rows of 'needed' at random positions.
local function schedule_of(random, count, needed)
  local rows = {}
  for i = 1, count do
    rows[i] = { "delay", "append", from = 1, to = 2, nth = i,
                by = random:integer(1, 3000) }
  end
  for _, row in ipairs(needed) do
    table.insert(rows, random:integer(1, #rows + 1), row)
  end
  return { members = 5, seed = 9, schedule = rows,
           sim_options = { duration_us = 1000000, settle_us = 0, clients = 3,
                       election_us = 777, limits = { apply_entries = 2 } } }
end

local function has(schedule, wanted)
  for _, row in ipairs(schedule.schedule) do
    if row == wanted or (row[1] == wanted[1] and row[2] == wanted[2]
       and row.nth == wanted.nth) then
      return true
    end
  end
  return false
end

describe("shrink", function ()
  it("keeps exactly the rows that the failure needs", function ()
    helper.check(40, function (random)
      local needed = {}
      for i = 1, random:integer(1, 6) do
        needed[i] = { "drop", "vote", from = 1, to = 2, nth = 1000 + i }
      end
      local best, info = shrink.run(schedule_of(random, 200, needed),
        function (schedule)
          for _, row in ipairs(needed) do
            if not has(schedule, row) then
              return nil
            end
          end
          return "twin"
        end)
      assert.equal(#needed, #best.schedule)
      assert.equal(#needed, info.rows)
      assert.equal(0, best.sim_options.clients)
      assert.is_nil(best.sim_options.election_us)
      assert.equal(1, best.seed)
      assert.is_true(info.runs < 600)
    end)
  end)

  it("keeps the name of the failure", function ()
    local a = { "drop", "vote", nth = 1 }
    local b = { "drop", "vote", nth = 2 }
    local function run(schedule)
      return has(schedule, a) and has(schedule, b) and "one"
        or (has(schedule, a) or has(schedule, b)) and "other" or nil
    end
    local best = shrink.run({ members = 1, seed = 1, sim_options = {},
      schedule = { a, { "drop", "vote", nth = 3 }, b } }, run)
    assert.equal(2, #best.schedule)
  end)

  it("drops members and renumbers what is left", function ()
    local crash = { at = 5000, "crash", 4 }
    local best = shrink.run({ members = 5, seed = 1,
      sim_options = { duration_us = 9000 },
      schedule = { crash, { "drop", "append", from = 4, to = 5, nth = 3 } } },
      function (schedule)
        local row, decision = schedule.schedule[1], schedule.schedule[2]
        return row and row[1] == "crash" and decision
          and decision.from == row[2] and schedule.members >= 2 and "twin"
          or nil
      end)
    assert.equal(2, best.members)
    assert.equal(1, best.schedule[1][2])
    assert.equal(1, best.schedule[2].from)
    assert.equal(2, best.schedule[2].to)
    assert.equal(4, crash[2]) -- the original schedule is unchanged
  end)

  it("renumbers the members in every action", function ()
    local best = shrink.run({ members = 4, seed = 1, sim_options = {
      duration_us = 1000000, settle_us = 0, clients = 0 }, schedule = {
        { at = 1000, "slow_link", { 1, 4 }, { 3 }, 900 },
        { at = 2000, "transfer", 4, 3 },
        { at = 3000, "set_members", 3, { 2, 3, 4 }, { 1 } },
        { at = 4000, "transfer", 3 },
      } }, function (schedule)
        return #schedule.schedule == 4 and "all four" or nil
      end)
    assert.equal(2, best.members)
    local list = {}
    for i, row in ipairs(best.schedule) do
      list[i] = { row[1], row[2], row[3], row[4] }
    end
    assert.same({ { "slow_link", { 2 }, { 1 }, 900 }, { "transfer", 2, 1 },
      { "set_members", 1, { 1, 2 } }, { "transfer", 1 } }, list)
  end)

  it("gives the work of all clients to one", function ()
    local function invoke(at, client)
      return { at = at, "invoke", client, "write", { "set", "x", at, "xx" } }
    end
    local best = shrink.run({ members = 1, seed = 1,
      sim_options = { clients = 3, duration_us = 900 },
      schedule = { invoke(1, 1), invoke(2, 2), invoke(3, 3) } },
      function (schedule)
        return #schedule.schedule == 3 and "twin" or nil
      end)
    for _, row in ipairs(best.schedule) do
      assert.equal(1, row[2])
      assert.equal(3, #row[4])
    end
  end)

  it("moves a client's cancels with its calls", function ()
    local best = shrink.run({ members = 1, seed = 1,
      sim_options = { duration_us = 900 },
      schedule = { { at = 1, "invoke", 2, "read", { "get", "x" } },
                   { at = 2, "cancel", 2, 1 } } },
      function (schedule)
        local call, cancel = schedule.schedule[1], schedule.schedule[2]
        return cancel and call[2] == cancel[2] and "cancelled" or nil
      end)
    assert.equal(1, best.schedule[1][2])
    assert.equal(1, best.schedule[2][2])
  end)

  it("shortens times and delays as far as they may", function ()
    local best = shrink.run({ members = 1, seed = 1,
      sim_options = { duration_us = 9000000, settle_us = 0 },
      schedule = { { at = 1000000, "kill", 1 }, { at = 5000000, "start", 1 },
                   { "delay", "sync", member = 1, nth = 1, by = 64321 } } },
      function (schedule)
        local kill, start, delay = schedule.schedule[1], schedule.schedule[2],
          schedule.schedule[3]
        return delay and start.at - kill.at >= 250000 and delay.by >= 7000
          and "twin" or nil
      end)
    assert.equal(0, best.schedule[1].at)
    assert.is_true(best.schedule[2].at < 600000)
    assert.is_true(best.schedule[3].by < 20000)
  end)

  it("continues with the schedule that a run recorded", function ()
    local recorded
    local best = shrink.run({ members = 1, seed = 1, sim_options = {},
      schedule = { { "drop", "vote", nth = 1 }, { "drop", "vote", nth = 2 } } },
      function (schedule)
        if recorded then
          return nil
        end
        recorded = { members = 1, seed = 1, sim_options = {},
                     schedule = { schedule.schedule[1] } }
        return "twin", recorded
      end)
    assert.equal(recorded, best)
  end)

  it("returns its best result when its run budget is used up", function ()
    local runs = 0
    local schedule = schedule_of(helper.random(1), 300, {})
    local best, info = shrink.run(schedule, function (candidate)
      runs = runs + 1
      return #candidate.schedule >= 150 and "twin" or nil
    end, { runs = 20 })
    assert.equal(20, runs)
    assert.equal(20, info.runs)
    assert.is_true(#best.schedule >= 150)
  end)

  -- Returns a schedule of 2042 rows. It models a run that changes completely
  -- when one message is removed. The function 'draw' below stands for the
  -- simulator, and reports a failure if all rows remain. The shrinker can also
  -- ask for fresh random decisions (candidate.redraw). Then 'draw' reports a
  -- failure for some seeds, provided that the rows "kill" and "start" remain.
  local function chaotic(kill_at)
    local whole = schedule_of(helper.random(1), 2000, {
      { at = kill_at or 900000, "kill", 1 }, { at = 950000, "start", 1 } })
    for i = 1, 40 do
      table.insert(whole.schedule, { at = i * 20000, "invoke", 1, "read", "x" })
    end
    whole.fault_rates = { delay_max_us = 3000, loss = 10 }
    return whole
  end

  local function draw(candidate)
    if #candidate.schedule >= 2042 then
      return "twin", candidate, 2000
    end
    local made = { members = 5, seed = candidate.seed, schedule = {},
                   sim_options = { duration_us = 1000, settle_us = 0 } }
    local found = 0
    for _, row in ipairs(candidate.schedule) do
      made.schedule[#made.schedule + 1] = row
      found = found + ((row[1] == "kill" or row[1] == "start") and 1 or 0)
    end
    if candidate.redraw then
      for i = 1, 70 do
        made.schedule[#made.schedule + 1] = { "drop", "vote", nth = i }
      end
    end
    local is_met = not candidate.redraw and has(made, { "drop", "vote",
      nth = 1 }) or candidate.redraw and candidate.seed % 5 == 2
      and candidate.fault_rates.loss > 0
    return found == 2 and is_met and "twin" or nil, made,
      #candidate.schedule
  end

  it("retries part of the run with fresh random decisions", function ()
    local by_time
    local best, info = shrink.run(chaotic(), function (candidate)
      local name, made, count = draw(candidate)
      by_time = by_time or candidate.redraw
        and candidate.sim_options.bits_by_time
      local is_long = candidate.redraw
        and candidate.sim_options.duration_us > 700000
      return not is_long and name or nil, made, count
    end)
    assert.equal(3, #best.schedule)
    assert.is_true(info.runs < 1000)
    -- The shrinker must set bits_by_time. With this option, the members' random
    -- numbers depend on the time, so removing an event does not change them.
    assert.equal(1, by_time)
  end)

  it("revisits time ranges while the schedule is still large", function ()
    local rows = {}
    for i = 1, 40 do
      rows[i] = { at = i * 20000, "invoke", 1, "write", { "set", "x", i } }
    end
    local best = shrink.run({ members = 1, seed = 1, schedule = rows,
      sim_options = { duration_us = 900000 } }, function (candidate)
        local count, length = #candidate.schedule,
          candidate.sim_options.duration_us
        return (count == 40 and length == 900000
                or count >= 3 and length < 700000) and "twin"
          or nil
      end)
    assert.equal(3, #best.schedule)
  end)

  it("tries fresh decisions with fewer actions if no time range works",
    function ()
      local best, info = shrink.run(chaotic(10), function (candidate)
        local name, made, count = draw(candidate)
        made.sim_options.duration_us = 1000000
        return name, made, count
      end)
      assert.equal(3, #best.schedule)
      assert.is_true(info.runs < 10000)
    end)

  it("switches off fault rates one by one while the failure remains",
    function ()
      local seen = {}
      local best = shrink.run(chaotic(10), function (candidate)
        local name, made, count = draw(candidate)
        made.sim_options.duration_us = 1000000
        if name and candidate.redraw then
          seen[candidate.fault_rates.delay_max_us] = true
        end
        return name, made, count
      end)
      assert.is_true(seen[3000] and seen[200]) -- 200 is the minimum delay
      assert.equal(200, best.fault_rates.delay_max_us)
      assert.equal(10, best.fault_rates.loss) -- the failure needs message loss
    end)

  -- Models a failure that needs a membership change just before a leader's
  -- first commit. Removing any message shifts the time of that commit.
  it("searches for new times for some actions, dropping the rest", function ()
    local whole = schedule_of(helper.random(1), 3000, {})
    for i = 1, 300 do
      table.insert(whole.schedule, { at = i * 9000, "invoke", 1, "read", "x" })
    end
    for i = 1, 30 do
      table.insert(whole.schedule,
        { at = 2700000 + i * 9000, "kill", i % 5 + 1 })
    end
    table.insert(whole.schedule, { at = 3500000, "transfer", 2, 3 })
    table.insert(whole.schedule, { at = 3900000, "set_members", 3, { 1, 2 } })
    whole.sim_options.duration_us = 4000000
    local best, info = shrink.run(whole, function (candidate)
      local at, soon = {}, false
      for _, row in ipairs(candidate.schedule) do
        at[row[1]] = row.at or 0
        soon = soon or row[1] == "set_members" and row[2] == 0
          and at.transfer and row.at - at.transfer < 20000
      end
      return (soon or #candidate.schedule == #whole.schedule) and "twin" or nil,
        candidate, #candidate.schedule
    end)
    assert.equal(2, #best.schedule)
    assert.same({ "transfer", 0 }, { best.schedule[1][1], best.schedule[1][2] })
    assert.is_true(info.runs < 3000)
  end)

  it("keeps the spares that its rows name, and no more", function ()
    local best = shrink.run({ members = 1, seed = 1,
      sim_options = { duration_us = 9000, spares = 6 },
      schedule = { { at = 5000, "set_members", 1, { 1, 3 } } } },
      function (schedule)
        local spares = schedule.sim_options.spares or 0
        assert.is_true(schedule.members + spares >= 3)
        return #schedule.schedule == 1 and "twin" or nil
      end)
    assert.equal(2, best.sim_options.spares)
  end)

  it("rejects a longer run with the same failure", function ()
    local rows = { { "drop", "vote", nth = 1 }, { "drop", "vote", nth = 2 } }
    local function longer()
      return { members = 1, seed = 1, sim_options = {}, schedule = { rows[1],
        rows[2], { "drop", "vote", nth = 3 } } }
    end
    local best = shrink.run({ members = 1, seed = 1, sim_options = {},
      schedule = rows }, function (candidate)
        if #candidate.schedule < 2 then
          return "twin", longer()
        end
        return "twin", candidate
      end)
    assert.equal(2, #best.schedule)
  end)

  it("lowers snapshot and segment sizes so that fewer writes are needed",
    function ()
      for limit, least in pairs { snapshot_bytes = 128,
                                  segment_bytes = 2048 } do
        local rows = {}
        for i = 1, 16 do
          rows[i] = { at = i * 1000, "invoke", 1, "write", { "set", "x", i } }
        end
        local best = shrink.run({ members = 1, seed = 1, schedule = rows,
          sim_options = { duration_us = 90000, limits = { [limit] = 16384 } } },
          function (candidate)
            local bytes = (candidate.sim_options.limits or {})[limit] or 2 ^ 24
            return #candidate.schedule * 1024 >= bytes and "twin" or nil
          end)
        assert.equal(math.ceil(least / 1024), #best.schedule, limit)
        assert.equal(least, best.sim_options.limits[limit])
      end
    end)

  it("ends when its events are used up", function ()
    local events = 0
    local best = shrink.run(chaotic(), function (candidate)
      local name, made, count = draw(candidate)
      events = events + count
      return name, made, count
    end, { events = 3000 })
    assert.is_true(events < 6000)
    assert.is_true(#best.schedule > 3)
  end)

  it("is deterministic", function ()
    local function once()
      local order = {}
      shrink.run(schedule_of(helper.random(4), 60, {}), function (candidate)
        order[#order + 1] = #candidate.schedule
        return #candidate.schedule % 7 ~= 3 and "twin" or nil
      end)
      return order
    end
    assert.same(once(), once())
  end)

  it("refuses a schedule that passes", function ()
    local best, message = shrink.run({ members = 1, sim_options = {},
      schedule = {} }, function () end)
    assert.is_nil(best)
    assert.equal("expected a schedule that fails, got one that passes",
      message)
  end)
end)
