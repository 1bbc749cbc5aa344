-- SPDX-License-Identifier: MIT
--
-- shrink.lua - makes failing steps fewer and simpler.
--
-- A random failure has many steps that do not matter. The shrinker tries a
-- change, and keeps it if the steps still fail in the same way. It first drops
-- steps, in ever smaller chunks, then rewrites steps so that more can be
-- dropped, and at last makes pauses round and values small. Ids follow the
-- answers that they came from (save/references.lua).
--
-- The caller plays the steps, on a bare machine (save/finding.lua) or on a
-- cluster (save/failure.lua). Each phase has a budget of work, so that the
-- result repeats.

local Script = require "raft.internal.fuzz.save.script"
local chunks = require "raft.internal.support.chunks"
local core = require "raft.core"
local pauses = require "raft.internal.fuzz.shrink.pauses"
local references = require "raft.internal.fuzz.save.references"
local tables = require "raft.internal.support.tables"
local values = require "raft.internal.fuzz.shrink.values"

local shrink = {}

-- Work is counted in calls and not in time, so that a run repeats.
local CALLS_MAX = 100000 -- for dropping steps
local REWRITE_CALLS, LOWER_CALLS = 8000, 4000
-- Work does not include the time in C functions, such as string.rep.
local BACKSTOP_SECONDS = 40
local PAIR_DISTANCE_MAX = 10

---@class raft.fuzz.Outcome
---@field played raft.fuzz.Played[]? nil: it is not the same failure
---@field work number as if it were so many calls
---@field has_moved boolean? a reference has changed its value

---@class raft.fuzz.Job
---@field play fun(steps: raft.fuzz.Played[]): raft.fuzz.Outcome
---@field handlers raft.fuzz.Handlers
---@field played raft.fuzz.Played[] the smallest failure so far
---@field steps raft.fuzz.Played[] the same with references
---@field left number the work that this phase may still do
---@field deadline number of os.clock
---@field runs integer
local Job = {}
Job.__index = Job

local function attempt(self, steps)
  local outcome = self.play(steps)
  self.left, self.runs = self.left - outcome.work, self.runs + 1
  if outcome.played then
    self.played = outcome.played
    self.steps = references.link(outcome.played, self.handlers)
  end
  return outcome.played ~= nil, outcome.has_moved
end

-- Returns a step with its old values, or nil if it has lost their origin. A
-- generator never sends an id that no answer gave, and a machine may trust it.
local function literal_of(step, is_kept)
  local copy, is_orphan = tables.copy(step), false
  copy.value = Script.map(step.value, function(reference)
    if step.is_generated and not reference.is_guess then
      is_orphan = is_orphan or not is_kept[reference.step]
      return reference
    end
    return reference.was
  end)
  return not is_orphan and copy or nil
end

---@return boolean
function Job:is_spent()
  return self.left <= 0 or os.clock() >= self.deadline or core.sim_interrupted()
end

--- Keeps some changes if the steps still fail with them.
---@param changes table<integer, raft.fuzz.Played|false> false drops a step
---@return boolean
function Job:try(changes)
  if self:is_spent() or next(changes) == nil then
    return false
  end
  local linked, literal, is_kept = {}, {}, {}
  for at, old in ipairs(self.steps) do
    local step = changes[at] or old
    local plain = changes[at] ~= false and literal_of(step, is_kept)
    if plain then
      table.insert(linked, step)
      table.insert(literal, plain)
      is_kept[step.name or ""] = true
    end
  end
  local has_failed, has_moved = attempt(self, linked)
  return has_failed or has_moved and attempt(self, literal) or false
end

local function drop(job, is_dropped)
  local changes = {}
  for at, step in ipairs(job.steps) do
    if is_dropped(step, at) then
      changes[at] = false
    end
  end
  return job:try(changes)
end

local function drop_chunks(job, size)
  local function count() return job:is_spent() and 0 or #job.steps end
  while size > 0 do
    local before = #job.steps
    -- Pairs overlap, since a step and its undoing can only go together.
    chunks.backward(size == 2 and 1 or size, count, function(_, last)
      drop(job, function(_, at) return at > last - size and at <= last end)
    end)
    if size == 3 or size == 1 and #job.steps < before then
      size = 2
    else
      size = math.floor(size / 2)
    end
  end
end

-- Steps that do not overlap fail whatever the timing is.
local function serialize(job, first, last)
  local changes = {}
  for at = first, math.min(last, #job.steps) do
    if job.steps[at].background then
      changes[at] = tables.copy(job.steps[at], { background = false })
    end
  end
  job:try(changes)
end

-- Tries two steps as their sum, as neither, or the later in the earlier place.
local function join_pairs(job)
  for second = #job.steps, 2, -1 do
    for first = second - 1, math.max(1, second - PAIR_DISTANCE_MAX), -1 do
      local later = job.steps[second]
      if not later or values.add(job, first, second)
         or second > first + 1 and job.steps[second + 1]
           and (job:try { [first] = false, [second] = false }
             or job:try { [first] = later, [second] = false }) then
        break
      end
    end
  end
end

-- The cheap ones come first.
local REWRITES = { pauses.merge, pauses.replace_calls, values.raise,
  values.unify, values.renumber, join_pairs, values.vary }

local function rewrite(job)
  repeat
    local count = #job.steps
    for _, change in ipairs(REWRITES) do
      local before = job.steps
      change(job)
      if job.steps ~= before then
        drop_chunks(job, 1)
      end
    end
  until #job.steps == count
end

--- Shrinks steps.
---@param steps raft.fuzz.Played[]
---@param handlers raft.fuzz.Handlers
---@param play fun(steps: raft.fuzz.Played[]): raft.fuzz.Outcome
---@return raft.fuzz.Played[]? played nil: the steps do not fail
---@return integer runs
function shrink.run(steps, handlers, play)
  local job = setmetatable({ play = play, handlers = handlers, runs = 0,
    left = CALLS_MAX, deadline = os.clock() + BACKSTOP_SECONDS }, Job)
  if not attempt(job, steps) then
    return nil, job.runs
  end
  drop(job, function(step, at) -- faults, and calls that had no effect
    return at < #job.steps and step.verb ~= "advance" and step.verb ~= "upgrade"
      and (step.verb ~= "propose" or step.is_ok == false)
  end)
  serialize(job, 1, #job.steps)
  drop_chunks(job, math.ceil(#job.steps / 2))
  for at = 1, #job.steps do
    serialize(job, at, at)
  end
  if not job:is_spent() then
    job.left = REWRITE_CALLS
    rewrite(job)
    job.left = LOWER_CALLS
    pauses.round(job)
    repeat -- small values allow further changes
      values.lower(job)
      local count = #job.steps
      drop_chunks(job, 1)
      values.vary(job)
    until #job.steps == count
  end
  return job.played, job.runs
end

return shrink
