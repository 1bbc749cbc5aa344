-- SPDX-License-Identifier: MIT
--
-- waits.lua - tests a machine with ticks or waiting queries.
--
-- One instance applies the commands again, with ticks in between. Questions
-- that wait are kept, and asked again after each entry: if one no longer waits
-- although its topic was not woken, its client would not have been answered.

local semantics = require "raft.machine.semantics"
local version = require "raft.upgrade.version"

local waits = {}

local PARKED_MAX = 24
local TICK_EVERY = 4 -- commands
local ELAPSED_MAX = 3600 * 1000 * 1000

---@class raft.lint.Waits
---@field drive raft.lint.Drive
---@field handle raft.core.Machine
---@field parked { question: any, client: string?, topic: any }[] newest first
---@field view { index: integer, time: integer }
---@field index integer of the latest command in drive.entries

local function query(self, question, client)
  return self.handle:query(question, { index = self.view.index,
    time = self.view.time, client = client })
end

-- Asks a question, and keeps it if it waits. Returns the answer.
local function ask(self, question, client)
  local status, answer, topic = query(self, question, client)
  if status == "ok" and topic then
    table.insert(self.parked, 1, { question = question, client = client,
      topic = topic })
    self.parked[PARKED_MAX + 1] = nil
  end
  return status == "ok" and answer or nil
end

-- A question usually waits while its last argument is the current answer, or a
-- field of it.
local function ask_with_answer(self, question, client)
  local answer = ask(self, question, client)
  if type(question) ~= "table" or #question == 0 then
    return
  end
  local known = {}
  for _, value in pairs(type(answer) == "table" and answer or { answer }) do
    known[#known + 1] = type(value) ~= "table" and value or nil
  end
  table.sort(known, function(a, b) return tostring(a) < tostring(b) end)
  for i = 1, math.min(#known, 4) do
    local copy = {}
    for at = 1, math.max(1, #question - 1) do
      copy[at] = question[at]
    end
    copy[#copy + 1] = known[i]
    ask(self, copy, client)
  end
end

local function is_woken(woken, topic)
  return woken == true or woken and (woken[topic]
    or topic == "any" and next(woken) ~= nil)
end

-- Applies an entry, and asks the waiting questions again.
---@return table? results nil: a problem, see drive.finding
local function apply(self, entry, what)
  local drive = self.drive
  self.view = { index = self.view.index + 1,
    time = self.view.time + (entry.elapsed or 1000) }
  entry.index, entry.time = self.view.index, self.view.time
  local results, message = self.handle:apply { entry }
  if not results then
    return drive:found("halts", message, self.index)
  elseif not drive:check_invariants(self.handle, self.index) then
    return nil
  elseif results.next_tick_error or entry.elapsed and results[1].status ~= "ok"
  then
    return drive:found("tick", "a tick fails after this command: "
      .. tostring(results.next_tick_error or results[1].value), self.index)
  end
  for i = #self.parked, 1, -1 do
    local one = self.parked[i]
    local _, _, topic = query(self, one.question, one.client)
    if not topic and not is_woken(results.woken, one.topic) then
      return drive:found("lost_wake", ("%s ends the wait of the question %s,"
        .. " but does not wake its topic"):format(what,
        drive.show(one.question)), self.index)
    elseif topic then
      one.topic = topic
    else
      table.remove(self.parked, i)
    end
  end
  return results
end

local function check_reading(self, commands, entry)
  local drive, handle = self.drive, self.handle
  local before = drive:state_of(handle, self.index)
  ask(self, { "ready", entry.command }, entry.client)
  local question = commands:question()
  ask_with_answer(self, question, commands:caller())
  handle:apply {} -- calls next_tick
  if drive:state_of(handle, self.index) ~= before then
    return drive:found("query", "a question, a guard or next_tick changed the"
      .. " state", self.index)
  end
  return true
end

--- Looks for a missing wake, a tick that fails, and reads that write.
---@param drive raft.lint.Drive
---@param commands raft.lint.Commands
---@param has_time fun(): boolean false ends the test early
---@return true? ok
function waits.test(drive, commands, has_time)
  local handle = assert(drive:open())
  drive.watchers:add(handle)
  local has_waits = semantics.has_signals(version.decode(handle:code()))
  local self = { drive = drive, handle = handle, parked = {},
    view = { index = 0, time = 1700000000000000 } }
  for index, entry in ipairs(has_waits and drive.entries or {}) do
    self.index = index
    local results = apply(self, { command = entry.command,
      client = entry.client, random = entry.random }, "this command")
    if results and results.next_tick and index % TICK_EVERY == 0 then
      results = apply(self, { random = entry.random, elapsed = math.floor(
        math.max(0, math.min(results.next_tick, ELAPSED_MAX))) },
        "a tick after this command")
    end
    if not (results and check_reading(self, commands, entry)) then
      return nil
    elseif not has_time() then
      break
    end
  end
  return true
end

return waits
