-- SPDX-License-Identifier: MIT
--
-- recovery.lua - tests whether an application accepts an operation of
-- workload.exactly_once after the faults have ended.
--
-- An application that refuses, as a shop that is sold out does, may be correct.
-- It gets a remark, which fails no test. Any other gets a warning, and its run
-- does not pass.

local history = require "raft.history"
local printable = require "raft.internal.support.printable"

local recovery = {}

---@class Recovery the state of this test in one cluster
---@field sender Process|false makes the calls, so cluster:is_running is true
--- for it; false: the test has not begun
---@field note table? the warning or remark, see watcher/warnings.lua

---@class RecoveryCalls
---@field send fun(process: integer): any, any, string? makes and records one
--- call; returns whether it was acknowledged, a message and a code
---@field pause fun()
---@field limit_us integer
---@field place string "file.lua:1: ", of the user's function

local FIRST_PROCESS = 99 -- above the numbers of all clients

-- A broken application may still refuse some calls, such as invalid ones. So
-- this many calls at the end must be refused, or else all calls.
local REFUSALS_MIN = 10

-- The user's function may reduce each answer to true or false. So the errors of
-- its requests decide, which scenario/evidence.lua notes.
local function send_until_acknowledged(cluster, calls, seen)
  local errors, process = cluster.errors, FIRST_PROCESS
  cluster.recovery.sender = cluster.processes.active
  while true do
    errors.last_outage, errors.last_refusal = nil, nil
    local ok, message, code = calls.send(process)
    if ok then
      seen.is_acknowledged = true
      return
    end
    seen.calls = seen.calls + 1
    if not errors.last_outage and (errors.last_refusal or code == "failed") then
      seen.refusals = seen.refusals + 1
    else
      seen.refusals = 0
    end
    seen.error = errors.last_outage or errors.last_refusal or message or code
    process = history.next_process(process)
    calls.pause()
  end
end

local function note_of(seen, place, limit_us)
  local text = ("no operation was acknowledged in %.1f s after the faults had"
    .. " ended"):format(limit_us / 1e6)
  local last = printable.line(tostring(seen.error or "no acknowledgement"))
  local file, line = place:match "^(.*):(%d+): $"
  local note = { kind = "no_recovery", key = "no_recovery", count = 0,
    file = file, line = tonumber(line) }
  if seen.calls > 0 and seen.refusals >= math.min(seen.calls, REFUSALS_MIN) then
    note.is_guess, note.key = true, "refused after the faults"
    note.text = ("%s, so recovery is not proven; the last refusal: %s"):format(
      text, last)
  else
    note.text = ("%s; the last error: %s. If the application needs longer,"
      .. " raise the option converge. If it has refused, let call return the"
      .. ' code "failed". If it may stay broken, set settle = false'
      ):format(text, last)
  end
  return note
end

--- Makes calls until one is acknowledged. If none is, sets the field 'note' of
--- cluster.recovery.
---@param cluster Cluster
---@param calls RecoveryCalls
function recovery.test(cluster, calls)
  -- The final reads must still fit into the scenario's timeout.
  local limit_us = math.min(calls.limit_us,
    (cluster.processes.bound - cluster:now()) / 2)
  local seen = { calls = 0, refusals = 0 }
  local sender = cluster:spawn(send_until_acknowledged, cluster, calls, seen)
  local timer = cluster:spawn(function() -- one call may retry forever
    cluster:sleep(("%.0fus"):format(limit_us))
    sender:stop()
  end)
  sender:wait()
  sender:stop() -- ends its watches, as for each client
  timer:stop()
  if not seen.is_acknowledged then
    seen.error = seen.error or cluster.errors.last_outage
    cluster.recovery.note = note_of(seen, calls.place, limit_us)
  end
end

--- Says that the application has neither acknowledged nor refused an operation.
---@param cluster Cluster
---@return string? why
function recovery.problem(cluster)
  local note = cluster.recovery and cluster.recovery.note
  if note and not note.is_guess then
    return note.text
  end
end

return recovery
