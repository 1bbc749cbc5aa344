-- SPDX-License-Identifier: MIT
--
-- subjects.lua - what luaraft sim can run: scenarios, machines (drive.lua),
-- tables of simulator options, and profiles.
--
-- Each scenario, option table or profile is wrapped in a table of the same
-- shape, called a subject. A subject's 'label' names it in messages, and
-- 'words' are the command-line arguments that select it. 'seed' is its default
-- seed, and 'start' is the simulated time at which a run begins. 'is_plain' is
-- true if the schedules recorded from the subject's runs can be replayed
-- without a scenario file. The subject of a scenario also has the scenario's
-- 'title', 'options' and 'workload', and 'is_scenario' is true. That of a
-- machine also has 'is_machine', and its default 'seeds'.
--
-- subject.replay(schedule) repeats a recorded run.
-- subject.run(seed, watch, record) runs one seed, and records its schedule if
-- 'record' is true. If the function 'watch' is given, the run keeps up to
-- TRACES trace records, and calls watch(handle, result, cluster) before it
-- closes the cluster.

local address = require "raft.internal.support.address"
local bugs = require "raft.internal.support.bug"
local core = require "raft.core"
local files = require "raft.machine.files"
local json = require "raft.internal.support.json"
local kind = require "raft.internal.harness.scenario.kind"
local parsers = require "raft.internal.cli.parsers"
local picture = require "raft.internal.harness.scenario.result.picture"
local profile_names = require "raft.internal.harness.sim.profile_names"
local scenario_subject = require "raft.internal.harness.scenario.result.subject"
local seed_ranges = require "raft.internal.cli.test.sim.seeds"
local sim = require "raft.sim"
local messages = require "raft.internal.support.messages"
local test_subject = require "raft.machine.subject"

local subjects = {}

local TRACES, START_US = picture.TRACES, scenario_subject.START_US
local MACHINE_SEEDS = { first = 1, last = 5 }

--- Returns the command-line options that affect a run, as a list of arguments.
---@param given table the parsed command line
---@return string[]
function subjects.flags(given)
  local words = {}
  for _, pair in ipairs { { "--members", given.members },
                          { "--bug", given.bug } } do
    if pair[2] then
      words[#words + 1] = pair[1]
      words[#words + 1] = tostring(pair[2])
    end
  end
  return words
end

local function of_options(label, words, options, given)
  local bug = given.bug or options.bug
  local function run(seed, watch, record)
    local mixed = sim.mix(options, { seed = seed, members = given.members,
      keep_traces = watch and TRACES or nil, record = record and 1 or nil,
      bug = bug })
    if not watch then
      return sim.run(mixed)
    end
    local simulation = sim.new(mixed)
    if given.view then
      simulation.handle:keep_steps(picture.STEPS)
    end
    simulation:run()
    local result = simulation:result()
    result.nodes = simulation.members
    watch(simulation.handle, result)
    simulation:close()
    return result
  end
  local function replay(given_schedule)
    return sim.replay(given_schedule, { record = 1, bug = bug })
  end
  return { label = label, words = words, run = run, replay = replay,
           seed = options.seed, start = options.start_us or START_US,
           is_plain = true, bug = bug }
end

local function of_profile(name, given)
  if not rawget(sim.profiles, name) or name == "names" then
    local near = messages.nearest(name, profile_names)
    return nil, ('--profile: there is no "%s", %s'):format(name,
      near and ('did you mean "%s"?'):format(near)
        or "expected one of " .. table.concat(profile_names, ", "))
  elseif (given.members or 1) > address.MEMBERS_MAX then
    return nil, ("--members: expected at most %d with a profile, got %d")
      :format(address.MEMBERS_MAX, given.members)
  end
  return of_options("profile " .. name, { "--profile", name },
    sim.profiles[name], given)
end

local function of_scenario(path, loaded, given)
  local ok, problem = pcall(loaded.validate, loaded, given.members)
  if not ok then
    return nil, (tostring(problem):gsub("[\r\n]+", " "))
  end
  return scenario_subject.of(path, loaded, given, true)
end

local function of_machine(name, given)
  local options, sandbox = given.machine_options, nil
  if given.no_sandbox then
    sandbox = false
  end
  -- Only a plain machine can run without its code in the log.
  local machine = { machine = name, options = options and options.value,
    sandbox = sandbox }
  local problem = test_subject.size_problem(machine)
  local description = problem and test_subject.describe(machine)
  if description and description.command[1] then
    return nil, name .. ": " .. problem
  end
  local made = require("raft.drive").scenario { name = name, machine = name,
    machine_options = machine.options, sandbox = sandbox,
    upgrade_from = given.upgrade_from,
    renames = parsers.renames(given.rename),
    variables = given.variables and given.variables.value }
  made.place = ""
  local subject, message = of_scenario(name, made, given)
  if subject then
    subject.is_machine, subject.is_plain = true, true
    subject.seeds = MACHINE_SEEDS
    if given.upgrade_from then
      subject.is_upgrade = true
      table.insert(subject.words, { "--upgrade-from", given.upgrade_from })
    end
    for _, rename in ipairs(given.rename or {}) do
      table.insert(subject.words, { "--rename", rename.text })
    end
    if given.variables then
      table.insert(subject.words, { "--variables", given.variables.text })
    end
    if options then
      table.insert(subject.words, { "--machine-options",
        json.encode(options.value) })
    end
    if given.no_sandbox then
      table.insert(subject.words, "--no-sandbox")
    end
  end
  return subject, message
end

-- Returns the kind of a file, or of a machine that is given as a module.
local function kind_of(name, given)
  if not files.is_path(name) and not core.file_look(name) then
    local machine, path = test_subject.find(name)
    if machine then
      return kind.of(path, not given.no_sandbox, machine)
    end
  end
  return kind.of(name, not given.no_sandbox)
end

local function of_file(path, given)
  local found, loaded = kind_of(path, given)
  if not found then
    return nil, loaded
  elseif found == "scenario" then
    return of_scenario(path, loaded, given)
  elseif found == "machine" then
    return of_machine(path, given)
  elseif found == "program" then
    return nil, ("%s is a program; run it in a scenario: return"
      .. " require(\"raft\").scenario { program = %q }"):format(path, path)
  end
  local ok, problem = pcall(function()
    sim.check(sim.read_options(sim.mix(loaded, { members = given.members }),
      1000000))
  end)
  if not ok then
    return nil, path .. ": " .. tostring(problem)
  end
  return of_options(path, { path }, loaded, given)
end

local function upgrade_problem(given)
  if given.profile or #given.files ~= 1 then
    return "expected one machine to upgrade to"
  end
  for _, name in ipairs { given.upgrade_from, given.files[1] } do
    local found, message = kind_of(name, given)
    if not found then
      return message
    elseif found ~= "machine" then
      return ("expected a machine, got %s; a scenario calls cluster:upgrade")
        :format(name)
    end
  end
end

--- Loads the scenarios and profiles that the command line names.
---@param given table the parsed command line
---@return table[]? subjects
---@return string? message one line
function subjects.of(given)
  local list, problem = {}, seed_ranges.problem(given)
  if problem then
    return nil, problem
  end
  if given.bug then
    local ok, message = bugs.check(given.bug)
    if not ok then
      return nil, "--bug: " .. message
    end
  end
  if given.upgrade_from then
    problem = upgrade_problem(given)
    if problem then
      return nil, "--upgrade-from: " .. problem
    end
  elseif parsers.renames(given.rename) then
    return nil, "--rename needs --upgrade-from"
  elseif given.variables then
    return nil, "--variables needs --upgrade-from"
  end
  if given.profile then
    local one, message = of_profile(given.profile, given)
    if not one then
      return nil, message
    end
    list[1] = one
  end
  for _, path in ipairs(given.files) do
    local one, message = of_file(path, given)
    if not one then
      return nil, message
    elseif not one.is_machine and (given.machine_options or given.no_sandbox)
    then
      return nil, ("expected a machine beside --machine-options and"
        .. " --no-sandbox, got %s"):format(path)
    end
    list[#list + 1] = one
  end
  if #list == 0 then
    return nil, "expected a file or --profile NAME, got neither"
  end
  return list
end

return subjects
