-- SPDX-License-Identifier: MIT
--
-- events.lua - the methods of a scenario's cluster that wait for a condition or
-- an event, read the run's trace, or add notes to it, such as
-- cluster:await "^raft%.role to=leader".

local arguments = require "raft.internal.harness.scenario.arguments"
local doubts = require "raft.internal.checker.doubts"
local messages = require "raft.internal.support.messages"
local notes = require "raft.internal.harness.scenario.result.notes"
local printable = require "raft.internal.support.printable"
local processes = require "raft.internal.harness.scenario.processes"
local tail = require "raft.internal.harness.backend.tail"
local trace = require "raft.trace"
local user_line = require "raft.internal.support.user_code.user_line"

---@class Cluster
local Cluster = {}

local POLL_US = 1000 -- interval between two checks of a condition

-- A script that expects a timeout usually chooses one. So do all calls of
-- luaraft itself.
local function doubt_timeout(self)
  local place = user_line.place() or self.place
  doubts.add(self, { name = "expired_wait", key = place, is_certain = true,
    text = place .. "cluster:wait_until returned false after"
      .. " its default timeout of 60s; assert its result, or give it one" })
end

--- Calls 'condition' each millisecond, until it returns a true value. **Returns
--- false at the timeout,** so use `assert`. The default timeout also makes the
--- test inconclusive.
---@param condition fun(): any
---@param timeout string? default: "60s"
---@return boolean holds
function Cluster:wait_until(condition, timeout)
  local where = "cluster:wait_until"
  processes.check_function(where, condition)
  local us = arguments.read_duration(where, "timeout", timeout or "60s")
  local ends = self:now() + us
  while not user_line.call(condition) do
    if self:now() >= ends then
      if not timeout then
        doubt_timeout(self)
      end
      return false
    end
    self.processes:sleep_until(math.min(self:now() + POLL_US, ends), where)
  end
  return true
end

local function event_line(text, time, member, term)
  return ("%12.3f ms  %d t%d  %s"):format(time / 1000, member, term, text)
end

--- Returns a list of the events so far, or of those that match the Lua
--- 'pattern'. "1.250 ms 2 t3 raft.role to=leader" is an event of member 2 in
--- term 3. Only [the last records](docs/reference/traces.md) are kept.
---@param pattern string?
---@return string[] lines
function Cluster:events(pattern)
  if pattern ~= nil then
    arguments.check_pattern("cluster:events", pattern)
  end
  local lines, at = {}, (self.handle:trace_span())
  if at > 1 then
    local place = user_line.place() or self.place
    doubts.add(self, { name = "lost_events", key = place, is_certain = true,
      text = place .. "cluster:events lacks the oldest events, which the"
        .. " trace no longer keeps; raise keep_traces" })
  end
  while true do
    local text, time, member, term = self.handle:trace(at)
    if not text then
      return lines
    elseif not pattern or text:find(pattern) then
      lines[#lines + 1] = event_line(text, time, member, term)
    end
    at = at + 1
  end
end

-- Finds the first event, starting at number 'at', that matches the pattern. If
-- 'only_id' is given, only that member's events count. Returns the number at
-- which to continue searching and, after a match, the event's line and member.
local function next_event(self, at, pattern, only_id)
  -- The trace keeps only recent events, so event 'at' may have been dropped.
  at = math.max(at, (self.handle:trace_span()))
  while true do
    local text, time, member, term = self.handle:trace(at)
    if not text then
      return at
    end
    at = at + 1
    if (not only_id or member == only_id) and text:find(pattern) then
      return at, event_line(text, time, member, term), member
    end
  end
end

--- Waits for the next event that matches the Lua 'pattern'. Past events do not
--- count. A line that a real process prints counts too. Raises an error at the
--- timeout.
---@param pattern string
---@param member integer|string|nil only this member's events count. A string
--- here is the timeout; default: any member
---@param timeout string? default: "30s"
---@return string line the event as text
---@return integer member the member whose event it is
function Cluster:await(pattern, member, timeout)
  local where, line = "cluster:await", nil
  if type(member) == "string" and timeout == nil then
    member, timeout = nil, member -- await(pattern, timeout)
  end
  arguments.check_pattern(where, pattern)
  local only_id = member and arguments.check_process(self, where, member)
  timeout = timeout or "30s"
  arguments.read_duration(where, "timeout", timeout)
  local _, last = self.handle:trace_span()
  local at = last + 1
  local printed = tail.follow(self.handle:process_logs(), function(text, id)
    return (not only_id or id == only_id) and text:find(pattern)
  end)
  self:wait_until(function()
    at, line, member = next_event(self, at, pattern, only_id)
    if not line then
      local text, id = printed()
      line, member = text and event_line(text, self:now(), id, 0), id
    end
    return line ~= nil
  end, timeout)
  if not line then
    user_line.raise(('%s: expected "%s" within %s, got %s'):format(where,
      pattern, timeout, self.keep_traces == 0 and "a run that keeps no events"
        or "none"))
  end
  self.awaited = { record = at - 1, step = self.handle:count_steps() }
  return line --[[@as string]], member --[[@as integer]]
end

--- Makes the test inconclusive unless 'condition' is true in at least one call
--- with this 'name', in at least one seed. See
--- docs/reference/scenarios.md#cases-that-must-occur.
---@param name string
---@param condition any a value, and no function
function Cluster:sometimes(name, condition)
  if type(name) ~= "string" then
    user_line.raise("cluster:sometimes: "
      .. select(2, messages.expected("a name", name)))
  elseif type(condition) == "function" then
    user_line.raise("cluster:sometimes: expected true or false, got a function;"
      .. " call it")
  end
  name = printable.line(name)
  local case = self.steps.cases[name]
    or { place = user_line.place() or self.place }
  self.steps.cases[name] = case
  if condition then
    case.has_held = true
  end
end

--- Adds a note with this 'text' at the current time. It appears in the text
--- trace and above the diagram of the HTML report.
---@param text string
function Cluster:note(text)
  if type(text) ~= "string" then
    user_line.raise("cluster:note: "
      .. select(2, messages.expected("a string", text)))
  end
  notes.end_step(self)
  self.notes[#self.notes + 1] = { time = self:now(), text = text,
    logs = trace.logs(self.handle),
    step = self.handle:count_steps() }
end

return Cluster
