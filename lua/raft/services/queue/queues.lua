-- SPDX-License-Identifier: MIT
--
-- queues.lua - the counts and maximum lengths of raft.services.queue. A queue
-- exists only as long as it has either.
--
-- Compact maps hold these numbers, so that there can be very many queues. A few
-- queues that got jobs lately are *open*: each also has a plain table, which is
-- much cheaper, and only that table has its present counts.

local ordered = require "raft.ordered"
local service = require "raft.service"
local values = require "raft.service.values"

local queues = {
  ACCOUNT = "jobs", STATES = { "free", "taken", "delayed" },
  DEAD = "/dead",
  OPEN_MAX = 64, -- specs lower it
}

local map = service.map

-- The names of maps, whose keys are the names of queues.
local COUNTS = { free = "queue.free_counts", taken = "queue.taken_counts",
  delayed = "queue.delayed_counts" }
local MAX_LENGTHS = "queue.max_lengths"
local PURGED = "queue.purged" -- the highest purged id
local OPEN = "queue.open"
local NAMED_IN = { OPEN, MAX_LENGTHS, COUNTS.free, COUNTS.taken,
  COUNTS.delayed }

local MAX_LENGTH_BYTES = 96 -- of memory, besides the name
local OPEN_NAME_MAX = 256 -- bytes, since no account pays for an open queue
local NONE_OPEN = {}

---@class raft.services.Queue
---@field name string
---@field prefix string of its keys in the indexes of jobs
---@field topic string for which its workers wait
---@field is_dead boolean
---@field free integer
---@field taken integer
---@field delayed integer
---@field max_length integer|false
---@field purged integer|false the jobs up to this id await their removal
---@field is_open boolean
---@field latest_group integer? groups.lua sets this

---@param self raft.Service
function queues.init(self)
  map(self, MAX_LENGTHS)
  map(self, PURGED)
  map(self, OPEN)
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

--- Returns a queue, also one that does not exist. Only this file changes it.
-- Get it again after a user's handler has run.
---@param self raft.Service
---@param name string
---@return raft.services.Queue
function queues.get(self, name)
  return (self._service.open_queues or NONE_OPEN)[name] or {
    name = name, prefix = values.length(name) .. name, topic = "queue/" .. name,
    is_dead = name:sub(-#queues.DEAD) == queues.DEAD,
    free = map(self, COUNTS.free)[name] or 0,
    taken = map(self, COUNTS.taken)[name] or 0,
    delayed = map(self, COUNTS.delayed)[name] or 0,
    max_length = map(self, MAX_LENGTHS)[name] or false,
    purged = map(self, PURGED)[name] or false, is_open = false,
  }
end

local function store_count(self, queue, state)
  local count = queue[state]
  map(self, COUNTS[state])[queue.name] = count > 0 and count or nil
end

--- Opens a queue, and closes another one if too many are open.
---@param self raft.Service
---@param queue raft.services.Queue
function queues.open(self, queue)
  if #queue.name > OPEN_NAME_MAX then
    return
  end
  local names, open = map(self, OPEN), self._service.open_queues or {}
  if ordered.count(names) >= queues.OPEN_MAX then
    local other = open[next(names, queue.name) or next(names)]
    names[other.name], open[other.name], other.is_open = nil, nil, false
    for _, state in ipairs(queues.STATES) do
      store_count(self, other, state)
    end
  end
  names[queue.name], open[queue.name], queue.is_open = true, queue, true
  self._service.open_queues = open
end

--- Changes how many jobs of a queue have a state.
---@param self raft.Service
---@param queue raft.services.Queue
---@param state string
---@param change integer
function queues.add(self, queue, state, change)
  local count = queue[state] + change
  queue[state] = count > 0 and count or 0
  if not queue.is_open then
    store_count(self, queue, state)
  end
end

--- Sets all counts of all queues to 0.
---@param self raft.Service
function queues.clear(self)
  self._service.open_queues = nil
  for _, kind in ipairs { OPEN, COUNTS.free, COUNTS.taken, COUNTS.delayed } do
    local names = map(self, kind)
    for name in pairs(names) do
      names[name] = nil
    end
  end
end

--- Returns the number of a queue's jobs in all states.
---@param queue raft.services.Queue
---@return integer
function queues.length(queue)
  return queue.free + queue.taken + queue.delayed
end

--- Returns how many more jobs a queue takes, if it has a maximum length.
---@param self raft.Service
---@param name any
---@return integer?
function queues.room(self, name)
  local queue = (self._service.open_queues or NONE_OPEN)[name]
  if not queue and map(self, MAX_LENGTHS)[name] then
    queue = queues.get(self, name)
  end
  if queue and queue.max_length then
    return math.max(0, queue.max_length - queues.length(queue))
  end
end

---@param self raft.Service
---@param queue raft.services.Queue
---@param id integer? nil: its purged jobs are all removed
function queues.set_purged(self, queue, id)
  map(self, PURGED)[queue.name], queue.purged = id, id or false
end

--- Returns a queue whose purged jobs are not all removed.
---@param self raft.Service
---@return string? name
function queues.unswept(self)
  return (next(map(self, PURGED)))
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
  lengths[name], queues.get(self, name).max_length = length, length or false
  self:wake(queues.room_topic(name))
end

--- Returns the topic for which the producers of a queue wait.
---@param name string
---@return string
function queues.room_topic(name)
  return "queue.room/" .. name
end

--- Lets waiting producers look at a queue that has become shorter.
---@param self raft.Service
---@param queue raft.services.Queue
function queues.note_room(self, queue)
  if queue.max_length then
    self:wake(queues.room_topic(queue.name))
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
  local least
  for _, kind in ipairs(NAMED_IN) do
    local name = first_name(self, kind, from, is_after)
    if name and (not least or ordered.less(name, least)) then
      least = name
    end
  end
  local queue = least and queues.get(self, least)
  if queue and queues.length(queue) == 0 and not queue.max_length then
    return queues.next(self, queue.name, true) -- it is merely open
  end
  return least
end

return queues
