-- SPDX-License-Identifier: MIT
--
-- facts.lua - collects the evidence for a run of an external system: which
-- members have answered, and what the faults have done.

local is_final = require("raft.internal.checker.promises.objects").is_final
local members = require "raft.internal.chaos.external.members"

local facts = {}

---@class MemberEvidence
---@field id integer
---@field serves boolean clients may connect to it, at the end of the run
---@field answers integer calls that it has answered, final reads included
---@field refusals integer
---@field final_reads integer
---@field writes_followed boolean a supervisor has seen it write to its files
---@field final_error string? the code with which its final reads have ended

---@class RunEvidence
---@field members MemberEvidence[]
---@field crashes table[] see ExternalFaultLog
---@field exits table[] see ExternalFaultLog
---@field rots { time_us: integer, member: integer, file: string, byte: integer,
--- truncated: boolean }[]
---@field actions ActionEvidence[]
---@field cuts CutEvidence[]
---@field cuts_stop "packets"|"connections"
---@field warnings string[] see gaps.lua

-- A member's 'final_error' is that of its last read. A member that has refused
-- one key goes on to the others, but that refusal still counts.
local function add_final_reads(rows, history)
  local readers, refused = {}, {}
  for id, row in ipairs(rows) do
    readers["final-" .. id], refused[row] = row, {}
  end
  for _, operation in ipairs(history.operations) do
    if is_final(operation.process) and rows[operation.member] then
      local row = rows[operation.member]
      row.final_reads = row.final_reads + 1
    end
    local row = readers[operation.process]
    if row then
      local key = operation.key or operation.input or "" -- a txn has no key
      refused[row][key] = operation.reason == "not_leader" or nil
      row.final_error = operation.reason or next(refused[row]) and "not_leader"
    end
  end
end

local function rots_of(notes)
  local rots = {}
  for _, note in ipairs(notes) do
    if note.kind == "sim.rot" then
      table.insert(rots, { time_us = note.time, member = note.member,
        file = note.fields.file, byte = note.fields.byte,
        truncated = note.fields.truncated })
    end
  end
  return rots
end

---@param parts ExternalParts of a cluster that is not closed yet
---@param history History?
---@return RunEvidence
function facts.collect(parts, history)
  local rows = {}
  for id, heard in ipairs(parts.calls.heard) do
    rows[id] = { id = id, serves = members.serves(parts, id),
      answers = heard.answers, refusals = heard.refusals, final_reads = 0,
      writes_followed = parts.devices:has_followed(id) }
  end
  if history then
    add_final_reads(rows, history)
  end
  return { members = rows, crashes = parts.fault_log.crashes, warnings = {},
    rots = rots_of(parts.fault_log.records.notes),
    actions = parts.actions:evidence(),
    cuts = parts.links:count_stopped(), exits = parts.fault_log.exits,
    cuts_stop = parts.links.proxy and "connections" or "packets" }
end

return facts
