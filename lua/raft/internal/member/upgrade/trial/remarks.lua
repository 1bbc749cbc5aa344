-- SPDX-License-Identifier: MIT
--
-- remarks.lua - the findings of a trial, for the upgrades in a test. The
-- operator may mean to accept them, so they fail no run.

local findings = require "raft.internal.member.upgrade.checks.findings"
local version = require "raft.internal.member.upgrade.version"

local remarks = {}

--- Returns the findings of a report as the notes of a watcher.
---@param report raft.upgrade.Report
---@param code string the new code
---@return table[] notes
function remarks.of(report, code)
  local notes, file = {}, version.decode(code).name
  local function add(key, text)
    notes[#notes + 1] = { kind = "migrate", key = ("%s: %s"):format(file, key),
      place = file, text = text, count = 0, is_guess = true }
  end
  local is_named = {} -- the texts of a name differ between seeds
  for _, objection in ipairs(report.objections) do
    if not is_named[objection.name] then
      is_named[objection.name] = true
      local flags = {}
      for at, answer in ipairs(objection.answers or {}) do
        flags[at] = answer.flag
      end
      add(objection.name, ("luaraft upgrade would refuse %s: %s%s"):format(
        objection.name, objection.text,
        flags[1] and "; add " .. table.concat(flags, " or ") or ""))
    end
  end
  for _, text in ipairs((findings.notices(report))) do
    add(text, text)
  end
  return notes
end

return remarks
