-- SPDX-License-Identifier: MIT
--
-- shrink.lua - drops the steps that a failure does not need.

local core = require "raft.core"
local references = require "raft.testing.references"

local shrink = {}

local CALLS_MAX = 100000 -- a count and no time, so that a run repeats
local THOROUGH_CALLS = 1500 -- what the loads for a thorough sequence count as

-- Plays the steps, except those from 'first' to 'last', up to a failure.
---@param value_of function? from references.of; nil: all arguments stay
---@return raft.testing.Played[]
local function play(runner, steps, first, last, value_of)
  local played, answers = {}, {}
  local function follow(from, field)
    if field then
      return type(answers[from]) == "table" and answers[from][field]
    end
    return answers[from]
  end
  for at, step in ipairs(steps) do
    if (at < first or at > last) and not runner.failure then
      local copy = { verb = step.verb, caller = step.caller, seed = step.seed,
        from_entry = step.from_entry,
        value = value_of and value_of(at, follow) or step.value }
      local ok, answer = runner:play(copy)
      if step.verb == "advance" then
        copy.value = answer
      elseif ok and step.verb == "propose" then
        copy.answer, answers[at] = answer, answer
      end
      copy.entries = #runner.log
      played[#played + 1] = copy
    end
  end
  if runner.is_thorough then
    runner:finish(true)
  end
  return played
end

--- Returns fewer steps that end in the same failure. The runner has then played
--- them on a new machine, with all checks.
---@param runner raft.testing.Runner
---@param steps raft.testing.Step[]
---@param key string of the failure
---@param handlers raft.lint.Handlers
---@param progress fun(text: string)
---@return raft.testing.Played[]
function shrink.run(runner, steps, key, handlers, progress)
  local calls, value_of, is_thorough = 0, nil, false
  local function fails_without(first, last, linked)
    runner:reset(is_thorough)
    local played = play(runner, steps, first, last, linked)
    calls = calls + #played
    if is_thorough then
      calls = calls + THOROUGH_CALLS
    end
    if runner.failure and runner.failure.key == key then
      steps, value_of = played, references.of(played, handlers)
      progress(("shrinking a failure: %d calls"):format(#steps))
      return true
    end
  end
  is_thorough = not fails_without(0, 0)
  local size = math.ceil(#steps / 2)
  if is_thorough and not fails_without(0, 0) then
    size = 0
  end
  while size > 0 do
    local before, last = #steps, #steps - 1
    if is_thorough then
      last = #steps -- a comparison may not need the last step
    end
    while last > 0 and calls < CALLS_MAX and not core.sim_interrupted() do
      local first = last - size + 1
      if not fails_without(first, last, value_of) and not is_thorough then
        fails_without(first, last)
      end
      -- Pairs overlap, since a step and its undoing can only go together.
      last = math.min(size == 2 and last or first, #steps) - 1
    end
    if size == 3 or size == 1 and #steps < before then
      size = 2
    else
      size = math.floor(size / 2)
    end
  end
  runner:reset(true)
  return play(runner, steps, 0, 0)
end

return shrink
