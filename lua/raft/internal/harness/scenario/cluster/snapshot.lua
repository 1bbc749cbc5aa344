-- SPDX-License-Identifier: MIT
--
-- snapshot.lua - the method of a scenario's cluster that asks for a snapshot,
-- and the limit with which that shortens the log.

local arguments = require "raft.internal.harness.scenario.arguments"
local options = require "raft.internal.support.options"
local steps = require "raft.internal.harness.scenario.steps"
local tables = require "raft.internal.support.tables"
local user_line = require "raft.internal.support.user_code.user_line"

---@class Cluster
local Cluster = {}

local check_id = arguments.check_id

local CATCH_UP = "10s" -- how long a snapshot waits for a member that lags
local REQUESTS = 30 -- one a second, since a busy member refuses

local SCHEMA = { wait = { "boolean" } }

--- Says why a member cannot take a snapshot now.
---@param self Cluster
---@param id integer
---@return string? reason nil: a snapshot is possible
---@return boolean? is_lagging true if the member only needs to catch up first
local function snapshot_obstacle(self, id)
  local status = self.handle:status(id)
  if status.paused then
    return "is paused"
  elseif status.state ~= "up" then
    return "is " .. status.state, status.state == "opening"
  elseif not status.applied then
    return "does not answer", true
  elseif status.applied == 0 then
    return "has applied nothing", true
  elseif status.applied <= status.snapshot_index then
    local leader = self:leader()
    local last = leader and self.handle:status(leader).last
    return "has applied nothing since its last snapshot", last ~= status.applied
  end
end

--- Requests a snapshot. If 'obstacle' gives a reason why the member cannot take
--- one, adds that reason to the trace instead.
---@param self Cluster
---@param id integer
---@param obstacle string?
---@return true?
---@return string? message
local function request_snapshot(self, id, obstacle)
  if obstacle then
    local message = ("no snapshot: member %d %s"):format(id, obstacle)
    self:note(message)
    return nil, message
  end
  self.handle:snapshot(id)
  return true
end

-- Waits while the member lags, and returns the obstacle that remains.
local function await_catch_up(self, id)
  local obstacle, is_lagging
  self:wait_until(function()
    obstacle, is_lagging = snapshot_obstacle(self, id)
    return not is_lagging
  end, CATCH_UP)
  return obstacle
end

-- Returns once a snapshot covers all that the member has applied by now, and
-- has shortened the log.
local function complete_snapshot(self, id, step)
  local obstacle = await_catch_up(self, id)
  local status = self.handle:status(id)
  local index = status.applied
  if obstacle and index and index > 0 and index <= status.snapshot_index then
    steps.miss(self, step, "idle_undo", "has found nothing new to save")
    return true
  elseif obstacle or not index then
    return request_snapshot(self, id, obstacle or "does not answer")
  end
  local function is_complete()
    return status.applied ~= nil and status.snapshot_index >= index
      and status.log_base >= index - self.retained
  end
  for _ = 1, REQUESTS do
    self.handle:snapshot(id)
    self:wait_until(function()
      status = self.handle:status(id)
      return is_complete() or status.state ~= "up"
    end, "1s")
    if is_complete() then
      return true
    elseif status.state ~= "up" then
      return request_snapshot(self, id, "is " .. status.state)
    end
  end
  return request_snapshot(self, id,
    ("has not completed one within %ds"):format(REQUESTS))
end

--- Makes a member take a snapshot. The call returns when the snapshot is
--- complete and has shortened the log, or fails after 30 seconds.
---
--- The request waits while the member opens its log, is silent, or lags and has
--- applied nothing since its last snapshot. After ten seconds it is dropped.
---@param id integer
---@param opts { wait: boolean? }? `{ wait = false }` returns at once
---@return true? ok nil: the member is not running, or has not completed the
--- snapshot
---@return string? message
function Cluster:snapshot(id, opts)
  check_id(self, "cluster:snapshot", id)
  local waits = options.check("cluster:snapshot", opts, SCHEMA).wait
  local step = self.steps.current --[[@as Step]]
  if waits == nil then
    waits = not step.is_at_once
  end
  local ok, message = self.takes_snapshots()
  if not ok then
    user_line.raise("cluster:snapshot: " .. message)
  end
  if waits then
    return complete_snapshot(self, id, step)
  end
  local obstacle, is_lagging = snapshot_obstacle(self, id)
  if not is_lagging then
    return request_snapshot(self, id, obstacle)
  end
  steps.miss(self, step, "refused_step", "was dropped: the member lagged")
  self:spawn(function()
    if request_snapshot(self, id, await_catch_up(self, id)) then
      steps.strike(self, step)
    end
  end)
  return true
end

local snapshot = { methods = Cluster }

--- Lets snapshots shorten the log, since a test seldom writes as many entries
--- as a member retains. A schedule keeps the limits of its recording.
---@param flat table options of the simulator, which this changes
---@param settings table the options of the scenario
---@return table flat
function snapshot.with_short_log(flat, settings)
  if not (settings.schedule or settings.program or settings.driver) then
    flat.limits = tables.update({ retained_entries = 1 }, flat.limits)
  end
  return flat
end

return snapshot
