-- SPDX-License-Identifier: MIT
--
-- shrink.lua - shrinks a failing simulated run to a small scenario file.
--
-- The small scenario must show the failure that was found, and pass once the
-- bug is mended. So it fails the same check, with the same words if they are
-- the user's, and it is a run that the scenario could have produced. METHODS
-- lists three ways to replay the run. The first that is safe and reproduces the
-- failure is used.

local output = require "raft.internal.support.output"
local processes = require "raft.internal.harness.scenario.processes"
local schedule = require "raft.schedule"
local shrink = require "raft.shrink"
local shorten = require "raft.internal.harness.scenario.result.shorten"
local source = require "raft.internal.harness.schedule.source"
local story = require "raft.internal.harness.scenario.result.story"
local tables = require "raft.internal.support.tables"

local shrink_command = {}

-- ---- methods --------------------------------------------------------------

local function copied(recording, change)
  local copy = tables.copy(recording)
  copy.schedule = {}
  for _, row in ipairs(recording.schedule) do
    copy.schedule[#copy.schedule + 1] = change(row)
  end
  return copy
end

local METHODS = {}

-- Replays only the recorded faults and requests. That reproduces a violation of
-- the simulator's built-in invariants.
METHODS[1] = { name = "simulation", of = function(_, recording)
  return copied(recording, function(row)
    local plain = {}
    for key, value in pairs(row) do
      plain[key] = key ~= "op" and value or nil
    end
    return plain
  end)
end }

-- Replays the recording and has the scenario's workload check the client
-- history. That reproduces failures such as a non-linearizable read. Calls can
-- be removed only if the workload is independent: otherwise a later call may
-- carry an id from a removed one, or the judge may miss its final reads.
METHODS[2] = { name = "history", of = function(_, recording)
  return copied(recording, function(row) return row end)
end }

-- Runs the scenario's Lua code with the recorded message losses, delays and
-- other random decisions. That reproduces an error which the scenario itself
-- raises.
METHODS[3] = { name = "story", of = function(subject, recording)
  local copy = copied(recording, function(row)
    return row.at == nil and row or nil
  end)
  local options = tables.copy(recording.sim_options)
  local own = subject.sim_options or {}
  options.duration_us, options.settle_us = own.duration_us, own.settle_us
  copy.sim_options, copy.live, copy.starts = options, true, nil
  return copy
end }

local PLACE = "^[^\n]-:%d+: " -- "file.lua:12: "

--- Returns a key that identifies a failure. Failures with equal keys count as
--- the same failure. A line may also fail because a smaller run makes it misuse
--- the cluster, which is another failure.
---@param result SimResult
---@return string?
function shrink_command.identity_of(result)
  local violation = result.violation
  local text = violation and violation.name == "scenario" and violation.text
    or ""
  return violation and violation.name .. " " .. (text:match(PLACE) or "")
    .. (text:match(PLACE .. "(cluster:[%w_]+: expected)") or "")
end

--- Returns what wording_of gives for a warning or an invariant.
---@param name string of the violation
---@param key string of the violation
---@return string
function shrink_command.wording_of_key(name, key)
  return name .. " " .. key
end

--- Returns a stricter key than identity_of: a message of the scenario or its
--- judge must also have the same words. Its numbers may differ. A warning or
--- an invariant must be the same one, and so must a broken promise, or the
--- gravest anomaly of transactions.
---@param result SimResult
---@return string?
function shrink_command.wording_of(result)
  local identity, violation = shrink_command.identity_of(result),
    result.violation
  if violation and violation.key then
    return shrink_command.wording_of_key(violation.name, violation.key)
  elseif violation and type(result.detail) == "table"
         and type(result.detail.identity) == "string" then
    return identity .. result.detail.identity
  elseif violation and (violation.name == "scenario"
                    or violation.name == "workload") then
    return identity .. violation.text:gsub("%A+", " ")
  end
  return identity
end

-- Returns the callback with which shrink.run replays a candidate schedule to
-- learn whether it still produces the same failure as the run 'first'. Two open
-- commands of one client can break a program's sessions in a way that the first
-- run did not, so such a candidate does not count.
local function runner(subject, method, first, watch)
  local identify = subject.identify or shrink_command.wording_of
  return function(candidate)
    processes.check_interrupt()
    watch(candidate)
    local result = subject.replay(candidate)
    if result.violation and identify(result) == identify(first)
       and (first.has_overlap or not result.has_overlap) then
      local copy = method.of(subject, result.schedule)
      copy.duration, copy.concurrency, copy.faults
        = candidate.duration, candidate.concurrency, candidate.faults
      return result.violation.name, copy, result.cost or result.events
    end
    return nil, nil, result.cost or result.events
  end
end

-- ---- command --------------------------------------------------------------

-- The simulator's own checks hold whatever clients send. A machine's invariants
-- and handlers may rely on clients that behave as the scenario's do.
local function needs_true_calls(subject, violation)
  local name = violation and violation.name
  if not subject.scenario or name ~= "invariant" and name ~= "warning" then
    return false
  end
  return subject.has_dependent_calls or subject.scenario:resolved().run ~= nil
end

-- Finds the first replay method in METHODS that reproduces the failure. Returns
-- the method, its schedule and the function that runs schedules.
local function find_method(subject, first, watch)
  local needs_code = needs_true_calls(subject, first.violation)
  local is_excluded = { simulation = needs_code,
    history = needs_code or subject.has_dependent_calls,
    story = not subject.is_scenario }
  for _, method in ipairs(METHODS) do
    local candidate = method.of(subject, first.schedule)
    local run = runner(subject, method, first, watch)
    if not is_excluded[method.name] and run(candidate) then
      return method, candidate, run
    end
  end
end

--- Returns a schedule that repeats a failed run without shrinking it.
---@param subject table as for shrink_command.smallest
---@param first SimResult with its schedule
---@return Schedule? schedule nil: no method repeats the failure
---@return string? method its name in METHODS
function shrink_command.repeating(subject, first)
  local method, candidate = find_method(subject, first, function() end)
  return candidate, method and method.name
end

--- Returns a copy of a recorded schedule for one way to replay it.
---@param name string a name in METHODS
---@param subject table the scenario or profile (cli/test/sim/subjects.lua)
---@param recorded Schedule
---@return table
function shrink_command.converted(name, subject, recorded)
  for _, method in ipairs(METHODS) do
    if method.name == name then
      return method.of(subject, recorded)
    end
  end
  error("there is no method " .. name)
end

-- The shrinker's budget of events for programs, which are far slower than the
-- engine.
local PROGRAM_EVENTS = 500000
local STORY_EVENTS = 2000000 -- the same for runs of a scenario's code
local WORKER_EVENTS = 200000 -- and with workers, whose runs last for minutes

--- Shrinks a recorded run that has failed.
---@param subject table the scenario or profile (cli/test/sim/subjects.lua). Its
--- function identify(result), if any, says which failures count as the same.
---@param first SimResult with its schedule
---@param watch fun(schedule: Schedule) is called for every schedule that is
---  tried
---@param events integer? the budget; default: depends on the subject
---@return Schedule? small
---@return any info as from shrink.run, with the name of the 'method'; or why
--- there is no smaller run
function shrink_command.smallest(subject, first, watch, events)
  local method, candidate, run = find_method(subject, first, watch)
  if not method then
    return nil, "its schedule does not repeat the failure, use the seed"
  end
  local runs = 0
  if first.turns then
    events = events or PROGRAM_EVENTS
  elseif subject.workload and subject.workload.has_workers then
    events = events or WORKER_EVENTS
  end
  if method.name == "story" then
    events = events or STORY_EVENTS
    if subject.workload then
      candidate, runs = shorten.run(subject.workload, candidate, run, events)
    end
  end
  local small, info = shrink.run(candidate, run, { events = events })
  if small then
    info.method, info.runs = method.name, info.runs + runs
  end
  return small, info
end

local LISTED_MAX = 40 -- faults in the comment of a file

-- The rows of a schedule that runs the scenario's code leave out the faults of
-- that code, although the failure may need them. Returns a remark and a comment
-- that name those faults.
local function faults_of_code(subject, small)
  local names, counts, lines = {}, {}, {}
  local result = subject.replay(small)
  for _, row in ipairs(story.with_workers(result.schedule.schedule, result)) do
    local name = row[1]
    if story.is_fault(row) then
      names[#names + 1] = not counts[name] and name or nil
      counts[name] = (counts[name] or 0) + 1
      row.at, row.after = schedule.time_text(row.at --[[@as any]]), nil
      lines[#lines + 1] = #lines < LISTED_MAX
        and "--   " .. source.value(row) .. "\n" or nil
    end
  end
  for i, name in ipairs(names) do
    names[i] = ("%s %d"):format(name, counts[name])
  end
  if not names[1] then
    return "", ""
  end
  return ", with its faults: " .. table.concat(names, ", "),
    ("\n-- Beside these rows, the code of %s causes these faults:\n%s%s")
      :format(subject.label, table.concat(lines),
        #lines == LISTED_MAX and "--   …\n" or "")
end

-- Scenarios of raft.drive and raft.maelstrom have ways of their own.
local function save_own(path, text, summary, told, steps)
  if not text then
    return true, "not shrunk: its steps do not repeat the failure"
  end
  local written, message = output.create(path, text)
  if not written then
    return nil, "cannot write " .. message
  end
  return true, ("shrunk to %s: %s%s"):format(summary, written, steps), written,
    told, steps
end

--- Shrinks the run of a failing seed and writes the result to a file.
---@param subject table the scenario or profile (cli/test/sim/subjects.lua)
---@param failure { name: string, text: string, seed: integer }
---@param path string the file name; a number is added if the name is taken
---@param watch fun(schedule: Schedule) is called for every schedule that is
---  tried
---@return true? ok
---@return string message one line about the result
---@return string? path of the written file
---@return raft.Story? story of the shrunk run, if a service has failed
---@return string? steps lines that list its steps, if there is no story
function shrink_command.run(subject, failure, path, watch)
  if failure.name == "expectation" then
    return true, "not shrunk: an expectation is about the whole run"
  end
  local result = subject.run(failure.seed, nil, true)
  if subject.scenario and subject.scenario.shrink then
    local text, summary, told, steps = subject.scenario.shrink(subject, result,
      watch, path)
    if text or subject.scenario.driven then
      return save_own(path, text, summary, told, steps or "")
    end
  end
  local first = result.schedule
  local small, info = shrink_command.smallest(subject, result, watch)
  if not small then
    return true, "not shrunk: " .. info
  end
  small.name = ("%s, seed %.0f: %s"):format(subject.label, failure.seed,
    failure.name)
  if info.method ~= "simulation" or not subject.is_plain then
    small.of = subject.label
  end
  small.machine, small.bug = first.machine, subject.bug
  local remark, comment = "", ""
  if info.method == "story" then
    remark, comment = faults_of_code(subject, small)
    remark = "; the scenario's own code still runs" .. remark
    -- A part of a run has other figures than the whole.
    small.expect = subject.scenario:resolved().expect and {}
  end
  if failure.name == "warning" then -- so that it fails without --strict
    small.expect = { warnings = subject.most_warnings }
  end
  local written, message = output.create(path, schedule.text(small) .. comment)
  if not written then
    return nil, "cannot write " .. message
  end
  local told = subject.scenario and story.of_shrunk(
    subject.scenario:of_schedule(small), result, subject)
  return true, ("shrunk to %d of %d rows in %d runs: %s%s"):format(info.rows,
    #first.schedule, info.runs, written, remark), written, told
end

return shrink_command
