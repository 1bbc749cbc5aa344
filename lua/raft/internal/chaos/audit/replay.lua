-- SPDX-License-Identifier: MIT
--
-- replay.lua - the process that applies the members' log to a watched machine.
-- It follows the run, to read each entry before a snapshot removes it.

local Queries = require "raft.internal.chaos.audit.queries"
local state_diff = require "raft.internal.member.upgrade.checks.state_diff"
local core = require "raft.core"
local input = require "raft.internal.support.input"
local inspect = require "raft.inspect"
local output = require "raft.internal.support.output"
local log_replay = require "raft.internal.member.log_replay"
local remarks = require "raft.internal.member.upgrade.trial.remarks"
local states = require "raft.internal.chaos.audit.states"
local version = require "raft.internal.member.upgrade.version"
local warnings = require "raft.internal.member.watcher.warnings"

local replay = {}

local need = log_replay.need

local PAUSE_US = 100 * 1000

---@class AuditReport
---@field notes table[] see watcher/warnings.lua
---@field entries integer how many were applied
---@field missed integer how many were removed before they could be read
---@field commands integer
---@field commands_failed integer
---@field broken string? describes a broken invariant
---@field difference AuditDifference? the first one
---@field time integer? of the last applied entry, by its leader's wall clock
---@field problem string? why the replay has stopped early
---@field is_final boolean?

local function publish(self)
  local report, path = self.report, self.base .. ".report"
  if self.replayer then
    local notes = warnings.merge({}, self.earlier_notes)
    warnings.merge(notes, self.replayer.machine:notes())
    report.notes = self.queries:corrected(notes)
    report.broken = self.replayer.machine:broken()
  end
  assert(output.swap(path, "own", version.encode(report)))
  self.published = core.now()
end

-- ---- applying --------------------------------------------------------------

-- Starts from the oldest state that a directory has. Unless that is the empty
-- one, entries are missed.
local function start(self, directory, last)
  local index, first, has_commands = log_replay.starts(directory)[1], nil, false
  need(index, "no snapshot reaches the log", "busy")
  need(directory:each({ to = last, raw = true }, function(entry)
    if entry.kind == "version" and not first then
      first = log_replay.stored(entry.index, entry.payload)
    end
    has_commands = has_commands or entry.kind == "command"
  end))
  if first or has_commands or index > 0 or self.is_last then
    local old = self.replayer
    self.replayer = log_replay.new(directory, index, self.machine, first)
    self.report.missed = self.report.missed + index - (old and old.index or 0)
    if old then
      warnings.merge(self.earlier_notes, old.machine:notes())
      old.machine:close()
    end
  end
end

-- A member may restart from its snapshot, so a restored state is checked too.
local function maybe_restore(self)
  if self.restored < self.snapshot and self.snapshot <= self.replayer.index then
    self.restored = self.snapshot
    local difference = states.restore(self.replayer, self.queries:sample())
    if difference and not self.report.difference then
      self.report.difference, difference.time = difference, self.report.time
    end
  end
end

local function apply(self, entry)
  local replayer, report = self.replayer, self.report
  replayer.machine:watch() -- the replayer may have opened another one
  self.queries:ask(replayer, entry.time)
  local before = replayer.proposed and log_replay.is_switch(entry)
    and replayer.stored
    and state_diff.read(replayer.machine, replayer.stored.code,
      replayer.proposed.time)
  report.time = entry.time
  local result = replayer:apply(entry)
  if before then
    local found, code = { objections = {}, untried = {} }, replayer.stored.code
    state_diff.compare(found, before, replayer.machine, code)
    warnings.merge(self.earlier_notes, remarks.of(found, code))
  end
  report.entries = report.entries + 1
  if result and entry.kind == "command" then
    report.commands = report.commands + 1
    if result.status ~= "ok" then
      report.commands_failed = report.commands_failed + 1
    end
  end
  maybe_restore(self)
  need(not replayer.machine:broken(), "an invariant is broken")
  if core.now() - self.published > PAUSE_US then
    publish(self)
  end
end

-- ---- reading ---------------------------------------------------------------

local function position(self)
  return self.replayer and self.replayer.index or 0
end

local function last_term(directory)
  local term = 0
  for _, segment in ipairs(directory.segments) do
    term = segment.last_term or term
  end
  return term
end

-- Falls back on the files that audit.lua has kept, if the next entry is gone.
local function open_log(self, dir)
  local ok, contents = inspect.open(dir)
  if not ok or contents.problems[1] then
    return nil
  end
  for _, snapshot in ipairs(contents.snapshots) do
    self.snapshot = math.max(self.snapshot, snapshot.index)
  end
  if contents.log.base > position(self) then
    local is_kept, whole = inspect.open(dir .. ".whole")
    if is_kept and not whole.problems[1] and whole.log.base <= position(self)
       and whole.log.last >= contents.log.last then
      return whole
    end
  end
  return contents
end

-- Returns the logs with new entries, each with the 'last' that may be applied.
-- In the end members may be down. The most up-to-date log then has all
-- committed entries (Paper 5.4.1), and its others could yet be committed.
local function open_logs(self)
  local logs, newest = {}, { term = -1 }
  for id, dir in ipairs(self.dirs) do
    local status = core.ask(dir, "status", version.encode {}, PAUSE_US)
    local last = status and math.min(status.commit, status.stable) or 0
    if last > position(self) or self.is_last then
      local directory = open_log(self, dir)
      if directory then
        local log = { id = id, directory = directory, last = last,
          term = last_term(directory), length = directory.log.last }
        logs[#logs + 1] = log
        if log.term > newest.term
           or log.term == newest.term and log.length > newest.length then
          newest = log
        end
      end
    end
  end
  if self.is_last then
    newest.last = need(newest.length, "no member has a readable log")
  end
  table.sort(logs, function(a, b)
    return a.directory.log.base < b.directory.log.base
  end)
  return logs
end

local function read_log(self, directory, last)
  if not self.replayer or directory.log.base > position(self) then
    start(self, directory, last)
  end
  if self.replayer then
    directory:each({ from = position(self) + 1, to = last, raw = true },
      function(entry) apply(self, entry) end)
    need(position(self) >= last, "the log cannot be read to its end", "busy")
  end
end

local function catch_up(self)
  local began = core.now()
  local logs = open_logs(self)
  self.pause_us = PAUSE_US + 4 * (core.now() - began) -- long logs cost more
  for _, log in ipairs(logs) do
    if log.last > position(self) then
      read_log(self, log.directory, log.last)
    end
  end
  if self.is_last and self.replayer then
    self.queries:ask(self.replayer, math.huge)
    maybe_restore(self)
    self.report.difference = self.report.difference
      or states.compare_members(self.replayer, logs, self.machine)
  end
  for _, log in ipairs(logs) do
    log.directory.survey:close()
  end
end

-- Members and faults remove files while they are read.
local IS_PASSING = { busy = true, not_found = true }

--- The main function of the process.
---@param base string begins the paths of the files of audit/audit.lua
function replay.run(base)
  local self = version.decode((input.read(base .. ".options")))
  local report = { notes = {}, entries = 0, missed = 0, commands = 0,
    commands_failed = 0 }
  self.base, self.report, self.published = base, report, 0
  self.queries, self.earlier_notes = Queries.open(base .. ".queries"), {}
  self.snapshot, self.restored = 0, 0 -- indexes of the members' snapshots
  repeat
    self.is_last = core.poll({ 0 }, {}, self.pause_us or PAUSE_US) > 0
    local ok, failure = pcall(catch_up, self) ---@type boolean, any
    if not ok and not log_replay.is_failure(failure) then
      report.problem = tostring(failure)
    elseif not ok and (self.is_last or not IS_PASSING[failure.code]) then
      report.problem = failure.message
    end
    report.is_final = self.is_last or report.problem ~= nil
    publish(self)
  until report.is_final
end

return replay
