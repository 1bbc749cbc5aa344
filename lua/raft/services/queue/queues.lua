-- SPDX-License-Identifier: MIT
--
-- queues.lua - the counts and maximum lengths of raft.services.queue. A queue
-- exists only as long as it has either.

local ordered = require "raft.ordered"
local service = require "raft.service"

local queues = { ACCOUNT = "jobs", STATES = { "free", "taken", "delayed" },
  DEAD = "/dead" }

local map = service.map

-- The names of maps, whose keys are the names of queues.
local COUNTS = { free = "queue.free_counts", taken = "queue.taken_counts",
  delayed = "queue.delayed_counts" }
queues.COUNTS = COUNTS -- jobs.lua changes these maps
local MAX_LENGTHS = "queue.max_lengths"

local MAX_LENGTH_BYTES = 96 -- of memory, besides the name

---@param self raft.Service
function queues.init(self)
  map(self, MAX_LENGTHS)
  for _, state in ipairs(queues.STATES) do
    map(self, COUNTS[state])
  end
end

--- Returns the bytes of all maximum lengths.
---@param self raft.Service
---@return integer
function queues.count_bytes(self)
  local bytes = 0
  for name in pairs(map(self, MAX_LENGTHS)) do
    bytes = bytes + MAX_LENGTH_BYTES + #name
  end
  return bytes
end

---@param self raft.Service
---@param state string
---@param name string
---@return integer
function queues.count(self, state, name)
  return map(self, COUNTS[state])[name] or 0
end

--- Returns the number of a queue's jobs in all states.
---@param self raft.Service
---@param name string
---@return integer
function queues.length(self, name)
  return queues.count(self, "free", name) + queues.count(self, "taken", name)
    + queues.count(self, "delayed", name)
end

---@param self raft.Service
---@param name string
---@return integer?
function queues.max_length(self, name)
  return map(self, MAX_LENGTHS)[name]
end

---@param self raft.Service
---@param name string
---@param length integer? nil: no limit
function queues.set_max_length(self, name, length)
  local lengths, bytes = map(self, MAX_LENGTHS), MAX_LENGTH_BYTES + #name
  if length and not lengths[name] then
    service.check_room(self, queues.ACCOUNT, bytes)
    service.add_bytes(self, queues.ACCOUNT, bytes)
  elseif lengths[name] and not length then
    service.add_bytes(self, queues.ACCOUNT, -bytes)
  end
  lengths[name] = length
  self:wake(queues.room_topic(name))
end

--- Returns the topic for which the workers of a queue wait.
---@param name string
---@return string
function queues.topic(name)
  return "queue/" .. name
end

--- Returns the topic for which the producers of a queue wait.
---@param name string
---@return string
function queues.room_topic(name)
  return "queue.room/" .. name
end

--- Lets waiting producers look at a queue that has become shorter.
---@param self raft.Service
---@param name string
function queues.note_room(self, name)
  if queues.max_length(self, name) then
    self:wake(queues.room_topic(name))
  end
end

local function first_name(self, kind, from, is_after)
  local names = map(self, kind)
  if names[from] and not is_after then
    return from
  end
  return (next(names, from))
end

--- Returns the first queue that has jobs or a maximum length.
---@param self raft.Service
---@param from string skips the names before this one
---@param is_after boolean skips this name too
---@return string? name
function queues.next(self, from, is_after)
  local least = first_name(self, MAX_LENGTHS, from, is_after)
  for _, state in ipairs(queues.STATES) do
    local name = first_name(self, COUNTS[state], from, is_after)
    if name and (not least or ordered.less(name, least)) then
      least = name
    end
  end
  return least
end

return queues
