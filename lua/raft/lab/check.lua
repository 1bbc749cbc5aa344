-- SPDX-License-Identifier: MIT
--
-- check.lua - runs one scenario of a stage, and reduces a failure to the run
-- that shows it best.

local json = require "raft.internal.support.json"
local outputs = require "raft.internal.harness.program.child.outputs"
local processes = require "raft.internal.harness.scenario.processes"
local prints = require "raft.internal.support.user_code.prints"
local program = require "raft.program"
local rules = require "raft.lab.rules"
local scenario_file = require "raft.internal.harness.scenario.file"
local shrink_command = require "raft.internal.harness.scenario.result.shrink"
local sim = require "raft.sim"
local trace = require "raft.trace"

local check = {}

local START_US = 1000000 -- the clock at the start of a run

-- Budgets, in events of the simulator: for the search of a run in which a
-- broken rule does harm, and for shrinking.
local HARM_EVENTS, SHRINK_EVENTS = 50000, 80000

-- Which kind of rule can explain a violation, beside a broken safety rule.
local EXPLAINED_BY = { liveness = "progress", scenario = "progress",
                       workload = "answer", linearizable = "answer" }

--- Returns the rule that explains the violation of a run, if there is one.
---@param result SimResult
---@return LabFinding?
function check.finding(result)
  local run = result.memory and result.memory.monitor
  return run and run:explain(EXPLAINED_BY[result.violation.name], result.now)
end

local function rule_of(result)
  local finding = check.finding(result)
  if not finding then
    return ""
  end
  return finding.rule.name
end

-- Returns whether a run is best shown only up to its broken rule. That is so
-- unless the rule has led to a break of Figure 3 or to a wrong answer.
local function ends_at_rule(result)
  local run, name = result.memory.monitor, result.violation.name
  return run and run.broken and not program.raft[name]
    and EXPLAINED_BY[name] ~= "answer"
end

-- Cuts the schedule of a run off where it broke a rule.
local function trim(result)
  local broken, schedule = result.memory.monitor.broken, result.schedule
  local ends, rows = broken.time - START_US, {}
  if not broken.is_final then
    for _, row in ipairs(schedule.schedule) do
      if (row.at or 0) <= ends then
        rows[#rows + 1] = row
      end
    end
    schedule.schedule = rows
    schedule.sim_options.duration_us = ends + 1
    schedule.sim_options.settle_us = 0
  end
  return result
end

-- Returns what a smaller run must have in common with the failed one, so that
-- it shows the same mistake, in a situation that the stage is about.
local function identity_of(first)
  local is_given = first.memory.monitor and first.memory.monitor.options.given
  return function(result)
    local run, leaders = result.memory.monitor, 0
    for _ in pairs(run and run.stage == 3 and run.leaders or {}) do
      leaders = leaders + 1
    end
    local text = result.violation.text
    return table.concat({ rule_of(result), tostring(leaders > 1),
      ends_at_rule(first) and "" or result.violation.name
        .. (result.violation.name == "program" and text:match "^.-:%d+:" or ""),
      is_given and result.nodes or tostring(result.nodes >= 3) }, " ")
  end
end

local function subject_of(scenario, first)
  local is_trimmed = ends_at_rule(first)
  return { is_scenario = true, sim_options = scenario.options.sim_options,
    workload = scenario.options.workload and scenario.options,
    identify = identity_of(first),
    replay = function(schedule)
      local result = scenario:of_schedule(schedule):run { record = true }
      local run = result.violation and result.memory.monitor
      if is_trimmed and run and run.broken then
        return trim(result)
      end
      return result
    end }
end

-- Looks for a later seed in which the same broken rule breaks a property too.
local function find_harm(scenario, first, progress)
  local seed, events = first.seed, 0
  while events < HARM_EVENTS do
    seed = seed + 1
    progress "looking for the harm"
    local result = scenario:run { seed = seed }
    if result.violation and not ends_at_rule(result)
       and rule_of(result) == first.violation.name then
      return result
    end
    events = events + result.events + 100
  end
  return first
end

-- Runs a scenario with its trace. Returns the result and the trace.
local function watched(scenario, seed)
  local run
  local result = scenario:run { seed = seed, keep_traces = 200000,
    watch = function(handle, own)
      run = trace.of(sim.of(handle, own.nodes), { violation = own.violation })
    end }
  return result, run
end

---@class LabFailure
---@field seed integer
---@field result SimResult of the smallest run
---@field finding LabFinding?
---@field run Run? its trace; nil: there is no run worth telling
---@field small Schedule? nil: it was not shrunk
---@field later table? the violation of the whole run, if 'run' ends at the rule

-- A scripted run is short already, and its timing is part of what it checks.
local function reduced(scenario, first, progress)
  local subject = subject_of(scenario, first)
  if ends_at_rule(first) then
    trim(first)
  end
  if first.memory.sent then
    return (shrink_command.repeating(subject, first))
  end
  return (shrink_command.smallest(subject, first,
    function() progress "shrinking the run" end, SHRINK_EVENTS))
end

local function examine(scenario, first, progress)
  local finding = check.finding(first)
  -- A storm is too slow to repeat, but a run that ends at a rule has none.
  local is_cut_short = first.violation.name == "storm" and ends_at_rule(first)
  if first.violation.is_endless and not is_cut_short
     or finding and finding.is_final then
    return { seed = first.seed, result = first, finding = finding }
  elseif rules[first.violation.name] and not first.memory.sent then
    first = find_harm(scenario, first, progress)
  end
  first = scenario:run { seed = first.seed, record = true }
  local small = first.violation and reduced(scenario, first, progress)
  local result, run = watched(small and scenario:of_schedule(small) or scenario,
    not small and first.seed or nil)
  if not result.violation then
    result.violation = { name = "determinism", time = result.now,
      text = "a seed that failed passes when it runs again: does the program"
        .. " use an address, a clock or chance of its own?" }
    return { seed = first.seed, result = result }
  end
  return { seed = first.seed, result = result, finding = check.finding(result),
    run = run, small = small, later = rules[result.violation.name]
      and not rules[first.violation.name] and first.violation or nil }
end

--- Loads a scenario file of the course.
---@param path string
---@param fallback string? the source, if the file is missing
---@return Scenario?
---@return string? message
function check.load(path, fallback)
  local scenario, message = scenario_file.load(path, fallback)
  if not scenario then
    return nil, message
  end
  local ok, problem = pcall(scenario.validate, scenario)
  if not ok then
    return nil, problem
  end
  return scenario
end

-- Measures a message as JSON, so that all languages are measured alike.
local function bytes_of(message)
  local fields = {}
  for name, value in pairs(message) do
    if name ~= outputs.LINE then -- a child's message has itself there again
      fields[name] = value
    end
  end
  return #json.encode(fields)
end

-- Runs seed 1, and counts its costs.
local function run_counted(scenario)
  local costs = { messages = 0, bytes = 0, syncs = 0 }
  local observer = scenario.options.observer
  scenario.options.observer = function(event, memory)
    if event.kind == "send" then
      costs.messages = costs.messages + 1
      costs.bytes = costs.bytes + bytes_of(event.message)
    elseif event.kind == "sync" then
      costs.syncs = costs.syncs + 1
    end
    if observer then
      return observer(event, memory)
    end
  end
  local result = scenario:run { seed = 1 }
  scenario.options.observer = observer
  return result, costs
end

--- Runs the seeds of a scenario, up to the first failure.
---@param scenario Scenario
---@param seeds integer
---@param progress fun(text: string)
---@return LabFailure? failure
---@return { messages: integer, bytes: integer, syncs: integer }? costs of the
--- first seed, if all pass
---@return string? missed the line at which a script has waited in vain
---@return string? awaited what it has waited for
---@return boolean? is_script whether the scenario is a script, if all pass
function check.run(scenario, seeds, progress)
  local unknown, costs, missed, awaited = 0, nil, nil, nil
  local is_script = false
  for seed = 1, seeds do
    progress(("seed %d of %d"):format(seed, seeds))
    local result
    if seed == 1 then
      result, costs = run_counted(scenario)
    else
      result = scenario:run { seed = seed }
    end
    processes.check_interrupt()
    if result.violation then
      prints.mute(true) -- the program has printed its lines once already
      local failure = examine(scenario, result, progress)
      prints.mute(false)
      return failure
    end
    if result.memory and not missed then
      missed, awaited = result.memory.missed, result.memory.awaited
      is_script = result.memory.sent ~= nil
    end
    if not result.ok then
      unknown = unknown + 1
    end
    if unknown == seeds then
      result.violation = { name = "no verdict", time = result.now,
        text = tostring(result.unknown or result.not_applicable) }
      return { seed = seed, result = result }
    end
  end
  return nil, costs, missed, awaited, is_script
end

return check
