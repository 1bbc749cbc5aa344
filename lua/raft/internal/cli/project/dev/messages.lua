-- SPDX-License-Identifier: MIT
--
-- messages.lua - shows what the members log about the machine: each print,
-- error and warning once, although every member logs it.

local advice = require "raft.machine.advice"
local json = require "raft.internal.support.json"

---@class raft.dev.Messages
---@field terminal raft.dev.Terminal
---@field first integer the output of earlier entries has been shown
---@field entries table<integer, table> a ring: how often each member has
--- printed each text at an index
---@field errors table<string, true> those of this version that were shown
---@field warnings table<string, true>
---@field answered string? the error that a typed call has ended with
---@field traceback string? that error as a member has logged it
local Messages = {}
Messages.__index = Messages

local ENTRIES = 10000 -- a member that is further behind prints nothing new
local COMPARED = 100 -- bytes of an error; the log cuts long ones

---@param terminal raft.dev.Terminal
---@return raft.dev.Messages
function Messages.new(terminal)
  return setmetatable({ terminal = terminal, first = 0, entries = {},
    errors = {}, warnings = {} }, Messages)
end

--- Begins a version, or a cluster. The output of earlier entries is a replay.
---@param index integer
function Messages:begin(index)
  self.first, self.errors, self.answered = index, {}, nil
  if index == 0 then
    self.entries, self.warnings = {}, {}
  end
end

-- One entry may print a text twice, so the lines of each process are counted.
---@param process string
---@param index integer
---@param text string
---@return boolean
function Messages:is_new_print(process, index, text)
  local entry = self.entries[index % ENTRIES]
  if not entry or entry.index < index then
    entry = { index = index, texts = {} }
    self.entries[index % ENTRIES] = entry
  end
  local counts = entry.texts[text] or { shown = 0 }
  entry.texts[text], counts[process] = counts, (counts[process] or 0) + 1
  if entry.index > index or counts[process] <= counts.shown then
    return false
  end
  counts.shown = counts[process]
  return true
end

---@param text string
function Messages:error(text)
  local answered = self.answered and self.answered:sub(1, COMPARED)
  if answered and text:sub(1, #answered) == answered then
    self.traceback = text
  elseif not self.errors[text] then
    self.terminal:fail("error: %s", advice.added_to(text))
  end
  self.errors[text] = true
end

---@param text string
function Messages:warn(text)
  local cause = text:match "^on_tick failed: (.*)$" -- a timer's error again
  for shown in pairs(cause and self.errors or {}) do
    if shown:find(cause:sub(1, COMPARED), 1, true) then
      self.warnings[text] = true
    end
  end
  if not self.warnings[text] then
    self.warnings[text] = true
    self.terminal:fail("warning: %s", text)
  end
end

--- Shows a record of a member's log, if it is news for the machine's author.
---@param process string names the member and its start
---@param record table see chaos/records.lua
function Messages:take(process, record)
  local ok, decoded = json.decode(record.json)
  if not ok then
    return
  end
  local kind, fields = decoded.kind, decoded.fields
  if kind == "machine.print" and fields.index >= self.first then
    if self:is_new_print(process, fields.index, fields.text) then
      self.terminal:say("print: %s", fields.text)
    end
  elseif kind == "machine.error" and fields.index >= self.first then
    self:error(fields.text)
  elseif kind == "machine.print_dropped" then
    self:warn "the machine prints too much, so some lines are dropped"
  elseif kind == "server.warning" or kind == "replica.snapshot_failed" then
    self:warn(fields.why)
  end
end

return Messages
