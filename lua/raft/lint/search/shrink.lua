-- SPDX-License-Identifier: MIT
--
-- shrink.lua - drops the steps that a failure does not need.

local core = require "raft.core"
local links = require "raft.lint.search.links"

local shrink = {}

local CALLS_MAX = 100000 -- a count and no time, so that a run repeats

-- Plays the steps, except those from 'first' to 'last', up to a failure.
---@param value_of function? from links.of; nil: all arguments stay
---@return raft.search.Played[]
local function play(player, steps, first, last, value_of)
  local played, answers = {}, {}
  local function follow(from, field)
    if field then
      return type(answers[from]) == "table" and answers[from][field]
    end
    return answers[from]
  end
  for at, step in ipairs(steps) do
    if (at < first or at > last) and not player.failure then
      local copy = { verb = step.verb, caller = step.caller, seed = step.seed,
        value = value_of and value_of(at, follow) or step.value }
      local ok, answer = player:play(copy)
      if step.verb == "advance" then
        copy.value = answer
      elseif ok and step.verb == "propose" then
        copy.answer, answers[at] = answer, answer
      end
      played[#played + 1] = copy
    end
  end
  return played
end

--- Returns fewer steps that end in the player's current failure. The player has
--- then played them on a new machine, with all warnings.
---@param player raft.search.Player
---@param steps raft.search.Step[]
---@param handlers raft.lint.Handlers
---@param progress fun(text: string)
---@return raft.search.Played[]
function shrink.run(player, steps, handlers, progress)
  local key, calls, value_of = player.failure.key, 0, nil
  local function fails_without(first, last, linked)
    player:reset()
    local played = play(player, steps, first, last, linked)
    calls = calls + #played
    if player.failure and player.failure.key == key then
      steps, value_of = played, links.of(played, handlers)
      progress(("shrinking a failure: %d calls"):format(#steps))
      return true
    end
  end
  player:close()
  player.options.lines = false -- counting them slows an endless loop
  local size = fails_without(0, 0) and math.ceil(#steps / 2) or 0
  while size > 0 do
    local before, last = #steps, #steps - 1
    while last > 0 and calls < CALLS_MAX and not core.sim_interrupted() do
      local first = last - size + 1
      if not fails_without(first, last, value_of) then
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
  player:reset(true)
  return play(player, steps, 0, 0)
end

return shrink
