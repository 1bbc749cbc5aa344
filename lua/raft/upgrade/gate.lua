-- SPDX-License-Identifier: MIT
--
-- gate.lua - decides from a brief rehearsal whether a real upgrade goes on.

local objections = require "raft.upgrade.objections"
local tables = require "raft.support.tables"
local version = require "raft.upgrade.version"

local gate = {}

local STAYS = "version %.0f stays, because on a copy of the state"

---@class raft.upgrade.Tried
---@field error string? why the new code could not be tried
---@field commands integer? as in a raft.upgrade.Report
---@field differing integer? as in a raft.upgrade.Report
---@field failing integer? as in a raft.upgrade.Report
---@field broken_before string[]? as in a raft.upgrade.Report

--- Tries the new code on a copy of the state.
---@param rehearse fun(given: table): ... returns what rehearsal.run does
---@param given table the options of admin:upgrade, or of raft.node
---@param now raft.upgrade.InForce
---@param code string
---@return raft.upgrade.Tried? tried nil: the upgrade must stop
---@return string? message
---@return string? error_code
---@return { objections: raft.upgrade.Objection[] }? detail
function gate.pass(rehearse, given, now, code)
  if not (version.decode(now.code).sandbox and version.decode(code).sandbox)
  then
    return { error = "without the sandbox, a copy could change real files" }
  end
  local brief, stays = tables.copy(given), STAYS:format(math.max(now.number, 1))
  brief.is_brief = true
  local ok, report, _, detail = rehearse(brief)
  if not ok and detail and detail.is_of_conversion then
    return nil, ("%s the conversion fails: %s"):format(stays, report), "machine"
  elseif not ok then
    return { error = report }
  end
  local text = objections.text(report, given.rebuild_indexes)
  if text then
    return nil, ("%s:\n%s"):format(stays, text), "machine",
      { objections = report.objections }
  end
  return { commands = report.commands, differing = report.differing,
    failing = report.failing, broken_before = report.broken_before }
end

--- Returns what the operator must know of a trial that has stopped nothing.
---@param tried raft.upgrade.Tried?
---@return string[]
function gate.warnings(tried)
  local texts = {}
  if not tried then
    return texts
  elseif tried.error then
    return { "the new code was not tried on a copy first, so invariants, the"
      .. " form of commands and changed indexes are unchecked: "
      .. tried.error }
  elseif tried.differing > 0 then
    texts[1] = ("%d of the latest %d commands would have got another answer,"
      .. " %d of them an error in place of a result"):format(tried.differing,
      tried.commands, tried.failing)
  end
  for _, name in ipairs(tried.broken_before or {}) do
    texts[#texts + 1] = ('the state breaks the invariant "%s", as it did before'
      .. " the upgrade"):format(name)
  end
  return texts
end

return gate
