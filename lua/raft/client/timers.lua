-- SPDX-License-Identifier: MIT
--
-- timers.lua - the methods with which a client lists, retries and drops the
-- failed timers of a service (raft/service/firing.lua).

local options = require "raft.support.options"

local timers = {}

---@class raft.client.Timers
---@field kind string? selects the timers of this kind. client:drop_timers
--- requires it; default: all kinds
---@field key string|number|nil selects the timers with this key; default: all
--- keys
---@field limit integer? only for client:failed_timers: the most timers to list;
--- default 1000
---@field timeout string? the timeout of each request; default: the client's

---@class raft.client.FailedTimer
---@field kind string the timer's kind
---@field key string|number|nil the timer's key
---@field error string what its handler has raised or refused with
---@field index integer the entry in which it has failed last
---@field time integer the time of that entry, in microseconds since 1970

local KIND, KEY, TIMEOUT = { "string" }, { "any" }, { "duration", min = 1 }
local LIST = { kind = KIND, key = KEY, timeout = TIMEOUT,
  limit = { "whole", min = 1, default = 1000 } }
local RETRY = { kind = KIND, key = KEY, timeout = TIMEOUT }
local DROP = { kind = { "string", required = true }, key = KEY,
  timeout = TIMEOUT }

local function request_options(o)
  return { timeout = o.timeout and ("%.0fus"):format(o.timeout) }
end

local function ask(client, selection, o)
  local ok, page, code, detail = client:query({ "timers.failed", selection },
    request_options(o))
  if ok and type(page) == "table" and type(page.timers) == "table" then
    return true, page
  elseif ok or code == "apply_failed" then
    return nil, "expected a service whose library keeps failed timers;"
      .. " luaraft upgrade gives a service the installed library", "unsupported"
  end
  return nil, page, code, detail
end

-- Sends a command until it has covered the selection, and adds up its counts.
-- The question comes first, since another machine might act on the command.
local function change(client, verb, o, sums)
  local selection = { kind = o.kind, key = o.key }
  local ok, answer, code, detail = ask(client, selection, o)
  while ok and selection do
    ok, answer, code, detail = client:propose({ verb, selection },
      request_options(o))
    if ok and not (type(answer) == "table" and answer.count) then
      return nil, "the service has its own command " .. verb, "unsupported"
    elseif ok then
      for name, sum in pairs(sums) do
        sums[name] = sum + answer[name]
      end
      selection = answer.rest
    end
  end
  if not ok then
    return nil, answer, code, detail
  end
  return true, sums
end

--- client:failed_timers: lists the failed timers of a service, oldest first.
--- See docs/services.md#a-timer-that-fails.
---@param client raft.Client
---@param given raft.client.Timers?
---@return true?
---@return raft.client.FailedTimer[]|string list on failure: the error message
---@return string? code
---@return table? detail
function timers.list(client, given)
  local o = options.check("client:failed_timers", given, LIST)
  local list, selection = {}, { kind = o.kind, key = o.key }
  while selection and #list < o.limit do
    local ok, page, code, detail = ask(client, selection, o)
    if not ok then
      return nil, page, code, detail
    end
    for i = 1, math.min(#page.timers, o.limit - #list) do
      list[#list + 1] = page.timers[i]
    end
    selection = page.rest
  end
  return true, list
end

--- client:retry_timers: runs failed timers once more.
---@param client raft.Client
---@param given raft.client.Timers?
---@return true?
---@return any result its 'count' says how many ran, and its 'failed' how many
--- of them have failed again; on failure: the error message
---@return string? code
---@return table? detail
function timers.retry(client, given)
  local o = options.check("client:retry_timers", given, RETRY)
  return change(client, "timers.retry", o, { count = 0, failed = 0 })
end

--- client:drop_timers: removes failed timers of one kind.
---@param client raft.Client
---@param given raft.client.Timers
---@return true?
---@return any result its 'count' says how many were removed; on failure: the
--- error message
---@return string? code
---@return table? detail
function timers.drop(client, given)
  local o = options.check("client:drop_timers", given, DROP)
  return change(client, "timers.drop", o, { count = 0 })
end

return timers
