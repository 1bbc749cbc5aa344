-- SPDX-License-Identifier: MIT
--
-- replay.lua - examines a saved failure whose replay has passed.
--
-- A schedule or a seed reaches its bug only while the timing stays the same,
-- and even a longer comment in a machine moves its first snapshot. So the pass
-- of a replay does not show that the bug is fixed.

local core = require "raft.core"
local doubts = require "raft.internal.checker.doubts"
local prints = require "raft.internal.support.user_code.prints"
local processes = require "raft.internal.harness.scenario.processes"
local shell = require "raft.internal.support.shell"

local replay = {}

-- So many further seeds run, but none begins after this many events. Unlike a
-- time, that gives the same verdict on every host.
local SEEDS, EVENTS = 20, 2000000

---@param run EndedRun
---@return Findings
function replay.examine_unchecked(run)
  return run.options.unchecked and not run.cluster and { name = "unchecked",
    text = ("the recorded run did not pass (%s), and a replay cannot check"
      .. " that: run the original again"):format(run.options.unchecked) } or nil
end

-- Returns the scenario whose seeds have found the failure, if it is known.
---@param saved Scenario
---@return Scenario?
local function original_of(saved)
  if not saved.is_saved then
    return saved
  elseif saved.original then
    return saved.original()
  end
  return saved.base and original_of(saved.base)
end

-- Runs further seeds until one fails.
---@return SimResult last
---@return integer passed how many have passed; the others are inconclusive
---@return Doubted? doubted what those that have passed leave in doubt
local function run_further(subject, original)
  local own = subject.scenario:resolved()
  local first, events, passed = own.seed or 1, 0, 0
  local result, doubted
  prints.mute(true)
  for seed = first, first + SEEDS - 1 do
    result = original:run { seed = seed, bug = subject.bug, keeps_doubts = true,
      members = math.max(own.members, original:resolved().members),
      strict = subject.most_warnings == 0 }
    events = events + (result.cost or result.events)
    if result.ok then
      passed, doubted = passed + 1, doubts.merge(doubted, result)
    end
    if result.violation or events >= EVENTS then
      break
    end
    processes.check_interrupt()
  end
  prints.mute(false)
  return result, passed, doubted
end

local function examine_release(release)
  if release == core.version then
    return { name = "passed_replay", text = "the replay passes, and names no"
      .. " scenario that could run with further seeds" }
  end
  return { name = "unconfirmed", text = ("the replay passes, but %s has saved"
    .. " it, whose timing may differ, and it names no scenario; run the test"
    .. " that found it with many seeds, and if they pass, delete this file or"
    .. ' write release = "%s" into it'):format(
    release and "luaraft " .. release or "an earlier release", core.version) }
end

---@param seeds EndedSeeds
---@return Findings
function replay.examine(seeds)
  local saved = seeds.subject and seeds.subject.scenario
  if not (saved and saved.is_saved) then
    return nil
  end
  local original = original_of(saved)
  if not original then
    return examine_release(saved.options.release)
  end
  local name = (original.path or original.name):gsub("^%./", "")
  if seeds.is_real then -- each seed would take as long again
    return { name = "passed_replay", text = ("the replay passes, but real"
      .. " processes never repeat exactly; to confirm a fix, run luaraft chaos"
      .. " %s --seeds 1..5"):format(shell.typed(name)) }
  end
  local last, passed, doubted = run_further(seeds.subject, original)
  local doubt = doubts.deciding(doubted)
  if last.violation then
    return { name = last.violation.name, text = ("the replay passes, but seed"
      .. " %.0f of %s fails: %s"):format(last.seed, name, last.violation.text) }
  elseif passed == 0 then
    return { name = "unconfirmed", text = ("the replay passes, but each further"
      .. " seed of %s is inconclusive: %s"):format(name,
      last.unknown or last.not_applicable) }
  elseif doubt then
    return { name = "unconfirmed", text = ("the replay passes, but the further"
      .. " seeds of %s are inconclusive: %s"):format(name, doubts.text(doubt)) }
  end
  return { name = "passed_replay", text = ("the replay passes, and so do %d"
    .. " further seeds of %s"):format(passed, name) }
end

return replay
