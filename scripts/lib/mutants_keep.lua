-- SPDX-License-Identifier: MIT
--
-- mutants_keep.lua - saves short schedules that fail when a known bug is
-- switched on, and pass otherwise. spec/sim/mutants_bugs_spec.lua ("the spec")
-- replays them.
--
-- Later changes to luaraft shift the times of messages by some milliseconds. A
-- schedule that fails only with exact timing would then pass. So this file
-- prefers a schedule that fails with several seeds, which change the election
-- timeouts and the random faults. The spec needs only one of those seeds to
-- fail. A fault of an individual message, such as "drop the 17th append",
-- depends on exact timing, so variants of the schedule without such faults are
-- tried first.

local core = require "raft.core"
local quantity = require "raft.internal.support.quantity"
local schedule = require "raft.schedule"
local sim = require "raft.sim"
local chances = require "raft.internal.harness.schedule.chances"

local HEAD = "-- SPDX-License-Identifier: MIT\n--\n-- Recorded by scripts/"
  .. "mutants --keep: fails with its bug, passes without.\n\n"
local ROWS = 25 -- longer schedules are not saved: they are hard to read
local FAILURES = 6 -- a saved schedule must fail with this many seeds
local SEEDS = 250 -- the most seeds that the spec has to try

local keep = {}

-- ---- variants of a schedule ------------------------------------------------

local function copied(given, options, rows)
  local copy = {}
  for name, value in pairs(given) do
    copy[name] = value
  end
  copy.sim_options, copy.schedule, copy.fault_rates = {}, rows, nil
  for name, value in pairs(options) do
    copy.sim_options[name] = name ~= "events_max" and value or nil
  end
  return copy
end

local function actions_of(given)
  local rows = {}
  for _, row in ipairs(given.schedule) do
    if row.at then
      rows[#rows + 1] = row
    end
  end
  return rows
end

-- Returns a schedule with the same actions, in which the recorded faults are
-- replaced by random faults at the same rates.
local function with_random_faults(given)
  local options = chances.options { sim_options = given.sim_options,
    fault_rates = given.fault_rates, redraw = true }
  for _, row in ipairs(core.sim_options()) do
    if options[row.name] == row.value then
      options[row.name] = nil
    end
  end
  return copied(given, options, actions_of(given))
end

-- Returns the schedule with a longer duration, because another seed may take
-- longer to fail. A schedule that has no duration, or that ends with a phase
-- without faults (settle_us), is returned unchanged.
local function lengthened(given)
  local options = given.sim_options
  if options.settle_us ~= 0 or not options.duration_us then
    return given
  end
  local longer = copied(given, options, given.schedule)
  longer.sim_options.duration_us = 2 * options.duration_us + 500000
  return longer
end

-- Returns three variants of the schedule: only its actions, its actions with
-- new random faults, and its actions with the recorded faults.
local function variants(best)
  return { lengthened(copied(best, best.sim_options, actions_of(best))),
           lengthened(with_random_faults(best)),
           lengthened(copied(best, best.sim_options, best.schedule)) }
end

-- ---- replays ---------------------------------------------------------------

-- Delays each action by up to 8 ms, depending on the seed; the order stays.
local function moved(rows, seed)
  local list, last = {}, 0
  for i, row in ipairs(rows) do
    local copy = {}
    for name, value in pairs(row) do
      copy[name] = value
    end
    if row.at then
      local at = type(row.at) == "string" and quantity.duration(row.at)
        or row.at
      copy.at = math.max(last, at + (seed * 7919 + i * i * 3571) % 33 * 250)
      copy.after, last = nil, copy.at
    end
    list[i] = copy
  end
  return list
end

--- Runs a saved schedule. The seed changes the random numbers of the members,
-- the speed of networks and disks and, for three of every four seeds, the times
-- of actions. A schedule without the field 'seeds' runs unchanged, and 'seed'
-- is ignored.
---@param given table the schedule
---@param seed integer
---@param bug string? the bug to switch on
---@return table result as from sim.replay
function keep.replay(given, seed, bug)
  if not given.seeds then
    return sim.replay(given, { bug = bug })
  end
  local own = given.sim_options
  local varied = copied(given, own, seed % 4 == 0 and given.schedule
    or moved(given.schedule, seed))
  varied.seed = seed
  varied.sim_options.delay_min_us = (own.delay_min_us or 200) + seed % 5 * 230
  varied.sim_options.sync_min_us = (own.sync_min_us or 100) + seed % 3 * 410
  return sim.replay(varied, { bug = bug })
end

-- Replays the schedule 'given' with the seeds 1, 2, … until FAILURES of them
-- have failed 'check' with the bug. Returns the last seed. Returns nil if that
-- takes more than SEEDS seeds, or if any of the seeds fails without the bug.
local function seeds_of(bug, check, given)
  local failures = 0
  given.seeds = SEEDS
  for seed = 1, SEEDS do
    local with = keep.replay(given, seed, bug)
    if with.violation and with.violation.name == check then
      failures = failures + 1
    end
    if not keep.replay(given, seed).ok then
      return nil
    elseif failures == FAILURES then
      return seed
    end
  end
end

local function write(bug, best)
  local text = schedule.table_text(best, HEAD)
  if #best.schedule > ROWS or text:find(("[^\n]"):rep(81)) then
    return nil
  end
  local path = ("spec/fixture/mutants/%s.lua"):format(bug)
  local file = assert(io.open(path, "w"))
  assert(file:write(text))
  return assert(file:close())
end

-- Returns the schedule restricted to its original seed, provided that this seed
-- fails with the bug and passes without it. Returns nil otherwise, or if the
-- schedule is longer than ROWS.
local function with_own_seed(bug, check, best)
  local with = sim.replay(best, { bug = bug })
  if #best.schedule <= ROWS and with.violation
     and with.violation.name == check and sim.replay(best).ok then
    best.seeds = nil
    return best
  end
end

--- Saves the variant of a schedule that needs the fewest seeds to fail FAILURES
-- times. If no variant fails that often, saves the original schedule with its
-- own seed. If that does not fail either, the previously saved file is kept.
---@param bug string
---@param check string the check that fails
---@param best table the schedule
---@return integer|false|nil seeds how many the spec has to try; nil: not saved
function keep.run(bug, check, best)
  local chosen, fewest
  for _, variant in ipairs(variants(best)) do
    local seeds = #variant.schedule <= ROWS and seeds_of(bug, check, variant)
    if seeds and (not fewest or seeds < fewest) then
      chosen, fewest = variant, seeds
    end
  end
  if chosen then
    chosen.seeds, chosen.seed = fewest, nil
  else
    chosen, fewest = with_own_seed(bug, check, variants(best)[3]), 1
  end
  if chosen then
    chosen.bug, chosen.check = bug, check
    return write(bug, chosen) and fewest
  end
end

return keep
