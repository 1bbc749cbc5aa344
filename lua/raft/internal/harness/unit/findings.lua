-- SPDX-License-Identifier: MIT
--
-- findings.lua - what the machine of a unit test has printed, and which of its
-- mistakes the simulator has noticed (watcher/warnings.lua).

local warnings = require "raft.internal.member.watcher.warnings"

-- Tests passed with these mistakes before the simulator noticed them.
local IS_MILD = { lost_write = true }

---@class raft.unit.Findings
---@field handle raft.core.Sim
---@field is_allowed table<string, true> by the kind of a warning
---@field is_strict boolean? mild warnings fail a test too
---@field records integer how many records of the trace have been read
---@field counts table<string, integer> of the known warnings, by their keys
local Findings = {}
Findings.__index = Findings

--- Prints the lines that the machine has printed since the last call.
function Findings:print()
  local first, last = self.handle:trace_span()
  if first > self.records + 1 then
    print "(earlier lines of the machine were dropped)"
  end
  for _, record in ipairs(self.handle:records(self.records + 1, last)) do
    if record.kind == "machine.print" then
      print(record.fields.text)
    elseif record.kind == "machine.print_dropped" then
      print(("(%.0f lines were dropped)"):format(record.fields.lines))
    end
  end
  self.records = last
end

local function with_traceback(text, traceback)
  if traceback then
    return text .. "\n  " .. traceback
  end
  return text
end

-- Warnings at one line keep the text of the first.
local function describe(warning, is_known)
  local text = warning.text
  if is_known then
    text = "again, at the line of this one: " .. text
  end
  if warning.file then
    text = ("%s:%d: %s"):format(warning.file, warning.line, text)
  end
  return ('%s\n  (if that is intended, give raft.unit allow = { "%s" })')
    :format(with_traceback(text, warning.traceback), warning.kind)
end

--- Writes the remarks among some notes to stderr.
---@param notes table[]?
function Findings:remark(notes)
  for _, note in ipairs(notes or {}) do
    if note.is_guess and not self.is_allowed[note.kind] then
      warnings.write_remarks { note }
    end
  end
end

--- Describes the mistakes that the machine has made since the last call.
---@param failure string? what has ended the run, if anything
---@return string? text
function Findings:mistakes(failure)
  local notes, texts = self.handle:notes(), {}
  if failure then
    texts[1] = with_traceback(failure, (warnings.broken(notes) or {}).traceback)
  end
  for _, warning in ipairs(warnings.of(notes)) do
    local before = self.counts[warning.key]
    if warning.count ~= before and not self.is_allowed[warning.kind] then
      if self.is_strict or not IS_MILD[warning.kind] then
        texts[#texts + 1] = describe(warning, before ~= nil)
      elseif not before then
        warnings.write { warning }
      end
    end
    self.counts[warning.key] = warning.count
  end
  self:remark(notes)
  if texts[1] then
    return table.concat(texts, "\n")
  end
end

local findings = {}

---@param handle raft.core.Sim
---@param allowed string[] kinds of warnings
---@param is_strict boolean?
---@return raft.unit.Findings
function findings.new(handle, allowed, is_strict)
  local self = { handle = handle, is_allowed = {}, records = 0, counts = {},
    is_strict = is_strict }
  for _, kind in ipairs(allowed) do
    self.is_allowed[kind] = true
  end
  return setmetatable(self, Findings)
end

return findings
