-- SPDX-License-Identifier: MIT
--
-- audit.lua - finds the broken invariants and the warnings of a run on real
-- members, which do not watch their machines.
--
-- A helper process replays their log (replay.lua), so a slow invariant delays
-- no client and no fault. It reads the files audit.options and audit.queries,
-- and writes audit.report. A line on its standard input ends the replay.

local Queries = require "raft.internal.chaos.audit.queries"
local core = require "raft.core"
local file_tree = require "raft.internal.support.file_tree"
local input = require "raft.internal.support.input"
local output = require "raft.internal.support.output"
local printable = require "raft.internal.support.printable"
local shell = require "raft.internal.support.shell"
local subject = require "raft.machine.subject"
local version = require "raft.internal.member.upgrade.version"

---@class Audit
---@field cluster RealCluster
---@field machine table options for bare.open
---@field base string
---@field report AuditReport|table the latest
---@field read_time integer
---@field linked table<string, true>? the log files that have a second name
---@field process any?
---@field queries file*?
local Audit = {}
Audit.__index = Audit

local READ_US = 100 * 1000
local INTERRUPTED_US = 2 * 1000 * 1000 -- for catching up after Ctrl-C

--- Returns what a machine's file declares.
---@param machine { machine: string, sandbox: boolean? }
---@return raft.machine.Description|table
function Audit.describe(machine)
  return subject.describe(machine) or {}
end

---@param cluster RealCluster
---@param member table options of raft.node
---@return Audit
function Audit.new(cluster, member)
  local machine = { machine = member.machine, options = member.machine_options,
    sandbox = member.sandbox, memory = member.memory,
    instructions = member.instructions }
  return setmetatable({ cluster = cluster, machine = machine, read_time = 0,
    base = cluster.dir .. "/audit", report = { notes = {}, entries = 0 },
    linked = member.limits.retained_entries and {} }, Audit)
end

--- Starts the replay, unless it runs. Without the sandbox, a copy of the
--- machine could write to the files of a member.
function Audit:start()
  if self.process or self.machine.sandbox == false then
    return
  end
  local members, dirs = self.cluster.members, {}
  for id, member in ipairs(members) do
    dirs[id] = member.dir
  end
  assert(output.write(self.base .. ".options", "own",
    { version.encode { dirs = dirs, machine = self.machine } }))
  self.queries = assert(io.open(self.base .. ".queries", "wb"))
  self.queries:setvbuf "no"
  self.process =
    assert(members[1]:run_module("raft.internal.chaos.audit.replay", self.base))
end

---@param query AuditQuery
function Audit:add_query(query)
  if self.queries then
    Queries.write(self.queries, query)
  end
end

-- Converts the time of an entry to the clock of the run. After a clock has
-- jumped, only the time at which the replay noticed is known.
local function time_of(self, wall, noticed)
  local cluster = self.cluster
  if not wall or cluster.counts.jumps > 0 then
    return noticed
  end
  return math.max(0, math.min(wall - cluster.records.wall, noticed))
end

local function read_report(self)
  local bytes = input.read(self.base .. ".report")
  self.report = bytes and version.decode(bytes) or self.report
  self.read_time = core.now()
  local cluster = self.cluster
  if self.report.broken and not cluster.violation then
    cluster:violate("invariant", self.report.broken)
    cluster.violation.time = time_of(self, self.report.time, cluster:now())
  end
end

-- With few retained entries, a member may remove a log file before the replay
-- has read it. A hard link in a directory beside the member's keeps the file.
local function link_log(self, dir)
  for _, name in ipairs(core.file_list(dir) or {}) do
    local path = dir .. "/" .. name
    local _, id = core.file_look(path)
    if id and name:find "^log%-%d+$" and not self.linked[path .. id] then
      self.linked[path .. id] = true
      file_tree.make(dir .. ".whole")
      shell.finish("ln -f -- %s %s.whole/", path, dir)
    end
  end
end

--- Fails the run if the replay has found a broken invariant.
function Audit:check()
  if self.process and self.linked then
    for _, member in ipairs(self.cluster.members) do
      link_log(self, member.dir)
    end
  end
  if self.process and core.now() - self.read_time >= READ_US then
    read_report(self)
  end
end

local function await_end(self)
  local cluster = self.cluster
  self.process:write "end\n"
  while not (self.process:ended(READ_US) or core.sim_interrupted()
             or cluster.violation) do
    self:check()
    if cluster.progress then
      cluster.progress(cluster:result())
    end
  end
  self.process:ended(INTERRUPTED_US)
  read_report(self)
end

local function has_lost_quorum(cluster)
  return cluster:count_lost() * 2 >= cluster.founders
end

-- Returns whether a pass needs a replay of all entries. It does not if the
-- scenario itself has ruled that out, or if the user has stated no invariant.
local function needs_all(self)
  if not self.process or has_lost_quorum(self.cluster)
     or self.machine.machine:find "^raft%." then
    return false
  end
  return Audit.describe(self.machine).has_invariants
end

-- Says what the replay has left out, if anything.
local function unchecked_of(self)
  local report = self.report
  if self.machine.sandbox == false then
    return "a machine without the sandbox is not replayed"
  elseif not self.process or report.broken then
    return nil
  elseif has_lost_quorum(self.cluster) then
    return "the last entries may be lost with the disks"
  elseif report.problem or not report.is_final then
    return ("the replay has stopped after %d entries: %s"):format(
      report.entries, printable.line(report.problem or "it was cut short"))
  elseif report.missed > 0 then
    return ("snapshots removed %d entries before the replay read them; raise"
      .. " sim_options.limits.retained_entries"):format(report.missed)
  end
end

--- Waits for the end of the replay, and adds its counts and notes to a result.
---@param result SimResult
---@return Findings
function Audit:examine(result)
  if self.process then
    await_end(self)
  end
  local report, difference = self.report, self.report.difference
  result.watched, result.unchecked = report.notes, unchecked_of(self)
  result.replayed, result.commands = report.entries, report.commands
  result.commands_failed = report.commands_failed
  if report.broken then
    local violation = assert(self.cluster.violation)
    violation.time, result.traceback = math.min(violation.time, result.now), nil
    return violation
  elseif difference and not (result.violation or result.not_applicable
                             or has_lost_quorum(self.cluster)) then
    return { name = difference.name, text = printable.line(difference.text),
      time = time_of(self, difference.time, result.now) }
  elseif result.ok and result.unchecked and needs_all(self) then
    return { name = "unchecked_log",
      text = "invariants were not checked: " .. result.unchecked }
  end
end

function Audit:close()
  if self.process then
    self.process:close()
    self.queries:close()
    self.process, self.queries = nil, nil
  end
end

return Audit
