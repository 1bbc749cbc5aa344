-- SPDX-License-Identifier: MIT
--
-- snapshot.lua - the method of a scenario's cluster that asks for a snapshot.

local arguments = require "raft.scenario.arguments"
local user_line = require "raft.support.user_code.user_line"

---@class Cluster
local Cluster = {}

local check_id = arguments.check_id

local CATCH_UP = "10s" -- how long a snapshot waits for a member that lags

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

--- Asks a member to take a snapshot, without waiting. snapshot_index in
--- cluster:status grows when it is complete.
---
--- The request waits while the member opens its log, is silent, or lags and has
--- applied nothing since its last snapshot. After ten seconds it is dropped.
---@param id integer
---@return true? is_asked nil: the member is not running, or has nothing new to
--- save
---@return string? message
function Cluster:snapshot(id)
  check_id(self, "cluster:snapshot", id)
  local ok, message = self.takes_snapshots()
  if not ok then
    user_line.raise("cluster:snapshot: " .. message)
  end
  local obstacle, is_lagging = snapshot_obstacle(self, id)
  if not is_lagging then
    return request_snapshot(self, id, obstacle)
  end
  self:spawn(function()
    self:wait_until(function()
      obstacle, is_lagging = snapshot_obstacle(self, id)
      return not is_lagging
    end, CATCH_UP)
    request_snapshot(self, id, obstacle)
  end)
  return true
end

return Cluster
