-- SPDX-License-Identifier: MIT
--
-- timers.lua - the methods with which a client lists, retries and drops the
-- failed timers of a service (raft/service/firing.lua), and lists its tasks.

local options = require "raft.internal.support.options"

local timers = {}

---@class raft.client.Timers
---@field kind string? selects the timers of this kind; default: all kinds
---@field key string|number|nil selects the timers with this key; default: all
--- keys
---@field limit integer? only for client:failed_timers and client:list_tasks:
--- the most timers to list; default 1000
---@field timeout string? the timeout of each request; default: the client's

---@class raft.client.DropTimers
---@field kind string selects the timers of this kind
---@field key string|number|nil selects the timers with this key; default: all
--- keys
---@field tasks boolean? selects the tasks that run or have failed; default
--- false
---@field timeout string? the timeout of each request; default: the client's

---@class raft.client.FailedTimer
---@field kind string the timer's kind
---@field key string|number|nil the timer's key
---@field error string what its handler has raised or refused with
---@field index integer the entry in which it has failed last
---@field time integer the time of that entry, in microseconds since 1970

---@class raft.client.Progress
---@field kind string the task's kind
---@field key string|number|nil the task's key
---@field done integer how many records it has handled
---@field waits string? the collection whose index must be rebuilt first
---@field error string? why it has stopped, if it has failed
---@field record string? the record at which it has failed, such as "offers.17"

local KIND, KEY, TIMEOUT = { "string" }, { "any" }, { "duration", min = 1 }
local LIST = { kind = KIND, key = KEY, timeout = TIMEOUT,
  limit = { "whole", min = 1, default = 1000 } }
local RETRY = { kind = KIND, key = KEY, timeout = TIMEOUT }
local DROP = { kind = { "string", required = true }, key = KEY,
  timeout = TIMEOUT, tasks = { "boolean" } }

local function request_options(o)
  return { timeout = o.timeout and ("%.0fus"):format(o.timeout) }
end

local FAILED = { query = "timers.failed", field = "timers",
  unsupported = "expected a service whose library keeps failed timers;"
    .. " luaraft upgrade gives a service the installed library" }
local TASKS = { query = "timers.tasks", field = "tasks",
  unsupported = "expected a service that defines tasks with records.task" }

local function ask(client, listing, selection, o)
  local ok, page, code, detail = client:query({ listing.query, selection },
    request_options(o))
  if ok and type(page) == "table" and type(page[listing.field]) == "table" then
    return true, page
  elseif ok or code == "apply_failed" then
    return nil, listing.unsupported, "unsupported"
  end
  return nil, page, code, detail
end

local function read_pages(client, listing, o)
  local list, selection = {}, { kind = o.kind, key = o.key }
  while selection and #list < o.limit do
    local ok, page, code, detail = ask(client, listing, selection, o)
    if not ok then
      return nil, page, code, detail
    end
    local found = page[listing.field]
    for i = 1, math.min(#found, o.limit - #list) do
      list[#list + 1] = found[i]
    end
    selection = page.rest
  end
  return true, list
end

-- Sends a command until it has covered the selection, and adds up its counts.
-- The query comes first, since another machine might act on the command.
local function change(client, verb, o, sums)
  local selection = { kind = o.kind, key = o.key }
  local ok, answer, code, detail = ask(client, o.tasks and TASKS or FAILED,
    selection, o)
  selection.tasks = o.tasks or nil
  while ok and selection do
    ok, answer, code, detail = client:propose({ verb, selection },
      request_options(o))
    if ok and not (type(answer) == "table" and answer.count) then
      return nil, "the service has its own command " .. verb, "unsupported"
    elseif o.tasks and code == "invalid" then
      return nil, "expected a service whose library can drop tasks; luaraft"
        .. " upgrade gives a service the installed library", "unsupported"
    elseif ok then
      for name, sum in pairs(sums) do
        sums[name] = sum + answer[name]
      end
      selection = answer.rest
    end
  end
  if not ok and sums.count > 0 then
    answer = ("%s; earlier commands were applied to %d timers"):format(answer,
      sums.count)
  end
  if not ok then
    return nil, answer, code, detail
  end
  return true, sums
end

--- client:failed_timers: lists the failed timers of a service, oldest first.
--- See docs/services.md#a-timer-that-fails.
---@param client raft.Client
---@param opts raft.client.Timers?
---@return true?
---@return raft.client.FailedTimer[]|string list on failure: the error message
---@return string? code
---@return table? detail
function timers.list(client, opts)
  local o = options.check("client:failed_timers", opts, LIST)
  return read_pages(client, FAILED, o)
end

--- client:list_tasks: lists the tasks of a service that run or have failed.
--- See docs/tasks.md#watch-the-progress.
---@param client raft.Client
---@param opts raft.client.Timers?
---@return true?
---@return raft.client.Progress[]|string list on failure: the error message
---@return string? code
---@return table? detail
function timers.tasks(client, opts)
  local o = options.check("client:list_tasks", opts, LIST)
  return read_pages(client, TASKS, o)
end

--- client:retry_timers: runs failed timers once more.
---@param client raft.Client
---@param opts raft.client.Timers?
---@return true?
---@return any result its 'count' says how many ran, and its 'failed' how many
--- of them have failed again; on failure: the error message
---@return string? code
---@return table? detail
function timers.retry(client, opts)
  local o = options.check("client:retry_timers", opts, RETRY)
  return change(client, "timers.retry", o, { count = 0, failed = 0 })
end

--- client:drop_timers: removes failed timers of one kind, or ends its tasks.
---@param client raft.Client
---@param opts raft.client.DropTimers
---@return true?
---@return any result its 'count' says how many were removed; on failure: the
--- error message
---@return string? code
---@return table? detail
function timers.drop(client, opts)
  local o = options.check("client:drop_timers", opts, DROP)
  return change(client, "timers.drop", o, { count = 0 })
end

return timers
