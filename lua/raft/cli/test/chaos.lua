-- SPDX-License-Identifier: MIT
--
-- chaos.lua - the options of luaraft chaos.

local parsers = require "raft.cli.parsers"

local chaos_arguments = {}

local named = parsers.named
local a_port = parsers.number(65000) -- member N listens on this port plus N

---@param parser table from argparse
---@param read table see READ in cli/arguments.lua
function chaos_arguments.add(parser, read)
  local command = parser:command("chaos",
    "Run scenarios or machines with real members on this computer.")
  command:argument("files", "Lua files that return raft.scenario { ... }, or a"
    .. " machine."):args("+"):argname("FILE")
  command:option("--machine-options", "For a machine: the argument of its"
    .. " new(), as JSON.")
    :args(1):argname("JSON"):convert(named("--machine-options", parsers.json))
  command:flag("--no-sandbox", "For a machine: all of Lua's libraries.")
  command:option("--time", "How long a workload or a machine runs; another"
    .. " scenario is repeated until then."):args(1):argname("TIME")
    :convert(named("--time", parsers.time))
  command:option("--seed", "Seed of the random faults; default 1.")
    :args(1):argname("N"):convert(named("--seed", parsers.seed))
  command:option("--seeds", "Run these seeds, one after the other: 1..5.")
    :args(1):argname("A..B"):convert(named("--seeds", parsers.seed_range))
  command:flag("--strict", "Count a warning about the machine as a failure.")
  read.member_count(command)
  command:option("--keep", "Keep all files in this directory; default: keep"
    .. " them only after a failure."):args(1):argname("DIR")
    :convert(named("--keep", parsers.directory))
  command:option("--bug", "Members with this known bug: see luaraft bugs.")
    :args(1):argname("NAME")
  command:option("--level", "Log level of the members: info, debug or wire.")
    :args(1):argname("LEVEL"):convert(named("--level",
      parsers.one_of { "info", "debug", "wire" }))
  command:option("--port", "Members use the ports after this one.")
    :args(1):argname("N"):convert(named("--port", a_port))
  command:flag("--plain", "Use the client in pure Lua, raft.plain.")
  read.reports(command)
  command:flag("--tls", "Use TLS, and renew certificates during the run.")
  command:flag("--namespaces", "Give each member its own network namespace, so"
    .. " that real TCP connections break.")
  command:flag("--faults", "List the faults that the members can have on this"
    .. " computer, and run nothing.")
  command:option("--shrink", "After a failure, search fewer faults that fail"
    .. " too, in at most this many runs."):args(1):argname("RUNS")
    :convert(named("--shrink", read.number))
  command:flag("--traceback", "Show the traceback of an error in luaraft.")
  command:flag("--json", "Print JSON, one line per run.")
end

return chaos_arguments
