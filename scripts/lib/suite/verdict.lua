-- SPDX-License-Identifier: MIT
--
-- verdict.lua - decides whether the runs of --full so far allow a release.
--
-- A part has passed if each of its stages has, in whichever run, on accepted
-- sources. What a stage has left out needs an excuse. Excuses are applied here,
-- and not stored with the results, so that a new one needs no new run.

local verdict = {}

---@class suite.Rules
---@field excuses table<string, string> reasons, by what they excuse
---@field accepts fun(commit: string): boolean whether its results count
---@field is_dirty boolean? whether the checkout has uncommitted changes

--- Reads the lines "SUBJECT: REASON" of spec/excused.txt.
---@param text string
---@return table<string, string>
function verdict.excuses(text)
  local reasons = {}
  for subject, reason in ("\n" .. text):gmatch "\n([^#:\n]+): +(%S[^\n]*)" do
    reasons[subject] = reason
  end
  return reasons
end

--- Returns the reason that excuses an omission of a stage, or nil.
---@param excuses table<string, string>
---@param name string of the stage
---@param omission suite.Omission
---@return string?
function verdict.excuse(excuses, name, omission)
  if omission.file then
    return excuses[name .. " " .. omission.file] or excuses[omission.file]
  end
  return excuses[name]
end

-- Adds a stage to the report of its part.
local function judge_stage(report, stage, dir, rules)
  local name, outcome = stage.name, dir:outcome(stage.name)
  local function note(text, is_problem)
    local line = ("  %s %s"):format(name, text)
    if not report.has[line] then -- a file may have many pending specs
      report.has[line] = true
      table.insert(report.lines, line)
    end
    report.is_open = report.is_open or is_problem
  end
  if not outcome then
    return note("has not run", true)
  elseif outcome.failed > 0 then
    note("has failed", true)
  end
  table.insert(report.outcomes, outcome)
  for commit in pairs(outcome.commits) do
    if not report.has[commit] then
      report.has[commit] = true
      table.insert(report.commits, commit)
    end
    if not rules.accepts(commit) then
      note("ran on other sources, " .. commit, true)
    end
  end
  for _, omission in ipairs(outcome.omissions) do
    local what = omission.file and "has pending specs in " .. omission.file
      or "was skipped (" .. omission.text .. ")"
    local reason = verdict.excuse(rules.excuses, name, omission)
    note(what .. (reason and "; excused: " .. reason or ", without an excuse"),
      not reason)
  end
  for i, job in ipairs(stage.jobs) do
    if dir:flaky(name, i) then
      note("passed " .. job.file .. " only when it was repeated", false)
    end
  end
end

-- Stages overlap, and may have run on different days. So a part's time is that
-- in which at least one of its stages ran.
local function times_of(outcomes)
  table.sort(outcomes, function (a, b) return a.began < b.began end)
  local seconds, cpu, ended = 0, 0, 0
  for _, one in ipairs(outcomes) do
    seconds = seconds + math.max(0, one.ended - math.max(one.began, ended))
    cpu, ended = cpu + one.cpu, math.max(ended, one.ended)
  end
  return ("%.0f min (%.0f CPU min), ended %s"):format(seconds / 60, cpu / 60,
    os.date("!%Y-%m-%d %H:%M UTC", ended))
end

--- Prints a line for each part, and below it what has not simply passed.
---@param stages suite.Stage[] those of the level "full", without "setup"
---@param dir table see directory.lua
---@param rules suite.Rules
---@param print fun(line: string)
---@return boolean may_release
function verdict.judge(stages, dir, rules, print)
  local reports, by_part, open = {}, {}, {}
  for _, stage in ipairs(stages) do
    if not by_part[stage.part] then
      by_part[stage.part] = { name = stage.part.name, lines = {}, commits = {},
        outcomes = {}, has = {} }
      table.insert(reports, by_part[stage.part])
    end
    judge_stage(by_part[stage.part], stage, dir, rules)
  end
  for _, report in ipairs(reports) do
    if #report.outcomes == 0 then
      print(("%-17s NOT RUN"):format(report.name))
    else
      print(("%-17s %-10s %s, %s"):format(report.name,
        report.is_open and "NOT PASSED" or "passed",
        table.concat(report.commits, " "), times_of(report.outcomes)))
      for _, line in ipairs(report.lines) do
        print(line)
      end
    end
    if report.is_open then
      table.insert(open, report.name)
    end
  end
  if #open > 0 then
    print("to do: scripts/test --full " .. table.concat(open, " "))
  end
  if rules.is_dirty then
    print "to do: commit or remove the changes that git status lists"
  end
  local may_release = #open == 0 and not rules.is_dirty
  print(("verdict: %s; %d of %d parts passed"):format(
    may_release and "passed" or "NOT PASSED", #reports - #open, #reports))
  return may_release
end

return verdict
