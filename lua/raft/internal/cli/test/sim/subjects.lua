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
---@param args table the parsed command line
---@return string[]
function subjects.flags(args)
  local words = {}
  for _, pair in ipairs { { "--members", args.members },
                          { "--bug", args.bug } } do
    if pair[2] then
      words[#words + 1] = pair[1]
      words[#words + 1] = tostring(pair[2])
    end
  end
  return words
end

local function of_options(label, words, options, args)
  local bug = args.bug or options.bug
  local function run(seed, watch, record)
    local mixed = sim.mix(options, { seed = seed, members = args.members,
      keep_traces = watch and TRACES or nil, record = record and 1 or nil,
      bug = bug })
    if not watch then
      return sim.run(mixed)
    end
    local simulation = sim.new(mixed)
    if args.view then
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

local function of_profile(name, args)
  if not rawget(sim.profiles, name) or name == "names" then
    local near = messages.nearest(name, profile_names)
    return nil, ('--profile: there is no "%s", %s'):format(name,
      near and ('did you mean "%s"?'):format(near)
        or "expected one of " .. table.concat(profile_names, ", "))
  elseif (args.members or 1) > address.MEMBERS_MAX then
    return nil, ("--members: expected at most %d with a profile, got %d")
      :format(address.MEMBERS_MAX, args.members)
  end
  return of_options("profile " .. name, { "--profile", name },
    sim.profiles[name], args)
end

local function of_scenario(path, loaded, args)
  local ok, problem = pcall(loaded.validate, loaded, args.members)
  if not ok then
    return nil, (tostring(problem):gsub("[\r\n]+", " "))
  end
  return scenario_subject.of(path, loaded, args, true)
end

local function of_machine(name, args)
  local options, sandbox = args.machine_options, nil
  if args.no_sandbox then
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
    upgrade_from = args.upgrade_from,
    renames = parsers.renames(args.rename),
    variables = args.variables and args.variables.value }
  made.place = ""
  local subject, message = of_scenario(name, made, args)
  if subject then
    subject.is_machine, subject.is_plain = true, true
    subject.seeds = MACHINE_SEEDS
    if args.upgrade_from then
      subject.is_upgrade = true
      table.insert(subject.words, { "--upgrade-from", args.upgrade_from })
    end
    for _, rename in ipairs(args.rename or {}) do
      table.insert(subject.words, { "--rename", rename.text })
    end
    if args.variables then
      table.insert(subject.words, { "--variables", args.variables.text })
    end
    if options then
      table.insert(subject.words, { "--machine-options",
        json.encode(options.value) })
    end
    if args.no_sandbox then
      table.insert(subject.words, "--no-sandbox")
    end
  end
  return subject, message
end

-- Returns the kind of a file, or of a machine that is given as a module.
local function kind_of(name, args)
  if not files.is_path(name) and not core.file_look(name) then
    local machine, path = test_subject.find(name)
    if machine then
      return kind.of(path, not args.no_sandbox, machine)
    end
  end
  return kind.of(name, not args.no_sandbox)
end

local function of_file(path, args)
  local found, loaded = kind_of(path, args)
  if not found then
    return nil, loaded
  elseif found == "scenario" then
    return of_scenario(path, loaded, args)
  elseif found == "machine" then
    return of_machine(path, args)
  elseif found == "program" then
    return nil, ("%s is a program; run it in a scenario: return"
      .. " require(\"raft\").scenario { program = %q }"):format(path, path)
  end
  local ok, problem = pcall(function()
    sim.check(sim.read_options(sim.mix(loaded, { members = args.members }),
      1000000))
  end)
  if not ok then
    return nil, path .. ": " .. tostring(problem)
  end
  return of_options(path, { path }, loaded, args)
end

local function upgrade_problem(args)
  if args.profile or #args.files ~= 1 then
    return "expected one machine to upgrade to"
  end
  for _, name in ipairs { args.upgrade_from, args.files[1] } do
    local found, message = kind_of(name, args)
    if not found then
      return message
    elseif found ~= "machine" then
      return ("expected a machine, got %s; a scenario calls cluster:upgrade")
        :format(name)
    end
  end
end

--- Loads the scenarios and profiles that the command line names.
---@param args table the parsed command line
---@return table[]? subjects
---@return string? message one line
function subjects.of(args)
  local list, problem = {}, seed_ranges.problem(args)
  if problem then
    return nil, problem
  end
  if args.bug then
    local ok, message = bugs.check(args.bug)
    if not ok then
      return nil, "--bug: " .. message
    end
  end
  if args.upgrade_from then
    problem = upgrade_problem(args)
    if problem then
      return nil, "--upgrade-from: " .. problem
    end
  elseif parsers.renames(args.rename) then
    return nil, "--rename needs --upgrade-from"
  elseif args.variables then
    return nil, "--variables needs --upgrade-from"
  end
  if args.profile then
    local one, message = of_profile(args.profile, args)
    if not one then
      return nil, message
    end
    list[1] = one
  end
  for _, path in ipairs(args.files) do
    local subject, message = of_file(path, args)
    if not subject then
      return nil, message
    elseif not subject.is_machine and (args.machine_options or args.no_sandbox)
    then
      return nil, ("expected a machine beside --machine-options and"
        .. " --no-sandbox, got %s"):format(path)
    end
    list[#list + 1] = subject
  end
  if #list == 0 then
    return nil, "expected a file or --profile NAME, got neither"
  end
  return list
end

return subjects
