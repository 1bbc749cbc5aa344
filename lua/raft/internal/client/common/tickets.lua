-- SPDX-License-Identifier: MIT
--
-- tickets.lua - the places that a client's calls have in the lines of services.
-- A client that is closed or collected gives them up, since each would delay
-- the next waiter by a claim.

---@class raft.client.Tickets
---@field connect fun(): raft.core.Client? makes another C client of the cluster
---@field by_task table<raft.client.Task, string>
---@field proxy userdata? has the finalizer in Lua 5.1, where tables have none
local Tickets = {}
Tickets.__index = Tickets

local tickets = {}

local LEAVE_US = 1000 * 1000 -- the longest that leaving blocks

--- Leaves all lines. This takes a C client of its own, so that no other request
-- is sent meanwhile, and no code of the program runs.
function Tickets:leave()
  local list = {}
  for task, ticket in pairs(self.by_task) do
    if not task:is_inherited() then
      list[#list + 1] = ticket
    end
  end
  self.by_task = {}
  local handle = list[1] and self.connect()
  if not handle then
    return
  end
  local pending = 0
  for _, ticket in ipairs(list) do
    if handle:propose({ "line.leave", ticket }, LEAVE_US, nil, "urgent") then
      pending = pending + 1
    end
  end
  while pending > 0 do
    handle:turn(LEAVE_US)
    while handle:take() do
      pending = pending - 1
    end
  end
  handle:close()
end

Tickets.__gc = Tickets.leave

---@param connect fun(): raft.core.Client?
---@return raft.client.Tickets
function tickets.new(connect)
  local self = setmetatable({ connect = connect, by_task = {} }, Tickets)
  local newproxy = rawget(_G, "newproxy")
  if newproxy then
    self.proxy = newproxy(true)
    getmetatable(self.proxy).__gc = function() self:leave() end
  end
  return self
end

return tickets
