-- SPDX-License-Identifier: MIT
--
-- chaos.lua - the command luaraft chaos: runs scenarios on real processes.
--
-- The scenario files run one after the other; in this file each is called a
-- 'subject'. After a failure the first line of output says what failed. The
-- directory of the members is removed at the end of each run, whatever the
-- outcome. If the run failed or --keep is given, its files are first copied to
-- another directory.
--
-- Exit codes: 0: all runs pass; 1: a run fails or could not start; 2: wrong
--             usage, or a file cannot be read; 3: a run is inconclusive or not
--             applicable, or the command was interrupted.

local chaos = require "raft.chaos"
local core = require "raft.core"
local exit_code = require "raft.support.exit_code"
local directory = require "raft.chaos.directory"
local faults_command = require "raft.cli.chaos.faults"
local replay = require "raft.cli.chaos.replay"
local resolve = require("raft.scenario").resolve
local scenario_result = require "raft.scenario.result"
local shell = require "raft.support.shell"
local subjects = require "raft.cli.sim.subjects"
local statistics = require "raft.trace.statistics"
local suite = require "raft.cli.sim.suite"
local limits = require "raft.support.limits"
local results = require "raft.cli.sim.result"
local totals = require "raft.cli.sim.totals"

local cli_chaos = {}

local OK, FAILED = exit_code.OK, exit_code.FAILED
local USAGE, UNKNOWN = exit_code.USAGE, exit_code.UNKNOWN

-- In a run that lasts longer than this, members by default do not log each
-- network message, because the logs would fill the disk.
local LONG_US = 3600 * 1000 * 1000

-- ---- output ---------------------------------------------------------------

local function listed(counts, names)
  local parts = {}
  for _, name in ipairs(names) do
    if (counts[name] or 0) > 0 then
      parts[#parts + 1] = ("%s %d"):format((name:gsub("_", " ")),
        counts[name])
    end
  end
  return parts[1] and table.concat(parts, ", ") or "none"
end

local FAULTS = { "crashes", "kills", "pauses", "resets", "wipes",
  "set_backs", "rots",
  "jumps", "drifts", "slow_disks", "disk_failures", "disk_fulls",
  "slow_links", "partitions", "renewed_certificates" }

local function of_calls(calls)
  local total, others = 0, {}
  for code, count in pairs(calls or {}) do
    total = total + count
    if code ~= "ok" then
      others[#others + 1] = code
    end
  end
  table.sort(others)
  return total, listed(calls or {}, others)
end

-- Describes the result of a run in a few lines.
local function describe(subject, result, seed)
  local total, failures = of_calls(result.calls)
  local nemeses, names = {}, {}
  for _, row in ipairs(result.nemeses or {}) do
    nemeses[row.name], names[#names + 1] = row.count, row.name
  end
  local failure = scenario_result.failure(result, seed)
  local head = failure and scenario_result.headline(subject.label, seed,
    failure) or ""
  local service = result.turns and "" or (", %d elections, longest time without"
    .. " an acknowledged write %.2f s"):format(result.elections or 0,
    (result.longest_us or 0) / 1e6)
  return head .. results.stderr(failure)
    .. ("%s: seed %.0f, %.1f s, %d operations (not ok: %s)%s\n"
    .. "  faults: %s\n  nemeses: %s\n"):format(subject.label, seed,
    result.now / 1e6, total, failures, service, listed(result, FAULTS),
    listed(nemeses, names)) .. statistics.text(result.statistics)
end

-- Returns the line that --json prints.
---@param kept string? the directory with all files of the run
---@param saved table? as from replay.save
local function as_json(subject, result, seed, kept, saved)
  local faults, nemeses = {}, {}
  for _, fault in ipairs(FAULTS) do
    faults[fault] = result[fault]
  end
  for _, row in ipairs(result.nemeses or {}) do
    nemeses[row.name] = row.count
  end
  return results.line(scenario_result.failure(result, seed), {
    file = subject.label, seed = seed, duration_us = result.now,
    calls = core.map(result.calls or {}), elections = result.elections or 0,
    faults = faults, nemeses = nemeses, longest_outage_us = result.longest_us,
    kept = kept, replay = saved, statistics = result.statistics,
  })
end

-- Returns a function that shows the progress of a run on the terminal.
local function progress_of(io, subject, seed, duration_us)
  return function(result)
    local faults, of = 0, ""
    if duration_us then
      of = result.now <= duration_us
        and (" of %.0f s"):format(duration_us / 1e6) or ", settling"
    end
    for _, name in ipairs(FAULTS) do
      faults = faults + (result[name] or 0)
    end
    io.progress(("%s: seed %.0f, %.0f s%s, %d operations, %d faults"):format(
      subject.label, seed, result.now / 1e6, of, (of_calls(result.calls)),
      faults))
  end
end

-- ---- one run --------------------------------------------------------------

local function fail(text)
  error("cannot create a directory for the members: " .. text, 0)
end

-- Chooses an unused name for the directory of the members.
local function choose_directory()
  local ok, name = shell.finish [[cd "${TMPDIR:-/tmp}"
    mktemp -d -u "$PWD/luaraft.XXXXXXXX"]]
  return ok and name:find "^/" and name
    or fail(name == "" and "mktemp printed nothing" or name)
end

-- Creates the temporary directory for the members. The caller has already
-- started a shell (new_guard) that removes the directory even if a signal kills
-- this process.
local function make_directory(name)
  local ok, text = shell.finish("mkdir -m 700 -- %s", name)
  if not ok then
    fail(text)
  end
end

local GUARD = 'trap "" INT TERM HUP; exec 2> /dev/null; '
  .. 'read -r line || rmdir "$1"; '
  .. 'rm -rf "$0" || { sleep 1; rm -rf "$0"; }'

-- Starts a shell that removes the temporary directory 'dir' of a run. The shell
-- does so when it reads a line from this process, or when this process is
-- killed. The shell ignores signals. If this process is killed, the shell also
-- removes 'claim', the lock on the --keep directory.
local function new_guard(dir, claim)
  local guard, message = core.process_start { "/bin/sh", "-c", GUARD, dir,
    claim or dir, outlives = true }
  return guard or error(message, 0)
end

-- Builds a name such as "bank-7-chaos" for the file bank.lua and seed 7.
local function base_name(subject, seed)
  local name = subject.label:gsub("^.*/", ""):gsub("%.lua$", "")
    :gsub("[^%w_%-]", "_")
  return ("%s-%.0f-chaos"):format(name, seed)
end

-- Returns the log level of the members: that of --level, or by default "info"
-- for runs longer than LONG_US and "wire" for all others.
local function level_of(subject, given)
  local us = given.time or subject.duration or 0
  return given.level or us > LONG_US and "info" or "wire"
end

-- Returns the directory in which a run is saved. A single run uses the --keep
-- directory if one is given. Otherwise each run gets a new directory.
local function place_of(subject, one, given)
  if given.keep and not given.several then
    return given.keep
  end
  local name = base_name(subject, one.seed)
  return directory.new(given.keep and given.keep .. "/" .. name or name)
end

-- Saves the files of a run.
---@return string? directory nil: the files could not be saved
local function keep(io, subject, one, given)
  local to = place_of(subject, one, given)
  local ok, message = directory.write { run = one.run, result = one.result,
    head = one.head, from = one.dir, to = to }
  if not ok then
    io.err("luaraft chaos: " .. tostring(message) .. "\n")
    return nil
  end
  io.text(("  kept: %s/summary.txt\n"):format(to))
  return to
end

local function run_in(io, dir, subject, seed, given)
  local one = { dir = dir, seed = seed }
  local endless = { violation = { name = "scenario", text = limits.CALL } }
  limits.last_words(FAILED, given.json and as_json(subject, endless, seed)
    or scenario_result.headline(subject.label, seed,
      scenario_result.failure(endless)))
  one.result = chaos.run(subject.scenario, {
    dir = dir, seed = seed, nodes = given.nodes, bug = subject.bug,
    duration = given.time and subject.duration
      and ("%.0fus"):format(given.time), port = given.port,
    level = level_of(subject, given), namespaces = given.namespaces or nil,
    tls = given.tls, plain = given.plain, owns_process = true,
    warn = function(text)
      io.err(("luaraft chaos: %s: %s\n"):format(subject.label, text))
    end,
    progress = progress_of(io, subject, seed, subject.duration
      and (given.time or subject.duration)),
    watch = function(handle, result, cluster)
      if given.keep or result.violation
         or result.unknown and result.history then
        one.run = directory.collect(handle, result, cluster,
          { title = ("%s, seed %.0f"):format(subject.label, seed) })
      end
    end })
  one.head = describe(subject, one.result, seed)
  return one
end

local function run_seed(io, subject, seed, given)
  local dir = choose_directory()
  local guard = new_guard(dir, given.keep and directory.claim_of(given.keep))
  local ok, code = pcall(function()
    make_directory(dir)
    local one = run_in(io, dir, subject, seed, given)
    io.progress(nil)
    local failure = scenario_result.failure(one.result, seed) or { code = OK }
    local verdict, name, text = failure.code, failure.name, failure.text
    given.all.totals[1].seeds = given.all.totals[1].seeds + 1
    if name then
      totals.add_failure(given.all, name, verdict ~= UNKNOWN)
    end
    io.text(one.head)
    if given.traceback and one.result.traceback then
      io.text(one.result.traceback .. "\n")
    end
    local kept = one.run and keep(io, subject, one, given)
    local saved = kept and replay.save(io, { subject = subject,
      dir = dir --[[@as string]], result = one.result, kept = kept,
      level = level_of(subject, given) }, given)
    if one.run and not kept and verdict ~= FAILED then
      name, text = "cannot run", "the files of the run could not be kept"
    end
    given.suite:add(("%s, seed %.0f"):format(subject.label, seed), name, text)
    if given.json then
      io.out(as_json(subject, one.result, seed, kept or nil, saved))
    end
    if saved and saved.small and saved.small.interrupted then
      error("interrupted", 0) -- only now, so that the reports have the failure
    end
    return one.run and not kept and math.max(verdict, FAILED) or verdict
  end)
  guard:write("done\n")
  guard:ended(math.huge)
  guard:close()
  if not ok then
    error(code, 0)
  end
  return code
end

-- Runs a scenario. With --time, a scenario without a workload is repeated with
-- further seeds until the time is over or a run does not pass.
local function run_subject(io, subject, given)
  local seed = given.seed and given.seed.first or subject.seed or 1
  local ends = given.time and not subject.duration
    and core.now() + given.time
  local code
  repeat
    code = run_seed(io, subject, seed, given)
    seed = seed + 1
  until code ~= OK or not ends or core.now() >= ends
  return code
end

-- ---- all runs -------------------------------------------------------------

-- Loads the scenarios. Returns nil and a message if one cannot be loaded. Sets
-- given.several if there will be more than one run.
local function read_subjects(given)
  local list, message = subjects.of(given)
  if not list then
    return nil, message
  end
  given.several = #list > 1
  for _, subject in ipairs(list) do
    if not subject.scenario then
      return nil, ("%s: expected the file to return raft.scenario { … }, got"
        .. " options for sim.run"):format(subject.label)
    end
    local own = resolve(subject.scenario)
    subject.duration = own.workload and own.duration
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
    if not ok and core.sim_interrupted() then -- Ctrl-C caused the error
      io.err("luaraft chaos: interrupted; " .. totals.last_line(given.all))
      return given.suite:close(io, UNKNOWN, "interrupted")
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
