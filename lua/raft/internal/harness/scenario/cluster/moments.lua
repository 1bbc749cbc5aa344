-- SPDX-License-Identifier: MIT
--
-- moments.lua - lets a scenario wait for a moment inside the protocol, such as
-- cluster:await_moment "joint_configuration".
--
-- A moment is a trace record of the level info or above. While a process waits
-- for one, the back end returns after each such record, so the process goes on
-- before the simulator's next event.

local arguments = require "raft.internal.harness.scenario.arguments"
local messages = require "raft.internal.support.messages"
local steps = require "raft.internal.harness.scenario.steps"
local tables = require "raft.internal.support.tables"
local user_line = require "raft.internal.support.user_code.user_line"

---@class ProtocolMoment
---@field name string
---@field kind string of the record that begins it
---@field fields table? values that the record must have
---@field is_joint boolean? whether its configuration must be joint, or not
---@field ends string? the kind of the member's record that ends it
---@field also_ends string? another such kind. It matters only to a fault, since
--- scripts also wait for the moment just to learn its member.
---@field text string for the reference
---@field needs string? what a script must do first, for the error at a timeout

---@class MomentWatchers
---@field seen integer the last record from before the clock last stopped
---@field at_start integer the last record from before the script began
---@field waiting table<Process, integer> the last record that each has read
---@field returned table<Process, integer> the records returned since that stop

local NEEDS_SNAPSHOT = "the member must miss two commands, and the leader"
  .. " must then take a snapshot"

local moments = {}

---@type ProtocolMoment[]
moments.ROWS = {
  { name = "candidate", kind = "raft.role", fields = { to = "candidate" },
    ends = "raft.role", text = "The member has begun an election." },
  { name = "leader", kind = "raft.role", fields = { to = "leader" },
    ends = "raft.role", also_ends = "raft.commit",
    text = "The member has won, and has committed nothing in its term." },
  { name = "stepped_down", kind = "raft.role", fields = { from = "leader" },
    text = "The member has ceased to lead." },
  { name = "log_truncated", kind = "raft.truncate",
    text = "The member drops entries that conflict with the leader's." },
  { name = "joint_configuration", kind = "raft.configure", is_joint = true,
    ends = "raft.configure",
    text = "The leader has appended a joint configuration, but not the final"
      .. " one.",
    needs = "at least two voters must change, and the script must not wait"
      .. " for the change: give set_members { wait = false }" },
  { name = "configuration_appended", kind = "raft.configure", is_joint = false,
    ends = "raft.changed",
    text = "The leader has appended any other configuration, but has not"
      .. " committed it." },
  { name = "configuration_committed", kind = "raft.changed", is_joint = false,
    text = "The leader has committed such a configuration." },
  { name = "snapshot_half_sent", kind = "replica.halfway",
    ends = "raft.install", needs = NEEDS_SNAPSHOT,
    text = "The member has received half of a snapshot's 64 KiB blocks. If"
      .. " there is only one, it has created the file." },
  { name = "snapshot_received", kind = "raft.install",
    ends = "replica.restored", needs = NEEDS_SNAPSHOT,
    text = "The member has all blocks, but still its old log and state." },
  { name = "snapshot_installed", kind = "replica.restored",
    needs = NEEDS_SNAPSHOT,
    text = "The member has replaced its state with the snapshot." },
}

local BY_NAME, NAMES = {}, {}
for at, row in ipairs(moments.ROWS) do
  BY_NAME[row.name], NAMES[at] = row, row.name
end

local WHERE = "cluster:await_moment"

local function last_record(cluster)
  return (select(2, cluster.handle:trace_span()))
end

local function begins(row, record)
  if record.kind ~= row.kind then
    return false
  end
  for name, value in pairs(row.fields or {}) do
    if record.fields[name] ~= value then
      return false
    end
  end
  return row.is_joint == nil or row.is_joint == (record.fields.outgoing > 0)
end

-- Returns the first record after number 'at' for which 'matches' is true. With
-- 'member', only that member's records count.
local function find(cluster, at, member, matches)
  local first, last = cluster.handle:trace_span()
  for number = math.max(at + 1, first), last do
    local record = cluster.handle:record(number)
    if record and (not member or record.member == member)
       and matches(record) then
      return record
    end
  end
end

-- Returns the record that begins the moment, or nil at the time 'ends'. The
-- search includes what the script has caused since it last waited, because a
-- request may bring the moment about at once.
local function await_record(cluster, row, member, ends)
  local watchers, process = cluster.watchers, cluster.processes:current(WHERE)
  local at = watchers.returned[process] or watchers.seen
  while true do
    local record = find(cluster, at, member, function(candidate)
      return begins(row, candidate)
    end)
    if record or cluster:now() >= ends then
      watchers.returned[process] = record and record.number
      return record
    end
    at = last_record(cluster)
    watchers.waiting[process] = at
    cluster.processes:sleep_until(ends, WHERE)
    watchers.waiting[process] = nil
  end
end

-- Judges the step that has waited for the moment which 'record' begins, and
-- returns whether that still holds. Real members run on until a fault lands, so
-- the step is judged again then.
local function judge(cluster, step, row, record)
  local script_steps, key = cluster.steps, step.place .. WHERE
  local function has_passed(also)
    return find(cluster, record.number, record.member, function(candidate)
      return candidate.kind == row.ends or candidate.kind == also
    end)
  end
  local had_struck, process = script_steps.struck[key], cluster.processes.active
  local function miss()
    script_steps.struck[key] = had_struck
    steps.miss(cluster, step, "idle_step", ('came too late: "%s" had passed;'
      .. " slow down the links to make it last"):format(row.name))
  end
  if has_passed() then
    miss()
    return false
  end
  steps.strike(cluster, step)
  if cluster.handle.kind == "processes" then
    function script_steps.after_fault()
      if cluster.processes.active == process and has_passed(row.also_ends) then
        miss()
      end
    end
  end
  return not has_passed(row.also_ends)
end

---@class Cluster
local Cluster = {}

--- Waits for the next [moment](docs/reference/moments.md) of this 'name', such
--- as "joint_configuration". Raises an error at the timeout.
---@param name string
---@param member integer|string|nil only this member's moments count. A string
--- here is the timeout; default: any member
---@param timeout string? default: "30s"
---@return integer member the member whose moment it is
---@return boolean holds false: it has already passed
function Cluster:await_moment(name, member, timeout)
  if type(member) == "string" and timeout == nil then
    member, timeout = nil, member
  end
  local row = BY_NAME[name]
  if not row then
    user_line.raise(WHERE .. ": " .. select(2, messages.expected(
      "one of " .. table.concat(NAMES, ", "), name)))
  end
  if member ~= nil then
    arguments.check_id(self, WHERE, member)
  end
  timeout = timeout or "30s"
  local us = arguments.read_duration(WHERE, "timeout", timeout)
  if self.handle.kind ~= "simulator" and self.handle.kind ~= "processes" then
    self:not_applicable(WHERE .. " needs members of luaraft")
  end
  local step = { place = user_line.place() or self.place, name = WHERE,
    doubt = "idle_undo" } -- only a remark: a watchdog may never return
  self.steps.begun[step.place .. WHERE] = step
  local record = await_record(self, row, member, self:now() + us)
  self.steps.begun[step.place .. WHERE] = nil
  if not record then
    local reason = self.keep_traces == 0 and "keep_traces must not be 0"
      or row.needs
    user_line.raise(('%s: expected "%s"%s within %s, got none%s'):format(WHERE,
      name, member and (" at member %d"):format(member) or "", timeout,
      reason and "; " .. reason or ""))
  end
  ---@cast record table
  return record.member, judge(self, step, row, record)
end

moments.methods = Cluster

-- Wakes the waiting processes that have unread records, in the order in which
-- they went to sleep. Returns whether there was one.
local function wake_readers(cluster)
  local processes, last = cluster.processes, last_record(cluster)
  local has_woken = false
  for _, process in ipairs(tables.copy(processes.sleepers)) do
    if (cluster.watchers.waiting[process] or last) < last then
      processes:interrupt(process)
      has_woken = true
    end
  end
  return has_woken
end

--- Notes that the script has waited, so that earlier moments no longer count.
---@param cluster Cluster
function moments.end_wait(cluster)
  local watchers = cluster.watchers
  watchers.seen, cluster.steps.after_fault = last_record(cluster), nil
  if next(cluster.steps.pauses) then
    cluster.steps.pauses = {}
  end
  if next(watchers.returned) then
    watchers.returned = {}
  end
end

--- Advances the clock of a run, unless a process that waits for a moment has
--- records to read first.
---@param cluster Cluster
---@param time integer
---@return boolean goes_on false: the run has failed
function moments.advance(cluster, time)
  local watchers, handle = cluster.watchers, cluster.handle
  local goes_on
  if not next(watchers.waiting) then
    goes_on = handle:advance(time)
  elseif wake_readers(cluster) then
    return true
  else
    goes_on = handle:watch(time)
  end
  moments.end_wait(cluster)
  return goes_on
end

return moments
