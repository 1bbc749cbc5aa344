-- SPDX-License-Identifier: MIT
--
-- clients.lua - translates between the simulator's clients and Maelstrom's.
--
-- Maelstrom's clients "c1", "c2", … have one open request at a time, and never
-- repeat it. So a client keeps its name only for as long as it gets answers.
-- One object serves all members, since any of them may answer a forwarded
-- request.
--
-- A command that has a 'type' is sent as the body, and its result is the body
-- of the answer. Other commands are translated by the table VERBS.

local core = require "raft.core"
local json = require "raft.internal.support.json"
local DEFINITE = require("raft.internal.harness.program.process").DEFINITE
local tables = require "raft.internal.support.tables"

---@class ChildCall
---@field process ProgramProcess the one that received the request
---@field request ProgramRequest
---@field type string of the message
---@field msg_id integer
---@field is_body boolean whether the command itself was the body
---@field verb ChildVerb? how the command was translated

---@class ChildClients
---@field count integer names so far
---@field named table<string, { name: string, sent: integer }> by connection
---@field open table<string, ChildCall> by the client's name
---@field is_answered table<string, true> by type; a msg_id of 1 does not count
local Clients = {}
Clients.__index = Clients

local NO_KEY, OTHER_VALUE = 20, 22

---@class ChildVerb Maelstrom's form of a command { verb, key, … }
---@field type string of the message
---@field fields string[] the names of the arguments after the key
---@field result any of a success; nil: the answer's field 'value'
---@field answers table<integer, { result: any }> the errors that are results

---@type table<string, ChildVerb>
local VERBS = {
  get = { type = "read", fields = {}, answers = { [NO_KEY] = {} } },
  set = { type = "write", fields = { "value" }, result = true, answers = {} },
  cas = { type = "cas", fields = { "from", "to" }, result = true, answers = {
    [NO_KEY] = { result = false }, [OTHER_VALUE] = { result = false } } },
}

-- Programs for Maelstrom may rely on its keys, which are numbers. For these
-- workloads, a key such as "register/3" is sent as 3.
local HAS_NUMBERED_KEYS = { register = true, cas_register = true }

local clients = {}

---@return ChildClients
function clients.new()
  return setmetatable({ count = 0, open = {}, named = {}, is_answered = {} },
    Clients)
end

local function key_of(key)
  local workload, number = tostring(key):match "^(.*)/(%d+)$"
  return HAS_NUMBERED_KEYS[workload] and tonumber(number) or key
end

local function body_of(verb, command)
  local body = { type = verb.type, key = key_of(command[2]) }
  for i, name in ipairs(verb.fields) do
    local value = command[i + 2]
    body[name] = value == nil and core.null or value
  end
  return body
end

-- Copies a body without the fields that pair a request with its answer.
local function content_of(body)
  local copy = tables.copy(body)
  copy.msg_id, copy.in_reply_to = nil, nil
  return copy
end

-- Translates a request of maelstrom/topology.lua.
local function named_topology(lists, names)
  local topology = {}
  for id, list in ipairs(lists) do
    topology[names[id]] = {}
    for i, neighbour in ipairs(list) do
      topology[names[id]][i] = names[neighbour]
    end
  end
  return { type = "topology", topology = topology }
end

-- Returns the client's name and the msg_id for a request. The answer to a
-- "request" needs no in_reply_to, so only a new name tells it from a repeated
-- answer to an earlier one.
local function identify(self, child, request)
  if child.takes_commands then
    self.count = self.count + 1
    return "c" .. self.count, self.count
  end
  local process = child.process
  local connection = ("%d %.0f"):format(process.id, process.calls[request][1])
  local client = self.named[connection]
  if not client or self.open[client.name] then
    self.count = self.count + 1
    client = { name = "c" .. self.count, sent = 0 }
    self.named[connection] = client
  end
  client.sent = client.sent + 1
  return client.name, client.sent
end

--- Returns a client's open request, unless 'body' names an earlier one. Such a
-- body is a repeated answer, or has a wrong in_reply_to. It counts as wrong
-- while requests of its type have been answered only with the msg_id 1.
---@param name string
---@param body table
---@return ChildCall?
function Clients:call_of(name, body)
  local call, id = self.open[name], body.in_reply_to
  if call and type(id) == "number" and id >= 1 and id < call.msg_id then
    if body.type == call.type .. "_ok" and not self.is_answered[call.type] then
      call.process.network.wrong_replies[call.type] =
        ('expected "in_reply_to": %d in %s to %s, got %.0f'):format(call.msg_id,
          body.type, name, id)
    end
    return nil
  end
  return call
end

--- Makes the message for a request.
---@param child Child the receiver
---@param request ProgramRequest
---@return string? line nil: the child cannot take such a command
function Clients:ask(child, request)
  local process, command = child.process, request.command
  local body, verb
  local is_body = false
  if child.takes_commands then
    body = { type = "request", command = command, is_query = request.is_query,
      client = request.client, sequence = request.sequence }
  elseif type(command) == "table" and command.has_member_ids then
    body, is_body = named_topology(command.topology, child.names), true
  elseif type(command) == "table" and type(command.type) == "string" then
    body, is_body = content_of(command), true
  elseif type(command) == "table" and VERBS[command[1]] then
    verb = VERBS[command[1]]
    body = body_of(verb, command)
  else
    return nil
  end
  local name
  name, body.msg_id = identify(self, child, request)
  self.open[name] = { process = process, request = request, type = body.type,
    is_body = is_body, verb = verb, msg_id = body.msg_id }
  return ('{"src":"%s","dest":"%s","body":%s}'):format(name,
    child.names[process.id], json.encode(body))
end

--- Returns whether a name is that of a client which has made its request.
---@param name string
---@return boolean
function Clients:knows(name)
  return (tonumber(name:match "^c([1-9]%d*)$" or "") or math.huge) <= self.count
end

--- Returns whether a body can answer the open request of a client.
---@param name string
---@param body table
---@return boolean
function Clients:fits(name, body)
  local call = self.open[name]
  return call.is_body or body.type == "error" or body.type == call.type .. "_ok"
end

local function reply(call, result)
  call.process:reply(call.request, (select(2, core.encode(result))))
end

--- Passes an answer on, in a turn of the process that received the request.
---@param name string a client with an open request
---@param body table
---@param leader integer? the member that a refusal names
function Clients:answer(name, body, leader)
  local call, code = self.open[name], body.code
  local verb = call.verb
  self.open[name] = nil
  if call.msg_id > 1 then
    self.is_answered[call.type] = true
    call.process.network.wrong_replies[call.type] = nil
  end
  if body.type == "error" and (call.is_body or body.final == true) then
    body.final = nil
    call.process:fail(call.request, content_of(body))
  elseif call.is_body then
    reply(call, content_of(body))
  elseif body.type ~= "error" then
    reply(call, verb and verb.result or body.value)
  elseif verb and verb.answers[code] then
    reply(call, verb.answers[code].result)
  elseif DEFINITE[code] then
    call.process:refuse(call.request, leader)
  else
    call.process:give_up(call.request)
  end
end

return clients
