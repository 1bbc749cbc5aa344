-- SPDX-License-Identifier: MIT
--
-- undone.lua - finds the recent commands and timers that raft.atomic would have
-- undone or cut off. Their answers do not tell: a refusal stays a refusal.

local core = require "raft.core"
local printable = require "raft.support.printable"
local version = require "raft.upgrade.version"

local undone = {}

---@class raft.upgrade.Undone one way in which a handler fails
---@field text string what the handler has done
---@field file string? the file in which it has failed
---@field line integer? the line in that file
---@field count integer how often it has failed in this way
---@field indexes integer[] the indexes of those entries
---@field command any the command of the first entry, unless that is a tick

--- Watches a replay with the new code, if that adds raft.atomic or lowers its
--- limit, and fills report.undone.
---@param report raft.upgrade.Report
---@param codes { old: string, new: string }
---@param machine raft.core.Machine
---@return fun(entry: table) call it after each entry
function undone.follow(report, codes, machine)
  local old = version.decode(codes.old).atomic
  local new = version.decode(codes.new).atomic
  if not new or old and old <= new then
    return function() end
  end
  local by_key = {}
  report.undone = {}
  machine:watch()
  return function(entry)
    for _, note in ipairs(machine:notes()) do
      if not by_key[note.key] and (note.kind == "cut" or note.kind == "runaway"
                                   or note.kind == "undone" and not old) then
        by_key[note.key] = { text = printable.line(note.text), count = 0,
          file = note.file and printable.line(note.file), line = note.line,
          command = note.call and select(2, core.decode(entry.payload)),
          indexes = {} }
        table.insert(report.undone, by_key[note.key])
      end
      local one = by_key[note.key]
      if one and one.count < note.count then
        one.count = note.count
        table.insert(one.indexes, entry.index)
      end
    end
  end
end

return undone
