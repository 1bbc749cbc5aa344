-- SPDX-License-Identifier: MIT
--
-- gaps.lua - decides whether the evidence for a run of an external system
-- supports a pass.
--
-- A member that does not recover fails the run, unless a fault has destroyed
-- its data. A member that was never heard, or faults that could not reach the
-- system, make the run inconclusive. Each gap is also a warning.

local core = require "raft.core"
local doubts = require "raft.internal.checker.doubts"
local facts = require "raft.internal.chaos.evidence.facts"
local last_write = require "raft.internal.chaos.evidence.last_write"
local printable = require "raft.internal.support.printable"
local readiness = require "raft.internal.chaos.external.readiness"
local traits = require "raft.internal.harness.workload.traits"

local gaps = {}

-- The codes of a call to which the member has said nothing.
local IS_SILENCE = { timeout = true, unreachable = true }

-- A shorter cut, such as one that begins as the run ends, may fall between two
-- heartbeats.
local CUT_MIN_US = 200 * 1000

local FAILED_WRITES_MIN = 20 -- in a row, for a warning

---@class GapSearch
---@field result SimResult
---@field options table the options of the scenario
---@field findings StageFinding[]
---@field has_failed boolean?

---@param run EndedRun
---@return GapSearch
local function new_search(run)
  return { result = run.result, options = run.options, findings = {},
    has_failed = (run.result.violation or run.result.not_applicable) ~= nil }
end

local function warn(self, text)
  table.insert(self.result.evidence.warnings, text)
end

-- Only a run that would pass has such gaps: a failure may have ended it early.
local function doubt(self, name, text)
  if not (self.has_failed or self.result.interrupted
          or doubts.is_accepted(self.options, name)) then
    warn(self, text)
    table.insert(self.findings, { name = name, text = text, is_final = true })
  end
end

local function fail(self, text)
  warn(self, text)
  self.has_failed = true
  table.insert(self.findings, { name = "liveness", text = text })
end

-- ---- members ---------------------------------------------------------------

-- Says how a member has failed to come back after the faults, if it has.
local function absence_of(service, row)
  if service.late[row.id] then
    return ("is not ready (%s)"):format(service.late[row.id])
  elseif IS_SILENCE[row.final_error] and row.answers + row.refusals > 0 then
    return ("answers no final read (%s)"):format(row.final_error)
  end
end

local function check_recovery(self, service, row)
  local absence, parts = absence_of(service, row), service.parts
  if parts.processes:status(row.id).state == "stopped"
     and parts.devices:excuses_exit(row.id) then
    warn(self, ("member %d has exited after a fault of its disk"):format(
      row.id))
  elseif absence and parts.devices:is_lost(row.id) then
    warn(self, ("member %d has not recovered from the loss of its data: it"
      .. " %s"):format(row.id, absence))
  elseif absence and not (self.result.tour and self.result.unknown) then
    -- An inconclusive tour may have met a slow start.
    fail(self, ("member %d has not recovered from the faults: it %s; see"
      .. " members/%d.log"):format(row.id, absence, row.id))
  end
end

local ADVICE = "; if it serves no clients, the driver must say so with"
  .. " conn:refuse or serves_clients"

-- A member that refuses calls is a follower, and has been heard.
local function check_heard(self, row)
  if row.answers + row.refusals == 0 then
    doubt(self, "unheard_member",
      ("member %d has never answered a client%s"):format(row.id, ADVICE))
  elseif row.final_error and row.final_error ~= "not_leader" then
    doubt(self, "unheard_member", ("the final reads of member %d have"
      .. " failed (%s)%s"):format(row.id, row.final_error, ADVICE))
  end
end

-- Followers refuse all reads, and so may an arbiter. But if several members
-- have answered, the one that refuses may be broken.
local function check_refusals(self, rows)
  local readers = 0
  for _, row in ipairs(rows) do
    if row.final_reads > 0 and not row.final_error then
      readers = readers + 1
    end
  end
  for _, row in ipairs(rows) do
    if readers > 1 and row.final_error == "not_leader" then
      doubt(self, "unheard_member", ("member %d has refused its final"
        .. " reads, which others have answered, so its data is unchecked")
        :format(row.id))
    end
  end
end

-- ---- faults ----------------------------------------------------------------

local function has_acknowledged_write(service)
  for _, call in ipairs(service:operations()) do
    if call.kind == "write" and call.code == "ok" then
      return true
    end
  end
  return false
end

-- Lists the members that have run and had a fault of their disk, but were not
-- seen to write. Also returns whether such a fault has reached any other.
local function unreached(evidence, parts)
  local has_crashed, ids, has_reached = {}, {}, false
  for _, crash in ipairs(evidence.crashes) do
    has_crashed[crash.member] = true
  end
  local has_writer = false
  for _, row in ipairs(evidence.members) do
    has_writer = has_writer or row.writes_followed
  end
  for id, row in ipairs(evidence.members) do
    local is_hit = has_crashed[id] or parts.devices.members[id].broken.disk
    -- A member may be wiped before its first write, and never run again.
    local is_excused = has_writer and parts.devices:is_lost(id)
    if is_hit and (row.writes_followed or is_excused) then
      has_reached = true
    elseif is_hit and parts.places.starts[id] then
      table.insert(ids, id)
    end
  end
  return ids, has_reached
end

-- A crash that drops no bytes is normal for an external system that syncs. But
-- one that has accepted data without a write to its files keeps it out of our
-- reach. Some of its members may have no files by design, such as routers.
local function check_disks(self, service)
  local ids, has_reached = unreached(self.result.evidence, service.parts)
  if not (ids[1] and has_acknowledged_write(service)) then
    return
  end
  local text = ("%s %s of %s wrote to no file in place.dir"):format(
    ids[2] and "members" or "member", table.concat(ids, ", "),
    service.driver.name)
  if has_reached then
    warn(self, "some faults of disks have reached nothing: " .. text)
  else
    doubt(self, "missed_fault", ("the faults of disks have reached"
      .. " nothing: %s; for a member without files, use kill"):format(text))
  end
end

--- Returns whether a cut has lasted long enough to stop something.
---@param cut CutEvidence
---@param now integer
---@return boolean
function gaps.is_long(cut, now)
  return (cut.end_us or now) - cut.time_us >= CUT_MIN_US
end

-- One cut may hit only idle links, such as those between followers.
local function check_cuts(self, service)
  local result, is_long = self.result, false
  for _, cut in ipairs(result.evidence.cuts) do
    if cut.stopped > 0 then
      return
    end
    is_long = is_long or gaps.is_long(cut, result.now)
  end
  if is_long then
    doubt(self, "missed_fault", ("the partitions have stopped no %s:"
      .. " the members of %s did not use the links while they were cut"):format(
      result.evidence.cuts_stop, service.driver.name))
  end
end

--- Adds the field 'evidence' to the result, and returns the gaps in it.
---@param run EndedRun
---@return Findings
function gaps.examine(run)
  local service = run.handle --[[@as ExternalCluster]]
  if not service.is_open then
    return nil
  end
  local self, result, options = new_search(run), run.result, run.options
  result.evidence = facts.collect(service.parts, result.history)
  local rows, servers = result.evidence.members, service:servers()
  for _, row in ipairs(rows) do
    check_recovery(self, service, row)
  end
  if service.parts.membership.failure then
    doubt(self, "missed_fault", service.parts.membership.failure)
  end
  if options.workload and #servers > 1 and service:operations()[1] then
    for _, id in ipairs(servers) do
      if not service.parts.devices:is_lost(id) then
        check_heard(self, rows[id])
      end
    end
  end
  for _, row in ipairs(result.evidence.actions) do
    if row.succeeded == 0 then
      doubt(self, "missed_fault", ("the action %s has never succeeded"
        .. " (%s)"):format(row.name, row.error or "it has not ended"))
    end
  end
  check_refusals(self, rows)
  check_disks(self, service)
  check_cuts(self, service)
  if options.nemesis and not (service.journal.faults[1] or result.tour)
     and result.ok and not self.findings[1] then
    warn(self, "the nemesis has injected no fault")
  end
  return self.findings
end

-- ---- writes after the faults -----------------------------------------------

-- Only the user can make up a further command of the user's own workload.
local function warn_of_failed_writes(self, service)
  local count = 0
  for _, call in ipairs(service:operations()) do
    if call.kind == "write" then
      count = call.code == "ok" and 0 or count + 1
    end
  end
  if count >= FAILED_WRITES_MIN then
    doubt(self, "no_last_write", ("the last %d writes have failed;"
      .. " write in the workload's finish to test that the service recovers")
      :format(count))
  end
end

local function check_writes(self, service, cluster)
  local options, workload = self.options, traits.of(self.options.workload)
  local writer = workload.has_writer and options.workload:writer(cluster)
  if not writer then
    return warn_of_failed_writes(self, service)
  end
  local report, limit_us = fail, readiness.recovery.limit_us
  if workload.user_checks and type(workload.model) ~= "string" then
    function report(_, text) -- its commands may rightly fail: all may be sold
      doubt(self, "no_last_write", text)
    end
  end
  for id = 1, service.member_count do
    if service.parts.devices:has_had_fault(id) then
      report, limit_us = warn, 0
    end
  end
  local failure = last_write.try(service, writer, limit_us)
  if failure and core.sim_interrupted() then
    local text = "the run was interrupted before its last checks"
    self.result.interrupted = true
    warn(self, text)
    table.insert(self.findings, { name = "interrupted", text = text })
  elseif failure then
    report(self, ("no write succeeds after the faults have ended (%s)")
      :format(printable.line(failure)))
  end
end

--- Finds out whether the system still accepts writes. After a fault of its
--- disk, an external system may rightly wait for an operator.
---@param run EndedRun after gaps.examine
---@return Findings
function gaps.examine_writes(run)
  local self, cluster = new_search(run), assert(run.cluster)
  if run.options.workload and run.options.settle
     and not cluster.recovery.sender then -- else the workload has tested that
    check_writes(self, run.handle, cluster)
  end
  return self.findings
end

--- Finds a member that has printed a forbidden line, or has exited, during the
--- earlier checks.
---@param run EndedRun
---@return Findings
function gaps.examine_output(run)
  local service = run.handle --[[@as ExternalCluster]]
  return service.violation or service.find_forbidden(true)
end

return gaps
