-- SPDX-License-Identifier: MIT
--
-- test.lua - the command luaraft test.

local flags = require "raft.cli.flags"
local parsers = require "raft.cli.parsers"

---@class raft.cli.command.test: raft.cli.Command
local command = {
  name = "test", group = "test",
  summary = "Run all tests of a project, and keep each new failure.",
  flags = {
    { "files FILE", "Machines, scenarios and specs. Default: all of this"
      .. " directory.", args = "*" },
    { "--time TIME", "Run the seeds this long for each file, and the search"
      .. " for each machine.", read = parsers.duration },
    { "--view PAGE", "Draw the first failure, or else a run that has passed.",
      args = "?", action = function(given, _, words)
        given.view = words[1] or ""
      end },
    flags.MACHINE_OPTIONS,
    { "--junit FILE", "Write the results as JUnit XML.", is_output = true },
    { "--json", "Print JSON." },
  },
  exit_codes = {
    [0] = "Passed.",
    [1] = "A test has failed.",
    [2] = "Wrong usage, a mistake in a file, or nothing to test.",
    [3] = "Inconclusive, also after Ctrl-C.",
  },
  runs_user_code = true,
}

function command.check(given)
  return given.view == "-" and "--view: expected a file, got -" or nil
end

---@type raft.cli.Run
function command.run(console, given)
  return require("raft.cli.test.test.run").run(console, given)
end

return command
