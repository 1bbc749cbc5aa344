-- SPDX-License-Identifier: MIT
--
-- pauses.lua - how the shrinker changes the steps that let time pass.
--
-- Dropping a pause often loses the failure, because a timer needs the total
-- time. So the pauses that could not be dropped are merged, and then rounded to
-- a length that is easy to read. One long pause may also replace several calls,
-- if a timeout does their work.

local tables = require "raft.internal.support.tables"

local pauses = {}

local SECOND = 1000000
local ROUND = { 1, 2, 5, 10, 30, 60, 300, 1200, 3600, 86400 } -- seconds
local LONG_US = 3600 * SECOND

local function is_pause(step)
  return step ~= nil and step.verb == "advance"
end

local function lasting(step, us)
  return tables.copy(step, { value = us })
end

--- Adds each pause to the next one, or the next one to it.
---@param job raft.fuzz.Job
function pauses.merge(job)
  local later
  for at = #job.steps, 1, -1 do
    local step = job.steps[at]
    if is_pause(step) and is_pause(job.steps[later]) then
      local sum = lasting(step, step.value + job.steps[later].value)
      if not job:try { [at] = sum, [later] = false } then
        job:try { [at] = false, [later] = sum }
      end
    end
    later = is_pause(job.steps[at]) and at or later
  end
end

--- Tries a long pause in place of calls, since a timeout may do their work. It
--- replaces all steps from some place on, or all of those but the last few.
---@param job raft.fuzz.Job
function pauses.replace_calls(job)
  for first = 2, #job.steps - 1 do
    for last = #job.steps, math.max(first + 1, #job.steps - 2), -1 do
      local changes = {}
      for at = first + 1, last do
        changes[at] = false
      end
      changes[first] = { verb = "advance", value = LONG_US, seed = 1 }
      if job:try(changes) then
        return
      end
    end
  end
end

--- Makes each pause a short and round one.
---@param job raft.fuzz.Job
function pauses.round(job)
  for at = #job.steps, 1, -1 do
    local step = job.steps[at]
    for _, seconds in ipairs(is_pause(step) and ROUND or {}) do
      local us = seconds * SECOND
      if us == step.value or us > 5 * step.value + SECOND
         or job:try { [at] = lasting(step, us) } then
        break
      end
    end
  end
end

return pauses
