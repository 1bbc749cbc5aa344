-- SPDX-License-Identifier: MIT
--
-- serial_search.lua - decides serializability by its definition: it tries all
-- orders of the transactions. It shares no code with the checker.

local serial_search = {}

-- Returns the lists, as text, after a transaction; nil if a read does not fit.
local function apply(before, operation)
  local lists = setmetatable({}, { __index = before })
  for _, step in ipairs(operation.output or operation.input) do
    local list = lists[step[2]] or ""
    if step[1] == "append" then
      lists[step[2]] = list .. " " .. step[3]
    elseif operation.outcome == "ok"
           and list:sub(2) ~= table.concat(step[3], " ") then
      return nil
    end
  end
  return lists
end

local PRECEDES = {
  serializable = function()
    return false
  end,
  ["strong-session-serializable"] = function(one, other)
    return one.process == other.process and one.finish < other.call
  end,
  ["strict-serializable"] = function(one, other)
    return one.finish < other.call
  end,
}

--- Returns whether some order explains a history. A transaction with an unknown
--- outcome may be left out.
---@param history History
---@param level string a key of PRECEDES
---@return boolean
function serial_search.exists(history, level)
  local operations, is_placed = history.operations, {}
  local function is_waiting(operation)
    return operation.outcome == "ok" and not is_placed[operation]
  end
  local function may_be_next(operation)
    for _, other in ipairs(operations) do
      if is_waiting(other) and PRECEDES[level](other, operation) then
        return false
      end
    end
    return operation.outcome ~= "fail" and not is_placed[operation]
  end
  local function extend(lists)
    local is_complete = true
    for _, operation in ipairs(operations) do
      is_complete = is_complete and not is_waiting(operation)
      local after = may_be_next(operation) and apply(lists, operation)
      if after then
        is_placed[operation] = true
        if extend(after) then
          return true
        end
        is_placed[operation] = nil
      end
    end
    return is_complete
  end
  return extend {}
end

return serial_search
