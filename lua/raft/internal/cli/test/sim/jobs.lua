-- SPDX-License-Identifier: MIT
--
-- jobs.lua - divides the work of luaraft sim among several processes.
--
-- A worker process runs the same command on a share of the seeds, or with a
-- search of its own, and prints its report as its last line. As with a single
-- process, the failure with the lowest seed is reported.

local core = require "raft.core"
local json = require "raft.internal.support.json"
local pool = require "raft.internal.cli.test.pool"
local prints = require "raft.internal.support.user_code.prints"
local processes = require "raft.internal.harness.scenario.processes"
local shell = require "raft.internal.support.shell"
local subjects = require "raft.internal.cli.test.sim.subjects"
local totals = require "raft.internal.cli.test.sim.totals"

local jobs = {}

-- Workers are started in rounds. In the first round each gets up to SEEDS_FIRST
-- seeds. That limit doubles with each round, up to SEEDS_MAX.
local SEEDS_FIRST, SEEDS_MAX = 8, 512
-- With this many seeds or more, all cores are used by default.
local SEEDS_MANY = 200

-- Returns the interpreter and the script of this command line.
local function command()
  local arg = rawget(_G, "arg") or {}
  local words, at = {}, 0
  while arg[at] do
    table.insert(words, 1, arg[at])
    at = at - 1
  end
  return words
end

jobs.command = command

--- Returns --jobs, or else the number of cores. A luaraft that is embedded in
--- another program cannot start itself.
---@param args table the parsed command line
---@return number
function jobs.cores(args)
  local words = command()
  if args.jobs or not (words[#words] or ""):find("luaraft$") then
    return args.jobs or 1
  end
  local _, n = shell.finish "nproc 2> /dev/null || getconf _NPROCESSORS_ONLN"
  return tonumber(n) or 1
end

--- Returns the number of processes to use. The default is one per core. Without
--- --jobs, a single process is used if there are few seeds, if --time is given,
--- if this process is itself a worker, or if luaraft is embedded in another
--- program.
---@param args table the parsed command line
---@param seeds { first: integer, last: integer }
---@return number
function jobs.count(args, seeds)
  local count = seeds.last - seeds.first + 1
  if args.jobs then
    return math.min(args.jobs, count)
  elseif count < SEEDS_MANY or args.time or args.lines then
    return 1
  end
  return jobs.cores(args)
end

---@class raft.cli.sim.Worker: raft.cli.test.Child
---@field line string its command
---@field code integer? its exit code; this and the rest are set at its end
---@field report string? the last line of its stdout
---@field printed string? the lines before that
---@field err string? its stderr

---@return raft.cli.sim.Worker
local function start(words)
  local line = shell.line("%s", { command(), "sim", words, "--lines" })
  local worker = pool.start(shell.line("exec %s", line), true)
  ---@cast worker raft.cli.sim.Worker
  worker.line = line.text
  return worker
end

--- Starts a worker that runs some seeds.
---@param subject table the scenario or profile (cli/test/sim/subjects.lua)
---@param seeds { first: integer, last: integer }
---@param args table the parsed command line
---@return raft.cli.sim.Worker
function jobs.start(subject, seeds, args)
  return start { subject.words,
    "--seeds", ("%.0f..%.0f"):format(seeds.first, seeds.last),
    subjects.flags(args), args.strict and "--strict" or {},
    args.twice and "--twice" or nil }
end

-- Waits for a worker, which Ctrl-C kills. Only a task of the pool calls this.
local function await(worker)
  local out
  worker.code, out, worker.err = pool.await(worker, "KILL")
  local printed, last = out:match "^(.*\n)([^\n]+\n?)$"
  worker.printed, worker.report = printed or "", last or out
end

-- Returns the 'total' and the 'failure' of a worker's seeds, unless it died.
local function outcome_of(worker)
  local ok, value = json.decode(worker.report)
  if ok and type(value) == "table" and (value.total or value.failure) then
    return value
  end
end

local function raise_death(worker)
  processes.check_interrupt()
  local text = worker.printed .. worker.report .. worker.err
  error(("a process ended with%s: %s (%s)"):format(
    worker.code and (" exit code %d"):format(worker.code) or "",
    text:gsub("%s+", " "), worker.line), 0)
end

local function show_nothing() end

--- Waits for a worker of jobs.start, and adds its seeds to the total if they
--- have passed and printed nothing. Otherwise the caller runs them itself, so
--- that nothing in the output depends on whether there was a worker.
---@param worker raft.cli.sim.Worker
---@param total table see cli/test/sim/totals.lua
---@return boolean is_added
function jobs.adopt(worker, total)
  pool.run({ { name = "seeds", run = function() await(worker) end } }, 1,
    show_nothing)
  processes.check_interrupt()
  if worker.code ~= 0 or worker.printed ~= "" or worker.err ~= "" then
    return false
  end
  local outcome = outcome_of(worker)
  if outcome then
    totals.merge(total, outcome.total)
  end
  return outcome ~= nil
end

--- Returns the next range of seeds for each process, with at most 'most' seeds
--- per range. Any remaining seeds are left for a later call. If few seeds
--- remain, the ranges shrink so that the processes share them.
---@param seeds { first: integer, last: integer }
---@param count integer how many processes there are
---@param most integer
---@return table[] ranges each with its 'first' and 'last' seed
function jobs.parts(seeds, count, most)
  local size = math.min(most,
    math.ceil((seeds.last - seeds.first + 1) / count))
  local parts, from = {}, seeds.first
  while #parts < count and from <= seeds.last do
    local last = math.min(from + size - 1, seeds.last)
    parts[#parts + 1] = { first = from, last = last }
    from = last + 1
  end
  return parts
end

-- Runs each seed range of 'parts' in its own worker process. Returns the
-- failure of the lowest seed, or nil. Neither Ctrl-C nor the death of another
-- worker hides that failure.
local function run_parts(subject, parts, total, args)
  local tasks, workers, dead = {}, {}, nil
  for i, part in ipairs(parts) do
    tasks[i] = { name = "seeds", run = function()
      workers[i] = jobs.start(subject, part, args)
      await(workers[i])
    end }
  end
  pool.run(tasks, #tasks, show_nothing)
  for _, worker in ipairs(workers) do
    local outcome = outcome_of(worker)
    if outcome then
      prints.pass_on(worker.printed)
      io.stderr:write(worker.err)
      if outcome.total then -- missing if the user's code ended the process
        totals.merge(total, outcome.total)
      end
      if outcome.failure then
        return outcome.failure
      end
    else
      dead = dead or worker
    end
  end
  if dead then
    raise_death(dead)
  end
  processes.check_interrupt()
end

--- Runs the seeds of a scenario or profile in several processes.
---@param subject table the scenario or profile (cli/test/sim/subjects.lua)
---@param seeds { first: integer, last: integer }
---@param total table see cli/test/sim/totals.lua
---@param args table the parsed command line
---@param progress fun(total: table)
---@return table? failure of the lowest seed that fails
function jobs.sweep(subject, seeds, total, args, progress)
  local from, size, failure = seeds.first, SEEDS_FIRST, nil
  local count = math.floor(jobs.count(args, seeds))
  while not failure and from <= seeds.last
        and not (args.ends and core.now() >= args.ends) do
    local parts = jobs.parts({ first = from, last = seeds.last }, count, size)
    failure = run_parts(subject, parts, total, args)
    from = parts[#parts].last + 1
    size = math.min(size * 2, SEEDS_MAX)
    progress(total)
  end
  return failure
end

--- Runs workers at once, until all have ended, one has won, or Ctrl-C.
---@param lines table[] the arguments of luaraft sim for each
---@param has_won fun(last_line: string): boolean is called when one has ended
---@param on_wait function
function jobs.race(lines, has_won, on_wait)
  local tasks, dead = {}, nil
  for i, words in ipairs(lines) do
    tasks[i] = { name = "search", run = function()
      local worker = start(words)
      await(worker)
      if worker.code ~= 0 then
        dead = worker
      end
      return (dead or has_won(worker.report)) and true or nil
    end }
  end
  pool.run(tasks, #tasks, on_wait)
  if dead and not core.sim_interrupted() then
    raise_death(dead)
  end
end

return jobs
