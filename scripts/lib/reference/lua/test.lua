-- SPDX-License-Identifier: MIT
--
-- test.lua - the pages of the Lua functions for tests and for learning.
-- outline.lua describes the form.

local input = require "raft.support.input"
local shell = require "raft.support.shell"

local COMMON = { id = "the member", cluster = "the cluster of the run",
  from = "the senders", to = "the receivers" }

-- A section for a class whose fields are not public.
local function object(class, heading, text)
  return { heading = heading, class = class, only = "", text = text }
end

local scenario = {
  name = "scenario", title = "Scenarios in Lua",
  summary = "`raft.scenario` defines a test of a whole cluster.",
  text = [[
For an introduction, see docs/scenarios.md. A scenario's file must follow
[some rules](docs/reference/scenarios.md#rules-for-scenario-files).]],
  { "scenario", "scenario.new", as = "raft.scenario" },
  { heading = "Expectations", class = "Expectations", is_options = true },
  { "scenario", "scenario.load", as = "raft.scenario.load" },
  object("Scenario", "The scenario", "A scenario can run any number of times."),
  { "scenario", "Scenario:", as = "scenario:", only = "run check" },
  { heading = "The result of a run", class = "SimResult", without =
    "fault_schedule watched cost evidence has_run_on has_overlap" },
  { heading = "A violation", class = "Violation" },
  { heading = "Statistics of a run", class = "Statistics", without = "name" },
  { heading = "Counts of calls", class = "CallCounts" },
}

local cluster = {
  name = "cluster", title = "The cluster of a scenario", common = COMMON,
  summary = "A scenario causes faults, waits, and makes calls.",
  object("Cluster", "Methods of a cluster", [[
The functions of [a scenario](docs/scenarios.md) receive a cluster. Members are
numbers from 1. Durations are strings such as "150ms", and so are sizes, as in
"64KiB". An end of a link is a member, a list of members, or "clients".]]),
  { "scenario/cluster", "Cluster:", as = "cluster:" },
  { "scenario/apps", "Cluster:", as = "cluster:" },
  { "scenario/events", "Cluster:", as = "cluster:" },
  { "scenario/faults", "Cluster:", as = "cluster:" },
  { "scenario/devices", "Cluster:", as = "cluster:" },
  { "scenario/healing", "Cluster:", as = "cluster:" },
  { "scenario/actions", "Cluster:", as = "cluster:" },
  object("Process", "Methods of a process", "cluster:spawn returns a process."),
  { "scenario/processes", "Process:", as = "process:" },
  object("Client", "Methods of a client", [[
cluster:client returns [a client](docs/scenarios.md#clients), which is named
cluster_client here. Its methods 'lock', 'watch', 'lease' and 'mirror' need
luaraft's own members. They run
[in the background](docs/reference/scenarios.md#calls-in-the-background).]]),
  { "scenario/client", "Client:", as = "cluster_client:",
    only = "propose query try start lock watch lease mirror" },
  object("Call", "Methods of a started call",
    "cluster_client:start returns a call, which is named cluster_call here."),
  { "scenario/client/calls", "Call:", as = "cluster_call:" },
  object("ScenarioMirror", "A mirror in a scenario",
    "This call also has mirror:age and mirror:sync."),
}

local workload = {
  name = "workload", title = "Workloads in Lua",
  summary = "`raft.workload` has clients that check their answers.",
  text = [[
A workload is the value of the option 'workload' of raft.scenario. Its machine
is the scenario's default.]],
  object("BuiltInWorkload", "Built-in workloads",
    "See [what each workload finds](docs/reference/nemeses.md#workloads)."),
  { "workload", "workload.", as = "raft.workload.",
    without = "parts all custom lock jobs watch" },
  { heading = "Options of built-in workloads", class = "WorkloadOptions",
    is_options = true },
  object("ServiceWorkload", "Workloads for services", [[
These test a built-in service, or your own with
[the same handlers](docs/reference/nemeses.md#workloads-for-services).]]),
  { "workload", "workload.", as = "raft.workload.", only = "lock jobs watch" },
  { heading = "Options of workloads for services",
    class = "ServiceWorkloadOptions", is_options = true },
  { heading = "Custom workloads" },
  { "workload", "workload.", as = "raft.workload.", only = "custom" },
  { heading = "Options of custom workloads",
    class = "CustomWorkloadOptions", is_options = true },
  object("CombinedWorkload", "Combined workloads",
    "A combined workload finds what each of its parts finds."),
  { "workload", "workload.all", as = "raft.workload.all", given = "parts" },
  { heading = "Methods of a workload", class = "Workload" },
  { heading = "Machines for tests", text = [[
The following names are for the option 'machine', not for 'require'.]] },
}

-- Logs store these files, so they have a plain header and no annotations.
-- Its terms are replaced here, since an edit would change a file's hash.
local pipe = shell.open "ls lua/raft/machines"
for file in pipe:lines() do
  local header = assert(input.read("lua/raft/machines/" .. file))
    :match "%.lua %- (.-)\n\n":gsub("\n%-%- ?", "\n") .. "\n\n"
  header = header:gsub("Questions:", "Queries:  "):gsub("questions", "queries")
    :gsub("whole numbers", "integers")
  table.insert(workload, { heading = "raft.machines." .. file:match "%l+",
    text = header:gsub("\nCommands:.-\n\n", function (lines)
      return (lines:gsub("\n([^\n])", "\n  %1"))
    end) })
end
pipe:close()

local nemesis = {
  name = "nemesis", title = "Nemeses in Lua", common = COMMON,
  summary = "`raft.nemesis` decides which faults occur, and when.",
  object("Nemesis", "Built-in nemeses", [[
A nemesis is the value of the option 'nemesis' of raft.scenario. You can use one
nemesis for many runs. For an introduction, see docs/reference/nemeses.md.]]),
  { heading = "Options of every fault", class = "FaultOptions",
    is_options = true,
    text = 'A time is "2s", or { "100ms", "2s" } for a random time in between.',
  },
  { "nemesis/faults", "nemesis.", as = "raft.nemesis." },
  { "nemesis", "nemesis.", as = "raft.nemesis." },
  { heading = "Your own nemesis", class = "ScenarioNemesis" },
}

local sim = {
  name = "sim", title = "The simulator in Lua", common = COMMON,
  summary = "`raft.sim` runs simulated clusters, whole or step by step.",
  text = "For an introduction, see docs/reference/simulation.md.",
  { "sim", "sim.", as = "raft.sim.", only = "run new mix options" },
  { "sim", "sim.replay", as = "raft.sim.replay", given = "schedule" },
  { heading = "raft.sim.profiles", text = [[
The [profiles](docs/reference/simulator-options.md#profiles), by name. The field
'names' lists all but 'slow_leader' and 'balancer'.]] },
  object("Simulation", "Methods of a simulation", [[
raft.sim.new returns a simulation. Times are microseconds. Members are numbers
from 1. As the end of a link, 0 stands for all clients.]]),
  { "sim/simulation", "Simulation:", as = "simulation:" },
  { "sim/devices", "Simulation:", as = "simulation:" },
  object("SimClient", "The client of a simulation",
    "simulation:client returns a client, which is named sim_client here."),
  { "sim/client", "Client:", as = "sim_client:" },
}

local schedule = {
  name = "schedule", title = "Schedules in Lua",
  summary = "`raft.schedule` writes a recorded run. `raft.shrink` shortens it.",
  { heading = "Fields of a schedule", class = "Schedule",
    only = "nodes seed options starts schedule redraw fault_rates weather" },
  { "schedule", "schedule.", as = "raft.schedule.", only = "text table_text",
    given = "schedule" },
  { "shrink", "shrink.", as = "raft.shrink." },
}

local history = {
  name = "history", title = "Histories in Lua",
  summary = "`raft.history`, `raft.check` and `raft.check_report` record and"
    .. " check calls.",
  text = [[
For an introduction, see docs/reference/histories.md. raft.check needs its own
`require "raft.check"`.]],
  { "history", "history.", as = "raft.history.", only = "new read" },
  object("History", "Methods of a history",
    "The order in which you add events counts, and not their times."),
  { "history", "History:", as = "history:" },
  { heading = "The result of a check", class = "CheckResult" },
  { "history", "History.bytes", as = "history:bytes" },
  { "check/report", "check_report.", as = "raft.check_report." },
  { "check", "check.", as = "raft.check.", only = "run transactions" },
  { heading = "A counterexample of transactions",
    class = "TransactionsCounterexample", without = "examples" },
}

local report = {
  name = "report", title = "Reports in Lua",
  summary = "`raft.trace` collects a run, and `raft.report` shows it.",
  text = "For how to read a report, see docs/scenarios.md#analyse-a-failure.",
  { "trace", "trace.of", as = "raft.trace.of" },
  { heading = "A collected run", class = "Run", only =
    "title nodes seed now records operations faults notes violation dropped" },
  { "report", "report.", as = "raft.report." },
}

local lint = {
  name = "lint", title = "Random tests of a machine in Lua",
  summary = "`raft.lint`, `raft.drive` and `raft.coverage` test a machine.",
  text = [[
Each of these modules needs its own 'require', such as `require "raft.lint"`.
For an introduction, see docs/debugging.md#lint.]],
  { "lint", "lint.", as = "raft.lint." },
  { "drive", "drive.scenario", as = "raft.drive.scenario" },
  { heading = "The report of a driven run", class = "DriveReport" },
  { "saved", "saved.", as = "raft.saved." },
  object("raft.coverage.File", "Line hits", [[
With the option 'lines', the result of scenario:run has line_hits. raft.coverage
sums the hits of several runs, and says
[which lines never ran](docs/reference/testing.md#code-coverage).]]),
  { "coverage", "coverage.", as = "raft.coverage.",
    without = "lines discount" },
  { heading = "A summary of coverage", class = "raft.coverage.Summary" },
}

local chaos = {
  name = "chaos", title = "Chaos tests and drivers in Lua",
  summary = "`raft.chaos` runs a scenario on real processes.",
  text = [[
Each of these modules needs its own 'require', such as `require "raft.chaos"`.
For an introduction, see docs/chaos.md and docs/drivers.md.]],
  { "chaos", "chaos.", as = "raft.chaos." },
  { heading = "raft.chaos.driver.command", class = "CommandDriverOptions",
    is_options = true, text = [[
This module is a function. It takes a table of shell commands, and returns
[a driver that runs them](docs/reference/drivers.md#the-command-driver).]] },
  object("DriverConnection", "The connection of a driver", [[
A driver's functions receive
[a connection](docs/reference/drivers.md#the-connection-conn) to one member.]]),
}
for _, name in ipairs { "http", "json", "base64", "binary", "values" } do
  table.insert(chaos, { "chaos/driver/" .. name, name .. ".",
    as = "raft.chaos.driver." .. name .. "." })
end

local textbook = {
  name = "textbook", title = "The engine by hand",
  summary = "`raft.textbook` is the engine without disk, network or clock.",
  text = "For an example, see docs/learning.md#the-engine-by-hand.",
  { "textbook", "textbook.", as = "raft.textbook." },
  object("TextbookStorage", "Methods of a storage"),
  { "textbook", "Storage:", as = "storage:" },
  object("TextbookNode", "Methods of a textbook node", [[
Process each result of textbook_node:ready in this order: store it durably, send
its messages, apply its committed entries, and call textbook_node:advance.]]),
  { "textbook", "Node:", as = "textbook_node:", without = "event" },
}

local program = {
  name = "program", title = "Checks for your own Raft",
  summary = "`raft.program` checks a Raft that you have written.",
  text = "For an introduction, see docs/reference/programs.md#checks.",
  { heading = "raft.program.raft", text = [[
For the option 'invariants' of raft.scenario: a table with the five properties
of Figure 3 of the Raft paper.]] },
  { "program", "program.converged", as = "raft.program.converged" },
  { heading = "raft.maelstrom", text = [[
`require "raft.maelstrom" { workload = "echo", bin = { "./echo" } }` returns the
scenario for these [flags](docs/reference/commands/maelstrom.md).]] },
  object("ProgramEvent", "Events of a program",
    "An 'observer' receives [events](docs/reference/programs.md#checks)."),
}

local lab = {
  name = "lab", title = "Scenarios of the course", common = COMMON,
  summary = "`raft.lab` has the parts of the course's scenarios.",
  text = [[
This module needs its own `require "raft.lab"`. For an introduction, see
docs/reference/learning.md#for-teachers.]],
  { "lab", "lab.scenario", as = "raft.lab.scenario" },
  { heading = "Options of raft.lab.scenario", class = "LabOptions",
    only = "script", is_options = true },
  { "lab", "lab.", as = "raft.lab.", without = "scenario" },
  object("LabScript", "Methods of a script", [[
A script leads any Raft into one situation. If it waits in vain, the script is
*missed*: it ends there, and that is not a failure.]]),
  { "lab/script", "Script:", as = "script:" },
  object("LabTrap", "Methods of a trap",
    "A trap is the list of the messages that it has caught."),
  { "lab/trap", "Trap:", as = "trap:", without = "look" },
}

return {
  { title = "Tests", scenario, cluster, workload, nemesis, lint, chaos, history,
    sim, schedule, report },
  { title = "Learning", textbook, program, lab },
}
