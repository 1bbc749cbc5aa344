-- SPDX-License-Identifier: MIT
--
-- test.lua - the command luaraft test.

local flags = require "raft.internal.cli.flags"
local parsers = require "raft.internal.cli.parsers"

---@class raft.cli.command.test: raft.cli.Command
local command = {
  name = "test", group = "test",
  summary = "Run all tests of a project, and keep each new failure.",
  flags = {
    { "files FILE", "Machines, scenarios, specs and directories. Default: all"
      .. " of this directory.", args = "*" },
    { "--time TIME", "Run the seeds this long for each file, and the search"
      .. " for each machine.", parse = parsers.duration },
    { "--seed N", "The first seed. A scenario's own seed holds.",
      parse = parsers.number(1000000000000), implied = "1" },
    { "--upgrade-from FILE", "Also test an upgrade from this old version of the"
      .. " machine." },
    flags.RENAME, flags.VARIABLES,
    { "--jobs N", "Run this many tests of machines at once.",
      parse = parsers.number(), implied = "one per core" },
    { "--verbose", "Print all the output of each test that has not passed." },
    { "--view PAGE", "Draw the first failure, or else a run that has passed.",
      args = "?", action = function(args, _, words)
        args.view = words[1] or ""
      end },
    flags.MACHINE_OPTIONS, flags.DEFAULTS,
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

function command.check(args)
  return args.view == "-" and "--view: expected a file, got -" or nil
end

---@type raft.cli.Run
function command.run(console, args)
  local directory = require "raft.internal.cli.test.runner.directory"
  for _, path in ipairs(args.files) do
    if directory.is_project(path) and args.files[2] then
      console.err(("luaraft test: %s is a whole project; name it alone\n")
        :format(path))
      return 2
    elseif directory.is_project(path) then
      return directory.enter(args)
    end
  end
  return require("raft.internal.cli.test.runner.run").run(console, args)
end

return command
