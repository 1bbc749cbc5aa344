-- SPDX-License-Identifier: MIT
--
-- journal.lua - the changes of names that a strict disk has not made durable.
--
-- As on ext4 and XFS, they reach the disk in their order, and any sync commits
-- all of them. The journal is a file, so it outlives the supervisor. A file
-- that loses its name gets one in the directory of victims.
--
-- The supervisor notes a call before the kernel executes it, and never learns
-- its result. So the names themselves must show whether there is anything to
-- undo. It is always right to undo less, provided that the older changes stay.

local core = require "raft.core"
local input = require "raft.internal.support.input"

local supervisor = core.supervisor

---@class NameChange
---@field verb "create"|"unlink"|"rename"
---@field path string
---@field key string? of the file that had that name
---@field to string? the new name

---@class NameJournal
---@field path string
---@field victims string a directory; each has the number of its change
---@field count integer
local Journal = {}
Journal.__index = Journal

local journal = {}

local CHANGES_MAX = 256 -- then they are committed, which frees the victims

local function read(self)
  local changes = {}
  for verb, path, key, to in (input.read(self.path) or ""):gmatch
      "(%Z+)%z(%Z+)%z(%Z*)%z(%Z*)%z" do
    changes[#changes + 1] = { verb = verb, path = path, key = key, to = to }
  end
  return changes
end

---@param shared string the directory that the supervisor shares with the test
---@return NameJournal
function journal.open(shared)
  local self = setmetatable({ path = shared .. "/journal",
    victims = shared .. "/victims" }, Journal)
  self.count = #read(self)
  return self
end

local function victim_of(self, number)
  return ("%s/%d"):format(self.victims, number)
end

--- Makes all changes durable.
function Journal:commit()
  if self.count > 0 then
    os.remove(self.path)
    for number = 1, self.count do
      os.remove(victim_of(self, number))
    end
    self.count = 0
  end
end

--- Notes a change that a call is about to make.
---@param change NameChange
---@param victim string? the path of a file that loses its name
function Journal:add(change, victim)
  if self.count == CHANGES_MAX then
    self:commit()
  end
  self.count = self.count + 1
  local kept = victim_of(self, self.count)
  os.remove(kept) -- a supervisor that was killed may have left it
  local file = assert(io.open(self.path, "ab"))
  assert(file:write(table.concat({ change.verb, change.path, change.key or "",
    change.to or "", "" }, "\0")))
  assert(file:close())
  if victim and not supervisor.link(victim, kept) then
    self:commit()
  end
end

local function key_of(path)
  local file = supervisor.look(path)
  return file and file.key
end

local function has_happened(change)
  if change.verb == "create" then
    return key_of(change.path) ~= nil
  end
  return key_of(change.path) ~= change.key
end

-- Returns whether it could undo a change.
local function undo(change, victim)
  if change.verb == "create" then
    return os.remove(change.path)
  elseif key_of(change.path) then
    return false
  elseif change.verb == "unlink" then
    return os.rename(victim, change.path)
  elseif key_of(change.to) ~= change.key
         or not os.rename(change.to, change.path) then
    return false
  end
  return not key_of(victim) or assert(os.rename(victim, change.to))
end

--- Undoes the newest changes, and commits the rest. The program must be down.
---@param count integer
---@return NameChange[] undone the newest first
function Journal:undo(count)
  local changes, undone = read(self), {}
  for number = #changes, #changes - count + 1, -1 do
    if has_happened(changes[number]) then
      if not undo(changes[number], victim_of(self, number)) then
        break
      end
      undone[#undone + 1] = changes[number]
    end
  end
  self:commit()
  return undone
end

return journal
