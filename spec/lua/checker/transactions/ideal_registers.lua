-- SPDX-License-Identifier: MIT
--
-- ideal_registers.lua - decides a level by its definition: it runs transactions
-- on an ideal database in every order. It shares no code with the checker.

local ideal_registers = {}

--- By level: what a read sees, and which earlier transactions must be visible.
ideal_registers.LEVELS = {
  ["read-committed"] = { "any" },
  ["snapshot-isolation"] = { "snapshot" },
  ["strong-session-snapshot-isolation"] = { "snapshot", "own" },
  ["strong-snapshot-isolation"] = { "snapshot", "all" },
  serializable = { "latest" },
  ["strong-session-serializable"] = { "latest", "own" },
  ["strict-serializable"] = { "latest", "all" },
}

local function writes_of(operation)
  local writes = {}
  for _, step in ipairs(operation.input) do
    if step[1] == "w" then
      writes[step[2]] = step[3]
    end
  end
  return writes
end

local function can_read(self, key, value)
  if self.sees ~= "any" then
    return self.values[key] == value
  end
  for i, writes in ipairs(self.writes) do
    if self.stage[i] == "committed" and writes[key] == value then
      return true
    end
  end
  return value == nil
end

local function can_begin(self, at)
  local txn, own = self.txns[at], {}
  for _, step in ipairs(txn.outcome == "ok" and txn.output or {}) do
    local key, value = step[2], step[3]
    if step[1] == "w" then
      own[key] = value
    elseif own[key] and own[key] ~= value
           or not own[key] and not can_read(self, key, value) then
      return false
    end
  end
  for i, other in ipairs(self.txns) do
    if self.stage[i] ~= "committed" and other.outcome == "ok"
       and other.finish < txn.call and (self.earlier == "all"
       or self.earlier == "own" and other.process == txn.process) then
      return false
    end
    for key in pairs(self.stage[i] == "begun" and self.writes[i] or {}) do
      if self.writes[at][key] then
        return false
      end
    end
  end
  return txn.outcome ~= "fail"
end

local function state_of(self)
  local words = {}
  for key, value in pairs(self.values) do
    words[#words + 1] = key .. "=" .. value
  end
  table.sort(words)
  return table.concat(self.stage) .. table.concat(words, " ")
end

local function merged(values, writes)
  local result = {}
  for _, source in ipairs { values, writes } do
    for key, value in pairs(source) do
      result[key] = value
    end
  end
  return result
end

local function extend(self)
  local state, values, is_complete = state_of(self), self.values, true
  if self.tried[state] then
    return false
  end
  self.tried[state] = true
  for i, txn in ipairs(self.txns) do
    local stage, is_reader = self.stage[i], next(self.writes[i]) == nil
    is_complete = is_complete and (stage == "committed" or txn.outcome ~= "ok")
    if stage == "begun" or stage == "new" and can_begin(self, i) then
      if stage == "new" and self.sees == "snapshot" and not is_reader then
        self.stage[i] = "begun"
      else
        self.stage[i], self.values = "committed", merged(values, self.writes[i])
      end
      local exists = extend(self)
      self.stage[i], self.values = stage, values
      if exists or is_reader then -- a reader gains nothing by waiting
        return exists
      end
    end
  end
  return is_complete
end

--- Returns whether some run explains the operations of a history.
---@param txns table[]
---@param level string a key of LEVELS
---@return boolean
function ideal_registers.allow(txns, level)
  local rule = ideal_registers.LEVELS[level]
  local self = { txns = txns, sees = rule[1], earlier = rule[2], writes = {},
    stage = {}, values = {}, tried = {} }
  for i, txn in ipairs(txns) do
    self.writes[i], self.stage[i] = writes_of(txn), "new"
  end
  return extend(self)
end

return ideal_registers
