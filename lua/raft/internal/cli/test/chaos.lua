-- SPDX-License-Identifier: MIT
--
-- chaos.lua - the command luaraft chaos.

local flags = require "raft.internal.cli.flags"
local parsers = require "raft.internal.cli.parsers"

---@class raft.cli.command.chaos: raft.cli.Command
local command = {
  name = "chaos", group = "test",
  summary = "Run scenarios or machines with real members on this host.",
  flags = {
    { "files FILE", "Lua files that return a scenario or a machine.",
      args = "+" },
    { "--time TIME", "How long a workload or a machine runs. Another scenario"
      .. " is repeated until this time is over.", parse = parsers.time,
      implied = "as in the file, and 30s for a machine" },
    { "--seed N", "Seed of the random faults.", parse = parsers.seed,
      implied = "the file's seed or 1" },
    { "--seeds A..B", "Run these seeds, one after the other: `1..5`.",
      parse = parsers.seed_range },
    flags.SCENARIO,
    { "--keep DIR", "Keep all files in this directory, which must be new or"
      .. " empty. Each of several runs gets its own `DIR/FILE-SEED-chaos/`.",
      parse = parsers.directory, implied = "keep files only after a failure" },
    { "--level LEVEL", "Log level of the members: `info`, `debug` or `wire`."
      .. " The last logs about 70 KB per second and member.",
      parse = parsers.one_of { "info", "debug", "wire" },
      implied = "wire, but info for a tour or a run of over an hour" },
    { "--port N", "Members listen at 127.0.0.1, from port N + 1 on.",
      parse = parsers.number(65000),
      implied = "7100, at a random address in 127.0.0.0/8" },
    { "--plain", "Use the client in pure Lua, `raft.plain`. It needs LuaSocket,"
      .. " and LuaSec for --tls." },
    { "--tls", "Use TLS, and renew certificates during the run." },
    { "--namespaces", "Give each member its own network namespace, so that real"
      .. " TCP connections break." },
    { "--faults", "List the faults that the members can have on this host,"
      .. " and run nothing." },
    { "--shrink RUNS", "After a failure, search for fewer faults that fail too,"
      .. " in at most this many runs.", parse = parsers.number() },
    { "--json", "Print JSON, one line per run." },
  },
  exit_codes = {
    [0] = "All checks have passed.",
    [1] = "A check has failed, or a run could not start.",
    [2] = "Wrong usage, or a mistake in a file.",
    [3] = "Inconclusive: the scenario is not applicable, a check could not"
      .. " decide, or Ctrl-C came before any failure.",
  },
  runs_user_code = true,
}

---@type raft.cli.Run
function command.run(console, args)
  return require("raft.internal.cli.test.chaos.run").run(console, args)
end

return command
