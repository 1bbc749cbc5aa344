-- SPDX-License-Identifier: MIT
--
-- admin.lua - the methods of a scenario's cluster that send a request to the
-- leader, such as cluster:transfer(2).

local arguments = require "raft.scenario.arguments"

---@class Cluster
local Cluster = {}

local check_id, check_side = arguments.check_id, arguments.check_side

-- Sends an admin request to the leader. The outcome appears only in the trace
-- events. Returns true, or nil and a message if there is no leader.
local function request_leader(self, method, ...)
  local leader = self:leader()
  if not leader then
    return nil, "there is no leader"
  end
  self.handle[method](self.handle, leader, ...)
  return true
end

--- Asks the leader to transfer its leadership to 'id', by default to any
--- member.
---@param id integer?
---@return true? is_sent nil: there is no leader
---@return string? message
function Cluster:transfer(id)
  return request_leader(self, "transfer",
    id ~= nil and check_id(self, "cluster:transfer", id) or nil)
end

--- Asks the leader to make these members the 'voters' and the 'learners'. Each
--- is an id or a list. New members need `sim_options = { spares = 2 }`. A
--- leader that is new, or busy with another change, refuses. The result does
--- not show that, so
--- [check the effect](docs/scenarios.md#lose-a-disk-and-replace-the-member).
---@param voters integer|integer[]
---@param learners integer|integer[]|nil
---@return true? is_sent nil: there is no leader
---@return string? message
function Cluster:set_members(voters, learners)
  local function ids_of(side)
    local ids = check_side(self, "cluster:set_members", side)
    for _, id in ipairs(ids) do
      check_id(self, "cluster:set_members", id) -- refuses "clients"
    end
    return ids
  end
  if type(learners) == "table" and next(learners) == nil then
    learners = nil
  end
  voters, learners = ids_of(voters), learners and ids_of(learners)
  local is_listed = {}
  for _, side in ipairs { voters, learners or {} } do
    for _, id in ipairs(side) do
      is_listed[id] = true
    end
  end
  for id = 1, self.nodes do
    self.was_left_out[id] = self.was_left_out[id] or not is_listed[id]
  end
  return request_leader(self, "set_members", voters, learners)
end

return Cluster
