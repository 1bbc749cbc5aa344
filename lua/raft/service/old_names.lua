-- SPDX-License-Identifier: MIT
--
-- old_names.lua - the errors for the names that luaraft 2.0 has removed.
--
-- Before semantics 9 these names still work. A member first loads its file with
-- the oldest semantics that can load it, as a log without a version demands. So
-- it starts, and only a new version of the file is refused.

local old_names = {
  ARE_GONE = require("raft.service.primitives").has_only_new_names,
}

---@param old string
---@param new string
---@return string
function old_names.message(old, new)
  return ("%s was removed in luaraft 2.0: write %s"):format(old, new)
end

--- Returns what stands for an old name: the function or table of the new name,
--- or else a value whose every use raises an error at the user's line.
---@param old string
---@param new string
---@param value function|table
---@return any
function old_names.stand_in(old, new, value)
  if not old_names.ARE_GONE then
    return value
  end
  local function refuse()
    error(old_names.message(old, new), 2)
  end
  if type(value) == "function" then
    return refuse
  end
  return setmetatable({}, { __index = refuse, __newindex = refuse,
    __pairs = refuse })
end

return old_names
