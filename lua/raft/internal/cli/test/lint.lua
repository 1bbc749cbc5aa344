-- SPDX-License-Identifier: MIT
--
-- lint.lua - the subcommand luaraft lint: prints the report of raft/lint.lua.

local cli_coverage = require("raft.internal.cli.test.coverage")
local core = require("raft.core")
local flags = require "raft.internal.cli.flags"
local json = require("raft.internal.support.json")
local parsers = require("raft.internal.cli.parsers")
local report_story = require "raft.internal.harness.report.story"
local shell = require("raft.internal.support.shell")
local upgrade_report = require "raft.internal.cli.change.upgrade.report"
local warnings = require("raft.internal.member.watcher.warnings")

---@class raft.cli.command.lint: raft.cli.Command
local command = {
  name = "lint", group = "test",
  summary = "Test a state machine with random calls: invariants, determinism,"
    .. " snapshots.",
  flags = {
    flags.MACHINE,
    { "--commands N", "How many random commands to apply. With --replay: how"
      .. " many of the latest to compare.", parse = parsers.number(),
      default = "500" },
    { "--seed N", "Seed of the random commands.", parse = parsers.number(),
      default = "1" },
    { "--limit-time TIME", "CPU time for generating calls. Their checks always"
      .. " finish, and run `init` about 20 times. With --replay: the limit for"
      .. " tasks and index rebuilds.",
      parse = parsers.duration, default = "10s" },
    { "--replay DIR", "Instead of the tests: try the machine on the state and"
      .. " the latest commands in a member's directory.",
      parse = parsers.directory },
    flags.ACCEPT, flags.ADD_ROLLBACK, flags.REBUILD_INDEXES, flags.RENAME,
    flags.VARIABLES,
    flags.with(flags.MACHINE_OPTIONS,
      { implied = "with --replay, the stored options" }),
    flags.REPLAY_MEMORY, flags.NO_SANDBOX, flags.STRICT, cli_coverage.FLAGS,
    flags.DEFAULTS, { "--json", "Print JSON." },
    { "--with-text", "Also print the text, to stderr.", hidden = true },
  },
  exit_codes = {
    [0] = "No problem was found.",
    [1] = "A problem was found.",
    [2] = "Wrong usage, or there is no such machine.",
  },
}

-- A machine names its files relative to its own directory.
local function locate(report, text)
  local directory = report.machine:gsub("^%./", ""):match "^.*/" or ""
  return text and text:gsub("%S+%.lua", function(name)
    return core.file_look(directory .. name) == "file" and directory .. name
  end)
end

local function finding_line(report, args)
  local finding = report.finding
  local text = finding.text
  if not text:find(report.machine, 1, true) then
    text = report.machine .. ": " .. text
  end
  if finding.index and finding.kind ~= "invariant" then -- which names it
    text = ("%s [entry %d, command %s%s]"):format(text, finding.index,
      finding.shown, finding.caller and ", as " .. finding.caller or "")
  end
  local options = ""
  if args.machine_options then
    options = options .. " --machine-options "
      .. shell.typed(json.encode(args.machine_options.value))
  end
  if args.min_coverage then
    options = ("%s --min-coverage %g"):format(options, args.min_coverage)
  end
  return ("%s: %s\n%s  again: luaraft lint %s --seed %d --commands %d%s%s%s\n")
    :format(finding.kind, text,
      warnings.indented(locate(report, finding.traceback)),
      shell.typed(args.machine), args.seed, args.commands, options,
      args.no_sandbox and " --no-sandbox" or "",
      args.strict and " --strict" or "")
end

-- Returns the verdict for the summary line, if nothing was found. A command
-- that fails exercises little of the machine's code. So the verdict is not
-- "fine" if half or more of the test commands failed.
---@param report table see raft/lint.lua
---@return string
local function verdict(report)
  if 2 * report.errors >= math.max(report.commands, 1) then
    return "nothing found, but little was tested,"
  end
  for _, warning in ipairs(report.warnings) do
    if warning.kind == "never_succeeded" then
      return "nothing found, but not every handler was tested,"
    end
  end
  if report.crashes == 0 then
    return "nothing found, but no crash was tried,"
  end
  return "fine"
end

-- Returns the end of the summary line.
local function counts(report)
  local text = ""
  if report.errors > 0 then
    text = ("; %d of %d commands failed"):format(report.errors, report.commands)
  end
  if report.raised > 0 then
    text = ("%s, %d with a Lua error"):format(text, report.raised)
  end
  if report.warnings[1] then
    text = ("%s; warnings: %d"):format(text, #report.warnings)
  end
  return text
end

local function summary_line(report)
  if report.ok then
    return ("%s: %s after %d commands to three members and %d to a cluster"
      .. " with crashes; the longest took about %d thousand instructions%s\n")
      :format(report.machine, verdict(report), report.commands,
        report.cluster_commands,
        math.max(math.floor(report.instructions / 1000), 1), counts(report))
  end
  local text = ("%s: failed after %d command%s"):format(report.machine,
    report.commands, report.commands == 1 and "" or "s")
  if report.cluster_commands > 0 then
    text = ("%s to three members and %d to a cluster with crashes"):format(text,
      report.cluster_commands)
  end
  return text .. counts(report) .. "\n"
end

local function as_text(console, report, args)
  for _, warning in ipairs(report.warnings) do
    warning.file = locate(report, warning.file)
    warning.traceback = locate(report, warning.traceback)
  end
  for _, remark in ipairs(report.remarks) do
    console.out(("remark: %s: %s\n"):format(locate(report, remark.place),
      remark.text))
  end
  console.out(warnings.text(report.warnings))
  if report.ok or report.finding.kind == "coverage" then
    console.out(require("raft.coverage").text(report.coverage))
  end
  if report.finding then
    console.out(finding_line(report, args)
      .. report_story.text(report.finding.story, "    "))
    if report.commands == 0 then -- the machine could not be loaded
      return
    end
  end
  console.out(summary_line(report))
end

local function as_json(console, report)
  local finding = report.finding
  if finding then
    finding.command = finding.shown
    finding.shown = nil
  end
  console.out(json.encode(report) .. "\n")
end

---@type raft.cli.Run
function command.run(console, args, context)
  if args.replay or upgrade_report.needs_replay(args) then
    return upgrade_report.replay(console, args, context)
  end
  local problem = cli_coverage.write(args)
  if problem then
    console.err("luaraft lint: " .. problem .. "\n")
    return 2
  end
  local progress = console.progress or function() end
  progress(("%s: generating calls for up to %s"):format(args.machine,
    args.limit_time))
  local report, message = require("raft.lint").run {
    machine = args.machine, commands = args.commands, seed = args.seed,
    time = args.limit_time, sandbox = not args.no_sandbox,
    strict = args.strict, progress = progress,
    machine_options = args.machine_options and args.machine_options.value,
  }
  progress(nil)
  if not report then
    console.err("luaraft lint: " .. message .. "\n")
    return 2
  end
  problem = cli_coverage.write(args, report.line_hits)
    or cli_coverage.shortfall(args, report.coverage)
  report.line_hits = nil
  if problem and report.ok then
    report.ok, report.finding = false, { kind = "coverage", text = problem }
  end
  if args.with_text then
    as_text({ out = console.err }, report, args)
  end
  if args.json then
    as_json(console, report)
  else
    as_text(console, report, args)
  end
  return report.ok and 0 or 1
end

return command
