-- SPDX-License-Identifier: MIT
--
-- subjects.lua - what can be played: the engine, a machine, a program, a story,
-- a scenario or a challenge. Each becomes a scenario and a schedule.

local files = require "raft.machine.files"
local kind = require "raft.internal.harness.scenario.kind"
local limits = require "raft.internal.support.user_code.limits"
local line = require "raft.machine.line"
local picture = require "raft.internal.harness.scenario.result.picture"
local program = require "raft.program"
local scenario = require "raft.scenario"
local scenario_machine = require "raft.internal.harness.scenario.machine"
local shell = require "raft.internal.support.shell"
local sim = require "raft.sim"
local source = require "raft.internal.support.user_code.source"
local stories = require "raft.internal.learn.play.stories"
local tables = require "raft.internal.support.tables"
local test_subject = require "raft.machine.subject"
local words = require "raft.internal.harness.report.frames.words"

---@class PlayChoice what the user has asked for; all fields are optional
---@field file string?
---@field story string?
---@field challenge PlayChallenge?
---@field machine string? a module or a file
---@field members integer?
---@field seed integer?
---@field bug string?

---@class PlaySubject
---@field title string
---@field about string?
---@field scenario Scenario
---@field schedule Schedule the recording; it may have no rows
---@field result SimResult? of the run that was recorded
---@field origin Scenario? the scenario whose code made the recording
---@field notes table[]?
---@field violation table? how the recording ends
---@field ends integer? the end of a story or of a failed run
---@field skipped_us integer? how much of a long failed run is not shown
---@field bug string?
---@field challenge PlayChallenge?
---@field delay_us integer of a message
---@field reads string[] the kinds of reads that a client may use
---@field handlers raft.machine.Description empty, unless they are known
---@field example string a command for the form, or ""
---@field usages string[] how each handler of a service is called
---@field has_operator boolean whether members and leader change on request
---@field head table<string, string> how a saved file names what members run, as
--- Lua source for options of raft.scenario
---@field origin_head table<string, string>? the same for a file that needs the
--- code of 'origin'

local subjects = {}

local START_US = 1000000
local MEMBERS, SPARES = 5, 2
local EVENTS_SHOWN = 30000 -- of a long failed run

-- Slow enough to see each message and sync, and steady.
local TIMINGS = { delay_min_us = 10000, delay_max_us = 10000,
  sync_min_us = 3000, sync_max_us = 3000, heartbeat_us = 80000,
  election_us = 250000, election_spread_us = 250000 }

-- A saved file lands in any directory.
local function absolute(path)
  if path:sub(1, 1) == "/" then
    return path
  end
  local pipe = shell.open "pwd"
  local dir = pipe:read "*l"
  pipe:close()
  return dir .. "/" .. path:gsub("^%./", "")
end

local function quoted(text)
  return (("%q"):format(text):gsub("\\\n", "\\n"))
end

local function handlers_of(test_case)
  local options = test_case:resolved()
  local machine = scenario_machine.of(options, test_case.dir,
    test_case.place)
  if machine and machine.machine == "raft.kv" then
    return line.KV
  end
  return machine and test_subject.describe(machine)
    or { command = {}, query = {} }
end

-- Lists how the handlers are called, the machine's own before built-in ones.
local function usages_of(handlers)
  local own, built_in = {}, {}
  for _, noun in ipairs { "command", "query" } do
    for _, handler in ipairs(handlers[noun]) do
      table.insert(handler.is_built_in and built_in or own, line.usage(handler))
    end
  end
  return tables.append(own, built_in)
end

local function complete(subject, choice)
  local options = subject.schedule.sim_options
  local is_program = subject.scenario:resolved().program ~= nil
  subject.handlers = handlers_of(subject.scenario)
  subject.usages = usages_of(subject.handlers)
  subject.example = subject.usages[1] or ""
  if is_program or subject.handlers == line.KV then
    subject.example, subject.usages = "set x 1", {}
  end
  subject.bug = choice.bug or subject.bug
  subject.delay_us = math.max(options.delay_min_us or 200, 200)
  subject.has_operator = not is_program
    and (not subject.challenge or subject.challenge.has_operator or false)
  subject.reads = is_program and { "read" } or { "read", "stale", "follower",
    (options.lease_us or 0) > 0 and "lease" or nil }
  return subject
end

-- ---- new clusters -----------------------------------------------------------

-- Returns a subject in which nothing happens unless the user acts.
local function fresh(choice, title, fields, head)
  local challenge, count = choice.challenge, choice.members or MEMBERS
  local options = sim.mix(TIMINGS, { clients = 0, settle_us = 0 },
    challenge and challenge.sim_options)
  local rows = {}
  for id = 1, count do
    rows[id] = { at = 0, "start", id }
  end
  options.spares = not (fields.program or challenge)
    and math.min(SPARES, 15 - count) or nil
  fields.name, fields.members, fields.schedule = title, count, {}
  local test_case = scenario.new(fields)
  test_case.place = ""
  test_case:validate()
  return complete({ title = title, scenario = test_case, challenge = challenge,
    head = head, schedule = { members = count, seed = choice.seed or 1,
      sim_options = options, starts = false, schedule = rows } }, choice)
end

local function of_machine(choice, name)
  local machine, message = test_subject.find(name)
  if not machine then
    error(message, 0)
  end
  machine = machine:find "%.lua$" and absolute(machine) or machine
  return fresh(choice, name == "raft.kv" and "luaraft" or name,
    { machine = machine }, { machine = quoted(machine) })
end

-- Starts a program, and returns whether its state has the fields of Raft. If
-- not, it is another protocol, to which Raft's properties do not apply.
local function has_raft_state(command, members)
  local is_raft
  local test_case = scenario.new { program = command, members = members,
    duration = "1ms", settle = false, invariants = { look = function(state)
      if type(state.term) == "number" and state.role ~= nil then
        is_raft = true
      end
    end } }
  test_case.place = ""
  test_case:run() ---@diagnostic disable-line: discard-returns
  return is_raft
end

local function of_program(choice, path)
  local file, is_python = absolute(path), path:find "%.py$"
  local command = is_python and { "python3", file } or file
  local is_raft = has_raft_state(command, choice.members or MEMBERS)
  return fresh(choice, path, { program = command, exactly_once = is_raft,
    invariants = is_raft and program.raft },
    { program = (is_python and '{ "python3", %s }' or "%s"):format(
      quoted(file)), exactly_once = is_raft and "true",
      invariants = is_raft and 'require("raft.program").raft' })
end

-- ---- recordings -------------------------------------------------------------

-- Returns a schedule whose final settling, if it has one, is an action, since
-- a play goes on after it.
local function with_settle(recorded)
  local copy, options = tables.copy(recorded), recorded.sim_options
  for _, row in ipairs(recorded.schedule) do
    if row[1] == "settle" then
      return copy
    end
  end
  copy.schedule = tables.copy(recorded.schedule)
  copy.schedule[#copy.schedule + 1] = options.settle_us ~= 0
    and options.checks ~= 0
    and { at = options.duration_us, after = 2 ^ 31, "settle" } or nil
  return copy
end

-- A history is checked after the run, but has gone wrong at the first answer
-- that no order explains. Its times come from the workload, and may be missing.
local function violation_of(result, start)
  local blocked = (picture.counterexample(result) or {}).blocked
  local time = blocked and blocked.end_time
  if not (result.violation and time and time > start and time <= result.now)
  then
    return result.violation
  end
  return { name = result.violation.name, time = math.floor(time),
    text = ("%s, from this answer on: “%s” returns %s"):format(
      result.violation.text, tostring(blocked.f),
      words.value(blocked.output)) }
end

local function of_result(choice, loaded, result, head)
  if not result.schedule or result.not_applicable then
    error(result.not_applicable, 0)
  end
  local recorded, notes = result.schedule, result.notes or {}
  local start = recorded.sim_options.start_us or START_US
  local violation = violation_of(result, start)
  local subject = { title = loaded.name, scenario = loaded, head = head,
    result = result, schedule = recorded, notes = notes,
    violation = violation, bug = loaded:resolved().bug }
  if violation or notes[1] then
    subject.schedule, subject.ends = with_settle(recorded), result.now
  end
  local shown_us = (result.now - start) * EVENTS_SHOWN / result.events
  if violation and violation.time - start > shown_us then
    subject.skipped_us = math.min(recorded.sim_options.duration_us - 1,
      math.floor(violation.time - start - shown_us))
  end
  return complete(subject, choice)
end

local function of_scenario(choice, loaded)
  loaded:validate(choice.members)
  local options = loaded:resolved()
  local result = loaded:run { seed = choice.seed, members = choice.members,
    bug = choice.bug, record = true }
  local origin = loaded
  -- A shrunk or saved run is overwritten by the next one.
  while origin.base and origin.definition.schedule do
    origin = origin.base
  end
  local named = { of = quoted(absolute(origin.path)) }
  local subject = of_result(choice, loaded, result, loaded:is_plain()
    and not options.workload and { machine = quoted(options.machine) } or named)
  subject.origin, subject.origin_head = origin, named
  return subject
end

-- A file may return options for sim.run, as a profile does.
local function of_options(choice, path, options)
  local result = sim.run(sim.mix(options, { seed = choice.seed, record = 1,
    members = choice.members, bug = choice.bug }))
  return of_result(choice, scenario.new { name = path, machine = "register",
    schedule = {}, bug = options.bug }, result, { machine = '"register"' })
end

local function of_file(choice, path)
  if path:find "%.py$" or path:find "%.go$" then
    local text, message = source.read(path)
    if not text then
      error(message, 0)
    end
    return of_program(choice, path)
  end
  local file_kind, loaded = kind.of(path)
  if file_kind == "scenario" then
    return of_scenario(choice, loaded)
  elseif file_kind == "program" then
    return of_program(choice, path)
  elseif file_kind == "machine" then
    return of_machine(choice, files.is_path(path) and path or "./" .. path)
  elseif file_kind == "options" then
    return of_options(choice, path, loaded)
  end
  error(loaded, 0)
end

local function of_choice(choice)
  if choice.challenge then
    local subject = of_machine({ challenge = choice.challenge,
      seed = choice.seed }, "raft.kv")
    subject.title = choice.challenge.title
    return subject
  elseif choice.story then
    local subject = of_file(choice, stories.path(choice.story))
    subject.about = stories.about(choice.story)
    return subject
  elseif choice.file then
    return of_file(choice, choice.file)
  end
  return of_machine(choice, choice.machine or "raft.kv")
end

--- Prepares what the user has chosen. A scenario is run once, to record it.
---@param choice PlayChoice
---@return PlaySubject?
---@return string? message
function subjects.of(choice)
  local ok, subject = pcall(of_choice, choice)
  if limits.is_interrupt(subject) then
    error(subject, 0)
  elseif not ok then
    return nil, (tostring(subject):gsub("[\r\n]+", " "))
  end
  return subject
end

return subjects
