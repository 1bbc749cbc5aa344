-- SPDX-License-Identifier: MIT
--
-- busy.lua - a machine that keeps its thread busy: { "spin", seconds },
-- { "grow", mebibytes }, { "collect", times }. The command { "hold", path }
-- appends a byte to that file, and collects garbage until the file is removed.

local Busy = {}
Busy.__index = Busy

function Busy.new()
  return setmetatable({ rows = {}, count = 0 }, Busy)
end

-- Spins for 'seconds' of wall time, plus at most one second.
local function spin(seconds)
  local ends = os.time() + seconds
  repeat until os.time() > ends
end

-- Allocates many tables of about 120 bytes, to slow the garbage collector.
function Busy:grow(mebibytes)
  local goal = collectgarbage "count" / 1024 + mebibytes
  while collectgarbage "count" / 1024 < goal do
    for _ = 1, 10000 do
      self.count = self.count + 1
      self.rows[self.count] = { self.count, { self.count } }
    end
  end
end

local function hold(path)
  local file = assert(io.open(path, "a"))
  file:write "x"
  while file do
    file:close()
    collectgarbage()
    file = io.open(path)
  end
end

function Busy:apply(command)
  local operation, amount = command[1], command[2]
  if operation == "spin" then
    spin(amount)
  elseif operation == "hold" then
    hold(command[2])
  elseif operation == "grow" then
    self:grow(amount)
  elseif operation == "collect" then
    for _ = 1, amount do
      collectgarbage()
    end
  end
  return true
end

function Busy.query()
  return math.floor(collectgarbage "count" / 1024)
end

function Busy:snapshot()
  return self.count
end

function Busy:restore(count)
  self.count = count
end

return Busy
