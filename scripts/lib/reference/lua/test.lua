-- SPDX-License-Identifier: MIT
--
-- test.lua - the pages of the Lua functions for tests and for learning.
-- outline.lua describes the form.

local input = require "raft.internal.support.input"
local shell = require "raft.internal.support.shell"

local COMMON = { id = "the member", cluster = "the cluster of the run",
  from = "the senders", to = "the receivers", who = "the members",
  one = "a group of members", other = "the other group",
  value = "the command or query", verb = "the kind of call",
  ["..."] = "the members" }

-- A section for a class whose fields are not public.
local function object(class, heading, text)
  return { heading = heading, class = class, only = "", text = text }
end

-- A section whose functions are the rows of a table.
local function rows(heading, text, implied)
  return { heading = heading, text = text, implied = implied, is_table = true }
end

local function methods(class, heading, text, implied)
  local section = rows(heading, text, implied)
  section.class, section.only = class, ""
  return section
end

local function of_cluster(file, only, without)
  local path = "internal/harness/scenario/cluster"
  if file ~= "cluster" then
    path = path .. "/" .. file
  end
  return { path, "Cluster:", as = "cluster:", only = only, without = without }
end

local unit = {
  name = "unit", title = "Functions of raft.unit",
  common = { command = "the command", query = "the query",
    result = "the machine's answer" },
  summary = "Unit tests of a state machine.",
  text = [[
A bug in the state machine raises an error at the test's line. For an
introduction, see docs/debugging.md#unit-tests.]],
  { "unit", "unit.open", as = "raft.unit" },
  methods("raft.Unit", "Methods of a unit",
    "'command' and 'query' are values such as { \"get\", \"x\" }."),
  { "unit", "Unit:", as = "unit:" },
  methods("raft.unit.Call", "A call of a unit",
    "unit:send_propose and unit:send_query return a call."),
  { "unit", "Call:", as = "unit_call:" },
}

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
  { heading = "Statistics of a run", class = "Statistics",
    without = "name ok fail refused unknown latency_us", text = [[
[The statistics](docs/reference/scenarios.md#statistics) have
[the counts](#counts-of-calls) of all calls, and these fields:]] },
  { heading = "Counts of calls", class = "CallCounts" },
}

local cluster = {
  name = "cluster", title = "The cluster of a scenario", common = COMMON,
  summary = "A scenario causes faults, waits, and makes calls.",
  object("Cluster", "Methods of a cluster", [[
'id' is a member's number, from 1. 'who', 'from', 'to' and a group are each an
id, [a name](docs/reference/chaos.md#targets) of an application, or a list of
these. An end of a link may be "clients". Times and sizes are strings, such as
"150ms" and "64KiB". `?` marks an optional argument.]]),
  rows "Processes",
  of_cluster("faults", "kill crash restart start pause resume"),
  of_cluster "actions",
  rows "Network",
  of_cluster("faults", "partition join cut mend slow_link reset network"),
  rows "Disks, clocks and machines",
  of_cluster("devices", "disk clock machine"),
  rows("Lost data", [[
The first four cut the power, so call cluster:start afterwards. After
cluster:wipe, the member stops with the code `wiped`, until you
[replace it](docs/scenarios.md#lose-a-disk-and-replace-the-member).

Fewer than half of the members may lose data, and a
[lying disk](docs/reference/simulation.md#lying-disks) counts as one of them.
So cluster:wipe, cluster:set_back and cluster:rot refuse at that limit, and
after a change of the members. They also refuse until every other member would
notice the loss, which it does once the two have connected. The message names
the reason.]]),
  of_cluster("faults", "lose_names"),
  of_cluster("devices", "wipe set_back rot undo_set_back"),
  rows "End the faults",
  of_cluster "healing",
  rows "Wait",
  of_cluster("cluster", "sleep await_leader"),
  of_cluster "moments",
  of_cluster("events", "await wait_until"),
  rows "Inspect",
  of_cluster("cluster", nil,
    "sleep await_leader spawn client upgrade not_applicable"),
  of_cluster("apps", "ids"),
  of_cluster("events", "events sometimes"),
  rows "Notes and verdicts",
  of_cluster("events", "note"),
  of_cluster("cluster", "not_applicable"),
  rows "Administration",
  of_cluster "admin",
  of_cluster "snapshot",
  of_cluster("cluster", "upgrade"),
  methods("Process", "Methods of a process", [[
A *process* is a concurrent coroutine. A scenario ends when all its processes
have ended.]], "Process"),
  of_cluster("cluster", "spawn"),
  { "internal/harness/scenario/processes", "Process:", as = "process:" },
  methods("Client", "Methods of a client", [[
[A client](docs/scenarios.md#clients) is named cluster_client here. **Unlike
raft.client and raft.unit, it returns the answer alone, and raises an error if
the call fails.** 'value' is the command or the query. 'verb' is "propose" or
"query".]], "Client ProposeOptions QueryOptions"),
  of_cluster("cluster", "client"),
  { "internal/harness/scenario/client", "Client:", as = "cluster_client:",
    only = "propose query try start" },
  { heading = "Options of cluster_client:propose", class = "ProposeOptions",
    only = "", level = 3, text = [[
It takes [the options](client.md#options-of-clientpropose) 'timeout', 'wait' and
'key'. A key needs luaraft's own members.]] },
  { heading = "Options of cluster_client:query", class = "QueryOptions",
    only = "", level = 3, text = [[
It takes [the options](client.md#options-of-clientquery) 'timeout', 'read',
'max_age', 'index' and 'wait'.]] },
  rows("Locks, leases, watches and mirrors", [[
These need luaraft's own members. They run
[in the background](docs/reference/scenarios.md#calls-in-the-background) until
you end them, or stop the process that has made them. 'fn' may stand in place of
the options.]]),
  { "internal/harness/scenario/client", "Client:", as = "cluster_client:",
    only = "lock lease take watch mirror" },
  methods("Call", "Methods of a started call",
    "cluster_client:start returns a call, which is named cluster_call here."),
  { "internal/harness/scenario/client/calls", "Call:", as = "cluster_call:" },
  object("ScenarioMirror", "A mirror in a scenario",
    "This call also has mirror:age and mirror:sync."),
  rows "HTTP",
  of_cluster("apps", nil, "ids"),
}

local workload = {
  name = "workload", title = "Workloads in Lua",
  summary = "`raft.workload` has clients that check their answers.",
  text = [[
A workload is the value of the option 'workload' of raft.scenario. Its machine
is the scenario's default.]],
  methods("BuiltInWorkload", "Built-in workloads", [[
Each takes [the options below](#options-of-built-in-workloads), unless its row
names others. See
[what each workload finds](docs/reference/nemeses.md#workloads).]],
    "WorkloadOptions BuiltInWorkload Workload"),
  { "workload", "workload.", as = "raft.workload.",
    without = "parts all custom lock jobs watch" },
  { heading = "Options of built-in workloads", class = "WorkloadOptions",
    is_options = true },
  methods("ServiceWorkload", "Workloads for services", [[
These test a built-in service, or your own with
[the same handlers](docs/reference/nemeses.md#workloads-for-services). They take
[the options below](#options-of-workloads-for-services).]],
    "ServiceWorkloadOptions ServiceWorkload"),
  { "workload", "workload.", as = "raft.workload.", only = "lock jobs watch" },
  { heading = "Options of workloads for services",
    class = "ServiceWorkloadOptions", is_options = true },
  rows("Custom workloads", nil, "BuiltInWorkload"),
  { "workload", "workload.", as = "raft.workload.", only = "custom" },
  { heading = "Options of custom workloads",
    class = "CustomWorkloadOptions", is_options = true },
  object("CombinedWorkload", "Combined workloads",
    "A combined workload finds what each of its parts finds."),
  { "workload", "workload.all", as = "raft.workload.all",
    renames = { workloads = "parts" } },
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
  text = [[
A nemesis is the value of the option 'nemesis' of raft.scenario. You can use one
nemesis for many runs. For an introduction, see docs/reference/nemeses.md.]],
  { heading = "Options of every fault", class = "FaultOptions",
    is_options = true,
    text = 'A time is "2s", or { "100ms", "2s" } for a random time in between.',
  },
  methods("Nemesis", "Built-in nemeses", [[
Each function returns a nemesis that injects one kind of fault. It takes the
options above, and those below its row.]],
    "FaultOptions Nemesis NetworkKind"),
  { "internal/harness/nemesis/faults", "nemesis.", as = "raft.nemesis.",
    without = "strikes" },
  rows("Combine nemeses", [[
Each function returns a nemesis, and takes only the options below its row. 'one'
is a nemesis.]], "Nemesis"),
  { "nemesis", "nemesis.", as = "raft.nemesis.", without = "bands counts" },
  rows("The faults of a run", nil, "Cluster"),
  { "nemesis", "nemesis.", as = "raft.nemesis.", only = "bands counts" },
  { "internal/harness/nemesis/faults", "nemesis.strikes",
    as = "raft.nemesis.strikes" },
  { heading = "Your own nemesis", class = "ScenarioNemesis" },
}

local function of_simulation(only)
  return { "internal/harness/sim/simulation", "Simulation:", as = "simulation:",
    only = only }
end

local sim = {
  name = "sim", title = "The simulator in Lua", common = COMMON,
  summary = "`raft.sim` runs simulated clusters, whole or step by step.",
  text = "For an introduction, see docs/reference/simulation.md.",
  rows "Functions of raft.sim",
  { "sim", "sim.", as = "raft.sim.", only = "run new mix options" },
  { "sim", "sim.replay", as = "raft.sim.replay",
    renames = { recording = "schedule" } },
  { heading = "raft.sim.profiles", text = [[
The [profiles](docs/reference/simulator-options.md#profiles), by name. The field
'names' lists all but 'slow_leader', 'balancer', 'sessions' and
'outages'.]] },
  methods("Simulation", "Methods of a simulation", [[
raft.sim.new returns a simulation. Times are microseconds. 'id' is a member's
number, from 1. 'from', 'to', 'one' and 'other' are members or lists of members.
As the end of a link, 0 stands for all clients.]]),
  of_simulation "begin run run_for step run_until await_leader settle",
  of_simulation "set client close",
  rows "Processes",
  of_simulation "start start_all kill crash pause resume",
  rows "Network",
  of_simulation "partition join cut mend slow_link reset heal",
  rows "Disks, clocks and memory",
  of_simulation("fail fail_memory short_memory fill_memory stall slow"
    .. " fill wipe rot lie jump drift"),
  rows "Administration",
  of_simulation "set_members transfer snapshot upgrade",
  rows "Inspect",
  of_simulation "now leader status others result schedule",
  of_simulation "records operations conversation",
  methods("SimClient", "The client of a simulation",
    "simulation:client returns a client, which is named sim_client here."
    .. " 'value' is the command or the query."),
  { "internal/harness/sim/client", "Client:", as = "sim_client:" },
}

local schedule = {
  name = "schedule", title = "Schedules in Lua",
  summary = "`raft.schedule` writes a recorded run. `raft.shrink` shortens it.",
  { heading = "Fields of a schedule", class = "Schedule",
    only = "members seed sim_options starts schedule redraw fault_rates" },
  { "schedule", "schedule.", as = "raft.schedule.", only = "text table_text",
    renames = { recording = "schedule" } },
  { "shrink", "shrink.", as = "raft.shrink." },
}

local history = {
  name = "history", title = "Histories in Lua",
  common = { number = "the operation", time_us = "the time of the event",
    reason = "the error" },
  summary = "`raft.history`, `raft.check` and `raft.check_report` record and"
    .. " check calls.",
  text = [[
For an introduction, see docs/reference/histories.md. raft.check needs its own
`require "raft.check"`.]],
  rows "Make a history",
  { "history", "history.", as = "raft.history.", only = "new read" },
  methods("History", "Methods of a history", [[
The order in which you add events counts, and not their times. 'number' is an
operation's number, from 1. time_us is the time of an event, in microseconds.
'reason' is the error that the client saw.]]),
  { "history", "History:", as = "history:" },
  { "history", "History.bytes", as = "history:bytes" },
  { heading = "The result of a check", class = "CheckResult" },
  rows("Checks and their reports", nil, "History"),
  { "check_report", "check_report.", as = "raft.check_report." },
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
  rows("Functions of raft.report",
    "'run' is [a collected run](#a-collected-run).", "Run"),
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
  rows "Functions of raft.saved",
  { "saved", "saved.", as = "raft.saved." },
  methods("raft.coverage.File", "Line hits", [[
With the option 'lines', the result of scenario:run has line_hits. raft.coverage
sums the hits of several runs, and says
[which lines never ran](docs/reference/testing.md#code-coverage). 'all' is such
a sum.]], "raft.coverage.File[]"),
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
  { heading = "Modules for drivers", is_table = true,
    prefix = "raft.chaos.driver.", text = [[
Load these as in `local http = require "raft.chaos.driver.http"`.]] },
}
for _, name in ipairs { "http", "json", "base64", "binary", "values",
  "shell" } do
  table.insert(chaos, { "chaos/driver/" .. name, name .. ".",
    as = "raft.chaos.driver." .. name .. "." })
end

local textbook = {
  name = "textbook", title = "The engine by hand",
  summary = "`raft.textbook` is the engine without disk, network or clock.",
  text = "For three nodes, see docs/learning.md#the-engine-by-hand.",
  rows "Functions of raft.textbook",
  { "textbook", "textbook.", as = "raft.textbook." },
  methods("TextbookStorage", "Methods of a storage"),
  { "textbook", "Storage:", as = "storage:" },
  methods("TextbookNode", "Methods of a textbook node", [[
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
  rows("Parts of a scenario", nil, "Cluster"),
  { "lab", "lab.", as = "raft.lab.", without = "scenario" },
  methods("LabScript", "Methods of a script", [[
A script leads any Raft into one situation. If it waits in vain, the script is
*missed*: it ends there, and that is not a failure. 'id' is a member's number.
The methods with a [filter](#fields-of-labfilter) return
[a trap](#methods-of-a-trap).]], "LabFilter LabTrap"),
  { "lab/script", "Script:", as = "script:" },
  methods("LabTrap", "Methods of a trap",
    "A trap is the list of the messages that it has caught."),
  { "lab/trap", "Trap:", as = "trap:", without = "look" },
}

return {
  { title = "Tests", unit, scenario, cluster, workload, nemesis, lint, chaos,
    history, sim, schedule, report },
  { title = "Learning", textbook, program, lab },
}
