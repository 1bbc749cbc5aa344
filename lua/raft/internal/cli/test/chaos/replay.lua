-- SPDX-License-Identifier: MIT
--
-- replay.lua - saves the faults of a run of luaraft chaos as a scenario,
-- and shortens it for --shrink.

local chaos = require "raft.chaos"
local core = require "raft.core"
local file = require "raft.internal.chaos.schedule.file"
local file_tree = require "raft.internal.support.file_tree"
local identity_of =
  require("raft.internal.harness.scenario.result.shrink").identity_of
local output = require "raft.internal.support.output"
local scenario = require "raft.scenario"
local shell = require "raft.internal.support.shell"
local shorten = require "raft.internal.chaos.schedule.shorten"

local replay = {}

local WHOLE, SMALL = "replay.lua", "replay-small.lua"

-- Writes a schedule, and returns the path of its file.
local function write(run, name, plan)
  local _, original = scenario.resolve(run.subject.scenario)
  local of, path = assert(original.path), run.kept .. "/" .. name
  if of == WHOLE or of == SMALL then -- 'of' is first looked up beside the file
    of = core.file_resolve(of) or of
  end
  local ok, message = output.write(path, "own", { file.text(plan, of,
    ("The faults of %s, for luaraft chaos%s"):format(of, run.flags)) })
  return ok and path or error(message, 0)
end

-- Returns a function that runs a schedule and says whether it fails like the
-- original run.
local function runner(io, run, args)
  local count, dir = 0, run.dir .. "/again"
  return function(plan)
    count = count + 1
    io.progress(("%s: shrinking: %d faults, run %d of %d"):format(
      run.subject.label, #plan.faults, count, args.shrink))
    assert(file_tree.remove(dir))
    assert(file_tree.create(dir))
    local ok, result = pcall(chaos.run,
      file.scenario(plan, run.subject.scenario), { dir = dir,
        plain = args.plain, strict = args.strict,
        port = args.port, namespaces = args.namespaces or nil,
        tls = args.tls, level = run.level, owns_process = true })
    if core.sim_interrupted() then
      error("interrupted", 0)
    end
    return ok and identity_of(result) == identity_of(run.result)
  end
end

local function shrink(io, run, args)
  local plan, path = run.result.fault_schedule, nil
  local ok, result = pcall(shorten.run, plan, { runs = args.shrink,
    fails = runner(io, run, args),
    on_better = function(better) -- at once, in case of Ctrl-C
      path = better ~= plan and write(run, SMALL, better) or nil
    end })
  io.progress(nil)
  if not ok and core.sim_interrupted() then
    io.text(path and ("  shrunk so far: %s\n"):format(path) or "")
    return { file = path, interrupted = true }
  elseif not ok then
    error(result, 0)
  end
  local rate = ("fails again in %d of %d runs"):format(result.failed,
    result.measured)
  io.text(path and ("  shrunk to %d of %d faults, %.1f s of %.1f s, in %d"
    .. " runs: %s; it %s\n"):format(#result.best.faults, #plan.faults,
    result.best.duration_us / 1e6, plan.duration_us / 1e6, result.runs, path,
    rate)
    or ("  not shrunk in %d runs; %s %s\n"):format(result.runs, WHOLE,
      rate))
  return { file = path, faults = #result.best.faults, runs = result.runs,
           measured = result.measured, failed = result.failed }
end

--- Writes the files of a run that has been kept.
---@param io { text: function, progress: function }
---@param run { subject: table, result: SimResult, dir: string, kept: string,
--- level: string, flags: string? } 'dir' is the temporary directory of the run
---@param args table the parsed command line
---@return table? replay for --json; nil: the run had no nemesis
function replay.save(io, run, args)
  local plan = run.result.fault_schedule
  local violation = run.result.violation
  -- An expectation is about the whole run, so a shorter one tests another.
  local is_shrunk = args.shrink and violation
    and violation.name ~= "expectation" and not violation.is_misuse
    and not run.result.interrupted
  if not plan then
    if is_shrunk then
      io.text "  not shrunk: only the faults of a nemesis can be\n"
    end
    return nil
  end
  run.flags = (args.namespaces and " --namespaces" or "")
    .. (args.plain and " --plain" or "")
    .. (args.tls and " --tls" or "") .. (args.strict and " --strict" or "")
  local saved = { file = write(run, WHOLE, plan), faults = #plan.faults }
  io.text(("  same faults: luaraft chaos %s%s\n"):format(
    shell.typed(saved.file), run.flags))
  if is_shrunk and plan.tour then
    io.text "  not shrunk: the replay of a tour has only its bad cells\n"
    return saved
  end
  saved.small = is_shrunk and shrink(io, run, args) or nil
  return saved
end

return replay
