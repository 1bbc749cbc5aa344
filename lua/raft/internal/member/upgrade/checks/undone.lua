-- SPDX-License-Identifier: MIT
--
-- undone.lua - finds the recent commands and timers that raft.atomic would have
-- undone or cut off. Their answers do not tell: a refusal stays a refusal.

local core = require "raft.core"
local printable = require "raft.internal.support.printable"
local version = require "raft.internal.member.upgrade.version"

local undone = {}

---@class raft.upgrade.Undone one way in which a handler fails
---@field text string what the handler has done
---@field file string? the file in which it has failed
---@field line integer? the line in that file
---@field count integer how often it has failed in this way
---@field indexes integer[] the indexes of those entries
---@field command any the command of the first entry, unless that is a tick

--- Watches a replay with the new code. If that has raft.atomic, fills
--- report.undone. Even with the same limit, a call may no longer fit: the new
--- code, library or semantics may take more steps.
---@param report raft.upgrade.Report
---@param codes { old: string, new: string }
---@param machine raft.core.Machine
---@return fun(entry: table, old: table, new: table) note call it after each
--- entry, with the answers of both versions
function undone.follow(report, codes, machine)
  local was_atomic = version.decode(codes.old).atomic ~= nil
  local is_atomic = version.decode(codes.new).atomic ~= nil
  machine:watch(was_atomic or not is_atomic)
  machine:check_invariants "none"
  if not is_atomic then
    return function() end
  end
  local by_key, counts = {}, {}
  local is_listed = { cut = true, runaway = true, undone = not was_atomic }
  report.undone = {}

  local function add(note, count, entry)
    local group = by_key[note.key]
    if not group then
      group = { text = printable.line(note.text), count = 0, indexes = {},
        file = note.file and printable.line(note.file), line = note.line,
        command = note.call and select(2, core.decode(entry.payload)) }
      by_key[note.key] = group
      table.insert(report.undone, group)
    end
    group.count = group.count + count
    table.insert(group.indexes, entry.index)
  end

  return function(entry, old, new)
    local is_known = was_atomic and old.status ~= "ok"
      and old.value == new.value
    for _, note in ipairs(machine:notes()) do
      local count = note.count - (counts[note.key] or 0)
      counts[note.key] = note.count
      if count > 0 and is_listed[note.kind] and not is_known then
        add(note, count, entry)
      end
    end
  end
end

return undone
