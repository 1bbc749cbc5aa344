-- SPDX-License-Identifier: MIT
--
-- seeds.lua - which seeds luaraft sim runs, by --seeds, --time and --shard.

local seeds = {}

---@alias raft.cli.sim.Seeds { first: integer, last: integer }

--- The last seed of a range without an end, which only --time stops.
seeds.UNLIMITED = 2 ^ 53 - 1

-- Shards without an end start this far apart. At a thousand seeds a second, one
-- needs over three months to reach the seeds of the next.
local SHARD_DISTANCE = 10000000000

--- Returns what is wrong with the options that choose seeds, or nil.
---@param args table the parsed command line
---@return string?
function seeds.problem(args)
  if args.seed and args.seeds then
    return "expected one of --seed and --seeds, got both"
  elseif not args.shard then
    return nil
  end
  -- A shard without seeds would pass, and have tested nothing.
  local range = args.seeds or args.seed
  if not range and not args.time then
    return "expected --seeds or --time beside --shard, got neither"
  elseif range and range.last - range.first + 1 < args.shard.count then
    return ("expected at least %d seeds for %d shards, got %.0f"):format(
      args.shard.count, args.shard.count, range.last - range.first + 1)
  end
end

-- Returns a shard's part of a range. The parts differ by one seed at most.
local function part_of(range, shard)
  local size = range.last - range.first + 1
  local longer = size % shard.count -- so many parts have one more seed
  local least = math.floor((size - longer) / shard.count)
  local function first_of(number)
    return range.first + (number - 1) * least + math.min(number - 1, longer)
  end
  return { first = first_of(shard.number),
    last = first_of(shard.number + 1) - 1 }
end

--- Returns the seeds to run for a scenario or profile.
---@param subject table see cli/test/sim/subjects.lua
---@param args table the parsed command line
---@return raft.cli.sim.Seeds
function seeds.of(subject, args)
  local range = args.seeds or args.seed
  local shard = args.shard or { number = 1, count = 1 }
  if range then
    return part_of(range, shard)
  elseif args.time then
    return { first = (shard.number - 1) * SHARD_DISTANCE + 1,
      last = seeds.UNLIMITED }
  end
  return subject.seeds
    or { first = subject.seed or 1, last = subject.seed or 1 }
end

return seeds
