-- SPDX-License-Identifier: MIT
--
-- toy_database.lua - makes histories of a small database with a chosen
-- isolation level and at most one planted bug.
--
-- An append locks its key until the transaction ends. From snapshot isolation
-- on, a transaction reads a snapshot, and fails if a key that it has appended
-- to (serializable: or read) has changed since.

local history = require "raft.history"
local ordered = require "raft.ordered"
local random = require "raft.internal.support.random"

local Toy = {}
Toy.__index = Toy

local toy_database = {}

local READS_LATEST = { ["read-uncommitted"] = true, ["read-committed"] = true }

function Toy:draw(bound)
  return self.random:number(bound)
end

function Toy:has_bug(name, one_in)
  return self.bug == name and self:draw(one_in) == 1
end

-- A key is replaced by a new one after self.length appends.
function Toy:new_step()
  local slot = self:draw(self.keys)
  local count = self.counts[slot] or 0
  local key = slot + self.keys * math.floor(count / self.length)
  self.lists[key] = self.lists[key] or {}
  if self:draw(2) == 1 then
    return { "r", key }
  end
  self.counts[slot] = count + 1
  return { "append", key, count + 1 }
end

function Toy:begin(client)
  local txn = { steps = {}, done = {}, own = {}, snapshot = self.now,
    is_reader = true }
  for i = 1, self:draw(4) do
    txn.steps[i] = self:new_step()
    txn.is_reader = txn.is_reader and txn.steps[i][1] == "r"
  end
  if txn.is_reader and (self.level == "serializable" or self.bug == "stale")
  then
    txn.snapshot = self.now - self:draw(4) + 1
  end
  txn.number = self.history:invoke(self.processes[client] or client, "txn", nil,
    txn.steps)
  return txn
end

function Toy:committed(key, time)
  local list = {}
  for _, entry in ipairs(self.lists[key]) do
    if entry.time <= time then
      list[#list + 1] = entry.element
    end
  end
  return list
end

function Toy:read(txn, key)
  local time, owner = txn.snapshot, txn
  if READS_LATEST[self.level] or self.bug == "latest" then
    time = self.now
  elseif self.bug == "long fork" and txn.is_reader then
    time = time - key % 2 * 3 -- half of the keys are on a slow replica
  end
  if self.level == "read-uncommitted" or self.bug == "dirty read" then
    owner = self.locks[key] or txn
  end
  local list = self:committed(key, time)
  if self.bug ~= "dirty write" and not self:has_bug("own appends", 4) then
    for _, element in ipairs(owner.own[key] or {}) do
      list[#list + 1] = element
    end
  end
  if self:has_bug("garbage", 20) then
    list[#list + 1] = -1
  end
  return list
end

function Toy:install(step)
  table.insert(self.lists[step[2]], { element = step[3], time = self.now })
end

function Toy:has_conflict(txn)
  if READS_LATEST[self.level] or txn.is_reader or self.bug == "no conflicts"
  then
    return false
  end
  local checks_reads = self.level ~= "snapshot-isolation"
    and self.bug ~= "write skew"
  for _, step in ipairs(txn.steps) do
    local list = self.lists[step[2]]
    if (checks_reads or step[1] == "append") and list[1]
       and list[#list].time > txn.snapshot then
      return true
    end
  end
  return false
end

function Toy:apply(txn)
  self.now = self.now + 1
  local from, to, by = 1, #txn.steps, 1
  if self:has_bug("reverse", 2) then
    from, to, by = to, from, -1
  end
  for i = from, to, by do
    if txn.steps[i][1] == "append" and self.bug ~= "dirty write" then
      self:install(txn.steps[i])
      if self:has_bug("twice", 8) then
        self:install(txn.steps[i])
      end
    end
  end
end

function Toy:finish(txn, commits)
  if commits and not self:has_bug("lost commit", 6)
     or not commits and self:has_bug("no rollback", 2) then
    self:apply(txn)
  end
  for key in pairs(txn.own) do
    self.locks[key] = nil
  end
  if commits and not txn.is_abandoned then
    self.history:ok(txn.number, txn.done)
  elseif not txn.is_abandoned then
    self.history:fail(txn.number)
  end
  txn.has_ended = true
end

function Toy:append(txn, step)
  local key = step[2]
  if self.bug == "dirty write" then
    self:install(step)
  elseif self.locks[key] and self.locks[key] ~= txn then
    if self:draw(6) == 1 then -- else it waits
      self:finish(txn, false)
    end
    return
  end
  self.locks[key], txn.own[key] = txn, txn.own[key] or {}
  table.insert(txn.own[key], step[3])
  table.insert(txn.done, step)
end

function Toy:step(client, txn)
  local step = txn.steps[#txn.done + 1]
  if not txn.is_abandoned and self:draw(50) == 1 then -- it may commit later
    self.history:info(txn.number)
    txn.is_abandoned = true
    self.processes[client] = (self.processes[client] or client) + self.clients
  elseif not step then
    self:finish(txn, self:draw(txn.is_abandoned and 2 or 15) > 1
      and not self:has_conflict(txn))
  elseif step[1] == "r" then
    table.insert(txn.done, { "r", step[2], self:read(txn, step[2]) })
  else
    self:append(txn, step)
  end
end

function Toy:read_all()
  for key in ordered.pairs(self.lists) do
    self.history:ok(self.history:invoke("final", "txn", nil, { { "r", key } }),
      { { "r", key, self:committed(key, self.now) } })
  end
end

---@class ToyOptions
---@field level string
---@field bug string?
---@field seed integer
---@field count integer transactions
---@field clients integer? default: 4
---@field keys integer? in use at a time; default: 3
---@field length integer? appends to a key; default: 12
---@field has_final boolean? the history ends with final reads

---@param given ToyOptions
---@return History
function toy_database.run(given)
  local self = setmetatable({ level = given.level, bug = given.bug,
    clients = given.clients or 4, keys = given.keys or 3,
    length = given.length or 12, random = random.new(given.seed),
    history = history.new(), now = 0, lists = {}, locks = {}, counts = {},
    processes = {} }, Toy)
  local active, begun, ended = {}, 0, 0
  while ended < given.count do
    local client = self:draw(self.clients)
    if active[client] then
      self:step(client, active[client])
      if active[client].has_ended then
        active[client], ended = nil, ended + 1
      end
    elseif begun < given.count then
      active[client], begun = self:begin(client), begun + 1
    end
  end
  if given.has_final then
    self:read_all()
  end
  return self.history
end

return toy_database
