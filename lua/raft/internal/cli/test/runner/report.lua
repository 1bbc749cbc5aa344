-- SPDX-License-Identifier: MIT
--
-- report.lua - the text of luaraft test: the table of parts, and each distinct
-- failure once.

local printable = require "raft.internal.support.printable"
local report_story = require "raft.internal.harness.report.story"
local shell = require "raft.internal.support.shell"
local warnings = require "raft.internal.member.watcher.warnings"

local report = {}

local function label(case)
  local file = case.file and case.text and case.file .. ": " or case.file
  return printable.line((file or "") .. (case.text or ""))
end

local function indented(text)
  return (printable.text(text):gsub("\n*([^\n]+)\n*", "    %1\n"))
end

local function is_problem(case)
  return case.verdict ~= "passed" and case.verdict ~= "skipped"
end

local function remarks(case)
  local lines = {}
  for line in (case.output or ""):gmatch "[^\n]+" do
    if line:find "^remark: " then
      table.insert(lines, line .. "\n")
    end
  end
  return table.concat(lines)
end

--- Returns the rows of a part.
---@param cases raft.cli.test.Case[]
---@param verdict string the worst of them
---@param is_verbose boolean? adds the output of each test that has not passed
---@return string
function report.part(cases, verdict, is_verbose)
  local count = 0
  for _, case in ipairs(cases) do
    count = count + (case.verdict == verdict and 1 or 0)
  end
  local files = (count < #cases and count .. " of " or "") .. #cases .. " files"
  local lines = { ("%-14s %-12s %s\n"):format(cases[1].part, verdict,
    cases[2] and files or label(cases[1])) }
  for _, case in ipairs(cases) do
    if cases[2] and (case.verdict ~= "passed" or case.text) then
      table.insert(lines, ("  %s: %s\n"):format(case.verdict, label(case)))
    end
    if not is_problem(case) then
      table.insert(lines, indented(remarks(case) .. (case.advice or "")))
    elseif is_verbose then
      table.insert(lines, indented(case.output or ""))
    end
  end
  return table.concat(lines)
end

-- Lint often fails for the same reason as sim, whose report is the better one.
local function lint_text(case, sim)
  local finding, told = case.result.finding, {}
  for _, warning in ipairs(sim.result.warnings or {}) do
    told[warning.key] = true
  end
  local key = (finding.story or {}).key
  local other = (sim.result.story or {}).key
  if finding.kind == "strict" then
    local list = {}
    for _, warning in ipairs(case.result.warnings) do
      if not told[warning.key] and warning.key ~= other
         and warning.kind ~= "never_succeeded" then
        table.insert(list, warning)
      end
    end
    return warnings.text(list)
  elseif key and other then
    return key == other and "" or case.output
  end
  return "lint: " .. finding.text -- it may be another bug
end

-- A plain machine has no story, nor has a handler that never succeeds.
local function plain_text(result)
  local steps = (result.steps_text or ""):gsub("\n +", "\n") .. "\n"
  if result.failure.name == "warning" and result.warnings[1] then
    return steps -- the warnings follow
  end
  return steps .. result.failure.text .. "\n"
end

---@param told table<string, string> files, by the key of their story
local function failure_text(case, told)
  local result = case.result or {}
  local story = result.story or {}
  local key = story.key or case.file
  local text, others = report_story.text(result.story, ""), {}
  if result.driven and result.failure and not result.story then
    text = plain_text(result)
  elseif not (story.key or story.blames_service) then
    return case.brief or case.output or ""
  end
  if told[key] and result.story and not case.saved then
    text = ("the same check fails as in %s\n"):format(told[key])
  end
  told[key] = told[key] or case.file
  for _, warning in ipairs(result.warnings) do
    if warning.key ~= key then
      table.insert(others, warning)
    end
  end
  return ("%s%s%s%srepeat it: %s"):format(text, warnings.text(others),
    remarks(case), case.kept or "",
    case.saved and "luaraft test " .. shell.typed(case.saved) or result.command)
end

--- Returns the reports that follow the table.
---@param cases raft.cli.test.Case[] of all parts
---@return string
function report.failures(cases)
  local texts, told = {}, {}
  for _, case in ipairs(cases) do
    local text = ""
    if is_problem(case) and not case.is_merged then
      text = failure_text(case, told) .. "\n"
        .. (case.lint and lint_text(case.lint, case) or "")
    end
    if text:find "%S" then
      table.insert(texts, ("\n%s (%s):\n%s"):format(printable.line(case.file),
        case.part, indented(text)))
    end
  end
  return table.concat(texts)
end

--- Names the files that have not passed, if any.
---@param cases raft.cli.test.Case[]
---@return string?
function report.culprits(cases)
  local files, is_named = {}, {}
  for _, case in ipairs(cases) do
    for _, failure in ipairs(case.failures or { case }) do
      local file = failure.file or case.file
      if file and is_problem(case) and not is_named[file] then
        is_named[file] = true
        table.insert(files, file)
      end
    end
  end
  return files[1] and printable.line(table.concat(files, ", "))
end

return report
