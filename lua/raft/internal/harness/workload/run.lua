-- SPDX-License-Identifier: MIT
--
-- run.lua - the keys and values that a workload has used in one run.

---@class WorkloadRun the state of a workload in one cluster
---@field last integer a counter that gives each write a unique value
---@field keys integer[] the keys that were used
---@field writes table<integer, integer> write counts that decide when a key is
--- replaced by a fresh one, see Run:fresh_key
---@field clients integer how many have started
---@field pinned table<integer, Client> by process, see maelstrom/clients.lua
---@field unread table<string, integer> the last offset of each log that the
--- final reads have yet to reach, see maelstrom/kafka.lua
---@field called string the workload's name in that cluster
---@field known table<integer, boolean> 'keys' as a set
---@field has_http boolean? an operation has gone to an application
---@field may_write table<string, true> the custom operations that have made a
--- command, and are not known to be reads
local Run = {}
Run.__index = Run

---@param name string the workload's name in its cluster
---@return WorkloadRun
function Run.new(name)
  return setmetatable({ called = name, last = 0, keys = {}, known = {},
    writes = {}, may_write = {}, clients = 0, pinned = {}, unread = {} }, Run)
end

--- Returns the name of a key in the machine. It begins with the name of the
--- workload, because other workloads may use the same machine.
function Run:name(key)
  return ("%s/%.0f"):format(self.called, key)
end

--- Remembers a key, so that it is read at the end.
function Run:note_key(key)
  if not self.known[key] then
    self.known[key], self.keys[#self.keys + 1] = true, key
  end
end

--- Returns a value that no other operation of the run uses.
---@return integer
function Run:unique()
  self.last = self.last + 1
  return self.last
end

--- Chooses a key. Each key is replaced by a fresh key after o.per_key writes.
--- This keeps the lists of the append workload short, and limits the operations
--- with an unknown outcome that the checker must consider per key.
---@param draw fun(n: integer): integer
---@param o table the options of the workload
---@param is_write boolean?
---@return integer
function Run:fresh_key(draw, o, is_write)
  local slot = draw(o.keys)
  local writes = self.writes[slot] or 0
  if is_write then
    self.writes[slot] = writes + 1
  end
  local key = slot + math.floor(writes / o.per_key) * o.keys
  self:note_key(key)
  return key
end

return Run
