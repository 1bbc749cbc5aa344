-- SPDX-License-Identifier: MIT
--
-- maelstrom.lua - the command luaraft maelstrom test. It writes its flags into
-- a scenario, and gives that to luaraft chaos or sim.

local commands = require "raft.internal.cli.commands"
local core = require "raft.core"
local exit_code = require "raft.internal.support.exit_code"
local output = require "raft.internal.support.output"
local parsers = require "raft.internal.cli.parsers"
local source = require "raft.internal.harness.schedule.source"

-- These become options of raft.maelstrom, which checks them.
local OPTIONS = {
  { "--workload NAME", "Such as `echo` or `kafka`. Also `-w`.", short = "-w",
    implied = "lin-kv" },
  { "--node-count N", "Run N members, from `n0`. Overrides --nodes." },
  { "--nodes NAMES", "Run these members.", implied = "n1,n2,n3,n4,n5" },
  { "--concurrency N", "Number of clients. `2n` is two per member.",
    implied = "1n" },
  { "--time-limit SECONDS", "How long the clients run.", implied = "60" },
  { "--rate N", "Requests per second.", implied = "5" },
  { "--latency MS", "Mean delay of messages, except those of clients.",
    implied = "0" },
  { "--latency-dist NAME", "`constant`, `uniform` or `exponential`.",
    implied = "constant" },
  { "--topology NAME", "`grid`, `line`, `total`, or `tree2` to `tree4`.",
    implied = "grid" },
  { "--nemesis FAULTS", "Some of"
    .. " `partition,kill,crash,pause,loss,duplicate,reorder`." },
  { "--nemesis-interval SECONDS", "Mean time between faults, up to half the"
    .. " time limit.", implied = "10" },
  { "--availability SHARE", "What must succeed: `0.9` or `total`." },
  { "--consistency-models LEVELS", "Isolation levels, separated by commas.",
    implied = "strict-serializable" },
  { "--key-count N", "Keys in use at a time.", implied = "4" },
  { "--max-txn-length N", "Steps of a transaction.", implied = "4" },
  { "--max-writes-per-key N", "Writes after which a key is replaced.",
    implied = "16" },
  { "--log-stderr", "Print the program's stderr as it comes." },
  { "--simulate", "Use simulated time.",
    implied = "for .lua and .go without #!" },
}

---@class raft.cli.command.maelstrom: raft.cli.Command
local command = {
  name = "maelstrom", group = "learn",
  summary = "Test a program with a workload of Maelstrom.",
  flags = {
    { "verb", "Always `test`.", parse = parsers.one_of { "test" } },
    { "words ARGUMENT", "Arguments of the program.", args = "*" },
    { "--bin FILE", "The program.", count = 1 },
    OPTIONS,
    { "--test-count N", "Run this many seeds.", parse = parsers.number(),
      default = "1" },
  },
  exit_codes = {
    [0] = "All checks have passed.",
    [1] = "A check or the program has failed.",
    [3] = "Inconclusive, as on an overloaded host.",
  },
}

-- Returns the option 'bin', or nil and a message.
local function program_of(path, words)
  if core.file_look(path) ~= "file" then
    return nil, ("--bin: expected the file of a program, found none at %s")
      :format(path)
  end
  local file = io.open(path, "rb")
  local head = file and file:read(256) or ""
  if file then
    file:close()
  end
  local interpreter = head:match "^#!%s*(%S+)"
  if interpreter and not core.file_look(interpreter) then
    return nil, ("%s, line 1: expected an interpreter at %s, found none")
      :format(path, interpreter)
  end
  local language = not interpreter and path:match "%.(%a+)$"
  if language == "lua" or language == "go" then
    if words[1] then
      return nil, ("expected no arguments for %s, got %s"):format(path,
        words[1])
    end
    return path
  end
  table.insert(words, 1, (path:find "^%.?/" and "" or "./") .. path)
  if language == "py" then
    table.insert(words, 1, "python3")
  end
  return words
end

-- Returns the options of raft.maelstrom, or nil and a message.
local function options_of(args)
  -- Copies of challenge 6c have an en dash in this flag.
  if args.words[1] == "–-nemesis" and args.words[2] then
    table.remove(args.words, 1)
    args.nemesis = table.remove(args.words, 1)
  end
  local bin, message = program_of(args.bin, args.words)
  if not bin then
    return nil, message
  end
  local o = { bin = bin }
  for _, flag in ipairs(OPTIONS) do
    local key = commands.key(flag)
    o[key] = tonumber(args[key] or "") or args[key]
  end
  if o.availability == "total" then
    o.availability = 1
  end
  if type(bin) == "string" then
    o.simulate = true
  end
  local ok, mistake = pcall(require "raft.maelstrom", o)
  if not ok then
    return nil, mistake
  end
  return o
end

---@type raft.cli.Run
function command.run(console, args, context)
  local o, mistake = options_of(args)
  if not o then
    console.err(("luaraft: %s\n"):format(mistake))
    return exit_code.USAGE
  end
  local path, message = output.create(("test-%s.lua"):format(
    o.workload or "lin-kv"),
    ('return require "raft.maelstrom" %s\n'):format(source.value(o)))
  if not path then
    return context:fail(message)
  end
  return require("raft.cli").run({ o.simulate and "sim" or "chaos", path,
    "--seeds", ("1..%.0f"):format(args.test_count) }, context.raft, console)
end

return command
