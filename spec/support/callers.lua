-- SPDX-License-Identifier: MIT
--
-- callers.lua - callers that give up, at a member of the harness whose machine
-- serves 100 calls a second.

local Forwarding = require "spec.support.forwarding"
local core = require "raft.core"
local harness = require "spec.support.harness"

local STEP_US = 10000 -- the time of one call
local ABANDONED = { drop = 0, keep = 1 } -- enum replica_abandoned

local Callers = {}
Callers.__index = Callers

-- The callers use member 'id', and the machine of member 'busy' is slow.
local function new(made, id, busy)
  made:set_command_us(busy, STEP_US)
  made:set_query_us(busy, STEP_US)
  made:hold_machine(busy, true)
  return setmetatable({ made = made, id = id, busy = busy, step = 0,
    busy_until = 0, connections = 0, calls = {}, due = {}, groups = {} },
    Callers)
end

--- Starts a cluster. With several members, the callers use a follower.
---@param members integer? default: 1
---@param abandoned string? the option of the members
---@return table callers
function Callers.new(members, abandoned)
  local made = harness.new { members = members,
    abandoned = ABANDONED[abandoned],
    limits = { connections = 50000, key_expire_us = 10e6 } }
  local id = harness.leader(made, members) % (members or 1) + 1
  return new(made, id, id)
end

--- Starts a cluster whose follower forwards the callers' commands.
---@param abandoned string? the option of the members
---@return table callers
function Callers.through_follower(abandoned)
  local cluster = Forwarding.new({ connections = 50000 },
    { abandoned = ABANDONED[abandoned] })
  return new(cluster.made, cluster.follower, cluster.leader)
end

--- Returns a client on a new connection.
function Callers:connect()
  self.connections = self.connections + 1
  local client = harness.client(self.made, self.id, self.connections)
  if self.id ~= self.busy then
    Forwarding.notify(client, "forward", {})
  end
  return client
end

--- Sends the notification "cancel" for one request of 'client'.
function Callers:cancel(client, request)
  local _, bytes = core.encode { 2, "cancel", { request } }
  assert(self.made:send(self.id, client.connection, bytes))
end

--- Returns the member's status.
function Callers:status()
  return harness.client(self.made, self.id, 1e9):ask("status", {}).result
end

--- Adds a group of callers, which counts its calls in 'good' and 'lost'.
---@param group table 'rate' calls a second, or 'workers' that each make one
--- call at a time; 'patience' in seconds; 'method' and 'params'; 'client' if
--- all share a connection; 'leave' names how a caller gives up: "cancel",
--- "hang_up" or "end_of_file". 'params' may be a function that returns them.
--- 'on_answer' is called after each success.
---@return table group
function Callers:add(group)
  group.good, group.lost, group.owed, group.idle = 0, 0, 0, {}
  for i = 1, group.workers or 0 do
    group.idle[i] = group.client or self:connect()
  end
  self.groups[#self.groups + 1] = group
  return group
end

local function send(self, group, client)
  local params = group.params or { "work" }
  if type(params) == "function" then
    params = params()
  end
  local request = assert(client:send(group.method or "propose", params))
  local call = { group = group, client = client, request = request,
    name = ("%d/%d"):format(client.connection, request) }
  local step = self.step + math.floor(group.patience * 100 + 0.5)
  self.calls[call.name] = call
  self.due[step] = self.due[step] or {}
  table.insert(self.due[step], call)
end

local function finish(self, call, is_good)
  local group = call.group
  local count = is_good and "good" or "lost"
  self.calls[call.name] = nil
  group[count] = group[count] + 1
  if is_good and group.on_answer then
    group.on_answer()
  end
  if group.workers then
    group.idle[#group.idle + 1] = call.client
  elseif is_good and not group.client then
    self.made:hang_up(self.id, call.client.connection)
  end
end

local function give_up(self, call)
  local leave = call.group.leave or "cancel"
  if leave == "cancel" then
    self:cancel(call.client, call.request)
  else
    self.made[leave](self.made, self.id, call.client.connection)
    call.client = self:connect()
  end
  finish(self, call, false)
end

local function send_all(self, group)
  local idle = group.idle
  group.idle = {}
  for _, client in ipairs(idle) do
    send(self, group, client)
  end
  group.owed = group.owed + (group.rate or 0)
  while group.owed >= 100 do
    group.owed = group.owed - 100
    send(self, group, group.client or self:connect())
  end
end

-- The machine answers a batch at once, and then rests for the batch's time.
local function work(self)
  local made, id = self.made, self.busy
  if self.step >= self.busy_until then
    local applied = made:status(id).applied
    made:step_machine(id)
    made:settle()
    self.busy_until = self.step + made:status(id).applied - applied
  end
end

--- Lets the callers call, with all counts starting at 0.
---@param seconds number
function Callers:run(seconds)
  for _, group in ipairs(self.groups) do
    group.good, group.lost = 0, 0
  end
  for _ = 1, seconds * 100 do
    self.step = self.step + 1
    for _, group in ipairs(self.groups) do
      send_all(self, group)
    end
    self.made:run(STEP_US)
    work(self)
    for _, answer in ipairs(harness.answers(self.made)) do
      local call = self.calls[("%d/%d"):format(answer.connection, answer.id)]
      if call then
        finish(self, call, answer.code == nil)
      end
    end
    for _, call in ipairs(self.due[self.step] or {}) do
      if self.calls[call.name] then
        give_up(self, call)
      end
    end
  end
end

return Callers
