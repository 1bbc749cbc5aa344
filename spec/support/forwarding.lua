-- SPDX-License-Identifier: MIT
--
-- forwarding.lua - three members of harness.lua, whose clients write through a
-- follower.

local core = require "raft.core"
local harness = require "spec.support.harness"
local probe = require "raft.probe"

local Forwarding = {}
Forwarding.__index = Forwarding

--- Starts the members. The result has the cluster as 'made', and the ids
--- 'leader', 'follower' and 'other'.
---@param limits table?
---@param more { tls: boolean?, witness: integer?, abandoned: integer? }?
---@return table cluster
function Forwarding.new(limits, more)
  more = more or {}
  local made = probe.cluster { members = 3, limits = limits, traces = true,
    tls = more.tls, witness = more.witness, abandoned = more.abandoned }
  assert(made:init())
  for id = 1, 3 do
    made:start(id)
  end
  made:run(2e6)
  local leader = harness.leader(made, 3)
  return setmetatable({ made = made, leader = leader, connections = 0,
    follower = leader % 3 + 1, other = (leader + 1) % 3 + 1 }, Forwarding)
end

--- Sends a notification on the connection of 'client'.
function Forwarding.notify(client, method, params)
  local _, bytes = core.encode { 2, method, params }
  assert(client.cluster:send(client.id, client.connection, bytes))
end

--- Returns a new client of member 'id', which does not ask for forwarding.
function Forwarding:direct(id, name)
  self.connections = self.connections + 1
  return harness.client(self.made, id, self.connections, name)
end

--- Returns a new client that has asked the follower to serve it.
function Forwarding:connect(name, greeting)
  local client = self:direct(self.follower, name)
  client:greet(greeting)
  Forwarding.notify(client, "forward", {})
  return client
end

--- Returns a member's status. Answers to other requests are discarded.
function Forwarding:status(id)
  return harness.client(self.made, id, 1e9):ask("status", {}).result
end

--- Sends an admin request to the leader, and lets it take effect.
function Forwarding:order(method, params)
  self:direct(self.leader):administer(method, params)
  self.made:run(50000)
end

--- Lets 'us' pass, and returns the answers that 'client' has got.
function Forwarding:answers(client, us)
  local found = {}
  self.made:run(us or 0)
  for _, answer in ipairs(harness.answers(self.made)) do
    if answer.connection == client.connection then
      found[#found + 1] = answer
    end
  end
  return found
end

--- Like answers, but returns only their error codes, or "ok".
function Forwarding:outcomes(client, us)
  local codes = {}
  for _, answer in ipairs(self:answers(client, us)) do
    if answer.id then
      codes[#codes + 1] = answer.code or "ok"
    end
  end
  return codes
end

--- Removes the messages that made:hold_forwards has held, and returns them as a
--- list of { from, to, bytes }.
function Forwarding:take()
  local messages = {}
  self.made:settle()
  for from, to, bytes in self.made.take_forward, self.made do
    messages[#messages + 1] = { from, to, bytes }
  end
  return messages
end

--- Delivers messages from Forwarding:take.
function Forwarding:post(messages)
  for _, message in ipairs(messages) do
    self.made:post(message[1], message[2], message[3])
  end
  self.made:settle()
end

--- Returns the commands that the leader has applied.
function Forwarding:applied()
  return harness.applied(self.made, self.leader)
end

return Forwarding
