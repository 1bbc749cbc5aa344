-- SPDX-License-Identifier: MIT
--
-- random.lua - the random rounds of the search.
--
-- Each round plays a random sequence on a new state, which it never reads. With
-- an even mix, calls undo each other. So some rounds ration a few commands,
-- some repeat calls, and time passes at different rates.

local Player = require "raft.internal.fuzz.search.player"

local random = {}

local function mix(pauses)
  return Player.weighted { { "pause", pauses }, { "command", 25 - pauses },
    { "query", 3 }, { "retry", 3 }, { "leave", 1 } }
end

local MIXES = { mix(0), mix(1), mix(1), mix(4) } -- a round takes one
local PAUSES = Player.weighted { { "past_timer", 1 }, { "any", 1 } }
local ALL = Player.STEPS_MAX
local LENGTHS = { 25, 50, 100, ALL }
local QUOTAS = { 0, 2, 6, ALL, ALL, ALL } -- successes of a command in a round
local DRAWS_MAX = 6 -- for a command within its quota; a generator may insist
local REPEATS = { 1, 1, 2, 4, 8, 64 }
local QUOTA_ODDS, REPEATING_ODDS = 2, 3 -- of a round
local REPEAT_ODDS = 12 -- of a step in a round that repeats

---@return raft.fuzz.Drawn
local function draw_rationed(player, quotas)
  local commands, value, message, is_query = player.commands, nil, nil, nil
  for _ = 1, DRAWS_MAX do
    value, message, is_query = commands:draw()
    local handler = not is_query and commands.handlers:find(value)
    if (quotas[handler] or math.huge) > (player.successes[handler] or 0) then
      break
    end
  end
  return { value = value, message = message, is_query = is_query,
    bits = commands.bits }
end

local function draw(player, kind, quotas)
  if kind == "pause" then
    return player:pause_step(PAUSES)
  elseif kind == "query" then
    return player:query_step()
  elseif kind ~= "command" then
    return player:waiter_step(kind)
  end
  local step = player:call_step(draw_rationed(player, quotas))
  step.caller = player.commands:caller()
  return step
end

-- Repeats one of the steps so far, mostly a recent one, while it succeeds.
local function repeat_step(player)
  local steps, generator = player.runner.steps, player.commands.generator
  local step = steps[#steps + 1 - generator:number(generator:number(#steps))]
  if step.is_generated then
    return -- the machine may rely on its generator for unique ids
  end
  local count = player.commands:pick(REPEATS)
  for _ = 1, math.floor(count / 8) do -- a deep branch may have to wake these
    player:play(player:query_step())
  end
  for _ = 1, count do
    local again = player.runner:step(step.verb, step.value, step.caller)
    again.from_entry = step.from_entry
    if not player:play(again) or step.verb ~= "propose" then
      return
    end
  end
end

--- Plays a random sequence on a new state.
---@param player raft.fuzz.Player
---@param has_quotas boolean half of the rounds ration some commands
function random.play(player, has_quotas)
  local commands, generator = player.commands, player.commands.generator
  local quotas = {}
  player.runner:reset()
  if has_quotas and generator:number(QUOTA_ODDS) == 1 then
    for _, handler in ipairs(commands.handlers.command) do
      quotas[handler] = commands:pick(QUOTAS)
    end
  end
  local kinds = commands:pick(MIXES)
  local length = commands:pick(LENGTHS)
  local has_repeats = generator:number(REPEATING_ODDS) == 1
  for _ = 1, length do
    if not player:has_room() then
      return
    elseif has_repeats and player.runner.steps[1]
       and generator:number(REPEAT_ODDS) == 1 then
      repeat_step(player)
    else
      player:play(draw(player, player:draw_kind(kinds), quotas))
    end
  end
end

return random
