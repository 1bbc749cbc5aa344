-- SPDX-License-Identifier: MIT
--
-- run.lua - the command luaraft chaos: runs scenarios on real processes.
--
-- The scenario files run one after the other; in this file each is called a
-- 'subject'. After a failure the first line of output says what failed.
-- cli/test/chaos/seed.lua does one run.

local Audit = require "raft.internal.chaos.audit.audit"
local chaos_seed = require "raft.internal.cli.test.chaos.seed"
local core = require "raft.core"
local directory = require "raft.internal.chaos.directory"
local drive = require "raft.drive"
local exit_code = require "raft.internal.support.exit_code"
local faults_command = require "raft.internal.cli.test.chaos.faults"
local resolve = require("raft.scenario").resolve
local subjects = require "raft.internal.cli.test.sim.subjects"
local suite = require "raft.internal.cli.test.sim.suite"
local totals = require "raft.internal.cli.test.sim.totals"

local cli_chaos = {}

local OK, FAILED = exit_code.OK, exit_code.FAILED
local USAGE, UNKNOWN = exit_code.USAGE, exit_code.UNKNOWN

-- Runs a scenario. With --time, a scenario without a workload is repeated with
-- further seeds until the time is over or a run does not pass.
local function run_subject(io, subject, args)
  local range = args.seeds or args.seed
  local seed = range and range.first or subject.seed or 1
  subject.notes, subject.last_seed, subject.ends = {}, seed, math.huge
  if args.time and not subject.duration then
    subject.last_seed, subject.ends = math.huge, core.now() + args.time
  end
  if args.seeds then
    subject.last_seed = args.seeds.last
  end
  local code
  repeat
    code = chaos_seed.run(io, subject, seed, args)
    seed = seed + 1
  until code ~= OK or subject.is_over
  return code
end

local function has_callers(subject, options)
  local new = { machine = subject.label, sandbox = options.sandbox }
  return Audit.describe(options).callers
    or subject.is_upgrade and Audit.describe(new).callers
end

-- Loads the scenarios. Returns nil and a message if one cannot be loaded. Sets
-- args.several if there will be more than one run.
local function read_subjects(args)
  local list, message = subjects.of(args)
  if not list then
    return nil, message
  end
  args.several = #list > 1 or args.seeds ~= nil
  for _, subject in ipairs(list) do
    if not subject.scenario then
      return nil, ("%s: expected the file to return raft.scenario { … }, got"
        .. " options for sim.run"):format(subject.label)
    end
    local own = resolve(subject.scenario)
    subject.duration = own.workload and own.duration
    subject.is_tour = rawget(own.nemesis or {}, "tour_options") ~= nil
    if subject.scenario.is_partial == false then -- random steps of raft.drive
      subject.duration = drive.REAL_US
    end
    if subject.is_machine and has_callers(subject, own) then
      subject.tls = true -- members know a caller by its certificate
    end
    args.several = args.several or args.time and not subject.duration
  end
  return list
end

local function run_all(io, list, args)
  local code = OK
  args.all = totals.new_all()
  args.all.totals[1] = totals.new()
  for _, subject in ipairs(list) do
    local ok, outcome = pcall(run_subject, io, subject, args)
    io.progress(nil)
    if core.sim_interrupted() then -- which has also caused any error
      io.err("luaraft chaos: interrupted; " .. totals.last_line(args.all))
      code = exit_code.worse(exit_code.worse(code, ok and outcome or OK),
        UNKNOWN)
      return args.suite:close(io, code, "interrupted")
    elseif not ok then
      local text = tostring(outcome):gsub("[\r\n]+", " ")
      args.suite:tee(io.err)(("luaraft chaos: %s: %s\n"):format(subject.label,
        text))
      args.suite:add(subject.label, "cannot run", text)
      totals.add_failure(args.all, "cannot run", true)
      outcome = FAILED
    end
    code = exit_code.worse(code, outcome)
  end
  io.text(totals.last_line(args.all))
  return args.suite:close(io, code)
end

--- Runs luaraft chaos, which plays scenarios against real processes.
---@param io { out: function, err: function, progress: function? } the output
--- functions
---@param args table the parsed command line
---@return integer exit_code
function cli_chaos.run(io, args)
  local list, message
  args.suite, message = suite.open("luaraft chaos", args)
  if not args.suite then
    io.err("luaraft chaos: " .. message .. "\n")
    return USAGE
  end
  list, message = read_subjects(args)
  if list and args.faults then
    return args.suite:close(io, faults_command.run(io, list, args),
      "--faults runs no scenario")
  end
  local ok = list ~= nil ---@type boolean?
  core.sim_interrupt(true, true)
  if ok and args.keep then
    ok, message = directory.claim(args.keep)
    message = message and "--keep: " .. message
  end
  if not ok then
    core.sim_interrupt(false)
    io.err("luaraft chaos: " .. message .. "\n")
    return args.suite:close(io, USAGE, message)
  end
  local code
  -- With --json, stdout has only JSON.
  local progress = io.progress or function(_) end
  ok, code = pcall(run_all, { out = io.out, err = io.err, progress = progress,
    text = args.suite:tee(args.json and io.err or io.out) }, list, args)
  core.sim_interrupt(false)
  progress(nil)
  if args.keep then
    directory.release(args.keep)
  end
  if not ok then
    error(code, 0)
  end
  return code
end

return cli_chaos
