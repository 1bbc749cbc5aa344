-- SPDX-License-Identifier: MIT
--
-- actions.lua - runs the functions in a driver's table 'actions': what an
-- operator does to a live system, such as a compaction or a move of a shard.
--
-- An action runs once, in the background, so that faults can interrupt it. It
-- is no call of a client, and is in neither the history nor the statistics.

local connection = require "raft.chaos.driver.connection"
local ordered = require "raft.ordered"
local printable = require "raft.internal.support.printable"

---@class ActionAttempt
---@field name string
---@field conn DriverConnection
---@field is_over boolean?
---@field error string? why it has failed

---@class ActionEvidence
---@field name string
---@field begun integer
---@field succeeded integer
---@field error string? of the latest attempt that has failed

---@class ExternalActions
---@field parts ExternalParts
---@field running table<string, ActionAttempt> by member and name
---@field rows table<string, ActionEvidence> by name
local Actions = {}
Actions.__index = Actions

local external_actions = {}

local LIMIT_US = 30 * 1000 * 1000 -- then an action is abandoned

---@param parts ExternalParts
---@return ExternalActions
function external_actions.new(parts)
  return setmetatable({ parts = parts, running = {}, rows = {} }, Actions)
end

--- Begins an action, unless the member is not running or already performs it.
---@param id integer
---@param name string
---@return ActionAttempt?
function Actions:begin(id, name)
  local key = ("%d %s"):format(id, name)
  if self.running[key] or not self.parts.processes:is_running(id) then
    return nil
  end
  local row = self.rows[name] or { name = name, begun = 0, succeeded = 0 }
  self.rows[name], row.begun = row, row.begun + 1
  self.running[key] = { name = name,
                        conn = self.parts.places:connection_to(id) }
  self.parts.fault_log:note("sim.action", id, { name = name })
  return self.running[key]
end

--- Takes the next step of each action.
function Actions:run_once()
  for _, key in ipairs(ordered.keys(self.running)) do
    local attempt = self.running[key]
    local row = self.rows[attempt.name]
    local outcome, text = connection.poll(attempt.conn,
      self.parts.places.driver.actions[attempt.name], 0, LIMIT_US)
    if outcome == "ok" then
      row.succeeded = row.succeeded + 1
    elseif outcome then
      attempt.error = printable.line(tostring(text or outcome))
      row.error = attempt.error
    end
    if outcome then
      self.parts.fault_log:note("sim.action_end", attempt.conn.place.id,
        { name = attempt.name, outcome = attempt.error or "ok" })
      connection.close(attempt.conn)
      self.running[key], attempt.is_over = nil, true
    end
  end
end

--- Lists how often each action has begun and succeeded.
---@return ActionEvidence[]
function Actions:evidence()
  local list = {}
  for _, row in ordered.pairs(self.rows) do
    table.insert(list, row)
  end
  return list
end

function Actions:close()
  for _, attempt in pairs(self.running) do
    connection.close(attempt.conn)
  end
end

return external_actions
