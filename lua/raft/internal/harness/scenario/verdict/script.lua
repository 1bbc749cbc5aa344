-- SPDX-License-Identifier: MIT
--
-- script.lua - finds the failures that a scenario's code has dropped: a result
-- that stands for a failure, and the error of a call that nobody has read.

local calls = require "raft.internal.harness.scenario.client.calls"
local printable = require "raft.internal.support.printable"
local user_line = require "raft.internal.support.user_code.user_line"

local script = {}

local TEXT_MAX = 200 -- bytes of an error that are quoted

-- A check such as 'return item and item.is_paid' fails with a bare nil.
local function judge(name, fn, ...)
  local ok, message = ...
  local means_failure = message ~= nil
    or name == "check" and select("#", ...) > 0
  if ok == false or ok == nil and means_failure then
    error(("%s%s returned %s%s"):format(user_line.function_place(fn), name,
      tostring(ok), message == nil and "" or ": " .. tostring(message)), 0)
  end
end

--- Calls a function of a scenario. Raises an error if it returns false, or nil
--- and a message, since its author means that as a failure.
---@param name string the option that has the function
---@param fn function
function script.call(name, fn, ...)
  judge(name, fn, user_line.call(fn, ...))
end

--- Returns a doubt for each started call that has raised an error in the state
--- machine, unless its result was read. A service's refusal is an answer.
---@param run EndedRun
---@return Doubt[]
function script.examine_calls(run)
  local list = {}
  for _, started in ipairs(assert(run.cluster).steps.started) do
    local call = started.call
    local results = not call.is_read and calls.last_results(call)
    if results and not results[1] and results[3] == "apply_failed" then
      table.insert(list, { name = "unread_error", key = started.place,
        is_certain = true, text = ("%snobody has read the error of this"
          .. " client:start: %s"):format(started.place,
          printable.line(tostring(results[2]):sub(1, TEXT_MAX))) })
    end
  end
  return list
end

return script
