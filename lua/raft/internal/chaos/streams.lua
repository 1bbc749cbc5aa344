-- SPDX-License-Identifier: MIT
--
-- streams.lua - the random numbers of a scenario on real processes.
--
-- Real timing decides in which order the coroutines of a scenario run, and how
-- many numbers a client draws. With one generator, the same seed would give
-- other faults in each run. So each coroutine draws from a stream of its own,
-- whose seed comes from the stream of its parent.

local random = require "raft.internal.support.random"

---@class Streams
---@field main raft.support.Random for the coroutine that began the scenario
---@field of table<thread, raft.support.Random>
local Streams = {}
Streams.__index = Streams

local streams = {}

---@param seed integer
---@return Streams
function streams.new(seed)
  return setmetatable({ main = random.new(seed),
    of = setmetatable({}, { __mode = "k" }) }, Streams)
end

--- Returns a number from 1 to 'bound' from the running coroutine's stream.
---@param bound integer
---@return integer
function Streams:number(bound)
  return (self.of[coroutine.running()] or self.main):number(bound)
end

--- Gives a coroutine a new stream.
---@param thread thread
---@param seed integer? default: from the running coroutine's stream
function Streams:split(thread, seed)
  self.of[thread] = random.new(seed or self:number(random.MAX))
end

--- Calls fn(...) with a stream of its own, so that the caller's later numbers
--- do not depend on how many it draws.
---@param fn function
function Streams:apart(fn, ...)
  local thread = coroutine.running()
  local own = self.of[thread]
  self:split(thread)
  fn(...)
  self.of[thread] = own
end

return streams
