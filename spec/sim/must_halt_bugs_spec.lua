-- SPDX-License-Identifier: MIT
--
-- A member whose log has lost necessary data must refuse to start, and name the
-- damaged file. These specs switch on known bugs that let the member start
-- anyway, and expect the simulator's check must_halt to fail. Each kind of
-- damage is tried in the first, a middle and the last segment.
--
-- Only the build that scripts/bugs makes has the bugs. In other builds, these
-- specs only check that the member refuses to start.

local probe = require "raft.probe"
local sim = require "raft.sim"

local MEMBER = 1
local WRITES = 70

-- Runs a simulation that damages a member's log. The log has six used segments
-- and a preallocated empty one. The last used segment has several batches.
local function damaged(row, place, bug)
  local rows = {}
  for i = 1, WRITES do
    rows[i] = { at = ("%dms"):format(400 + 20 * i), "invoke", 1, "write",
                { "set", "x", ("v"):rep(300) } }
  end
  if bug then
    -- The record of applied entries would stop the member despite the bug. The
    -- simulator withholds that record once any disk has lied.
    rows[#rows + 1] = { at = "3s", "lie", MEMBER + 1, "on" }
  end
  rows[#rows + 1] = { at = "3s", "crash", MEMBER }
  rows[#rows + 1] = { at = "3s", "rot", MEMBER, row.how, file = row.segment,
                      place = place }
  rows[#rows + 1] = { at = "3100ms", "start", MEMBER }
  return sim.replay({
    members = 3, schedule = rows,
    sim_options = { duration_us = 4000000, clients = 0,
                limits = { segment_bytes = 8192, batch_bytes = 1024 } },
  }, { bug = bug })
end

local FIRST, MIDDLE, LAST = 0, 2, 5

-- The bug truncate_at_rot is omitted, because the other members notice the
-- shortened log and refuse the member (rolled_back). spec/fixture/mutants has a
-- run in which that bug causes harm.
local ROWS = {
  { how = "flip", segment = FIRST, where = "first", bug = "skip_checksum" },
  { how = "flip", segment = MIDDLE, where = "middle",
    bug = "skip_checksum" },
  { how = "flip", segment = LAST, where = "last", bug = "skip_checksum" },
  { how = "short", segment = FIRST, where = "first",
    bug = "accept_short_segment" },
  { how = "short", segment = MIDDLE, where = "middle",
    bug = "accept_short_segment" },
  { how = "short", segment = LAST, where = "last",
    bug = "accept_short_segment" },
  { how = "gone", segment = FIRST, where = "first", bug = "accept_gap" },
  { how = "gone", segment = MIDDLE, where = "middle", bug = "accept_gap" },
  { how = "gone", segment = LAST, where = "last", bug = "accept_gap" },
}

-- Calls 'visit' with several positions for the damage within a segment, because
-- a bug may show only at some positions.
local function each_place(visit)
  for place = 1001, 65000, 6001 do
    visit(place)
  end
end

describe("sim: must_halt", function ()
  for _, row in ipairs(ROWS) do
    local name = ("%s, in the %s segment"):format(row.how, row.where)
    it(name .. ": the member halts", function ()
      each_place(function (place)
        local result = damaged(row, place)
        assert(result.ok, result.violation and result.violation.text)
        assert.same({ 1, 1 }, { result.rots, result.rots_refused })
      end)
    end)

    if probe.bugs then
      it(("%s: %s is found"):format(name, row.bug), function ()
        local found = 0
        each_place(function (place)
          local result = damaged(row, place, row.bug)
          if not result.ok then
            local what = result.violation
            assert.equal("must_halt", what.name)
            found = found + (what.text:find("starts") and 1 or 0)
          end
        end)
        assert.is_true(found > 0)
      end)
    end
  end
end)
