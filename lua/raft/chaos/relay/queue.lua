-- SPDX-License-Identifier: MIT
--
-- queue.lua - the packets that are under way, as a binary heap by their time of
-- arrival. Packets with equal times keep their order.

---@class DelayedPacket
---@field due number microseconds
---@field number integer? set by the queue
---@field link RelayLink
---@field bytes string

---@class PacketQueue
---@field heap DelayedPacket[] heap[1] arrives first
---@field added integer
local Queue = {}
Queue.__index = Queue

local queue = {}

---@return PacketQueue
function queue.new()
  return setmetatable({ heap = {}, added = 0 }, Queue)
end

local function is_before(one, other)
  return one.due < other.due
    or one.due == other.due and one.number < other.number
end

---@param packet DelayedPacket
function Queue:add(packet)
  local heap = self.heap
  local at = #heap + 1
  self.added = self.added + 1
  packet.number = self.added
  while at > 1 and is_before(packet, heap[math.floor(at / 2)]) do
    heap[at] = heap[math.floor(at / 2)]
    at = math.floor(at / 2)
  end
  heap[at] = packet
end

--- Removes the first packet and returns it, if it is due.
---@param now number
---@return DelayedPacket?
function Queue:take(now)
  local heap = self.heap
  local first = heap[1]
  if not first or first.due > now then
    return nil
  end
  local last, at = table.remove(heap), 1
  while heap[at] do
    local child = 2 * at
    if heap[child + 1] and is_before(heap[child + 1], heap[child]) then
      child = child + 1
    end
    if not (heap[child] and is_before(heap[child], last)) then
      heap[at] = last
      break
    end
    heap[at], at = heap[child], child
  end
  return first
end

return queue
