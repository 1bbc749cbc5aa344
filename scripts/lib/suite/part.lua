-- SPDX-License-Identifier: MIT
--
-- part.lua - divides the specs of a long file among several jobs.
--
-- With SPEC_PART=2/16, busted runs only the second of 16 parts. A spec's name
-- decides its part, because the order of specs may differ between processes.

local part = {}

-- The files that take over 1,000 s at the level "full", and five times as long
-- with sanitizers.
local LONG = {
  ["spec/lab/scripts_spec.lua"] = true,
  ["spec/lab/solution_spec.lua"] = true,
  ["spec/sim/chaos_spec.lua"] = true,
  ["spec/sim/liveness_spec.lua"] = true,
  ["spec/sim/replay_spec.lua"] = true,
  ["spec/sim/seeds_spec.lua"] = true,
}

--- Returns into how many parts a file is divided.
---@param path string
---@param level suite.Level
---@return integer
function part.count(path, level)
  return level == "full" and LONG[path] and 16 or 1
end

local function part_of(name, count)
  local hash = 0
  for i = 1, #name do
    hash = (hash * 31 + name:byte(i)) % 65521
  end
  return hash % count + 1
end

--- Makes busted leave out the specs of other parts.
---@param busted table the module
---@param wanted string such as "2/16"
function part.select(busted, wanted)
  local number, count = wanted:match "^(%d+)/(%d+)$"
  number, count = tonumber(number), tonumber(count)
  if not number or number < 1 or number > count then
    error("SPEC_PART: expected a part such as 2/16, got " .. wanted, 0)
  end
  local function is_wanted(name)
    return nil, part_of(name, count) == number
  end
  busted.subscribe({ "register", "it" }, is_wanted, { priority = 1 })
  busted.subscribe({ "register", "pending" }, is_wanted, { priority = 1 })
end

return part
