-- SPDX-License-Identifier: MIT
--
-- crowd.lua - clients that wait at one instance of a service. As with a real
-- member, a client asks for its turn only when its ticket is woken.

local Rig = require "spec.services.rig"

local Crowd = {}
Crowd.__index = Crowd

local STEP_US = 10000

--- Takes the arguments of Rig.new.
function Crowd.new(source, options)
  local self = setmetatable({ parked = {}, woken = {}, served = {}, tries = 0,
    now = 0 }, Crowd)
  self:attach(assert(Rig.new(source, options)))
  return self
end

function Crowd:wake(topics)
  for topic in pairs(topics == true and self.parked or topics or {}) do
    self.woken[#self.woken + 1], self.parked[topic] = self.parked[topic], nil
  end
end

function Crowd:attach(rig)
  self.rig = rig
  function rig.apply(_, entry)
    local result, code = Rig.apply(rig, entry)
    self:wake(rig.woken)
    return result, code
  end
end

--- Moves the state to another instance, which runs all queries again.
function Crowd:move_to(rig)
  assert(rig:restore(self.rig))
  self:attach(rig)
  rig:apply { elapsed = 0 }
  self:wake(true)
end

--- Sends a client's command, with its ticket if it has one.
function Crowd:try(client)
  local answer, code = self.rig:apply { client = client.name,
    command = { "line.try", client.command, client.ticket } }
  self.tries = self.tries + 1
  client.ticket, client.code = answer and answer.ticket, code
  if client.ticket then
    self.woken[#self.woken + 1] = client
  elseif answer then
    client.result, client.served_at = answer.result, self.now
    self.served[#self.served + 1] = client
  end
  return client
end

--- Adds a client. While its field is_silent is true, it sends nothing.
function Crowd:join(command, name)
  return self:try { command = command, name = name }
end

--- Adds clients that die at once.
function Crowd:join_dead(count, command, name)
  for _ = 1, count do
    self:join(command, name).is_silent = true
  end
end

local function ask_turn(self, client)
  local rig = self.rig
  local status, is_turn, topic = rig.machine:query({ "line.turn",
    client.ticket }, { index = rig.index, time = rig.time })
  assert(status == "ok", is_turn)
  if is_turn then
    self:try(client)
  else
    self.parked[topic] = client
  end
end

--- Lets the woken clients ask for their turn, the latest ticket first.
function Crowd:answer()
  repeat
    local all, live = self.woken, {}
    self.woken = {}
    for _, client in ipairs(all) do
      if client.ticket then
        table.insert(client.is_silent and self.woken or live, client)
      end
    end
    table.sort(live, function(a, b) return a.ticket > b.ticket end)
    for _, client in ipairs(live) do
      if client.ticket then
        ask_turn(self, client)
      end
    end
  until not live[1]
end

--- Lets time pass while the clients answer, at most until 'client' is served.
function Crowd:pass(us, client)
  local ends = self.now + us
  self:answer()
  while self.now < ends and not (client and client.served_at) do
    self.now = self.now + STEP_US
    self.rig:idle(STEP_US)
    self:answer()
  end
end

--- Returns the seconds until a client is served, or nil after 'most' seconds.
function Crowd:seconds_until(client, most)
  local began = self.now
  self:pass(most * 1e6, client)
  return client.served_at and (client.served_at - began) / 1e6
end

return Crowd
