-- SPDX-License-Identifier: MIT
--
-- options.lua - checks the options of raft.scenario.
--
-- The errors that this module raises name no file and line. The caller adds the
-- file and line of the user's scenario.

local address = require "raft.internal.support.address"
local apps = require "raft.internal.harness.scenario.cluster.apps"
local check = require "raft.check"
local core = require "raft.core"
local expect = require "raft.internal.harness.scenario.result.expect"
local options = require "raft.internal.support.options"
local schedule = require "raft.schedule"
local sim = require "raft.sim"
local sim_options = require "raft.internal.harness.sim.options"
local messages = require "raft.internal.support.messages"
local stages = require "raft.internal.harness.scenario.verdict.stages"
local tables = require "raft.internal.support.tables"
local traits = require "raft.internal.harness.workload.traits"
local worker_faults = require "raft.internal.harness.scenario.workers.nemesis"
local workers = require "raft.internal.harness.scenario.workers"

local scenario_options = {}

-- An error level deeper than any stack, so that Lua puts no file and line
-- before the message.
scenario_options.NO_PLACE = 1000000

--- A scenario needs exactly one of 'run', 'workload' and 'schedule'. With
--- 'program', with workers, or with 'of' and 'nemesis', all three may be
--- missing.
---@class ScenarioOptions
---@field name string? the name in reports; default: the file's name
---@field accept string[]? the [doubts](docs/reference/verdicts.md#doubts) that
--- the test accepts
---@field members integer? the number of members, at most 15 with the spares,
--- or 30 for a program; default: 3
---@field machine string? a module, or a file relative to the scenario or
--- else to the current directory. "register" is the simulator's built-in
--- machine. A workload of raft.workload has its own default; default:
--- "raft.kv"
---@field machine_options any? what the machine's new() receives
---@field sandbox boolean? whether the machine runs in the sandbox; default:
--- true
---@field memory string? the limit of the machine's memory; default: "1GiB"
---@field instructions integer? the most Lua instructions in one call of the
--- machine; default: 10000000
---@field run fun(cluster: Cluster)? receives the cluster, and drives the run
---@field workload Workload? [what clients
--- do](docs/scenarios.md#workloads-and-faults)
---@field nemesis Nemesis|ScenarioNemesis|false|nil which faults occur during
--- the workload. Workers get [faults by
--- default](docs/reference/scenarios.md#faults-for-workers), unless it is false
---@field duration string? how long the workload and the nemesis run. Workers
--- raise the default to a minute; default: "10s"
---@field strikes integer? ends the workload after this number of [faults at a
--- log line](docs/reference/nemeses.md#faults-at-a-log-line). 'duration' is
--- then a limit, of one minute by default.
---@field concurrency integer? the number of the workload's clients, at most 60;
--- default: 5
---@field expect Expectations? [how well clients must be
--- served](docs/scenarios.md#expectations)
---@field schedule table[]? a [recorded
--- run](docs/reference/simulation.md#record-replay-and-shrink)
---@field starts boolean? with 'schedule': whether the members start
--- automatically; default: true
---@field of string? with 'schedule': the scenario file that was recorded. With
--- 'nemesis': the file whose workload [runs under that
--- nemesis](docs/reference/chaos.md#repeat-a-failure)
---@field live boolean? true runs the code of the file 'of' again, and takes
--- only the random decisions from 'schedule'; default: false
---@field faults boolean? with 'live': whether the nemesis of the file 'of'
--- runs; default: true
---@field unchecked string? names a failure that the replay of 'schedule'
--- [cannot show](docs/reference/scenarios.md#record-a-run). The replay is then
--- inconclusive.
---@field release string? the version of luaraft that [has saved the
--- file](docs/reference/saved.md#when-a-replay-passes)
---@field seed integer? the seed, unless the command line or the caller gives
--- one; default: 1
---@field driver any? lets `luaraft chaos` test [another
--- service](docs/drivers.md)
---@field env table<string, string|number>? variables for all 'apps'
---@field apps table<string, table|function>? by name, the functions of
--- [workers](docs/scenarios.md#test-your-workers), or the commands of [an
--- application](docs/chaos.md#test-your-application) that `luaraft chaos` runs
---@field check (fun(cluster: Cluster): any, any)? with 'apps': [the final
--- check](docs/reference/scenarios.md#the-final-check)
---@field drain string? how long the apps have to finish their work after the
--- faults. Without it they have 30 s, plus twice the longest ttl that a worker
--- has held
---@field program string|function|string[]|nil [your own
--- protocol](docs/reference/programs.md), which the members run in place of
--- luaraft. It is a file, a function that receives 'node', or the words of a
--- command.
---@field program_options table? what the program sees as node.options
---@field latency string? the mean time that a program's messages to members and
--- services take in addition
---@field latency_dist string? "constant", "uniform" or "exponential"; default:
--- "constant"
---@field exactly_once boolean? whether the program's clients have sessions;
--- default: false
---@field invariants table<string, Invariant>?
--- [checks](docs/reference/programs.md#checks) that run after each turn of the
--- program, by name
---@field settled (fun(states: table, memory: table, now: integer): any, any)?
--- says whether the program has recovered. It must return true after the faults
--- have ended.
---@field observer (fun(event: ProgramEvent, memory: table): any, any)? sees
--- each turn and output of the program
---@field sim_options table? [options of the
--- simulator](docs/reference/simulator-options.md#options), such as { heartbeat
--- = "20ms", loss = 10 }
---@field timeout string? the run fails after this much simulated time. The
--- 'duration' of a workload is added to the default; default: "10min"
---@field settle boolean? whether the cluster must reach one leader and equal
--- states at the end, and a service or an application must accept a write;
--- default: true
---@field bug string? a [known bug](docs/reference/bugs.md) to switch on

local STRIKES_US = 60 * 1000 * 1000 -- the default duration with 'strikes'
local WORKERS_US = 60 * 1000 * 1000 -- the same with workers
local WORKERS_MAX = 19

local SCHEMA = {
  name = { "string" },
  defaults = { "any", inner = true }, -- see check_defaults
  accept = { "table" },
  members = { "whole", min = 1, max = address.PROGRAM_MEMBERS_MAX,
    default = 3 },
  machine = { "string", default = "raft.kv" },
  machine_options = { "any" },
  sandbox = { "boolean" },
  memory = { "size" },
  instructions = { "whole", min = 1000, default = 10000000 },
  run = { "function" },
  workload = { "table" },
  nemesis = { "table" },
  duration = { "duration", default = "10s" },
  strikes = { "whole", min = 0 },
  concurrency = { "whole", min = 1, max = 60, default = 5 },
  expect = { "table" },
  schedule = { "table" },
  starts = { "boolean" },
  -- The fault rates with which a schedule was recorded. An exact replay does
  -- not use them; see schedule/chances.lua.
  fault_rates = { "table", inner = true },
  of = { "string" },
  live = { "boolean" },
  faults = { "boolean" },
  unchecked = { "string" },
  release = { "string" },
  seed = { "whole" },
  driver = { "any" },
  apps = { "table" },
  check = { "function" },
  drain = { "duration" },
  env = { "table" },
  program = { "any" },
  program_options = { "table" },
  latency = { "duration" },
  latency_dist = { "one_of", words = { "constant", "uniform", "exponential" } },
  exactly_once = { "boolean" },
  invariants = { "table" },
  settled = { "function" },
  observer = { "function" },
  sim_options = { "table" },
  timeout = { "duration", default = "10min" },
  settle = { "boolean", default = true },
  bug = { "string" },
}
scenario_options.SCHEMA = SCHEMA

local function check_object(name, object, method)
  if object ~= nil and type(object[method]) ~= "function" then
    error(("raft.scenario: option %s: expected an object with the method"
      .. " '%s', got a table without it"):format(name, method), 0)
  end
end

local function check_value(name, value)
  local ok, message = core.encode(value)
  if not ok then
    error(("raft.scenario: option %s: %s"):format(name, message), 0)
  end
end

-- The manual of 1.10 teaches defaults = "1.9", whose rules every test has.
local function check_defaults(value)
  if value ~= nil and value ~= "1.9" then
    error(('raft.scenario: option defaults: expected "1.9", got %s: leave the'
      .. " option out, since every test has the same rules"):format(
      messages.describe(value)), 0)
  end
end

local function check_accepted(names)
  for key, name in pairs(names or {}) do
    options.check("raft.scenario", { accept = tonumber(key) and name or names },
      { accept = { "one_of", words = stages.DOUBTS } },
      scenario_options.NO_PLACE)
  end
end

local FOR_PROGRAMS = { "program_options", "exactly_once", "invariants",
                       "settled", "observer", "latency", "latency_dist" }

-- The workload of a program without clients.
local NO_CLIENTS = { is_absent = true, client = function() end }

local WORDS_MAX = 64

local function check_command(command)
  local where, named = "raft.scenario: option program", {}
  for key, value in pairs(command) do
    named[key] = not (type(key) == "number" and key <= #command) and value
      or nil
  end
  options.check(where, named, { timeout = { "duration", min = 1 },
    names_from = { "whole", max = 1 }, plain = { "boolean" },
    log_stderr = { "boolean" } },
    scenario_options.NO_PLACE)
  for i = 1, math.max(#command, 1) do
    if type(command[i]) ~= "string" or i > WORDS_MAX then
      error(where .. ": " .. select(2, messages.expected(('1 to %d words, such'
        .. ' as { "python3", "raft.py" }'):format(WORDS_MAX), command[i])), 0)
    end
  end
end

local function check_program(settings)
  local kind = type(settings.program)
  for _, name in ipairs(FOR_PROGRAMS) do
    if settings[name] ~= nil and kind == "nil" then
      error(("raft.scenario: expected the option program beside %s, got none")
        :format(name), 0)
    end
  end
  if kind == "table" then
    check_command(settings.program)
  elseif kind ~= "nil" and kind ~= "string" and kind ~= "function" then
    error("raft.scenario: option program: " .. select(2,
      messages.expected("a Lua file, a function or a command",
      settings.program)), 0)
  end
  check_value("program_options", settings.program_options)
  for name, invariant in pairs(settings.invariants or {}) do
    if type(name) ~= "string" or type(invariant) ~= "function" then
      error("raft.scenario: option invariants: expected functions by name, such"
        .. " as { one_leader = function(state, id, memory) … end }", 0)
    end
  end
  if settings.program and not (settings.run or settings.schedule) then
    settings.workload = settings.workload or NO_CLIENTS
  end
end

local function check_kinds(settings)
  local kinds = {}
  for _, name in ipairs { "run", "workload", "schedule" } do
    if settings[name] ~= nil then
      kinds[#kinds + 1] = name
    end
  end
  if #kinds == 0 and settings.of and settings.nemesis and not settings.live then
    return -- the workload is that of the original
  elseif #kinds > 1 or #kinds == 0 and not settings.has_workers then
    error("raft.scenario: expected one of run, workload, schedule, got "
      .. (#kinds == 0 and "none" or table.concat(kinds, " and ")), 0)
  elseif settings.nemesis
     and not (settings.workload or settings.has_workers) then
    error("raft.scenario: expected the option workload beside nemesis, got "
      .. kinds[1], 0)
  elseif settings.of and not settings.schedule then
    error("raft.scenario: expected the option schedule beside 'of', got "
      .. (kinds[1] or "none"), 0)
  elseif settings.schedule and not settings.live and settings.expect
         and expect.has_figures(settings.expect) then
    error("raft.scenario: expected run or workload beside the option expect,"
      .. " got schedule", 0)
  elseif settings.live and not settings.of then
    error("raft.scenario: expected the option 'of' beside live, got none", 0)
  elseif settings.faults ~= nil and not settings.live then
    error("raft.scenario: expected the option live beside faults, got none", 0)
  end
end

-- Functions in 'apps' become the option 'workers', so that 'apps' has only what
-- needs real processes.
local function read_apps(settings)
  local list = settings.apps
    and apps.read(settings.apps, scenario_options.NO_PLACE)
  settings.has_workers = list ~= nil and list[1].fn ~= nil
  if settings.has_workers then
    settings.apps, settings.workers = nil, workers.list(list)
  else
    settings.apps = list
  end
  for _, name in ipairs { "check", "drain", "env" } do
    if settings[name] and not list then
      error(("raft.scenario: option %s: expected the option apps beside it")
        :format(name), 0)
    end
  end
  if settings.apps and settings.program then
    error("raft.scenario: expected a machine or a driver beside apps, got a"
      .. " program", 0)
  elseif settings.has_workers
     and (settings.program or settings.driver or settings.env) then
    error("raft.scenario: option apps: expected commands beside program, driver"
      .. " or env, got functions", 0)
  elseif settings.has_workers and #settings.workers > WORKERS_MAX then
    error(("raft.scenario: option apps: expected at most %d workers, got %d")
      :format(WORKERS_MAX, #settings.workers), 0)
  end
end

-- Validates the model against which the workload's history will be checked, so
-- that an error in the model does not surface only after the whole run.
local function check_model(workload)
  if not workload or workload.model == nil then
    return
  end
  local ok, message = check.is_model(workload.model, workload.initial)
  if not ok then
    error("raft.scenario: option workload: model: "
      .. assert(message):gsub("^model: ", ""), 0)
  end
end

-- Gives a workload of raft.workload its machine and enough clients.
local function fit_to_workload(settings, opts)
  local workload = traits.of(settings.workload)
  if workload.machine
     and not (opts.machine or settings.program or settings.driver) then
    settings.machine = workload.machine
  end
  settings.concurrency = math.max(settings.concurrency, #(workload.parts or {}))
end

local function check_witnesses(flat, voters)
  local count = 0
  for id = 1, voters do
    if sim_options.has_bit(flat.witnesses, id) then
      count = count + 1
    end
  end
  if 2 * count > voters
     or (flat.witnesses or 0) >= 2 ^ (sim.members_of(flat) + 1) then
    error(("raft.scenario: option witnesses: expected the ids of at most half"
      .. " of the %.0f members"):format(voters), 0)
  end
end

--- Raises an error if a cluster would have too many members or witnesses.
---@param flat table options of the simulator
---@param settings table options of the scenario
function scenario_options.check_members(flat, settings)
  local most = address.MEMBERS_MAX
  if settings.program or settings.of then
    -- 'of' is checked again when it is loaded.
    most = address.PROGRAM_MEMBERS_MAX
  end
  local spares = tonumber(flat.spares) or 0
  if sim.members_of(flat) > most then
    error(("raft.scenario: expected at most %d members with spares, got %.0f"
      .. " and %.0f spares"):format(most,
      sim.members_of(flat) - spares, spares), 0)
  end
  check_witnesses(flat, sim.members_of(flat) - spares)
end

-- Validates the recorded schedule before the run. Does nothing if the option
-- 'of' is given. That option names the file of the recorded scenario, which may
-- set the number of members. The schedule can therefore be checked only after
-- that file is loaded.
local function check_schedule(settings, flat)
  local ok, message = true, nil ---@type any, string?
  if settings.schedule and not settings.of then
    ok, message = schedule.read(settings.schedule, sim.members_of(flat))
  end
  if not ok then
    error("raft.scenario: " .. message, 0)
  end
end

--- Checks the options of a scenario and fills in defaults. Raises an error for
--- an invalid option.
---@param opts ScenarioOptions
---@return table read
function scenario_options.read(opts)
  if type(opts) ~= "table" then
    error("raft.scenario: "
      .. select(2, messages.expected("a table of options", opts)), 0)
  end
  local wants_faults = opts.nemesis ~= false
  if not wants_faults then
    opts = tables.copy(opts)
    opts.nemesis = nil
  end
  local settings = options.check("raft.scenario", opts, SCHEMA,
    scenario_options.NO_PLACE)
  check_program(settings)
  read_apps(settings)
  check_kinds(settings)
  check_defaults(settings.defaults)
  check_accepted(settings.accept)
  if settings.has_workers and wants_faults and not settings.nemesis then
    settings.nemesis = worker_faults.new(settings.workers)
  end
  if (settings.strikes or 0) > 0 and opts.duration == nil then
    settings.duration = STRIKES_US
  elseif settings.has_workers and opts.duration == nil then
    settings.duration = WORKERS_US
  end
  if (settings.workload or settings.has_workers) and opts.timeout == nil then
    settings.timeout = settings.timeout + settings.duration
  end
  settings.expect = settings.expect
    and expect.read(settings.expect, scenario_options.NO_PLACE)
  check_value("machine_options", settings.machine_options)
  check_object("workload", settings.workload, "client")
  check_model(settings.workload)
  fit_to_workload(settings, opts)
  check_object("nemesis", settings.nemesis, "run")
  local flat = sim_options.read("sim_options",
    sim.mix(settings.sim_options or {}, { members = settings.members }),
    scenario_options.NO_PLACE)
  scenario_options.check_members(flat, settings)
  if (flat.witnesses or 0) > 0 and (settings.program or settings.driver) then
    error("raft.scenario: expected a machine beside witnesses, got a "
      .. (settings.program and "program" or "driver"), 0)
  end
  check_schedule(settings, flat)
  return settings
end

return scenario_options
