-- SPDX-License-Identifier: MIT
--
-- outcome.lua - adds what a ProgramHost knows to the simulator's result.

local ordered = require "raft.ordered"

local outcome = {}

-- Starting a child process takes about as long as this many events.
local START_EVENTS = 500

--- Returns whether a client began a command before its previous one had ended.
---@param handle raft.core.Sim
---@return boolean
local function has_overlap(handle)
  local ends = {}
  for _, call in ipairs(handle:operations()) do
    if call.kind == "write" then
      if call.from < (ends[call.client] or 0) then
        return true
      end
      ends[call.client] = call.to or math.huge
    end
  end
  return false
end

---@param host ProgramHost
---@return SimResult
function outcome.of(host)
  local result = host.handle:result()
  result.turns, result.memory = host.turns.count, host.turns.memory
  result.traceback = host.traceback
  result.service_calls = host.turns.services.calls
  result.sent_messages = host.turns.network.sent
  result.stale_reads = host.turns.services.stale_reads
  local wrong = host.turns.network.wrong_replies
  result.wrong_reply = wrong[ordered.keys(wrong)[1]]
  if host.real_time and host.real_time.is_strict then
    result.lag_us = host.real_time.lag_us
  end
  if type(host.options.program) == "table" then
    result.cost = result.events + START_EVENTS * #host.turns.last_states
    result.names_from = host.options.program.names_from or 1
  end
  result.calls = host.real_time and host.real_time.calls or nil
  result.has_run_on = host.settled_at and result.now > host.settled_at or nil
  result.nodes = #host.turns.last_states
  result.has_overlap = host.options.exactly_once and host.flat.record == 1
    and has_overlap(host.handle) or nil
  if result.violation then
    result.violation.is_endless = host.is_endless
      or result.violation.name == "storm" or nil
    result.violation.stderr = host.failure and host.failure.stderr
    result.violation.is_timeout = host.failure and host.failure.is_timeout
  end
  return result
end

return outcome
