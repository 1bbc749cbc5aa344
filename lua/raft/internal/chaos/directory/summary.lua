-- SPDX-License-Identifier: MIT
--
-- summary.lua - the text of summary.txt, which says where to begin with a run
-- that has been saved.

local check_report = require "raft.check_report"
local evidence = require "raft.internal.chaos.directory.evidence"
local culprit = require "raft.internal.harness.scenario.result.culprit"
local picture = require "raft.internal.harness.scenario.result.picture"
local tables = require "raft.internal.support.tables"
local trace_fault = require "raft.internal.harness.trace.fault"

local summary = {}

local OUTPUT_LINES = 20 -- the most in one list

local function seconds(us)
  return ("%.3f s"):format(us / 1e6)
end

local function name_of(run, id)
  return run.names and run.names[id]
end

local function fault_line(run, fault)
  local targets = {}
  for i, id in ipairs(fault.targets) do
    targets[i] = name_of(run, id) or id
  end
  local line = ("    %s %s, %s to %s"):format(fault.name,
    table.concat(targets, " "), seconds(fault.from), seconds(fault.to))
  if fault.text and (fault.from == fault.to or fault.peers) then
    return line .. ": " .. fault.text
  end
  return line
end

local function is_part_of_any(band, faults)
  for _, fault in ipairs(faults) do
    if fault.from <= band.to and fault.to >= band.from then
      return true
    end
  end
  return false
end

-- Beside a ready-made nemesis, the faults of a script are only in the trace.
local function all_faults(run)
  local faults = tables.append({}, run.faults)
  for _, band in ipairs(trace_fault.bands(run)) do
    if not is_part_of_any(band, run.faults) then
      table.insert(faults, band)
    end
  end
  return faults
end

local function near_faults(run, first, moment)
  local lines = {}
  for _, fault in ipairs(all_faults(run)) do
    if fault.from <= moment and fault.to >= first - evidence.BEFORE_US then
      lines[#lines + 1] = fault_line(run, fault)
    end
  end
  return lines[1] and lines or { "    none" }
end

-- A write is lost by a fault of its own time, or by one that comes after it.
local function faults_of_write(run, which, write)
  local lines = { ("  faults during the %s lost write, at %s, and the next:")
    :format(which, seconds(write.call_time)) }
  local faults, next_time = all_faults(run), math.huge
  for _, fault in ipairs(faults) do
    if fault.from > write.end_time then
      next_time = math.min(next_time, fault.from)
    end
  end
  for _, fault in ipairs(faults) do
    if fault.from <= next_time and fault.to >= write.call_time then
      lines[#lines + 1] = fault_line(run, fault)
    end
  end
  lines[2] = lines[2] or "    none"
  return table.concat(lines, "\n")
end

-- For each member, the summary shows the last important trace record up to the
-- failure. A record is important if it is a role change or has one of these log
-- levels.
local IMPORTANT = { error = true, warn = true }

local function record_line(run, record)
  local who = name_of(run, record.member)
    or ("member %d, term %.0f"):format(record.member, record.term)
  return ("    %s, at %s: %s"):format(who, seconds(record.time),
    record.kind == "service.log" and record.fields.text or record.kind)
end

local function important_records(run, moment)
  local last, lines = {}, {}
  for _, record in ipairs(run.records) do
    -- Healing records the end of a program's disk faults, even if it had none.
    local is_healing = run.is_program and record.fields.on == false
    if record.time <= moment and not is_healing and (IMPORTANT[record.level]
       or record.kind == "raft.role" or record.kind == "service.log") then
      last[record.member] = record
    end
  end
  for id = 1, run.nodes do
    local record = last[id]
    if record then
      lines[#lines + 1] = record_line(run, record)
    end
  end
  return lines
end

local function add_output(add, run, title, records)
  if records[1] then
    add(title)
  end
  for i = 1, math.min(#records, OUTPUT_LINES) do
    add(record_line(run, records[i]))
  end
  if #records > OUTPUT_LINES then
    add(("    and %d more lines"):format(#records - OUTPUT_LINES))
  end
end

local function add_guilty(add, run, operation)
  local focus, began = run.focus, operation.call_time
  add(("Look first at %s: page.html#t=%.3fs&w=%.3fs"):format(seconds(began),
    (focus.from + focus.to) / 2e6, (focus.to - focus.from) / 1e6))
  add(("  the guilty operation begins then: %s of process %s"):format(
    operation.f, operation.process))
  add "  faults around that time:"
  add(table.concat(near_faults(run, began, focus.to), "\n"))
  add_output(add, run, ("  output that contains %s:"):format(
    tostring(operation.input)), focus.mentions)
  local printed = {}
  for _, record in ipairs(run.records) do
    if record.kind == "service.log" and record.time >= began
       and record.time <= focus.to then
      table.insert(printed, record)
    end
  end
  add_output(add, run, "  all output from then on:", printed)
end

local FILES = [[
  page.html      messages and log lines around that time; latency, throughput
  trace.txt      the records of all members, sorted by time; also trace.jsonl
  all.log        the same for the whole run, one line per record
  history.edn    what clients did and saw, with the faults; also history.jsonl
  members/       the disk N/ and the log N.log of each member N
]]

---@param run Run
---@param result SimResult
---@param head string the first lines
---@return string
function summary.text(run, result, head)
  local lines = { (head:gsub("%s+$", "")), "" }
  local function add(text)
    lines[#lines + 1] = text
  end
  if result.unknown and not run.violation then
    add(("The run is inconclusive: %s."):format(result.unknown))
  elseif not run.violation then
    add("No failure was found.")
  elseif run.focus then
    add_guilty(add, run, culprit.of(result))
  else
    local first, moment = evidence.moment_of(result)
    add(("Look first at %s: page.html#t=%.3fs&w=1s"):format(seconds(moment),
      moment / 1e6))
    local found, check = picture.counterexample(result)
    if found and found.fates then
      add(faults_of_write(run, "first", found.operations[1]))
      add(faults_of_write(run, "last", found.operations[2]))
    else
      add("  faults at that time, or shortly before:")
      add(table.concat(near_faults(run, first, moment), "\n"))
    end
    add("  the last important record of each member before it:")
    add(table.concat(important_records(run, moment), "\n"))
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

return summary
