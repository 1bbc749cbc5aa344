-- SPDX-License-Identifier: MIT
--
-- random.lua - random numbers from a seed, the same on every Lua version.
--
-- Two multiplicative generators are combined (L'Ecuyer 1988). All products are
-- below 2^53, so that floats and integers give the same results.

---@class raft.support.Random
---@field a integer state of the first generator
---@field b integer state of the second generator
local Random = {}
Random.__index = Random

local FIRST = { factor = 40014, modulus = 2147483563 }
local SECOND = { factor = 40692, modulus = 2147483399 }

local random = { MAX = 2 ^ 31 - 1000 } -- the largest bound for random:number

--- Creates a random number generator whose sequence depends only on 'seed'.
---@param seed integer
---@return raft.support.Random
function random.new(seed)
  local self = setmetatable({
    a = math.floor(seed % (FIRST.modulus - 1) + 1),
    b = math.floor(math.floor(seed / 7919) % (SECOND.modulus - 1) + 1),
  }, Random)
  -- Skips the first numbers, because they are similar for similar seeds.
  for _ = 1, 8 do
    self:draw()
  end
  return self
end

--- Returns the next random number, from 0 to FIRST.modulus - 2.
---@return integer
function Random:draw()
  self.a = self.a * FIRST.factor % FIRST.modulus
  self.b = self.b * SECOND.factor % SECOND.modulus
  return (self.a - self.b) % (FIRST.modulus - 1)
end

--- Returns a random number from 1 to 'bound', all with the same probability.
---@param bound integer
---@return integer
function Random:number(bound)
  if not (bound >= 1 and bound <= random.MAX) then
    error(("random: expected a bound from 1 to %.0f, got %s"):format(random.MAX,
      tostring(bound)), 2)
  end
  -- Numbers above the last multiple of 'bound' are rejected to avoid modulo
  -- bias.
  local range = FIRST.modulus - 1
  local limit = range - range % bound
  local drawn
  repeat
    drawn = self:draw()
  until drawn < limit
  return math.floor(drawn % bound) + 1
end

return random
