-- SPDX-License-Identifier: MIT
--
-- run.lua - the state of one seed's run: its simulation, what has been done to
-- the members, and the story so far. Time passes only in Run:wait and while the
-- first keys are written.

local cluster = require "spec.sim.lasting.cluster"
local ids = require "spec.sim.lasting.ids"
local random = require "raft.internal.support.random"
local sim = require "raft.sim"

local unpack = table.unpack or unpack -- luacheck: ignore 113 143

local STEP_US = 50000

--- Draws a number from 1 to a bound, or an item of a list, which may be empty.
---@alias lasting.Pick fun(of: integer|any[]): any

---@class lasting.Failure
---@field name string of the demand, or of the simulator's check
---@field text string

---@class lasting.Flap a fault that comes and goes
---@field id integer
---@field fault lasting.Fault
---@field longest_us integer of each phase
---@field due_us integer when the next phase begins
---@field is_on boolean?

---@class lasting.Run
---@field sim Simulation
---@field pick lasting.Pick
---@field cluster lasting.Cluster
---@field all integer[] the first voters and the spares
---@field voters integer[]
---@field learners integer[]
---@field next_spare integer the first id that the operator has not added
---@field faults table<integer, lasting.Fault> the last of each faulty member
---@field earlier_faults table<integer, lasting.Fault> of the situation before
---@field flaps lasting.Flap[]
---@field cuts table<integer, table<integer, boolean>> cut in either direction
---@field is_hidden table<integer, boolean> no client reaches it
---@field has_slow_links table<integer, boolean> whatever its last fault is
---@field distance_ms table<integer, integer> one way
---@field sync_ms table<integer, integer>
---@field story string[]
local Run = {}
Run.__index = Run

local function picker(seed)
  -- Without the square, the first draws of neighbouring seeds are related.
  local rest = seed % 7919
  local numbers = random.new(seed * 7919 + rest * rest % 7919)
  return function (of)
    if type(of) == "number" then
      return numbers:number(of)
    end
    return of[numbers:number(math.max(#of, 1))]
  end
end

---@param seed integer
---@param options table? further options of the simulator
---@return lasting.Run
function Run.new(seed, options)
  local pick = picker(seed)
  local drawn = cluster.draw(pick)
  return setmetatable({ pick = pick, cluster = drawn,
    sim = sim.new(sim.mix(cluster.options(drawn), { seed = seed },
      options or {})),
    all = ids.up_to(drawn.members + cluster.SPARES),
    voters = ids.up_to(drawn.members), learners = {},
    next_spare = drawn.members + 1, faults = {}, earlier_faults = {},
    flaps = {}, cuts = {}, is_hidden = {}, has_slow_links = {},
    distance_ms = {}, sync_ms = {}, story = { cluster.text(drawn) } }, Run)
end

-- Lua 5.1 takes neither nil nor a boolean for "%s".
local function format(text, ...)
  local values = { ... }
  for i = 1, select("#", ...) do
    values[i] = tostring(values[i])
  end
  return text:format(unpack(values))
end

--- Adds a line to the story.
---@param text string with "%s" for each further argument
function Run:say(text, ...)
  table.insert(self.story, ("%6.1f s  %s"):format(self.sim:now() / 1e6,
    format(text, ...)))
end

--- Raises a lasting.Failure unless 'holds' is true.
---@param holds any
---@param name string
---@param text string with "%s" for each further argument
function Run.demand(_, holds, name, text, ...)
  if not holds then
    error({ name = name, text = format(text, ...) })
  end
end

local function flap(self)
  for _, one in ipairs(self.flaps) do
    if self.sim:now() >= one.due_us then
      one.is_on = not one.is_on
      one.due_us = self.sim:now() + self.pick(one.longest_us)
      if one.is_on then
        one.fault.begin(self, one.id)
      else
        one.fault.undo(self, one.id)
      end
    end
  end
end

--- Lets time pass, while the clients work and faults flap.
---@param us integer
---@param condition (fun(): any)? ends the wait early
---@return boolean holds
function Run:wait(us, condition)
  for _ = 1, math.floor(us / STEP_US) do
    if condition and condition() then
      return true
    end
    flap(self)
    if not self.sim:run_for(STEP_US) then
      error(self.sim:result().violation or "the simulation has ended")
    end
  end
  return false
end

--- Tells whether a member has no fault, and a whole link to the leader. It may
--- be far away or slow.
---@param id integer?
---@return boolean
function Run:is_healthy(id)
  if not id or self.faults[id] then
    return false
  end
  local cuts = self.cuts[self.sim:leader()]
  return not (cuts and cuts[id])
end

---@param list integer[]
---@return integer[] healthy
function Run:healthy(list)
  return ids.filter(list, function (id)
    return self:is_healthy(id)
  end)
end

---@return integer count of the terms so far
function Run:terms()
  return self.sim:result().terms
end

return Run
