-- SPDX-License-Identifier: MIT
--
-- subjects.lua - what luaraft sim can run: scenarios, tables of simulator
-- options, and profiles.
--
-- Each scenario, option table or profile is wrapped in a table of the same
-- shape, called a subject. A subject's 'label' names it in messages, and
-- 'words' are the command-line arguments that select it. 'seed' is its default
-- seed, and 'start' is the simulated time at which a run begins. 'is_plain' is
-- true if the schedules recorded from the subject's runs can be replayed
-- without a scenario file. The subject of a scenario also has the scenario's
-- 'title', 'options' and 'workload', and 'is_scenario' is true.
--
-- subject.replay(schedule) repeats a recorded run.
-- subject.run(seed, watch, record) runs one seed, and records its schedule if
-- 'record' is true. If the function 'watch' is given, the run keeps up to
-- TRACES trace records, and calls watch(handle, result, cluster) before it
-- closes the cluster.

local bugs = require "raft.support.bug"
local picture = require "raft.scenario.result.picture"
local scenario = require "raft.scenario"
local scenario_file = require "raft.scenario.file"
local scenario_subject = require "raft.scenario.result.subject"
local sim = require "raft.sim"
local messages = require "raft.support.messages"

local subjects = {}

local TRACES, START_US = picture.TRACES, scenario_subject.START_US

--- Returns the command-line options that affect a run, as a list of arguments.
---@param given table the parsed command line
---@return string[]
function subjects.flags(given)
  local words = {}
  for _, pair in ipairs { { "--members", given.nodes },
    { "--bug", given.bug }, { "--settings", given.settings } } do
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
    local mixed = sim.mix(options, { seed = seed, members = given.nodes,
      keep_traces = watch and TRACES or nil, record = record and 1 or nil,
      bug = bug, settings = given.settings })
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
  if not sim.profiles[name] or name == "names" then
    local near = messages.nearest(name, sim.profiles.names)
    return nil, ('--profile: there is no "%s", %s'):format(name,
      near and ('did you mean "%s"?'):format(near)
        or "expected one of " .. table.concat(sim.profiles.names, ", "))
  end
  return of_options("profile " .. name, { "--profile", name },
    sim.profiles[name], given)
end

local function of_file(path, given)
  local loaded, message = scenario_file.load(path)
  if not loaded then
    return nil, message
  elseif scenario.is(loaded) then
    local ok, problem = pcall(loaded.validate, loaded, given.nodes)
    if not ok then
      return nil, (tostring(problem):gsub("[\r\n]+", " "))
    end
    return scenario_subject.of(path, loaded, given)
  end
  local ok, problem = pcall(function()
    sim.check(sim.read_options(sim.mix(loaded, { members = given.nodes }),
      1000000))
  end)
  if not ok then
    return nil, path .. ": " .. tostring(problem)
  end
  return of_options(path, { path }, loaded, given)
end

--- Loads the scenarios and profiles that the command line names.
---@param given table the parsed command line
---@return table[]? subjects
---@return string? message one line
function subjects.of(given)
  local list = {}
  if given.seed and given.seeds then
    return nil, "expected one of --seed and --seeds, got both"
  end
  if given.bug then
    local ok, message = bugs.check(given.bug)
    if not ok then
      return nil, "--bug: " .. message
    end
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
    end
    list[#list + 1] = one
  end
  if #list == 0 then
    return nil, "expected a file or --profile NAME, got neither"
  end
  return list
end

return subjects
