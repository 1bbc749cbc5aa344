-- SPDX-License-Identifier: MIT
--
-- promises.lua - judges the histories of the workloads lock, jobs and watch.
--
-- Each judge returns a text about the first broken promise, and the guilty
-- operation. It returns nil if all promises are kept.

local judge = require "raft.internal.harness.workload.judge"

local promises = { FINAL = judge.FINAL }

local at = judge.at

-- The part of a lease that a client may rely on: members' clocks drift.
local TRUSTED = 15 / 16

-- Returns the successful attempts of a waiting command.
local function granted(operations, f)
  local list = {}
  for _, operation in ipairs(operations) do
    if operation.f == f and operation.outcome == "ok"
       and operation.output.result ~= nil then
      list[#list + 1] = operation
    end
  end
  return list
end

local function name_of(key, number)
  return ("%.0f of %s"):format(number, key)
end

--- No client gets a lock while one with a lower token may believe to hold it.
-- Tokens that do not grow break the same rule.
---@param operations table[]
---@return string? message
---@return table? operation
function promises.lock(operations)
  local holds, by_token = {}, {}
  for _, got in ipairs(granted(operations, "acquire")) do
    local name = name_of(got.key, got.output.result)
    if by_token[name] then
      return ("the token %s was given twice: %s"):format(name, at(got)), got
    end
    by_token[name] = { got = got, token = got.output.result,
      ends = got.call_time + got.input * TRUSTED }
    holds[#holds + 1] = by_token[name]
  end
  for _, operation in ipairs(operations) do
    local is_renewal = operation.f == "renew" and operation.outcome == "ok"
      and operation.output
    local hold = is_renewal
      and by_token[name_of(operation.key, operation.input[1])]
      or operation.f == "release"
      and by_token[name_of(operation.key, operation.input)]
    if hold and is_renewal then
      hold.ends = operation.call_time + operation.input[2] * TRUSTED
    elseif hold then
      hold.ends = math.min(hold.ends, operation.call_time)
    end
  end
  table.sort(holds, function(a, b)
    return a.token < b.token or a.token == b.token and a.got.key < b.got.key
  end)
  local latest = {} -- by lock: the hold that ends last
  for _, hold in ipairs(holds) do
    local before = latest[hold.got.key]
    if before and hold.got.end_time < before.ends then
      return ("%s: %s got the higher token at %.3f s, but %s holds the lock"
        .. " until %.3f s"):format(hold.got.end_time < before.got.call_time
        and "tokens do not grow" or "two holders", at(hold.got),
        hold.got.end_time / 1e6, at(before.got), before.ends / 1e6), hold.got
    elseif not before or hold.ends > before.ends then
      latest[hold.got.key] = hold
    end
  end
end

--- Returns an acknowledged put whose job no client can have finished.
---@param operations table[]
---@param key string? only in this queue
---@return table? operation
function promises.unfinished(operations, key)
  local is_done = {}
  for _, operation in ipairs(operations) do
    if operation.f == "done" and operation.outcome ~= "fail" then
      is_done[operation.input] = true
    end
  end
  for _, operation in ipairs(operations) do
    if operation.f == "put" and operation.outcome == "ok"
       and not is_done[operation.output]
       and operation.key == (key or operation.key) then
      return operation
    end
  end
end

local function has_finished(operations)
  return operations[#operations].process == promises.FINAL
end

--- No job is lost, invented, back after 'done', or with two workers at once.
---@param operations table[]
---@return string? message
---@return table? operation
function promises.jobs(operations)
  local puts, done, takes = {}, {}, {}
  for _, operation in ipairs(operations) do
    if operation.f == "put" and operation.outcome ~= "fail" then
      puts[operation.input] = operation
    elseif operation.f == "done" and operation.outcome == "ok" then
      done[operation.input] = done[operation.input] or operation
    end
  end
  for _, take in ipairs(granted(operations, "take")) do
    local job = take.output.result
    local put, before = puts[job.value or false], takes[job.id]
    if not put or put.key ~= take.key or (put.output or job.id) ~= job.id then
      return "a job was never put: " .. at(take), take
    elseif done[job.id] and done[job.id].end_time < take.call_time then
      return ("a job is back after done: %s, then %s"):format(at(done[job.id]),
        at(take)), take
    elseif before
       and take.end_time < before.call_time + before.input * TRUSTED
       and before.end_time < take.call_time + take.input * TRUSTED then
      return ("two workers have one job: %s, and %s"):format(at(before),
        at(take)), take
    end
    takes[job.id] = take
  end
  local lost = has_finished(operations) and promises.unfinished(operations)
  if lost then
    return "a job is lost: it was acknowledged to " .. at(lost), lost
  end
end

local function number_of(position)
  return assert(tonumber(position:match "^%d+"))
end

--- Returns the number of the event at a position.
---@type fun(position: string): number
promises.number_of = number_of

-- Checks one answer. 'seen' has the value of each number, and the reverse.
---@param read table
---@param writes table
---@param seen table
---@return string? message
local function check_events(read, writes, seen)
  local number = number_of(read.input)
  for _, event in ipairs(read.output.events) do
    local value = event.value.value or false ---@type any
    number = number + 1
    if number_of(event.position) ~= number then
      return ("a gap: expected event %d, got %s, %s"):format(number,
        event.position, at(read))
    elseif not writes[value] then
      return ("event %d was never written: %s"):format(number, at(read))
    elseif (seen[number] or value) ~= value or (seen[value] or number) ~= number
    then
      return ("event %d differs between readers, or comes twice: %s")
        :format(number, at(read))
    end
    seen[number], seen[value] = value, number
  end
  if number_of(read.output.position) ~= number then
    return ("a gap after event %d: %s"):format(number, at(read))
  end
end

--- All readers get the same events without gaps, one for each write, and lose
-- their position only after more than 'keep' further events.
---@param operations table[]
---@param o { keep: integer }
---@return string? message
---@return table? operation
function promises.watch(operations, o)
  local writes, seen, tried, acknowledged, last = {}, {}, {}, 0, nil
  for _, operation in ipairs(operations) do
    if operation.f == "write" and operation.outcome ~= "fail" then
      writes[operation.input], tried[#tried + 1] = operation, operation
      acknowledged = acknowledged + (operation.outcome == "ok" and 1 or 0)
    end
  end
  for _, operation in ipairs(operations) do
    if operation.f == "read" and operation.outcome == "ok" then
      local message = operation.input and check_events(operation, writes, seen)
      if message then
        return message, operation
      end
      last = operation.process == promises.FINAL and not operation.output.more
        and operation
        or last
    elseif operation.reason == "position_lost" then
      local beyond = tried[number_of(operation.input) + o.keep + 1]
      if not beyond or beyond.call_time > operation.end_time then
        return "a position is lost too early: " .. at(operation), operation
      end
    end
  end
  if last and number_of(last.output.position) < acknowledged then
    return ("expected %d events or more at the end, got %d"):format(
      acknowledged, number_of(last.output.position)), last
  end
end

return promises
