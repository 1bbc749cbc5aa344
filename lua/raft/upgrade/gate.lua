-- SPDX-License-Identifier: MIT
--
-- gate.lua - decides from a brief rehearsal whether a real upgrade goes on.
--
-- A conversion that fails on the copy is left to the leader, which tries it too
-- before it pauses writes, and then refuses the upgrade. Only the leader can
-- tell: a copy has a limit on instructions, and lacks the code of a repair.

local objections = require "raft.upgrade.objections"
local tables = require "raft.support.tables"
local version = require "raft.upgrade.version"

local gate = {}

local function untried(reason)
  return { "the new code was not tried on a copy first, so invariants, the form"
    .. " of commands and changed indexes are unchecked: " .. reason }
end

---@param report raft.upgrade.Report
---@return string[]
local function warnings_of(report)
  local texts = {}
  if report.differing > 0 then
    texts[1] = ("%d of the latest %d commands would have got another answer,"
      .. " %d of them an error in place of a result"):format(report.differing,
      report.commands, report.failing)
  end
  for _, name in ipairs(report.broken_before or {}) do
    texts[#texts + 1] = ('the state breaks the invariant "%s", as it did before'
      .. " the upgrade"):format(name)
  end
  for _, name in ipairs(report.unchecked_invariants or {}) do
    texts[#texts + 1] = ('the invariant "%s" was not checked, since it exceeds'
      .. " a limit or needs a closed index"):format(name)
  end
  for _, one in ipairs(report.untried or {}) do
    texts[#texts + 1] = "not tried on the copy: " .. one.text
  end
  return texts
end

--- Tries the new code on a copy of the state.
---@param rehearse fun(given: table): ... returns what rehearsal.run does
---@param given table the options of admin:upgrade, or of raft.node
---@param now raft.upgrade.InForce
---@param code string
---@return string[]? warnings nil: the upgrade must stop
---@return string? message
---@return string? error_code
---@return { objections: raft.upgrade.Objection[] }? detail
function gate.pass(rehearse, given, now, code)
  if not (version.decode(now.code).sandbox and version.decode(code).sandbox)
  then
    return untried "without the sandbox, a copy could change real files"
  end
  local brief = tables.copy(given)
  brief.is_brief = true
  brief.limit_conversion = given.timeout or version.TIMEOUT_US
  local ok, report = rehearse(brief)
  if not ok then
    return untried(report)
  end
  local text = objections.text(report, given.rebuild_indexes)
  if text then
    return nil, ("nothing changed, version %.0f stays: on a copy of the state,"
      .. "\n%s"):format(report.version, text), "machine",
      { objections = report.objections }
  end
  return warnings_of(report)
end

return gate
