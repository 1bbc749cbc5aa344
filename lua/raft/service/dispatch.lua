-- SPDX-License-Identifier: MIT
--
-- dispatch.lua - passes commands, questions and ticks to a service's handlers.
--
-- A command with a guard (ready.X) runs only if the guard allows it and no
-- other client waits before it. When a topic is woken and the first waiter's
-- guard allows it, only that waiter is woken. It has the time 'claim' to send
-- its command again; then it loses its place.

local lines = require "raft.service.lines"
local null = require("raft").null
local ordered = require "raft.ordered"
local running = require "raft.service.running"
local timers = require "raft.service.timers"
local topics = require "raft.service.topics"
local values = require "raft.service.values"

--- 'command', 'question' and 'timer' have the handlers of every service.
local dispatch = { command = {}, question = {}, timer = {} }

local FIRED_MAX = 1000 -- timers per tick, so that commands come in between
local CLAIM = "line.claim"

local woken = {} -- the topics that the running entry has woken

local function given(value)
  if value ~= null then
    return value
  end
end

local function call(self, handler, list)
  if list[5] == nil then
    return handler(self, given(list[2]), given(list[3]), given(list[4]))
  end
  return handler(self, given(list[2]), given(list[3]), given(list[4]),
    given(list[5]), given(list[6]), given(list[7]), given(list[8]))
end

local function handler_of(self, noun, list)
  local verb = type(list) == "table" and list[1]
  local handler = type(verb) == "string" and self[noun][verb]
  if not handler then
    error("expected a list that begins with the name of a " .. noun .. ": "
      .. table.concat(ordered.keys(self[noun]), ", "), 0)
  elseif list[9] ~= nil then
    error(verb .. ": expected at most 7 arguments", 0)
  end
  return handler
end

-- ---- guards and lines -------------------------------------------------------

-- Returns whether a command's guard allows it, and the line for it, if any.
local function ask_guard(self, command)
  local guard = self.ready[command[1]]
  if not guard then
    return true
  end
  local was_reading = running.is_reading
  running.is_reading = true
  local ok, is_ready, topic = pcall(call, self, guard, command)
  running.is_reading = was_reading
  if not ok then
    error(is_ready, 0)
  elseif is_ready and topic == nil then
    return true
  end
  return is_ready, lines.name(command[1], values.text(topic, "topic"))
end

-- Returns whether a command may run now, and its line.
---@return any may, any line
local function may_run(self, command, ticket)
  local is_ready, line = ask_guard(self, command)
  local first = is_ready and line and lines.first(self._service.lines, line)
  return is_ready and (not first or first == ticket), line
end

-- Returns the first waiter of a line if it should send its command again: to
-- run it, to get the guard's error, or to move to another line.
local function next_in(self, line)
  local ticket, command = lines.first(self._service.lines, line)
  if ticket then
    local ok, is_ready, wanted = pcall(ask_guard, self, command)
    return (not ok or is_ready or wanted ~= line) and ticket or nil
  end
end

local function offer(self, line)
  local own, ticket = self._service, next_in(self, line)
  if ticket and not timers.is_set(own.timers, CLAIM, ticket) then
    timers.after(own.timers, own.limits.claim, CLAIM, ticket)
  end
  if ticket then
    running.entry.wake("line " .. ticket)
  end
end

--- Wakes the queries that wait for a topic, and at the entry's end its lines.
---@param topic string
function dispatch.wake(topic)
  running.entry_for("wake").wake(topic)
  if woken[#woken] ~= topic then
    woken[#woken + 1] = topic
  end
end

local function leave(self, ticket)
  local line = lines.leave(self._service.lines, values.text(ticket, "ticket"))
  if line then
    timers.cancel(self._service.timers, CLAIM, ticket)
    running.entry.wake("line " .. ticket)
    dispatch.wake(lines.topic(line))
  end
  return line ~= nil
end

dispatch.command["line.leave"], dispatch.timer[CLAIM] = leave, leave

dispatch.command["line.try"] = function(self, command, ticket)
  local own, handler = self._service, handler_of(self, "command", command)
  local place = ticket and own.lines.tickets[values.text(ticket, "ticket")]
  local may, line = may_run(self, command, ticket)
  if place and (may or place ~= line) then
    leave(self, ticket)
  elseif place then
    timers.cancel(own.timers, CLAIM, ticket) -- it has answered in time
    return { ticket = ticket }
  end
  if may then
    return { result = call(self, handler, command) }
  elseif own.lines.count >= own.limits.waiters then
    running.refuse("too_many_waiters", "the limit of "
      .. tostring(own.limits.waiters) .. " waiting commands is reached")
  end
  values.size(command)
  woken[#woken + 1] = lines.topic(line) -- an upgrade wakes no topic
  return { ticket = lines.join(own.lines, line, command, running.time) }
end

-- While its claim runs, a waiter must answer even if its guard has turned false
-- again: only that tells it from a dead one.
dispatch.question["line.turn"] = function(self, ticket)
  local own = self._service
  local line = own.lines.tickets[values.text(ticket, "ticket")]
  if line and not timers.is_set(own.timers, CLAIM, ticket)
     and not (lines.first(own.lines, line) == ticket and next_in(self, line))
  then
    running.view.wait("line " .. ticket)
    return false
  end
  return true
end

function dispatch.question.ready(self, command)
  handler_of(self, "command", command)
  local may, line = may_run(self, command)
  if not may then
    running.view.wait(lines.topic(line))
  end
  return may and true or false
end

function dispatch.question.events(self, topic, after, prefix)
  local own = self._service.topics
  local last = topics.position(own, values.text(topic, "topic"))
  if after == last then
    running.view.wait(topic)
  end
  return topics.read(own, topic, values.text(after or last, "position"),
    prefix and values.text(prefix, "prefix"))
end

-- ---- the machine's methods --------------------------------------------------

--- Starts a call of the machine: init has neither an entry nor a view.
---@param entry table?
---@param view table?
function dispatch.begin(entry, view)
  running.entry, running.view, running.is_reading = entry, view, view ~= nil
  running.time = entry and entry.time or view and view.time
  woken = woken[1] and {} or woken
end

-- Runs an entry. The lines move on even if a handler raises an error.
local function run(self, entry, body, argument)
  dispatch.begin(entry)
  local ok, result = pcall(body, self, argument)
  local own = self._service.lines
  for i = 1, own.count > 0 and #woken or 0 do
    for j = 1, own.topics[woken[i]] and #self._guarded or 0 do
      offer(self, lines.name(self._guarded[j], woken[i]))
    end
  end
  if not ok then
    error(result, 0)
  end
  return result
end

local function run_command(self, command)
  local handler = handler_of(self, "command", command)
  if not may_run(self, command) then
    running.refuse("not_ready", command[1] .. " would have to wait")
  end
  return call(self, handler, command)
end

local function run_timers(self, entry)
  timers.advance(self._service.timers, entry)
  for _ = 1, FIRED_MAX do
    local kind, key = timers.take(self._service.timers)
    if not kind then
      return
    end
    self.timer[kind](self, key or nil)
  end
end

---@param self raft.Service
---@param command any
---@param entry table
---@return any
function dispatch.apply(self, command, entry)
  return run(self, entry, run_command, command)
end

---@param self raft.Service
---@param entry table
function dispatch.on_tick(self, entry)
  run(self, entry, run_timers, entry)
end

---@param self raft.Service
---@param question any
---@param view table
---@return any
function dispatch.query(self, question, view)
  dispatch.begin(nil, view)
  return (call(self, handler_of(self, "question", question), question))
end

return dispatch
