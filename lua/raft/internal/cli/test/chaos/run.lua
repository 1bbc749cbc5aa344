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
local function run_subject(io, subject, given)
  local range = given.seeds or given.seed
  local seed = range and range.first or subject.seed or 1
  subject.notes, subject.last_seed, subject.ends = {}, seed, math.huge
  if given.time and not subject.duration then
    subject.last_seed, subject.ends = math.huge, core.now() + given.time
  end
  if given.seeds then
    subject.last_seed = given.seeds.last
  end
  local code
  repeat
    code = chaos_seed.run(io, subject, seed, given)
    seed = seed + 1
  until code ~= OK or subject.is_over
  return code
end

local function has_callers(subject, own)
  local new = { machine = subject.label, sandbox = own.sandbox }
  return Audit.describe(own).callers
    or subject.is_upgrade and Audit.describe(new).callers
end

-- Loads the scenarios. Returns nil and a message if one cannot be loaded. Sets
-- given.several if there will be more than one run.
local function read_subjects(given)
  local list, message = subjects.of(given)
  if not list then
    return nil, message
  end
  given.several = #list > 1 or given.seeds ~= nil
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
    given.several = given.several or given.time and not subject.duration
  end
  return list
end

local function run_all(io, list, given)
  local code = OK
  given.all = totals.new_all()
  given.all.totals[1] = totals.new()
  for _, subject in ipairs(list) do
    local ok, one = pcall(run_subject, io, subject, given)
    io.progress(nil)
    if core.sim_interrupted() then -- which has also caused any error
      io.err("luaraft chaos: interrupted; " .. totals.last_line(given.all))
      code = exit_code.worse(exit_code.worse(code, ok and one or OK), UNKNOWN)
      return given.suite:close(io, code, "interrupted")
    elseif not ok then
      local text = tostring(one):gsub("[\r\n]+", " ")
      given.suite:tee(io.err)(("luaraft chaos: %s: %s\n"):format(subject.label,
        text))
      given.suite:add(subject.label, "cannot run", text)
      totals.add_failure(given.all, "cannot run", true)
      one = FAILED
    end
    code = exit_code.worse(code, one)
  end
  io.text(totals.last_line(given.all))
  return given.suite:close(io, code)
end

--- Runs luaraft chaos, which plays scenarios against real processes.
---@param io { out: function, err: function, progress: function? } the output
--- functions
---@param given table the parsed command line
---@return integer exit_code
function cli_chaos.run(io, given)
  local list, message
  given.suite, message = suite.open("luaraft chaos", given)
  if not given.suite then
    io.err("luaraft chaos: " .. message .. "\n")
    return USAGE
  end
  list, message = read_subjects(given)
  if list and given.faults then
    return given.suite:close(io, faults_command.run(io, list, given),
      "--faults runs no scenario")
  end
  local ok = list ~= nil ---@type boolean?
  core.sim_interrupt(true, true)
  if ok and given.keep then
    ok, message = directory.claim(given.keep)
    message = message and "--keep: " .. message
  end
  if not ok then
    core.sim_interrupt(false)
    io.err("luaraft chaos: " .. message .. "\n")
    return given.suite:close(io, USAGE, message)
  end
  local code
  -- With --json, stdout has only JSON.
  local progress = io.progress or function(_) end
  ok, code = pcall(run_all, { out = io.out, err = io.err, progress = progress,
    text = given.suite:tee(given.json and io.err or io.out) }, list, given)
  core.sim_interrupt(false)
  progress(nil)
  if given.keep then
    directory.release(given.keep)
  end
  if not ok then
    error(code, 0)
  end
  return code
end

return cli_chaos
