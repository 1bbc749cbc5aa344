-- SPDX-License-Identifier: MIT
--
-- edges.lua - steps that lead a search to the limits of a machine: a pause
-- until just before a timer, and a call that repeats until a counter is high.
-- Neither looks new on the way, so the corpus would not lead there.

local Player = require "raft.internal.fuzz.search.player"
local literals = require "raft.internal.fuzz.static.literals"

---@class raft.fuzz.Edges
---@field player raft.fuzz.Player
---@field literals raft.fuzz.Literals
---@field began_at integer the player's calls when it was made
---@field repeats integer how many calls it has repeated
local Edges = {}
Edges.__index = Edges

local LAST_MOMENT_US = 10000
local USUAL_COUNT = 16 -- calls in a row, where no limit suggests a count
local COUNT_MAX = 260 -- a greater one would leave a sequence no room
-- Repeats get one of so many steps. After the first ones they get fewer, so
-- that they hardly slow a long search.
local EVERY, FIRST_REPEATS, LATER_EVERY = 2, 2000, 12

---@param player raft.fuzz.Player
---@return raft.fuzz.Edges
function Edges.new(player)
  return setmetatable({ player = player, began_at = player.calls, repeats = 0,
    literals = literals.compared(player.commands.text or "") }, Edges)
end

--- Half of the time, lets time pass until the next timer is nearly due.
---@param observe fun(step: raft.fuzz.Step, ok: boolean?)
function Edges:maybe_wait(observe)
  local runner = self.player.runner
  if runner.tick_at and self.player.commands.generator:number(2) == 1 then
    local us = runner:until_tick() - LAST_MOMENT_US
    if us > 0 and us <= Player.PAUSE_MAX then
      local step = runner:step("advance", us)
      step.from_entry = true
      self.player:play(step, observe)
    end
  end
end

--- Repeats a command while it succeeds, about as often as a limit of the source
--- says. Reading each state would be slow, so only the last one is observed.
---@param step raft.fuzz.Step it has just raised a counter
---@param observe fun(step: raft.fuzz.Step, ok: boolean?)
function Edges:maybe_repeat(step, observe)
  local player, limits = self.player, self.literals.limits
  local cost = EVERY * self.repeats
    + (LATER_EVERY - EVERY) * math.max(self.repeats - FIRST_REPEATS, 0)
  if step.verb ~= "propose" or step.is_generated -- it may have a unique id
     or cost > player.calls - self.began_at then
    return
  end
  local count = limits[player.commands.generator:number(#limits + 1)]
  if not count or count > COUNT_MAX then
    count = USUAL_COUNT
  end
  for _ = 2, count do
    self.repeats = self.repeats + 1
    local again = player.runner:step("propose", step.value, step.caller)
    again.edge = count
    if not player:play(again) then
      break
    end
  end
  observe(step, true)
end

--- Marks a step that has taken a number from the source.
---@param step raft.fuzz.Step
---@param arguments table[]? from Parameters:fill
function Edges.mark(step, arguments)
  for _, arg in ipairs(arguments or {}) do
    local value = arg.holder[arg.key]
    if arg.is_literal and type(value) == "number" then
      step.edge = math.max(step.edge or 0, value)
    end
  end
end

--- Gives up the largest edge of a sequence, and all larger ones.
---@param steps raft.fuzz.Step[]
---@return raft.fuzz.Step[]? others those that are no edge; nil: none is one
function Edges:give_up(steps)
  local largest, others, limits = nil, {}, self.literals.limits
  for _, step in ipairs(steps) do
    if step.edge then
      largest = math.max(largest or 0, step.edge)
    else
      table.insert(others, step)
    end
  end
  for at = #limits, 1, -1 do
    if largest and limits[at] >= largest then
      table.remove(limits, at)
    end
  end
  return largest and others
end

return Edges
