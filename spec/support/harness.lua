-- SPDX-License-Identifier: MIT
--
-- harness.lua - a test harness that runs members of core/replica in the
-- spec's process, under the spec's control.
--
-- This module wraps probe.cluster (spec/probe/replica.c). It encodes requests
-- from Lua values, and decodes the answers. The argument 'made' is always a
-- cluster from harness.new.

local core = require "raft.core"
local probe = require "raft.probe"

local harness = {}

-- Feature bits (core/wire/version.h): those of this build, those of them that
-- the members agree on in the log, and one that stands for a later release.
harness.FEATURES = 0x3ffdf
harness.AGREED = 0x28510
harness.LATER = 0x100000

local function encode(value)
  return select(2, assert(core.encode(value)))
end

local function decode(bytes)
  return select(2, assert(core.decode(bytes)))
end

local Client = {}
Client.__index = Client

--- Creates and starts members, and gives them time to elect a leader.
-- @param options as for probe.cluster, for example { members = 3 }
function harness.new(options)
  local made = probe.cluster(options)
  assert(made:init())
  for id = 1, options.members or 1 do
    made:start(id)
  end
  made:run(2e6)
  return made
end

--- Starts or restarts member 'id' as a build with the feature bits 'features'
-- (default: as this build). It keeps them for its later starts.
function harness.start_as(made, id, features)
  made:kill(id)
  made:set_version(id, 1, 1, features or harness.FEATURES)
  made:start(id)
end

--- Returns a member's status. Answers to other requests are discarded.
function harness.status(made, id)
  return harness.client(made, id, 99):ask("status", {}).result
end

--- Returns the id of the leader among the first 'members' members (default: 1).
-- Raises an error if there is none.
function harness.leader(made, members)
  for id = 1, members or 1 do
    local status = made:status(id)
    if made:state(id) == "up" and status.role == "leader" then
      return id
    end
  end
  error "nobody leads"
end

local CODES = {}
for name, row in pairs(core.errors) do
  CODES[row.number] = name
end

-- Decodes an answer into a table. A response has the request's 'id', and either
-- a 'result' or an error's 'code', 'message' and 'detail'. A notification has a
-- 'method'. For a closed connection, 'hang_up' is true.
local function read_answer(raw)
  if raw.hang_up then
    return { hang_up = true, connection = raw.connection, from = raw.from }
  end
  local response = decode(raw.bytes)
  if response[1] == 2 then
    return { method = response[2], connection = raw.connection }
  end
  assert(response[1] == 1, "a response")
  local answer = { id = response[2], connection = raw.connection,
    from = raw.from }
  local failure = response[3]
  if failure ~= core.null then
    answer.code = CODES[failure[1]]
    answer.message = failure[2]
    answer.detail = failure[3]
  elseif response[4] ~= core.null then
    answer.result = response[4]
  end
  return answer
end

--- Returns the answers sent since the last call, oldest first.
function harness.answers(made)
  local answers = {}
  for i, raw in ipairs(made:answers()) do
    answers[i] = read_answer(raw)
  end
  return answers
end

--- Creates a client of member 'id'. The optional 'name' is the client name that
-- the member sees on its requests, except those of Client:propose.
function harness.client(made, id, connection, name)
  return setmetatable({ cluster = made, id = id, connection = connection or 1,
    name = name, request = 0 }, Client)
end

function Client:next_request()
  self.request = self.request + 1
  return self.request
end

--- Sends the client's "hello" message, with the additional fields in 'more'. A
-- member includes error details only for clients that have sent this message.
function Client:greet(more)
  local greeting = { role = "client", protocol = 1 }
  for key, value in pairs(more or {}) do
    greeting[key] = value
  end
  return self.cluster:send(self.id, self.connection, encode { 2, "hello",
    { greeting } })
end

--- Sends a request without waiting for the answer. Returns the request's
-- number, or nil, message, code if the member refuses the connection.
function Client:send(method, params)
  local request = self:next_request()
  local sent, message, code = self.cluster:send(self.id, self.connection,
    encode { 0, request, method, params }, self.name)
  if not sent then
    return nil, message, code
  end
  return request
end

--- Sends an admin request without waiting, and returns the request's number.
function Client:administer(method, params)
  local request = self:next_request()
  assert(self.cluster:administer(self.id, self.connection,
    encode { 0, request, method, params }, self.name))
  return request
end

--- Sends a request without waiting. If the member is down or out of memory,
-- closes the connection and reports no error.
function Client:send_quietly(method, params)
  local sent = self:send(method, params)
  if not sent then
    self.cluster:hang_up(self.id, self.connection)
  end
end

function Client:propose(command, session, sequence, first)
  local request = self:next_request()
  assert(self.cluster:propose(self.id, self.connection, request,
    encode(command), session, sequence, first))
  return request
end

-- Runs all pending work of the cluster, then returns the request's answer, or
-- nil. Answers to other requests are discarded.
local function await(client, request)
  client.cluster:settle()
  local found
  for _, answer in ipairs(harness.answers(client.cluster)) do
    if answer.id == request and answer.connection == client.connection then
      assert(not found, "answered twice")
      found = answer
    end
  end
  return found
end

--- Sends a request. Returns its answer, or nil if there is none yet.
function Client:ask(method, params)
  return await(self, self:send(method, params))
end

--- Sends an admin request. Returns its answer, or nil if there is none yet.
function Client:order(method, params)
  return await(self, self:administer(method, params))
end

function Client:apply(command, session, sequence, first)
  return await(self, self:propose(command, session, sequence, first))
end

function Client:query(question, read)
  return self:ask("query", { question, read or "linear" })
end

--- Opens a session and returns its id.
function Client:open_session()
  return self:ask("open_session", {}).result
end

--- Starts member 'id', and holds its machine before it applies an entry.
function harness.start_held(made, id)
  made:hold_machine(id, true)
  made:start(id)
  made:settle()
  while made:state(id) ~= "up" do
    assert(made:step_machine(id))
    made:settle()
  end
end

--- Cuts or restores all links of member 'id' in a cluster of three.
function harness.cut_off(made, id, is_cut)
  for other = 1, 3 do
    made:cut(id, other, is_cut)
  end
end

--- Has member 'id' apply 'count' commands: "command1", "command2", and so on.
-- If 'word' is given, it replaces the prefix "command".
function harness.fill(made, id, count, word)
  local client = harness.client(made, id, 77)
  for i = 1, count do
    client:apply((word or "command") .. i)
  end
end

--- Lists a member's snapshot files, oldest first, including incomplete files.
function harness.snapshots(made, id)
  local names = {}
  for name in made:files(id):gmatch "snapshot%-%w+" do
    names[#names + 1] = name
  end
  return names
end

--- Returns the decoded commands that a member's state machine has applied.
function harness.applied(made, id)
  local commands = {}
  for i, applied in ipairs(made:applied(id)) do
    commands[i] = decode(applied.command)
  end
  return commands
end

return harness
