-- SPDX-License-Identifier: MIT
--
-- directory.lua - saves all output of a run on real processes in one directory,
-- so that a failure can be investigated.
--
-- Start reading at summary.txt. history.edn and history.jsonl list the client
-- operations. trace.txt and trace.jsonl contain the trace records of all
-- members, sorted by time, and page.html visualizes them. members/ contains the
-- data directories and logs of the members.

local check_report = require "raft.check.report"
local core = require "raft.core"
local nemesis = require "raft.nemesis"
local output = require "raft.support.output"
local picture = require "raft.scenario.result.picture"
local report = require "raft.report"
local shell = require "raft.support.shell"
local sim = require "raft.sim"
local trace = require "raft.trace"

local directory = {}

local BEFORE_US = 3 * 1000 * 1000 -- time that a report shows before a failure
local AFTER_US = 2 * 1000 * 1000 -- time that a report shows after a failure
-- A report covers at most this much time of a long counterexample.
local LONGEST_US = 30 * 1000 * 1000

-- ---- collecting -----------------------------------------------------------

-- Returns the start and end time of the failure, or nil if the run did not
-- fail. If the history is not linearizable, these times span the operations
-- that prove it (the counterexample). Otherwise both are the time at which the
-- violation was found.
local function moment_of(result)
  local first, last
  local found = picture.counterexample(result)
  for _, operation in ipairs(found and found.operations or {}) do
    local from, to = operation.call_time, operation.end_time
    first = math.min(first or math.huge, from or to or math.huge)
    last = math.max(last or 0, to or from or 0)
  end
  if result.violation and not last then
    last = result.violation.time or result.now
  end
  return last and math.min(first or last, last), last
end

-- Decides whether the report needs older trace records than those in memory,
-- which go back to the time 'since'. If so, returns the time window around the
-- failure ('from' and 'to'), for which the caller reads the log files.
-- Otherwise, or if there is no failure, returns nil.
local function window_of(result, since)
  local first, last = moment_of(result)
  if last and math.max(first, last - LONGEST_US) - BEFORE_US < since then
    return { from = math.max(first, last - LONGEST_US) - BEFORE_US,
             to = last + AFTER_US }
  end
end

local function within(window, operations)
  local list = {}
  for _, operation in ipairs(operations) do
    if not window or operation.from <= window.to
       and (operation.to or math.huge) >= window.from then
      list[#list + 1] = operation
    end
  end
  return list
end

local DOWN = { ["sim.crash"] = true, ["sim.kill"] = true, ["sim.stop"] = true,
               ["sim.start"] = false }

-- Lists the members that were down just before a time.
local function down_before(handle, time)
  local is_up, list = {}, {}
  for _, note in ipairs(handle.records.notes) do
    if note.time < time and DOWN[note.kind] ~= nil then
      is_up[note.member] = not DOWN[note.kind]
    end
  end
  for id = 1, handle.nodes do
    list[#list + 1] = not is_up[id] and id or nil
  end
  return list
end

-- Returns the records that a report shows, and its time window, if any.
local function records_of(handle, result)
  local records, since = handle:merged()
  local window = window_of(result, since)
  records = window and handle:around(window.from, window.to) or records
  if handle.output then
    local _, failed = moment_of(result)
    records = handle.output:merge(records, { now = handle:now(),
      from = window and window.from or since,
      to = failed and failed + AFTER_US or math.huge })
  end
  return records, window
end

local function completed(run, result, cluster)
  run.calls = cluster and cluster.counted or nil
  local found = picture.counterexample(result)
  if found then
    picture.mark(run, found)
  end
  return run
end

--- Collects the data for the report. Call it before the cluster is closed.
---@param handle RealCluster|ServiceCluster|ProgramHost
---@param result SimResult
---@param cluster Cluster
---@param given { title: string, bands: table[]? }
---@return Run run if it covers only the time around the failure, run.window
--- holds that time span
function directory.collect(handle, result, cluster, given)
  local bands = given.bands or cluster and nemesis.bands(cluster) or {}
  if handle.runs_program then
    local simulation = sim.of(handle --[[@as any]], result.nodes)
    return completed(trace.of(simulation, { title = given.title,
      notes = result.notes, faults = bands[1] and bands or nil,
      violation = result.violation }), result, cluster)
  end
  local records, window = records_of(handle, result)
  local recorded = { members = handle.nodes, handle = handle,
    result = function()
      return result
    end,
    records = function()
      return records
    end,
    operations = function()
      return within(window, handle:operations())
    end }
  local run = trace.of(recorded, { title = given.title, notes = result.notes,
    faults = bands[1] and bands or nil })
  run.window = window
  run.dropped = not window and handle:trace_span() - 1 or nil
  run.violation = result.violation
  run.service = handle.leaders and { leaders = handle.leaders }
  run.down = down_before(handle, records[1] and records[1].time
    or window and window.from or 0)
  return completed(run, result, cluster)
end

--- Returns a function that collects the report when the cluster is closed, as
--- long as the directory of the members exists.
---@param handle RealCluster|ServiceCluster|ProgramHost not yet closed
---@param result SimResult
---@param cluster Cluster
---@return fun(title: string): Run?, string?
function directory.collector(handle, result, cluster)
  local bands = cluster and nemesis.bands(cluster)
  return function(title)
    if handle.runs_program then
      return nil, "the trace of a program ends with its run: use luaraft chaos"
        .. " --keep"
    end
    return directory.collect(handle, result, cluster,
      { title = title, bands = bands })
  end
end

-- ---- the summary ----------------------------------------------------------

local function seconds(us)
  return ("%.3f s"):format(us / 1e6)
end

local function near_faults(run, first, moment)
  local lines = {}
  for _, fault in ipairs(run.faults) do
    if fault.from <= moment and fault.to >= first - BEFORE_US then
      lines[#lines + 1] = ("    %s %s, %s to %s"):format(fault.name,
        table.concat(fault.targets, " "), seconds(fault.from),
        seconds(fault.to))
    end
  end
  return lines[1] and lines or { "    none" }
end

-- For each member, the summary shows the last important trace record up to the
-- failure. A record is important if it is a role change or has one of these log
-- levels.
local IMPORTANT = { error = true, warn = true }

local function important_records(run, moment)
  local last, lines = {}, {}
  for _, record in ipairs(run.records) do
    if record.time <= moment and (IMPORTANT[record.level]
       or record.kind == "raft.role" or record.kind == "service.log") then
      last[record.member] = record
    end
  end
  for id = 1, run.nodes do
    local record = last[id]
    if record then
      lines[#lines + 1] = ("    member %d, term %.0f, at %s: %s"):format(id,
        record.term, seconds(record.time),
        record.kind == "service.log" and record.fields.text or record.kind)
    end
  end
  return lines
end

local FILES = [[
  page.html      messages and log lines around that time; latency and rate
  trace.txt      the records of all members, sorted by time; also trace.jsonl
  all.log        the same for the whole run, one line per record
  history.edn    what clients did and saw, with the faults; also history.jsonl
  members/       the disk N/ and the log N.log of each member N
]]

local function summary(run, result, head)
  local lines = { (head:gsub("%s+$", "")), "" }
  local function add(text)
    lines[#lines + 1] = text
  end
  if not run.violation then
    add("No failure was found.")
  else
    local first, moment = moment_of(result)
    add(("Look first at %s: page.html#t=%.3fs&w=1s"):format(seconds(moment),
      moment / 1e6))
    add("  faults at that time, or shortly before:")
    add(table.concat(near_faults(run, first, moment), "\n"))
    add("  the last important record of each member before it:")
    add(table.concat(important_records(run, moment), "\n"))
    local _, check = picture.counterexample(result)
    if check then
      add("\n" .. check_report.text(check):gsub("[^\n]+", "  %0"))
    end
  end
  if run.window then
    add(("\npage.html and trace.txt show %s to %s; the whole run is in"
      .. " members/N.log."):format(seconds(run.window.from),
      seconds(run.window.to)))
  end
  add("")
  add((FILES:gsub("%s+$", "")))
  if result.fault_schedule then
    add "  replay.lua     the same faults, for luaraft chaos"
  end
  return table.concat(lines, "\n") .. "\n"
end

-- ---- writing --------------------------------------------------------------

-- Returns the last part of an error message of a command, such as "no space
-- left on device".
local function reason_of(text)
  return (text:match("^[^\n]*"):match("[^:]*$"):gsub("^%s+", ""):lower())
end

--- Returns the path that serves as a lock on 'dir'. The luaraft process that
--- succeeds in creating this path owns 'dir'.
---@param dir string
---@return string
function directory.claim_of(dir)
  return dir .. "/members"
end

local function cannot_use(dir, text)
  return nil, ("cannot use the directory %s: %s"):format(dir, reason_of(text))
end

--- Creates and locks the directory in which runs will be saved. The directory
--- must be empty, so that the files of two runs are not mixed. The lock is the
--- subdirectory members/, which only one process can create.
---@param dir string
---@return true? ok
---@return string? message
function directory.claim(dir)
  local claim = directory.claim_of(dir)
  local ok, text = shell.finish("mkdir -p -- %s", dir)
  if not ok then
    return cannot_use(dir, text)
  end
  ok, text = shell.finish("mkdir -- %s", claim)
  if ok then
    ok, text = shell.finish("ls -A -- %s", dir)
    text = ok and ("\n" .. text .. "\n"):gsub("\nmembers\n", "\n") or text
    if text == "\n" then
      return true
    end
    directory.release(dir)
  elseif core.file_look(claim) then
    ok, text = true, "members"
  end
  if not ok then
    return cannot_use(dir, text)
  end
  return nil, ('expected an empty directory, or none, got %s with "%s" in it')
    :format(dir, text:match "[^\n]+")
end

--- Releases the lock taken by directory.claim, without removing any files.
---@param dir string
function directory.release(dir)
  os.remove(directory.claim_of(dir)) -- fails harmlessly unless it is empty
end

--- Creates the first of the directories NAME, NAME-2, NAME-3, … that does not
--- exist.
---@param name string
---@return string name of the new directory; on failure, the last name tried
function directory.new(name)
  local free, count = name, 1
  while not shell.finish("mkdir -- %s", free) do
    if not core.file_look(free) then
      return free
    end
    count = count + 1
    free = ("%s-%d"):format(name, count)
  end
  return free
end

-- Returns a list of functions, each of which writes one output file.
local function steps_of(run, result, head, dir)
  local recorded = result.history
  local function history(form)
    return not recorded or recorded:write(("%s/history.%s"):format(dir, form),
      form, run.faults)
  end
  return {
    function() return history("edn") end,
    function() return history("jsonl") end,
    function()
      return output.write(dir .. "/trace.txt", "own", { report.text(run) })
    end,
    function() return report.jsonl(run, dir .. "/trace.jsonl") end,
    function() return report.html(run, dir .. "/page.html") end,
    function()
      return output.write(dir .. "/summary.txt", "own",
        { summary(run, result, head) })
    end,
  }
end

--- Saves a run for later study: writes its reports, copies the directory of the
--- members, and merges their log output into all.log.
---@param given { run: Run, result: SimResult, head: string, from: string,
--- to: string } 'head' is the start of the summary, 'from' the directory of the
--- members, and 'to' the destination directory
---@return true? ok
---@return string? message
function directory.write(given)
  local dir = given.to
  local ok, text = shell.finish("mkdir -p -- %s; cp -r -- %s/. %s/members",
    dir, given.from, dir)
  if ok and given.run.service then -- see service/output.lua
    ok, text = shell.finish("mv -- %s/members/all.log %s/", dir, dir)
  elseif ok then
    ok, text = shell.finish("cd -- %s/members; cat [0-9]*.log 2> /dev/null"
      .. " | grep -E '^[0-9]{14}' | sort -n -s > ../all.log", dir)
  end
  if not ok then
    return nil, ("cannot write to %s: %s"):format(dir, reason_of(text))
  end
  for _, step in ipairs(steps_of(given.run, given.result, given.head, dir)) do
    local is_written, message = step()
    if not is_written then
      return nil, message
    end
  end
  return true
end

return directory
