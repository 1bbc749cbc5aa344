-- SPDX-License-Identifier: MIT
--
-- sim.lua - the command luaraft sim.

local coverage = require "raft.internal.cli.test.coverage"
local flags = require "raft.internal.cli.flags"
local parsers = require "raft.internal.cli.parsers"

local function store_page(args, _, words)
  args.view = words[1] or ""
end

---@class raft.cli.command.sim: raft.cli.Command
local command = {
  name = "sim", group = "test",
  summary = "Run scenarios or machines in the simulator.",
  flags = {
    { "files FILE", "Lua files that return a scenario, a machine, or the"
      .. " options of `raft.sim.run`.", args = "*" },
    { "--profile NAME", "Run a built-in profile, such as `everything`." },
    { "--seeds A..B", "Run these seeds: `1..1000`. A single number is one"
      .. " seed.", parse = parsers.seed_range },
    { "--seed N", "Run this seed.", parse = parsers.seed_range,
      implied = "the file's seed or 1, and 1..5 for a machine" },
    { "--shard K/N", "Run the Kth of N parts of the seeds: `2/8`. N is at most"
      .. " 100,000.", parse = parsers.shard },
    { "--jobs N", "Run this many processes at once.", parse = parsers.number(),
      implied = "1; up to 2 for the default seeds of a machine; one per core"
        .. " for --search, and for 200 seeds or more without --time" },
    { "--time TIME", "Run further seeds until this time is over, for each"
      .. " file.", parse = parsers.time },
    { "--search TIME", "Search each machine for this much CPU time on each"
      .. " core.", parse = parsers.time,
      implied = "a few seconds, unless an option chooses the runs" },
    { "--search-seed N", "Seed of the search.",
      parse = parsers.number(1000000000000), implied = "the first seed" },
    { "--search-steps N", "Like --search, for this many calls.",
      parse = parsers.number() },
    { "--no-search", "Run only the seeds of a machine." },
    flags.SCENARIO,
    { "--trace FORM", "Print the trace of the run: `text` or `json`.",
      parse = parsers.one_of { "text", "json" } },
    { "--view PAGE", "Write a page of HTML that shows the run. Without PAGE, it"
      .. " is named after the file and the seed.", args = "?",
      action = store_page, is_output = true },
    { "--record FILE", "Write a schedule that replays the run.",
      is_output = true },
    { "--history FILE", "Write the clients' operations. The name ends in"
      .. " `.jsonl` or `.edn`.", is_output = true },
    coverage.FLAGS,
    { "--twice", "Run each seed twice and compare the traces." },
    { "--no-shrink", "Do not shrink a failing schedule." },
    { "--json", "Print JSON, one line per file or profile." },
    { "--lines", "Print JSON lines, as --jobs reads them.", hidden = true },
  },
  exit_codes = {
    [0] = "All checks have passed.",
    [1] = "A check has failed.",
    [2] = "Wrong usage, or a mistake in a file.",
    [3] = "Inconclusive: the scenario is not applicable, a check could not"
      .. " decide, or Ctrl-C came before any failure.",
  },
  runs_user_code = true,
}

function command.prints_json(args)
  return args.json or args.trace == "json"
end

---@type raft.cli.Run
function command.run(console, args)
  return require("raft.internal.cli.test.sim.run").run(console, args)
end

return command
