-- SPDX-License-Identifier: MIT
--
-- steps.lua - the steps of a driven run (run.lua), and how often each is
-- chosen.
--
-- A simulated run draws all its steps beforehand, each call and fault with a
-- seed of its own, so that dropping one step leaves the random numbers of the
-- others as they were. A run on real members draws such lists until its time is
-- up. The steps come in rounds of mostly calls, and each round ends with a long
-- sleep in which timers fire. A saved failure lists real calls in place of
-- seeds, and this file checks such lists too.

local Script = require "raft.internal.fuzz.save.script"
local messages = require "raft.internal.support.messages"
local options = require "raft.internal.support.options"
local quantity = require "raft.internal.support.quantity"

local steps = {}

--- { "sleep", DURATION }, or a word of WEIGHTS and the seed of all that is
--- random about the step: { "call", 1837 }. With a third item "jump", the wall
--- clocks jump over that part of a sleep in which the machine has no timer.
--- With "leap", the simulator skips that part, and the time between timers.
--- A saved step is { "propose", COMMAND }, { "query", QUERY } or a fault
--- without a seed, and may have FIELDS.
---@alias DriveStep table

local FIELDS = { name = { "string" }, caller = { "string" },
  may_fail = { "boolean" }, wait = { "duration" }, read = { "string" },
  member = { "whole", min = 1 }, background = { "boolean" },
  delay = { "duration" } }

local WEIGHTS = {
  { "call", 170 }, -- what the generator returns
  { "ask", 16 }, -- a guessed query, unless the generator asks some
  { "crash", 2 }, { "crash_all", 1 }, { "partition", 2 }, { "pause", 2 },
  { "restore", 3 }, -- a member takes a snapshot, and restarts from it
  { "sleep", 4 },
  { "upgrade", 0 }, -- once, in a run that begins with an old version
  { "install", 0 }, -- once a round: a running follower is sent a snapshot
}

local ROUNDS, ROUND_STEPS = 3, 80
local GUESS_AFTER = 40 -- steps in which a generator can ask its own queries
local UPGRADE_AFTER = 30 -- steps that give the old version a state
-- An install comes in the middle of a round, so that there are calls to miss.
local INSTALL_AFTER, INSTALL_STEPS = 20, 40
local SEED_MAX = 2 ^ 30

-- The short sleeps let some timers fire, and leave others.
local SLEEPS = { "1s", "3s", "10s", "40s", "2min", "6min", "20min" }
-- Each round ends with one of these. A day costs seconds, so it is rare.
local ROUND_SLEEP, DAY_SLEEP, DAY_ODDS = "65min", "25h", 8

local WORDS, IS_WORD = {}, {} -- WORDS has each word as often as its weight
for _, row in ipairs(WEIGHTS) do
  IS_WORD[row[1]] = true
  for _ = 1, row[2] do
    WORDS[#WORDS + 1] = row[1]
  end
end

--- Makes the step that upgrades the machine.
---@param cluster Cluster
---@return DriveStep
function steps.upgrade(cluster)
  return { "upgrade", cluster:random(SEED_MAX) }
end

--- Chooses the steps of a run.
---@param cluster Cluster
---@param with_upgrade boolean?
---@return DriveStep[]
function steps.draw(cluster, with_upgrade)
  local list = {}
  for round = 1, ROUNDS do
    for _ = 1, ROUND_STEPS do
      local word = cluster:random(WORDS)
      if word == "ask" and #list < GUESS_AFTER then
        word = "call"
      end
      if word == "sleep" then
        list[#list + 1] = { word, cluster:random(SLEEPS), "leap" }
      else
        list[#list + 1] = { word, cluster:random(SEED_MAX) }
      end
    end
    local is_day = round == ROUNDS - 1 and cluster:random(DAY_ODDS) == 1
    list[#list + 1] = { "sleep", is_day and DAY_SLEEP or ROUND_SLEEP, "leap" }
  end
  if with_upgrade then
    local at = UPGRADE_AFTER + cluster:random(ROUND_STEPS)
    table.insert(list, at, steps.upgrade(cluster))
  end
  for round = 1, ROUNDS do
    local at = (round - 1) * ROUND_STEPS + cluster:random(INSTALL_STEPS)
    table.insert(list, at + INSTALL_AFTER,
      { "install", cluster:random(SEED_MAX) })
  end
  return list
end

--- Returns whether a step holds a real call.
---@param step DriveStep
---@return boolean
function steps.is_call(step)
  return step[1] == "propose" or step[1] == "query"
end

--- Returns whether a step holds a seed.
---@param step DriveStep
---@return boolean
function steps.is_numbered(step)
  return not steps.is_call(step) and step[1] ~= "sleep" and step[2] ~= nil
end

local function of_one(step, is_numbered)
  if step.verb == "advance" then
    local way = step.drive_step == nil and "leap" or step.drive_step[3]
    return { "sleep", quantity.duration_text(step.value), way,
      name = step.name, prolong = step.prolong, fired = step.fired }
  elseif step.verb == "upgrade"
     or is_numbered and steps.is_numbered(step.drive_step) then
    return { step.drive_step[1], step.drive_step[2],
      background = step.background }
  end
  local saved = { step.verb, step.value }
  for name in pairs(FIELDS) do
    saved[name] = step[name] or nil
  end
  saved.delay = saved.background and saved.delay
  return saved
end

--- Converts the steps of the shrinker.
---@param played raft.fuzz.Played[]
---@param is_numbered boolean? steps that came from a seed return to that seed
---@return DriveStep[]
function steps.of_played(played, is_numbered)
  local list = {}
  for _, step in ipairs(played) do
    if step.verb ~= "probe" then
      table.insert(list, of_one(step, is_numbered))
    end
  end
  return list
end

local function is_step(step)
  if type(step) ~= "table" or not IS_WORD[step[1]] then
    return type(step) == "table" and steps.is_call(step)
  elseif step[1] == "sleep" then
    return quantity.duration(step[2]) ~= nil
  elseif step[2] == nil then
    return step[1] ~= "call" and step[1] ~= "ask"
  end
  return type(step[2]) == "number" and step[2] % 1 == 0 and step[2] >= 0
end

local function check_fields(where, step)
  local fields = {}
  for name, value in pairs(step) do
    if name ~= 1 and name ~= 2 then
      fields[name] = value
    end
  end
  options.check("raft.drive.scenario: " .. where, fields, FIELDS, 3)
end

--- Lists the references of a step.
---@param step DriveStep
---@return raft.fuzz.Reference[]
function steps.references(step)
  local list = {}
  Script.map(step[2], function(reference) table.insert(list, reference) end)
  return list
end

--- Checks the steps that a file lists.
---@param list DriveStep[]
---@return true? ok
---@return string? message
function steps.check(list)
  local is_named = {}
  for i = 1, messages.length(list) do
    if not is_step(list[i]) then
      return nil, ("steps[%d]: %s"):format(i, select(2, messages.expected(
        'a step such as { "call", 7 } or { "sleep", "1min" }', list[i])))
    elseif list[i][1] ~= "sleep" and not steps.is_numbered(list[i]) then
      check_fields(("steps[%d]"):format(i), list[i])
    end
    for _, reference in ipairs(steps.references(list[i])) do
      if reference.step and not (is_named[reference.step] or reference.was) then
        return nil, ("steps[%d]: %s"):format(i, select(2, messages.expected(
          "the name of an earlier step", reference.step)))
      end
    end
    is_named[list[i].name or ""] = true
  end
  return true
end

return steps
