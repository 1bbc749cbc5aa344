-- SPDX-License-Identifier: MIT
--
-- backend.lua - makes raft.core.Sim a back end (backend/interface.lua). Most of
-- its methods are in C; this file adds the others.

local backend_state = require "raft.internal.harness.backend.state"
local interface = require "raft.internal.harness.backend.interface"

local Sim = {}

-- Only a program has an observer.
function Sim.observer_memory()
  return {}
end

function Sim:state(id)
  if self:status(id).witness then
    return nil, "a witness has no state", "not_found"
  end
  local bytes, message, code = self:view(id)
  if not bytes then
    return nil, message, code
  end
  return true, backend_state.decode(bytes)
end

function Sim:watch(time)
  return self:advance(time, false, true)
end

function Sim:record(at)
  return self:records(at, at)[1]
end

function Sim:refusal(id)
  local status = self:status(id)
  if status.paused then
    return "the leader is paused", "busy"
  elseif status.order_code ~= "ok" then
    return status.order_text, status.order_code
  end
end

function Sim:count_steps()
  return (self:counts())
end

function Sim:fault_records()
  return self:trace_span() <= 1 and self:records(1, 2 ^ 32 - 1) or nil
end

local sim_backend = {}

--- Completes the methods that all simulations share, unless that is done.
---@param handle raft.core.Sim from core.sim_new
---@return raft.core.Sim handle
function sim_backend.of(handle)
  local methods = getmetatable(handle).__index
  if not methods.kind then
    for name, method in pairs(Sim) do
      methods[name] = method
    end
    interface.implement(methods, "simulator")
  end
  return handle
end

return sim_backend
