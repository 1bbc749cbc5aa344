-- SPDX-License-Identifier: MIT
--
-- lesson.lua - explains a failure of the course to the learner.

local check_report = require "raft.check_report"
local rules = require "raft.lab.rules"
local scenario_result = require "raft.internal.harness.scenario.result"
local story = require "raft.lab.story"

local lesson = {}

local WIDTH = 79

-- Breaks a text into lines. The first begins with 'head', the others with as
-- many spaces.
local function wrapped(head, text)
  local lines, line = {}, head
  for word in text:gmatch "%S+" do
    if #line > #head and #line + 1 + #word > WIDTH then
      lines[#lines + 1], line = line, (" "):rep(#head)
    end
    line = line .. (#line > #head and " " or "") .. word
  end
  lines[#lines + 1] = line
  return table.concat(lines, "\n") .. "\n"
end

local LINEARIZABLE = { "Broken property: linearizability (section 8)",
  "Each request takes effect once, at some moment between call and answer." }

local function figure_3(name, text)
  return { ("Broken property: %s (Figure 3)"):format(name), text }
end

-- The heading and the meaning of each violation.
local VIOLATIONS = {
  election_safety = figure_3("election_safety",
    "A term has at most one leader."),
  leader_append_only = figure_3("leader_append_only",
    "A leader only adds to its log."),
  log_matching = figure_3("log_matching", "Two logs that share the term of an"
    .. " index are equal up to that index."),
  leader_completeness = figure_3("leader_completeness",
    "Each leader has all entries that were committed before its term."),
  state_machine_safety = figure_3("state_machine_safety",
    "All members commit the same entry at an index."),
  liveness = { "Broken property: liveness", "Once the faults have ended, the"
    .. " members agree on a leader and make progress." },
  scenario = { "Broken property: what the scenario's clients expect" },
  workload = LINEARIZABLE, linearizable = LINEARIZABLE,
  program = { "Your program has raised an error" },
  interface = { "A field or a message is not as the pages describe it",
    "The checks need the names and the kinds of values that the pages give." },
  determinism = { "Your program differs between runs of one seed", "In Go, the"
    .. " usual cause is a range over a map that sends, stores or answers." },
  storm = { "Your program causes a storm" },
}

local function sentence(violation)
  local text = violation.text:gsub("%.?stages/%d+/%.%./%.%./", "")
  if violation.name == "scenario" and not text:find "stages/%d+/" then
    text = text:gsub("^.-:%d+: ", "") -- the place is not in the learner's files
  end
  if text:find "[.?]$" then
    return text
  end
  return text .. "."
end

local function property_text(failure)
  local result, finding = failure.result, failure.finding
  local violation = failure.later or result.violation
  if rules[violation.name] and rules[violation.name].kind ~= "safety" then
    return "" -- a script has expected it
  elseif rules[violation.name] then
    return finding.is_final and "" or wrapped("", "No property broke in the"
      .. " runs that were tried, but a rule did. Its harm may be rare.") .. "\n"
  end
  local known = VIOLATIONS[violation.name] or { "Failed: " .. violation.name }
  local check = result.detail or result.check
  return known[1] .. "\n" .. (known[2] and wrapped("  ", known[2]) or "")
    .. wrapped("  ", ("At %.3f s%s: %s"):format(violation.time / 1e6,
      failure.later and " of the whole run" or "", sentence(violation)))
    .. scenario_result.stderr(violation)
    .. (type(check) == "table" and check.counterexample and "\n"
      .. check_report.text(check):gsub("[^\n]+", "  %0") .. "\n" or "") .. "\n"
end

local function rule_text(result, finding)
  if finding then
    local rule = finding.rule
    return ("First broken rule: %s (%s)\n"):format(rule.name, rule.source)
      .. wrapped("  ", rule.text) .. wrapped("  ", finding.is_final
        and finding.text
        or ("At %.3f s: %s"):format(finding.time / 1e6, finding.text)) .. "\n"
  end
  local known = VIOLATIONS[result.violation.name]
  return known and known[1]:find "^Broken" and wrapped("", "No rule that the"
    .. " course checks was broken before this, so it cannot name the cause.")
    .. "\n" or ""
end

local function story_text(failure)
  local result, finding = failure.result, failure.finding
  local kind = VIOLATIONS[result.violation.name]
  local sentences, left_out = story.tell(result.memory.steps or {}, failure.run,
    finding, finding and (finding.rule.kind ~= "safety" or not kind)
      and finding.time or result.violation.time)
  local is_smaller = failure.small and not result.memory.sent -- no script
  local parts = { ("The run%s, with %d member%s%s:\n"):format(
    is_smaller and ", shrunk" or "", result.nodes,
    result.nodes == 1 and "" or "s",
    left_out > 0 and (" (%d lesser steps are left out)"):format(left_out)
      or "") }
  for i, one in ipairs(sentences) do
    parts[i + 1] = wrapped(("  %7.3f s  "):format(one.time / 1e6), one.text)
  end
  return sentences[1] and table.concat(parts) .. "\n" or ""
end

local function logs_text(failure)
  local logs, run = failure.run.violation.logs, failure.result.memory.monitor
  local first, last = math.huge, 0
  for _, log in ipairs(run and logs or {}) do
    first, last = math.min(first, log.first), math.max(last, log.last)
  end
  if not (run and logs) then
    return ""
  end
  local lines = { last == 0 and "The members at the end:" or "The members at"
    .. " the end, with the term of each entry; | follows the commit index:" }
  local head, cell = (" "):rep(23) .. "index", last > 99 and "%3s" or "%2s"
  for index = first, last do
    head = head .. " " .. cell:format(index)
  end
  lines[2] = last > 0 and head or nil
  for id, log in ipairs(logs) do
    local member = run.members[id]
    local line = ("  %d  %-9s  term %-8d"):format(id,
      log.down and "down" or member.role, member.term)
    for index = first, log.last do
      line = line .. cell:format(log.terms[index - log.first + 1] or ".")
        .. (index == log.commit and "|" or " ")
    end
    if log.last > 0 and log.last < first then
      line = line .. " ends at " .. log.last
    end
    lines[#lines + 1] = line:gsub(" +$", "")
  end
  return table.concat(lines, "\n") .. "\n\n"
end

--- Explains a failure: the broken property, the first broken rule, the run and
--- the members' logs.
---@param failure LabFailure
---@return string
function lesson.text(failure)
  return property_text(failure)
    .. rule_text(failure.result, failure.finding)
    .. (failure.run and story_text(failure) .. logs_text(failure) or "")
end

return lesson
