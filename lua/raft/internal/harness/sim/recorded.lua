-- SPDX-License-Identifier: MIT
--
-- recorded.lua - reads what a simulation has recorded, for the methods records,
-- operations and conversation of simulation.lua.

local core = require "raft.core"

local recorded = {}

---@param handle raft.core.Sim
---@param pattern string? a Lua pattern for the kind of a record
---@param first integer?
---@param last integer?
---@return table[]
function recorded.records(handle, pattern, first, last)
  local records = handle:records(first or 1, last or 2 ^ 32 - 1)
  if not pattern then
    return records
  end
  local found = {}
  for _, record in ipairs(records) do
    found[#found + 1] = record.kind:find(pattern) and record or nil
  end
  return found
end

---@param handle raft.core.Sim
---@return table[]
function recorded.operations(handle)
  local list = handle:operations()
  for _, operation in ipairs(list) do
    operation.value = select(2, core.decode(operation.bytes))
    if operation.result_bytes and #operation.result_bytes > 0 then
      operation.result = select(2, core.decode(operation.result_bytes))
    end
    operation.bytes, operation.result_bytes = nil, nil
  end
  return list
end

---@param handle raft.core.Sim
---@param pattern string? a Lua pattern for the text of a record
---@return string[]
function recorded.lines(handle, pattern)
  local lines, at = {}, (handle:trace_span())
  while true do
    local text, time, member, term = handle:trace(at)
    if not text then
      return lines
    elseif not pattern or text:find(pattern) then
      lines[#lines + 1] = ("%12.3f ms  %d t%d  %s"):format(time / 1000,
        member, term, text)
    end
    at = at + 1
  end
end

--- Returns whether a client began a command before its previous one had ended.
---@param handle raft.core.Sim
---@return boolean
function recorded.has_overlap(handle)
  local ends = {}
  for _, call in ipairs(handle:operations()) do
    if call.kind == "write" then
      if call.from < (ends[call.client] or 0) then
        return true
      end
      ends[call.client] = call.to or math.huge
    end
  end
  return false
end

return recorded
