-- SPDX-License-Identifier: MIT
--
-- player.lua - plays the steps of a search on one bare machine.
--
-- Each entry gets the index, time and random number that raft.unit would give
-- it, and ticks come as they do there (core/replica/requests/ticks.c). So the
-- same steps fail in the same way in a spec.

local bare = require "raft.machine.bare"
local coverage = require "raft.coverage"
local printable = require "raft.support.printable"
local warnings = require "raft.sim.warnings"

---@class raft.search.Step
---@field verb "propose"|"query"|"advance" a method of raft.unit
---@field value any the command, the question, or microseconds
---@field caller string?
---@field seed integer as for unit:seed

---@class raft.search.Failure
---@field kind "invariant"|"error"|"runaway"|"halts"
---@field text string
---@field traceback string?
---@field key string the same for the same mistake

---@class raft.search.Player
---@field drive raft.lint.Drive
---@field options table for bare.open
---@field handle raft.core.Machine
---@field image string[]? a snapshot of the new machine
---@field failure raft.search.Failure?
---@field index integer of the last entry
---@field time integer of the last entry; it may be ahead of 'wall'
---@field wall integer the member's clock
---@field counted integer the time that the next tick will report
---@field wanted integer? the count at which the machine wants that tick
---@field seed integer of the current step
---@field seeded integer the last index before that step
local Player = {}
Player.__index = Player

local START = 1767225600000000 -- raft.unit's default time
local OWN_ENTRIES = 4 -- with which the log of raft.unit begins
local JUMPS_MAX = 20 -- in one step, so that a periodic timer cannot hog a run
local TICKS_MAX = 10000 -- at one instant, as in raft.unit

---@param drive raft.lint.Drive
---@return raft.search.Player
function Player.new(drive)
  local options, hits = drive:machine_options(0), {}
  coverage.add(hits, drive.lines)
  for _, handle in ipairs(drive.handles) do
    coverage.add(hits, handle:lines())
  end
  local known = coverage.summary(hits)
  if known and known.ran == known.lines then
    options.lines = false -- counting takes a quarter of the time
  end
  return setmetatable({ drive = drive, options = options }, Player)
end

local function failure_of(handle)
  local notes, broken = handle:notes(), handle:broken()
  if broken then
    local note = warnings.broken(notes) or { key = "invariant" }
    return { kind = "invariant", text = printable.line(broken), key = note.key,
      traceback = note.traceback }
  end
  for _, note in ipairs(notes) do
    if note.kind == "error" or note.kind == "runaway" then
      note.count = 0
      return { kind = note.kind, text = printable.line(warnings.headline(note)),
        key = note.kind == "error" and note.key or note.kind,
        traceback = note.traceback }
    end
  end
end

local function halt(self, message)
  self.failure = { kind = "halts", key = "halts", text = bare.reason(message) }
  self.image = nil
end

local function apply(self, entry)
  self.index, self.time = self.index + 1, math.max(self.time + 1, self.wall)
  entry.index, entry.time = self.index, self.time
  entry.random = ("%08x%08x"):format(self.seed, self.index - self.seeded)
  local results, message = self.handle:apply { entry }
  if not results then
    return halt(self, message)
  end
  self.wanted, self.failure = results.next_tick, failure_of(self.handle)
  return results[1].status == "ok", results[1].value
end

local function tick(self)
  apply(self, { elapsed = self.counted })
  self.counted = 0
end

local function settle(self)
  for _ = 1, TICKS_MAX do
    if self.failure or not self.wanted or self.counted < self.wanted then
      return
    end
    tick(self)
  end
  self.failure = self.failure or { kind = "runaway", key = "runaway",
    text = ("the machine has asked for %d ticks without a pause: does a timer"
      .. " always set itself to 0?"):format(TICKS_MAX) }
end

-- Returns how much time has passed, which may be less than 'us'.
local function advance(self, us)
  local start, jumps = math.max(self.wall, self.time), 0
  while self.wall < start + us and not self.failure do
    local jump = start + us - self.wall
    if self.wanted then
      jump = math.min(jump, self.wanted - self.counted)
      self.counted = self.counted + jump
    end
    self.wall, jumps = self.wall + jump, jumps + 1
    if self.wanted then
      tick(self)
      settle(self)
    end
    if jumps == JUMPS_MAX then
      us = math.max(self.wall - start, 0)
    end
  end
  return us
end

--- Plays a step. If it shows a mistake, self.failure describes that.
---@param step raft.search.Step
---@return boolean? ok
---@return any answer for "advance", the time that has passed
function Player:play(step)
  self.seed, self.seeded = step.seed, self.index
  if step.verb == "advance" then
    return true, advance(self, step.value)
  elseif step.verb == "propose" then
    local ok, answer = apply(self,
      { command = step.value, client = step.caller })
    settle(self)
    return ok, answer
  end
  local status, answer = self.handle:query(step.value,
    { index = self.index, time = self.time, client = step.caller })
  if not status then
    return halt(self, answer)
  end
  self.failure = failure_of(self.handle)
  return status == "ok", answer
end

local function image_of(handle)
  local pieces = {}
  local piece = handle:snapshot() and handle:pull()
  while piece and piece ~= "" do
    pieces[#pieces + 1] = piece
    piece = handle:pull()
  end
  return piece and pieces
end

--- Goes back to the state of a new machine. A restore is faster than loading.
---@param is_thorough boolean? load the machine, and look for all warnings
function Player:reset(is_thorough)
  if is_thorough or not (self.image and self.handle:restore(self.image)) then
    self:close()
    self.handle = assert(bare.open(self.options))
    self.image = image_of(self.handle)
  end
  self.handle:forget()
  self.handle:watch(not is_thorough)
  self.failure = nil
  self.index, self.seed, self.seeded = OWN_ENTRIES, 0, 0
  self.wall, self.time, self.counted = START + 1, START + OWN_ENTRIES - 1, 0
  self.wanted = self.handle:status().has_ticks and 0 or nil
  settle(self)
end

--- Closes the machine, and adds its lines to lint's coverage.
function Player:close()
  if self.handle then
    coverage.add(self.drive.lines, self.handle:lines())
    self.handle:close()
    self.handle, self.image = nil, nil
  end
end

return Player
