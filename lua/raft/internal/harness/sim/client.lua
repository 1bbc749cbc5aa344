-- SPDX-License-Identifier: MIT
--
-- client.lua - a client of a simulated cluster that is run step by step.
--
--   local client = simulation:client()
--   local number = client:propose { "set", "x", 1 }
--   local done = client:wait(number)      --> { number = 1, ok = true, … }
--
-- Scenarios use a different client, whose calls wait in coroutines
-- (lua/raft/internal/harness/scenario/client.lua).

local core = require "raft.core"
local methods = require "raft.internal.client.common.methods"
local options = require "raft.internal.support.options"
local tables = require "raft.internal.support.tables"

---@class SimClient
---@field simulation Simulation
---@field number integer the client's number in the simulation, from 1
local Client = {}
Client.__index = Client

local MINUTE_MS = 60000

--- Creates a client in a simulation.
---@param simulation Simulation
---@param has_session boolean whether its commands are applied exactly once
---@return SimClient
function Client.new(simulation, has_session)
  return setmetatable({ simulation = simulation,
    number = simulation.handle:client(has_session) }, Client)
end

-- The options are those of raft.client that the simulator's client has.
local QUERY = tables.copy(methods.by_name.query.schema)
QUERY.index = nil
local PROPOSE = { timeout = QUERY.timeout }

-- Maps a value of the option 'read' to raft.core's name, where the two differ.
local KINDS = { linear = "read" }

local function invoke(client, kind, value, timeout_us, max_age_us, wait_us)
  local _, bytes = assert(core.encode(value))
  return client.simulation.handle:invoke(client.number, kind, bytes, timeout_us,
    max_age_us, wait_us)
end

--- Starts a proposal and returns without waiting for it.
---@param value any
---@param opts { timeout: string? }? a 'timeout' such as "5s"; default: the
--- simulation's option deadline_us
---@return integer? number identifies the call
---@return string? message
---@return string? code
function Client:propose(value, opts)
  local o = options.check("client:propose", opts, PROPOSE)
  return invoke(self, "write", value, o.timeout)
end

--- Starts a read and returns without waiting for it.
---@param value any
---@param opts raft.client.QueryOptions? the options 'read', 'max_age', 'wait'
--- and 'timeout'
---@return integer? number identifies the call
---@return string? message
---@return string? code
function Client:query(value, opts, ...)
  if select("#", ...) > 0 then
    error("client:query: expected the timeout among the options, got a third"
      .. " argument", 2)
  end
  local o = options.check("client:query", opts, QUERY)
  if o.max_age and o.read ~= "stale" then
    error('client:query: option max_age: expected read = "stale" beside it', 2)
  end
  return invoke(self, o.max_age and "bounded" or KINDS[o.read] or o.read, value,
    o.timeout, o.max_age, o.wait)
end

--- Removes the oldest finished call of this client and returns its outcome.
---@return table? done such as { number = 3, ok = true, code = "ok", result = 7
--- }, or nil if no call has finished
function Client:take()
  local done = self.simulation.handle:take(self.number)
  if done and #done.bytes > 0 then
    local _, result = core.decode(done.bytes)
    done.result = result
  end
  return done
end

--- Runs the simulation until a call of this client has finished.
---@param number integer? if given, an error is raised unless the call with this
--- number is the next to finish
---@return table? done as from take(). It is nil if the run has ended, or after
--- a minute of simulated time.
---@return string? message
function Client:wait(number)
  for _ = 1, MINUTE_MS do
    local done = self:take()
    if done then
      assert(number == nil or done.number == number,
        "another call finished first")
      return done
    end
    if not self.simulation:run_for(1000) then
      return nil, "the run has ended"
    end
  end
  return nil, "the call did not finish within a minute"
end

return Client
