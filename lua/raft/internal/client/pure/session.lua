-- SPDX-License-Identifier: MIT
--
-- session.lua - numbers the commands of one session (Diss. 6.3).
--
-- All concurrent calls of a client share its session. No function here yields,
-- so they need no lock.

---@class raft.pure.Session
---@field id integer
---@field last integer the highest sequence number that was given out
---@field first integer no call uses a lower one any more
---@field deadlines table<integer, number> of the calls that have not ended
local Session = {}
Session.__index = Session

local session = {}

--- Returns the next sequence number.
---@param deadline number when the call ends at the latest
---@return integer
function Session:take(deadline)
  self.last = self.last + 1
  self.deadlines[self.last] = deadline
  return self.last
end

---@param sequence integer of a call that has ended
function Session:finish(sequence)
  self.deadlines[sequence] = nil
end

--- Returns the lowest sequence number whose result members must keep. nginx
-- drops the coroutine of an aborted request without notice, so a call also
-- counts as ended after its deadline.
---@param now number
---@return integer
function Session:lowest(now)
  while self.first <= self.last and (self.deadlines[self.first] or 0) < now do
    self.deadlines[self.first], self.first = nil, self.first + 1
  end
  return self.first
end

---@param id integer the result of open_session
---@return raft.pure.Session
function session.new(id)
  return setmetatable({ id = id, last = 0, first = 1, deadlines = {} }, Session)
end

return session
