-- SPDX-License-Identifier: MIT
--
-- questions.lua - turns the open questions of a conversion into findings. See
-- machine/links/renames.lua.

local findings = require "raft.internal.member.upgrade.checks.findings"
local printable = require "raft.internal.support.printable"
local shell = require "raft.internal.support.shell"

local questions = {}

local CAUSES = {
  names = "and the new code does not show what it becomes",
  contents = "which has other values in the new code",
}
local WITHOUT_HEIR = {
  table = "the state keeps a copy; a class needs migrate",
  ["function"] = "migrate gets nil in its place",
}

--- One way to answer a finding of the kind "rename".
---@class raft.upgrade.Answer
---@field old string a key of the option renames
---@field new string its value
---@field flag string the same for a shell
---@field text string? what the new thing is, if its name does not say

---@return raft.upgrade.Answer
local function answer_of(question, name, text)
  return { old = question.name, new = name,
    flag = "--rename " .. shell.typed(question.name .. "=" .. name),
    text = text and printable.line(text) }
end

--- Returns a report with an objection for each question.
---@param list raft.machine.Question[]
---@return { objections: raft.upgrade.Objection[] }
function questions.report(list)
  local report = { objections = {} }
  for at, question in ipairs(list) do
    findings.object(report, "rename", (question.name:gsub("%(%)$", "")),
      "the state holds %s%s, %s", question.name,
      question.text and " (" .. question.text .. ")" or "",
      CAUSES[question.cause])
    local answers = {}
    for _, candidate in ipairs(question.candidates) do
      table.insert(answers, answer_of(question, candidate.name, candidate.text))
    end
    table.insert(answers,
      answer_of(question, "nil", WITHOUT_HEIR[question.kind]))
    report.objections[at].answers = answers
  end
  return report
end

return questions
