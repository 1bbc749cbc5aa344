-- SPDX-License-Identifier: MIT
--
-- logged.lua - turns the log of a driven run into steps for a bare machine, on
-- which a failure is cheaper to shrink.
--
-- Calls overlap and get lost, so only the log has their order and their time.
-- This file also checks that the machine's generator could have made the steps
-- that remain after shrinking.

local Commands = require "raft.internal.fuzz.generate.commands"
local core = require "raft.core"
local memory = require "raft.internal.fuzz.generate.memory"
local random = require "raft.internal.support.random"
local tables = require "raft.internal.support.tables"

local logged = {}

local GAP_US = 1000000 -- a shorter time between two calls is no pause
local SPARE_US = 60 * 1000000 -- lets the last pause do the work of others
local DRAWS_MAX = 10000 -- for one call
local PARTS_MAX = 8 -- of a pause, since a runner cuts one with many ticks short

local function bytes_of(value, caller)
  return select(2, core.encode { value = value, caller = caller })
end

local function add_pause(steps, us)
  local pause = steps[#steps]
  if not pause or pause.verb ~= "advance" or pause.parts == PARTS_MAX then
    pause = { verb = "advance", value = 0, seed = 1, parts = 0 }
    table.insert(steps, pause)
  end
  pause.value, pause.parts = pause.value + us, pause.parts + 1
end

---@param entries raft.story.Entry[]
---@param played table[] the steps of that run, which have the answers
---@param clock "ticks"|"time" the source of pauses; a crash delays only ticks
---@return raft.fuzz.Played[]
function logged.steps(entries, played, clock)
  local steps, sent, time = {}, {}, entries[1] and entries[1].time
  for _, call in ipairs(played) do
    local bytes = bytes_of(call.value, call.caller)
    sent[bytes] = sent[bytes] or {}
    table.insert(sent[bytes], call)
  end
  for at, entry in ipairs(entries) do
    if clock == "ticks" and (entry.elapsed or 0) > 0 then
      add_pause(steps, entry.elapsed)
    elseif clock == "time" and entry.time - time >= GAP_US then
      add_pause(steps, entry.time - time)
      time = entry.time
    end
    if entry.kind == "command" or entry.kind == "query" then
      local _, value = core.decode(entry.bytes)
      if type(value) == "table" and value[1] == "line.try" then
        value = value[2] -- an attempt of a call that waits
      end
      local calls = sent[bytes_of(value, entry.client)] or { {} }
      local call = calls[2] and table.remove(calls, 1) or calls[1]
      table.insert(steps, { value = value, caller = entry.client, seed = at,
        verb = entry.kind == "query" and "query" or "propose",
        is_ok = call.is_ok, answer = call.answer, drive_step = call.drive_step,
        is_generated = call.is_generated })
    end
  end
  add_pause(steps, SPARE_US)
  return steps
end

-- The numbers that have made a call once are the most likely to make it again.
local function can_draw(commands, step)
  local wanted = bytes_of(step.value, step.caller)
  commands.generator =
    random.new(step.drive_step and tonumber(step.drive_step[2]) or 1)
  commands.generator:draw() -- the step's delay
  for _ = 1, DRAWS_MAX do
    local value, message = commands:draw()
    if message or bytes_of(value, commands:caller()) == wanted then
      return not message
    end
  end
  return false
end

--- Returns whether the machine's generator can make these calls in this order.
--- A machine may trust its generator, so other calls might fail after a fix.
---@param runner raft.fuzz.Runner
---@param played raft.fuzz.Played[]
---@return boolean
function logged.can_generate(runner, played)
  local commands = Commands.new(runner.path, runner.options)
  local is_possible, steps = not memory.is_evident(commands), {}
  for _, step in ipairs(played) do
    if is_possible and step.verb ~= "advance" then
      is_possible = can_draw(commands, step)
      table.insert(steps, tables.copy(step, { bits = commands.bits }))
      memory.note(commands, step)
    end
  end
  -- The draws that did not fit may have changed the generator's variables.
  is_possible = is_possible and memory.repeats(commands, steps, 1)
  commands:close()
  return is_possible
end

return logged
