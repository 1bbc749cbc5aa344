-- SPDX-License-Identifier: MIT
--
-- corpus.lua - the states from which the guided search continues.
--
-- Random calls seldom reach a deep state twice, so the search keeps such
-- states. The corpus has one entry for each feature (features.lua), with a
-- state that a short sequence with that feature has reached. A round compares a
-- few random entries, and starts at the one that is rarest, least used and
-- closest to the initial state. The number of entries is limited, since each
-- may hold a snapshot.

local Player = require "raft.internal.fuzz.search.player"
local features = require "raft.internal.fuzz.search.features"

---@class raft.fuzz.Start
---@field checkpoint table see run/checkpoints.lua
---@field depth integer how many steps before it have changed the state
---@field bounds table see raft.fuzz.Parameters
---@field chosen integer how many rounds have begun here, for any entry

---@class raft.fuzz.CorpusEntry
---@field seen integer how many steps had its feature
---@field chosen integer how many rounds have begun at it
---@field least_depth integer at which it was seen
---@field start raft.fuzz.Start a state after such a step

---@class raft.fuzz.Corpus
---@field commands raft.fuzz.Commands for random numbers
---@field entries table<string, raft.fuzz.CorpusEntry[]> by family
---@field by_feature table<integer, raft.fuzz.CorpusEntry>
---@field features integer how many effects and changes are known
local Corpus = {}
Corpus.__index = Corpus

local SHARES = Player.weighted(features.SHARES)
local ENTRIES_MAX = 600 -- of a family; each may hold a snapshot
local PAIRS_MAX = 3000 -- many of these share a snapshot
local DEPTH_OFFSET = 8 -- steps; makes small depths cost nearly the same
local DETOUR = 2 -- steps; a slightly deeper state replaces a start, for variety
local TOURNAMENT = 16 -- random entries, of which a round takes the rarest
local COMMON = 100 -- steps with one feature

---@param commands raft.fuzz.Commands
---@return raft.fuzz.Corpus
function Corpus.new(commands)
  local entries = {}
  for _, family in ipairs(features.FAMILIES) do
    entries[family] = {}
  end
  return setmetatable({ commands = commands, entries = entries, by_feature = {},
    features = 0 }, Corpus)
end

--- Chooses where a round starts. A family whose features are all common leaves
--- its turn to another.
---@param family string? the only one to choose from
---@return raft.fuzz.Start? start nil: there is no entry
function Corpus:choose(family)
  local best, least = nil, math.huge
  for _ = 1, #SHARES do
    local entries = self.entries[family or self.commands:pick(SHARES)]
    for _ = 1, math.min(TOURNAMENT, #entries) do
      local entry = self.commands:pick(entries)
      local cost = (entry.seen + entry.chosen + entry.start.chosen)
        * (entry.start.depth + DEPTH_OFFSET)
      if cost < least then
        best, least = entry, cost
      end
    end
    if best and best.seen < COMMON then
      break
    end
  end
  if not best then
    return nil
  end
  best.chosen, best.start.chosen = best.chosen + 1, best.start.chosen + 1
  return best.start
end

local function add_entries(self, family, list, depth)
  local entries, by_feature, new = self.entries[family], self.by_feature, {}
  for _, feature in ipairs(list) do
    if not by_feature[feature] then
      new[#new + 1] = feature
    end
  end
  table.sort(new) -- the same in each run
  local most = family == "pairs" and PAIRS_MAX or ENTRIES_MAX
  for _, feature in ipairs(new) do
    if not by_feature[feature] and #entries < most then
      by_feature[feature] = { seen = 0, chosen = 0, least_depth = depth }
      entries[#entries + 1] = by_feature[feature]
    end
  end
end

--- Counts the features of a step, and keeps a short path to each.
---@param by_family table<string, integer[]> from features.of
---@param depth integer of the state after that step
---@param take_start fun(): raft.fuzz.Start saves that state, if it is needed
---@return number fewest how often the step's rarest effect or pair was seen
function Corpus:add(by_family, depth, take_start)
  local by_feature, fewest, start = self.by_feature, math.huge, nil
  for _, family in ipairs(features.FAMILIES) do
    add_entries(self, family, by_family[family], depth)
    for _, feature in ipairs(by_family[family]) do
      local entry = by_feature[feature]
      if entry then
        entry.seen = entry.seen + 1
        entry.least_depth = math.min(entry.least_depth, depth)
        if family == "effects" or family == "pairs" then
          fewest = math.min(fewest, entry.seen)
        end
        if depth <= entry.least_depth + DETOUR then
          start = start or take_start()
          entry.start = start
        end
      end
    end
  end
  self.features = #self.entries.effects + #self.entries.changes
  return fewest
end

return Corpus
