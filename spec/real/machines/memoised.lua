-- SPDX-License-Identifier: MIT
--
-- A machine that replays differently: a restore loses its cache, and then every
-- command counts for nothing.

local Days = {}
Days.__index = Days

local known = { [0] = true }

function Days.new()
  return setmetatable({ days = 0 }, Days)
end

function Days:apply()
  if known[self.days] then
    self.days = self.days + 1
    known[self.days] = true
  end
  return self.days
end

function Days:query()
  return self.days
end

function Days:snapshot()
  return self.days
end

function Days:restore(days)
  self.days = days
end

return Days
