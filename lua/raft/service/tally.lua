-- SPDX-License-Identifier: MIT
--
-- tally.lua - counts the timers of each kind: all, the failed ones, and those
-- of them that have refused.

local tally = {}

---@param counts table<string, integer>
---@param kind string
---@param change integer
function tally.add(counts, kind, change)
  local count = (counts[kind] or 0) + change
  counts[kind] = count > 0 and count or nil
end

--- Returns whether the error of a failed timer is a refusal. The text may have
-- been cut within the code.
---@param text string
---@return boolean
function tally.is_refusal(text)
  return text:sub(1, 8) == "refused("
end

-- As add, for counts that are nil while they are empty.
local function added(counts, kind, change)
  counts = counts or {}
  tally.add(counts, kind, change)
  return next(counts) and counts
end

--- Counts the failed timer that is stored at a place.
---@param self raft.service.Timers
---@param kind string
---@param place string
---@param change integer
function tally.count_failure(self, kind, place, change)
  self.failed = added(self.failed, kind, change)
  if tally.is_refusal(self.due[place][3]) then
    self.refused = added(self.refused, kind, change)
  end
  if not self.failed then
    self.retry, self.passed = nil, nil
  end
end

local function sum_of(counts)
  local sum = 0
  if counts then
    for _, count in pairs(counts) do
      sum = sum + count
    end
  end
  return sum
end

---@param self raft.service.Timers
---@return integer
function tally.count_failed(self)
  return sum_of(self.failed)
end

---@param self raft.service.Timers
---@return integer
function tally.count_refused(self)
  return sum_of(self.refused)
end

--- Returns how many timers count against the limit: all but the refused ones.
---@param self raft.service.Timers
---@param kind string? nil: of all kinds
---@return integer
function tally.count_used(self, kind)
  if kind then
    return (self.kinds[kind] or 0) - (self.refused and self.refused[kind] or 0)
  end
  return self.count - sum_of(self.refused)
end

---@param self raft.service.Timers
---@return boolean
function tally.is_idle(self)
  return self.count == (self.failed and sum_of(self.failed) or 0)
end

--- Returns whether a timer of a kind is set, and has not failed.
---@param self raft.service.Timers
---@param kind string
---@return boolean
function tally.has_kind(self, kind)
  return self.kinds[kind] ~= (self.failed and self.failed[kind])
end

--- Returns whether any timer has had a Lua error.
---@param self raft.service.Timers
---@return boolean
function tally.has_errors(self)
  return sum_of(self.failed) > sum_of(self.refused)
end

return tally
