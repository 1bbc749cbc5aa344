-- SPDX-License-Identifier: MIT
--
-- A counter whose heap is so large that a member expects a long pause from its
-- next snapshot. The command "grow" allocates that heap.

local Counter = {}
Counter.__index = Counter

function Counter.new()
  return setmetatable({ count = 0 }, Counter)
end

function Counter:apply(command)
  if command == "grow" then
    self.ballast = ("x"):rep(1024):rep(16 * 1024)
  end
  self.count = self.count + 1
  return self.count
end

function Counter:snapshot()
  self.scratch = ("x"):rep(100000):upper() -- takes a measurable time
  return self.count
end

function Counter:restore(count)
  self.count = count
end

return Counter
