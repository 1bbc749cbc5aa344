-- SPDX-License-Identifier: MIT
--
-- textbook.lua - raft.textbook: the Raft engine with the functions that
-- textbooks and etcd's raft library use: tick, step, propose, ready, advance.
-- 'configure' changes the members.
--
-- It is for readers who learn Raft, or who bring their own disk, network and
-- state machine. The result of ready() must be processed in this order: write
-- hard_state and entries durably, send the messages, apply the committed
-- entries, then call advance(). A message that must wait until this data is
-- durable, such as a vote, is held back and appears in the ready() after
-- advance().
--
--   node:propose("x=1")
--   while node:has_ready() do
--     local ready = node:ready()
--     storage:write(ready)                     -- durably
--     for _, message in ipairs(ready.messages) do send(message) end
--     for _, entry in ipairs(ready.committed) do machine(entry.data) end
--     node:advance()
--   end

local core = require "raft.core"
local membership = require "raft.internal.learn.textbook.membership"
local tables = require "raft.internal.support.tables"

local MEMBERS_MAX = 15 -- RAFT_MEMBERS_MAX of core/base/limit.h

---@class raft.textbook
local textbook = {}

-- ---- storage --------------------------------------------------------------

---@class TextbookStorage a log in memory
---@field term integer
---@field vote integer
---@field entries table[]
---@field members integer[]
local Storage = {}
Storage.__index = Storage

--- Creates a log in memory. Its entry 1 names the first members of the cluster.
--- A node that joins later starts with the same entry.
---@param members integer[] the ids of the first members
---@return TextbookStorage
function textbook.storage(members)
  return setmetatable({
    term = 1, vote = 0, members = members,
    entries = { { term = 1, kind = "configuration", size = 80, time = 0 } },
  }, Storage)
end

--- Stores the term and vote (ready.hard_state) and the new log entries.
---@param ready table as node:ready() returns it
function Storage:write(ready)
  if ready.hard_state then
    self.term, self.vote = ready.hard_state.term, ready.hard_state.vote
  end
  if ready.first then
    for index = #self.entries, ready.first, -1 do
      self.entries[index] = nil
    end
    tables.append(self.entries, ready.entries)
  end
end

--- Returns what the engine needs to start from this log.
---@return table
function Storage:recovered()
  local runs = {}
  local state = {
    term = self.term, vote = self.vote, runs = runs,
    last_index = #self.entries, last_time = self.entries[#self.entries].time,
    configuration = { voters = self.members }, configuration_index = 1,
  }
  for index, entry in ipairs(self.entries) do
    if index == 1 or entry.term ~= runs[#runs].term then
      runs[#runs + 1] = { first = index, term = entry.term }
    end
    if entry.configuration then -- the previous one applies if it is removed
      state.previous, state.previous_index
        = state.configuration, state.configuration_index
      state.configuration, state.configuration_index
        = entry.configuration, index
    end
  end
  return state
end

-- ---- the node -------------------------------------------------------------

---@class TextbookNode
---@field engine raft.core.Engine
---@field entries table[] the log, including entries that are not stored yet
---@field tick_us integer
local Node = {}
Node.__index = Node

---@class TextbookOptions
---@field id integer the id of this member
---@field storage TextbookStorage its log
---@field tick_us integer? the time that a tick stands for; default: 10000
---@field seed integer? decides its election timeouts; default: 'id'

--- Starts a node from its storage.
---@param options TextbookOptions
---@return TextbookNode? node
---@return string? message
---@return string? code
function textbook.node(options)
  local engine, message, code = core.new({
    id = options.id, now = 0, random = options.seed or options.id,
  }, options.storage:recovered())
  if not engine then return nil, message, code end
  local entries = tables.append({}, options.storage.entries)
  local self = setmetatable({
    id = options.id, engine = engine, entries = entries,
    storage = options.storage, now = 0, tick_us = options.tick_us or 10000,
    drawn = (options.seed or options.id) * 104729,
    messages = {}, committed = {}, reads = {},
  }, Node)
  return self
end

local perform = {}

function perform.append(node, effect, data)
  for i = 0, effect.count - 1 do
    local entry = { term = effect.term, kind = effect.entry or "command",
      size = 80, time = effect.time + i }
    entry[entry.kind == "configuration" and "configuration" or "data"]
      = data and data[i + 1]
    node.entries[effect.first + i] = entry
  end
end

-- Handles the engine's request to write to disk. All such requests since the
-- last ready() become one write, which starts at their lowest log index.
function perform.persist(node, effect)
  node.ticket = effect.ticket
  node.hard_state = { term = effect.term, vote = effect.vote }
  if effect.first > 0 and effect.first < (node.first or math.huge) then
    node.first = effect.first
  end
end

function perform.send(node, effect)
  local message = effect.message
  if message.kind == "append" then
    message.entries = {}
    for i = 1, message.entry_count do
      message.entries[i] = node.entries[message.previous_index + i]
    end
  end
  node.messages[#node.messages + 1] = message
end

function perform.load(node, effect)
  local entries = {}
  for i = 0, effect.count - 1 do
    entries[i + 1] = node.storage.entries[effect.first + i]
  end
  node:event { kind = "loaded", ticket = effect.ticket, entries = entries }
end

function perform.apply(node, effect)
  for index = effect.first, effect.first + effect.count - 1 do
    local entry = node.entries[index]
    if entry.kind == "command" then
      node.committed[#node.committed + 1] = {
        index = index, term = entry.term, time = entry.time,
        data = entry.data,
      }
    elseif entry.configuration and not entry.configuration.outgoing then
      node.configuration = membership.read(entry.configuration) -- a copy
      node.configuration.index = index
    end
  end
  node.applied = effect.first + effect.count - 1
end

function perform.read(node, effect)
  node.reads[#node.reads + 1] = {
    id = effect.id, index = effect.index, status = effect.status,
  }
end

local function plain_entries(entries)
  local plain = {}
  for i, entry in ipairs(entries) do
    plain[i] = { term = entry.term, kind = entry.kind, size = entry.size,
      time = entry.time }
  end
  return plain
end

--- Passes an event to the engine and collects the work that it requests, such
--- as writes and messages.
---@param event table see core/raft/event.h
---@param data any[]? the data of proposed entries
---@return true? ok
---@return string? message
---@return string? code
function Node:event(event, data)
  self.drawn = self.drawn + 1
  event.now, event.wall, event.random = self.now, self.now, self.drawn
  if event.entries then event.entries = plain_entries(event.entries) end
  local effects, message, code = self.engine:step(event)
  if not effects then return nil, message, code end
  for _, effect in ipairs(effects) do
    local action = perform[effect.kind]
    if action then action(self, effect, data) end
  end
  return true
end

--- Lets one tick of time pass.
function Node:tick()
  self.now = self.now + self.tick_us
  if self.engine:deadline() <= self.now then
    return self:event { kind = "time" }
  end
  return true
end

--- Processes a message from another node.
---@param message table one of the 'messages' of that node's ready()
---@return true? ok
---@return string? message
---@return string? code
function Node:step(message)
  local copy = {}
  for key, value in pairs(message) do copy[key] = value end
  if message.kind ~= "append" then
    return self:event { kind = "message", message = copy }
  end
  copy.entries, copy.configurations = plain_entries(message.entries), {}
  for _, entry in ipairs(message.entries) do
    copy.configurations[#copy.configurations + 1] = entry.configuration
  end
  local ok, text, code = self:event { kind = "message", message = copy }
  for i, entry in ipairs(message.entries) do
    local index = message.previous_index + i
    if self.engine:term_of(index) == entry.term then
      self.entries[index] = entry
    end
  end
  for index = #self.entries, self.engine:status().last + 1, -1 do
    self.entries[index] = nil
  end
  return ok, text, code
end

--- Proposes the command 'data'.
---@param data any
---@return true? ok
---@return string? message
---@return string? code such as "not_leader"
function Node:propose(data)
  return self:event(
    { kind = "propose", entries = { { kind = "command", size = 80 } } },
    { data })
end

local function append_configuration(node, configuration)
  return node:event({ kind = "configure", configuration = configuration },
    { configuration })
end

--- Starts a change of the members, on the leader. If more than one voter is
--- added or removed, the cluster passes through a joint configuration. A later
--- ready() has the new members in 'configuration', once they are committed.
---
--- The code "busy" means that the last change or the leader's first entry is
--- not committed yet. "invalid" means no voters, too many members, or a learner
--- that is a voter.
---@param members { voters: integer[], learners: integer[]? } all members after
--- the change. Learners receive the log, but do not vote.
---@return true? ok
---@return string? message
---@return string? code "not_leader", "busy" or "invalid"
function Node:configure(members)
  local target = membership.read(members)
  local status = self.engine:status()
  local latest = status.configuration
  if #target.voters + #target.learners > MEMBERS_MAX then
    return nil, ("expected at most %d members"):format(MEMBERS_MAX), "invalid"
  elseif #latest.outgoing > 0 and status.role == "leader" then
    return nil, "the last change of members has not ended yet", "busy"
  end
  return append_configuration(self, membership.towards(latest, target))
end

-- Makes a leader end a joint configuration (Paper 6). Until that configuration
-- and an entry of the leader's term are committed, the engine refuses.
local function maybe_leave_joint(node)
  local latest = node.engine:status().configuration
  if #latest.outgoing > 0 then
    append_configuration(node,
      { voters = latest.voters, learners = latest.learners })
  end
end

--- Starts a linearizable read. A later ready() lists it in 'reads', with its
--- 'id', its 'status' and its read 'index'.
---@param id integer chosen by the caller
function Node:read(id)
  return self:event { kind = "read", ids = { id } }
end

--- Returns whether node:ready() would return anything to do.
---@return boolean
function Node:has_ready()
  return self.ticket ~= nil or self.applied ~= nil or #self.messages > 0
    or #self.reads > 0
end

---@class TextbookReady
---@field hard_state table? the 'term' and 'vote' to store
---@field first integer? the index of the first entry to store
---@field entries table[] they replace the stored log from 'first' on
---@field messages table[] the messages to send
---@field committed table[] the commands to apply, each with 'index', 'term' and
--- 'data'
---@field reads table[] finished reads, such as { id = 7, index = 4, status =
--- "ok" }
---@field configuration table? the members after a committed change, such as {
--- index = 5, voters = { 1, 2, 4 }, learners = {} }

--- Returns the work that the caller must do before it calls advance().
---@return TextbookReady ready
function Node:ready()
  local entries = {}
  if self.first then
    for index = self.first, self.engine:status().last do
      entries[#entries + 1] = self.entries[index]
    end
  end
  self.batch = {
    hard_state = self.hard_state, first = self.first, entries = entries,
    messages = self.messages, committed = self.committed, reads = self.reads,
    configuration = self.configuration,
    ticket = self.ticket, applied = self.applied,
  }
  self.messages, self.committed, self.reads = {}, {}, {}
  self.configuration = nil
  self.ticket, self.hard_state, self.first, self.applied = nil, nil, nil, nil
  return self.batch
end

--- Confirms that the result of the last ready() is fully processed and durable.
function Node:advance()
  local batch = assert(self.batch, "advance without ready")
  self.batch = nil
  if batch.ticket then
    self:event { kind = "persisted", ticket = batch.ticket }
  end
  if batch.applied then
    self:event { kind = "applied", index = batch.applied }
    maybe_leave_joint(self)
  end
end

--- Returns the state of the node: { role = "leader", term = 2, leader = 1,
--- commit = 4, … }. Its 'configuration' is the latest in the log, committed or
--- not.
---@return table
function Node:status()
  return self.engine:status()
end

return textbook
