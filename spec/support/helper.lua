-- SPDX-License-Identifier: MIT
--
-- helper.lua - seeded random numbers and property tests. Two runs with the same
-- SPEC_SEED generate the same inputs.
--
--   helper.random  generates the same numbers on every Lua
--   helper.check   tests a property on random inputs, and shrinks a failing one
--   helper.seeds   iterates over seeds for the simulator
--   helper.stride  thins out an enumeration of faults
--   helper.full    whether specs use their larger counts

local helper = {}

--- True in the search of scripts/seeds, where specs may take minutes.
helper.full = os.getenv "RAFT_FULL" == "1"

--- The seed for all specs of a run. scripts/spec prints it at the start.
helper.seed = tonumber(os.getenv "SPEC_SEED" or "1")

--- The first of 100,000 seeds that no other SPEC_SEED gets; 1 for SPEC_SEED=1.
helper.first_seed = (helper.seed - 1) * 100000 + 1

--- Returns an iterator over 'count' seeds, from helper.first_seed on.
function helper.seeds(count)
  local used = 0
  return function ()
    used = used + 1
    if used <= count then
      return helper.first_seed + used - 1
    end
  end
end

--- Returns the step of an enumeration: 'usual', unless SPEC_STRIDE gives
-- another. scripts/test --full sets it to 1, which leaves no fault out.
function helper.stride(usual)
  return tonumber(os.getenv "SPEC_STRIDE" or usual)
end

-- ---- random numbers ------------------------------------------------------

-- Two multiplicative generators combined (L'Ecuyer 1988). All products stay
-- below 2^53, so that doubles and integers give the same numbers.
local FIRST = { factor = 40014, modulus = 2147483563 }
local SECOND = { factor = 40692, modulus = 2147483399 }

local function whole(number)
  return math.floor(number) -- gives the integer subtype in Lua 5.3 and later
end

local function stream(seed)
  local a = seed % (FIRST.modulus - 1) + 1
  local b = whole(seed / 7919) % (SECOND.modulus - 1) + 1
  local function draw() -- returns an integer from 0 to 2^31 - 86
    a = a * FIRST.factor % FIRST.modulus
    b = b * SECOND.factor % SECOND.modulus
    return (a - b) % (FIRST.modulus - 1)
  end
  for _ = 1, 8 do -- skip the first numbers, which are similar for similar seeds
    draw()
  end
  return draw
end

-- A Random object records the numbers ("choices") that it generates, or replays
-- such a recording. Shrinking may shorten the recording, so choices past its
-- end are 0.
local Random = {}
Random.__index = Random

local function new_random(draw, record)
  return setmetatable({ draw = draw, record = record, choices = {} }, Random)
end

-- Returns a number from 0 to span - 1. Shrinking prefers smaller numbers.
function Random:choose(span)
  local at = #self.choices + 1
  local value
  if self.record then
    value = math.min(self.record[at] or 0, span - 1)
  elseif span <= 2 ^ 30 then
    value = self.draw() % span
  else
    value = (self.draw() % 2 ^ 26 * 2 ^ 27 + self.draw() % 2 ^ 27) % span
  end
  self.choices[at] = value
  return value
end

--- Returns an integer from lo to hi inclusive. Shrinking moves it towards lo.
function Random:integer(lo, hi)
  return whole(lo + self:choose(hi - lo + 1))
end

function Random:boolean()
  return self:choose(2) == 1
end

--- Returns true with probability 1/n.
function Random:one_in(n)
  return self:choose(n) == n - 1
end

--- Returns a random element. Shrinking prefers earlier elements.
function Random:pick(list)
  return list[self:integer(1, #list)]
end

--- Returns a list of between lo and hi results of make(self, position).
function Random:list(lo, hi, make)
  local list = {}
  for i = 1, self:integer(lo, hi) do
    list[i] = make(self, i)
  end
  return list
end

--- Returns between lo and hi log indexes below 2^53, favouring small indexes.
function Random:indexes(lo, hi)
  return self:list(lo, hi, function ()
    return self:integer(0, self:pick { 9, 1000, 2 ^ 53 - 1 })
  end)
end

--- Returns a string of between lo and hi arbitrary bytes.
function Random:bytes(lo, hi)
  local bytes = self:list(lo, hi, function ()
    return string.char(self:choose(256))
  end)
  return table.concat(bytes)
end

--- Puts a list into a random order, in place.
function Random:shuffle(list)
  for i = #list, 2, -1 do
    local j = self:integer(1, i)
    list[i], list[j] = list[j], list[i]
  end
  return list
end

--- Creates a random generator. A seed gives the same numbers on every Lua.
function helper.random(seed)
  return new_random(stream(seed or helper.seed))
end

-- ---- properties ----------------------------------------------------------

local function copy_without(list, first, last)
  local copy = {}
  for i = 1, #list do
    if i < first or i > last then
      copy[#copy + 1] = list[i]
    end
  end
  return copy
end

local function copy_with(list, at, value)
  local copy = copy_without(list, 0, 0)
  copy[at] = value
  return copy
end

-- Calls property(random) with a generator that replays the choices in 'record'.
-- Returns the error that the call raised and the choices that it used, or nil
-- if the call raised no error.
local function fails(property, record)
  local random = new_random(nil, record)
  local ok, problem = pcall(property, random)
  if ok then
    return nil
  end
  return problem, random.choices
end

-- Compares two lists of recorded choices. The shorter list is simpler; lists of
-- equal length are compared lexicographically.
local function is_simpler(a, b)
  if #a ~= #b then
    return #a < #b
  end
  for i = 1, #a do
    if a[i] ~= b[i] then
      return a[i] < b[i]
    end
  end
  return false
end

-- Calls try(candidate) with simplified copies of the recorded choices, until
-- try returns true.
local function each_simpler(record, try)
  local size = #record
  while size >= 1 do
    for first = 1, #record - size + 1, size do
      if try(copy_without(record, first, first + size - 1)) then
        return true
      end
    end
    size = whole(size / 2)
  end
  for i = 1, #record do
    local value = record[i]
    if value > 0 and (try(copy_with(record, i, 0))
       or try(copy_with(record, i, whole(value / 2)))
       or try(copy_with(record, i, value - 1))) then
      return true
    end
  end
  return false
end

local SHRINK_TRIES = 3000

local function shrink(property, record, problem)
  local tries = 0
  local function try(candidate)
    tries = tries + 1
    if tries > SHRINK_TRIES then
      return true -- ends the search and keeps 'record'
    end
    local said, choices = fails(property, candidate)
    if said and is_simpler(choices, record) then
      record, problem = choices, said
      return true
    end
    return false
  end
  while tries <= SHRINK_TRIES and each_simpler(record, try) do
    -- try() has replaced 'record' with a simpler failing input.
  end
  return record, problem
end

--- Calls property(random) for n random inputs (ten times n in the search).
-- A failing input is shrunk. The error then reports the seed, the smallest
-- failing choices and their failure message.
function helper.check(n, property)
  if helper.full then
    n = n * 10
  end
  local draw = stream(helper.seed)
  for run = 1, n do
    local random = new_random(draw)
    local ok, problem = pcall(property, random)
    if not ok then
      local record, said = shrink(property, random.choices, problem)
      error(("seed=%.0f, input %d of %d fails; smallest choices {%s}:\n%s")
        :format(helper.seed, run, n, table.concat(record, ", "),
        tostring(type(said) == "table" and said.message or said)), 2)
    end
  end
end

return helper
