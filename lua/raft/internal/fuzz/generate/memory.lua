-- SPDX-License-Identifier: MIT
--
-- memory.lua - supports generators that keep variables between calls.
--
-- The search and the shrinker skip calls, which is harmless if each call
-- depends only on its random bits and on earlier answers. With variables, the
-- shorter sequence may be one that the generator would never make, and a
-- machine may trust its generator, so a failure would prove no bug. This file
-- detects such a generator, and draws the calls of a sequence again from their
-- bits.

local core = require "raft.core"

local memory = {}

local PROBES = 53 -- draws; a prime, so that no generator's cycle divides it

local function bytes_of(value)
  return (select(2, core.encode { value }))
end

local function name_of(call)
  return type(call) == "table" and call[1]
end

--- Returns whether equal random numbers give different calls. This is a quick
--- sample, which misses a variable that rarely changes.
---@param commands raft.fuzz.Commands
---@return boolean
function memory.is_evident(commands)
  local bits, texts = {}, {}
  for draw = 1, commands.source and 2 * PROBES or 0 do
    local at = draw % PROBES
    bits[at] = bits[at] or commands:random_bits()
    local text = bytes_of(commands:redraw(bits[at]))
    if texts[at] and texts[at] ~= text then
      return true
    end
    texts[at] = text
  end
  return false
end

--- Returns the value that the generator would now give to a step.
---@param commands raft.fuzz.Commands
---@param step raft.fuzz.Step with 'bits'
---@return any value nil: none
function memory.redraw(commands, step)
  local call = commands:redraw(step.bits)
  if call and name_of(step.value) == "line.try" then -- the call may wait
    return { "line.try", call }
  end
  return call
end

--- Tells the generator of a step's success, as the search has done.
---@param commands raft.fuzz.Commands
---@param step raft.fuzz.Step
function memory.note(commands, step)
  local name = name_of(step.value)
  if not step.is_ok or step.verb ~= "propose" or name == "line.leave" then
    return
  elseif name ~= "line.try" then
    commands:note(step.value, step.answer, step.caller)
  elseif not step.answer.ticket then
    commands:note(step.value[2], step.answer.result, step.caller)
  end
end

--- Returns whether a new generator makes these steps from their bits.
---@param commands raft.fuzz.Commands
---@param steps raft.fuzz.Step[]
---@param times integer how often each step is drawn
---@return boolean
function memory.repeats(commands, steps, times)
  commands:restart()
  for _, step in ipairs(steps) do
    for _ = 1, step.bits and times or 0 do
      if bytes_of(memory.redraw(commands, step)) ~= bytes_of(step.value) then
        return false
      end
    end
    memory.note(commands, step)
  end
  return true
end

return memory
