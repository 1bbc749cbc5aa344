-- SPDX-License-Identifier: MIT
--
-- check.lua - the command luaraft check.

local parsers = require "raft.internal.cli.parsers"
local quantity = require "raft.internal.support.quantity"

---@class raft.cli.command.check: raft.cli.Command
local command = {
  name = "check", group = "test",
  summary = "Check whether recorded histories are linearizable, or isolated.",
  flags = {
    { "files FILE", "Histories as JSON, EDN or logs of Jepsen. `-` is stdin.",
      args = "+" },
    { "--model MODEL", "Name of a model, or a Lua file that returns one.",
      implied = "guessed from the history" },
    { "--isolation LEVEL", "The isolation level that transactions must have,"
      .. " such as `serializable`. Their model is `list-append` or"
      .. " `rw-register`." },
    { "--promises LIST", "Check only these weaker promises:"
      .. " `no-lost-writes,replicas-agree`." },
    { "--initial JSON", "First state of each object, such as `0`.",
      parse = parsers.json, implied = "that of the model" },
    { "--order ORDER", "What orders the events: `time` or `file`.",
      choices = { "time", "file" } },
    { "--strict", "Exit with 3 if a history passes only with a warning, as"
      .. " that of a coarse clock." },
    { "--limit-states N", "Stop the search of a key after this many states.",
      parse = parsers.number(), default = "20000000" },
    { "--limit-memory SIZE", "Memory limit for reading and searching.",
      parse = quantity.size, default = "1GiB" },
    { "--limit-time TIME", "CPU time limit for each file.",
      parse = quantity.duration, implied = "no limit" },
    { "--no-partition", "Check all keys together, not one by one." },
    { "--json", "Print JSON, one line per file." },
  },
  exit_codes = {
    [0] = "Each history is linearizable, or keeps its isolation level or its"
      .. " promises.",
    [1] = "A history has failed the check.",
    [2] = "Wrong usage, or a file cannot be read or does not fit its model.",
    [3] = "Inconclusive: a limit was reached, nothing was tested, transactions"
      .. " have no --isolation, or the orders of the file and of its times"
      .. " disagree.",
  },
  runs_user_code = true,
}

---@type raft.cli.Run
function command.run(console, args)
  return require("raft.internal.cli.test.check.run").run(console, args)
end

return command
