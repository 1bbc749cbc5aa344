-- SPDX-License-Identifier: MIT
--
-- property.lua - compares the two runs of a story, and reports a lost story.

local play = require "spec.sim.automation.play"
local stories = require "spec.sim.automation.stories"
local tables = require "raft.internal.support.tables"

local property = {}

-- Without the automation too, chance decides who succeeds a lost leader, and
-- which member gets the follower reads. Writes depend on both. They then count
-- as slower only in comparison with each of this many runs.
local ATTEMPTS = 20

local function depends_on_chance(story, off)
  for _, step in ipairs(story.steps) do
    if step.read == "follower" then
      return true
    end
  end
  return off.elections + off.transfers > 0
end

local function count_voters(outcome)
  local count = 0
  for _, votes in pairs(outcome.votes) do
    count = count + votes
  end
  return count
end

local function site_with_fewer_votes(story, on, off)
  for _, site in ipairs(story.sites) do
    if (on.votes[site] or 0) < (off.votes[site] or 0) then
      return site
    end
  end
end

-- Two lost stories of docs/reference/timing.md, in which writes stay slower.
-- Only the runs tell whether a story is one of them.
local function may_slow_writes(on, off)
  -- The lender cannot tell its successor's transfer from an operator's.
  return on.is_passed_on
    -- The leader goes in any case, and a lent seat changes who can follow it.
    or on.seats > 0 and off.elections + off.transfers > 0
end

--- Returns the name of the first promise that the run 'on' breaks, and a text.
---@param story spec.automation.Story
---@param on spec.automation.Outcome
---@param off spec.automation.Outcome
---@return string?, string?
function property.compare(story, on, off)
  local site = site_with_fewer_votes(story, on, off)
  if on.failed > off.failed then
    return "calls", ("%d calls fail, and not %d"):format(on.failed, off.failed)
  elseif count_voters(on) < count_voters(off) then
    return "voters", ("%d voters run, and not %d"):format(count_voters(on),
      count_voters(off))
  elseif site then
    return "site", ("the site at %d has lost a vote"):format(site)
  elseif on.undone and not off.undone then
    return "undone", ("the transfer to member %d is undone"):format(on.undone)
  elseif on.late_elections > off.late_elections then
    return "flapping", "the leader still changes after a minute"
  elseif on.transfers > off.transfers + 2 * #story.steps then
    return "flapping", ("%d steps cause %d transfers"):format(#story.steps,
      on.transfers)
  elseif on.write_ms > 1.2 * off.write_ms and not may_slow_writes(on, off) then
    return "writes", ("writes take %.1f ms, and not %.1f ms"):format(
      on.write_ms, off.write_ms)
  end
end

---@class spec.automation.Verdict
---@field on spec.automation.Outcome
---@field off spec.automation.Outcome
---@field broken string? the name of the broken promise
---@field text string? how it is broken

--- Runs a story with the automation and without.
---@param story spec.automation.Story
---@param flaw table? options of the simulator that spoil the automation
---@return spec.automation.Verdict
function property.judge(story, flaw)
  local verdict = {
    on = play(story, true, tables.copy(flaw or {}, { seed = story.seed })) }
  for attempt = 1, ATTEMPTS do
    verdict.off = play(story, false, { seed = story.seed + attempt - 1 })
    assert(verdict.off.hand_overs + verdict.off.seats == 0,
      "the automation has acted although it is off")
    verdict.broken, verdict.text = property.compare(story, verdict.on,
      verdict.off)
    if verdict.broken ~= "writes"
       or not depends_on_chance(story, verdict.off) then
      break
    end
  end
  return verdict
end

local function shrink(story, verdict, flaw)
  for _, simpler in ipairs(stories.simpler(story)) do
    local other = property.judge(simpler, flaw)
    if other.broken == verdict.broken then
      return shrink(simpler, other, flaw)
    end
  end
  return story, verdict
end

local function describe_log(outcome)
  return #outcome.log > 0 and table.concat(outcome.log, "; ") or "no change"
end

--- Shrinks a lost story, and returns it in words, with what has happened.
---@param story spec.automation.Story
---@param verdict spec.automation.Verdict
---@param flaw table? as for property.judge
---@return string
function property.report(story, verdict, flaw)
  story, verdict = shrink(story, verdict, flaw)
  return ("seed %d, shrunk: with the automation, %s.\n%s\nOn: %s.\nOff: %s.")
    :format(story.seed, verdict.text, stories.describe(story),
    describe_log(verdict.on), describe_log(verdict.off))
end

return property
