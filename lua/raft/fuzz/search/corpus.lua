-- SPDX-License-Identifier: MIT
--
-- corpus.lua - the states from which the guided search continues. It has one
-- entry for each feature (features.lua), and prefers rare and shallow entries.

local features = require "raft.fuzz.search.features"

---@class raft.fuzz.Start
---@field checkpoint table see run/checkpoints.lua
---@field depth integer how many steps before it have changed the state
---@field bounds table see raft.fuzz.Parameters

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

local ENTRIES_MAX = 600 -- of a family; each may hold a snapshot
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
---@return raft.fuzz.Start? start nil: the corpus is empty
function Corpus:choose()
  local best, least = nil, math.huge
  for _ = 1, #features.SHARES do
    local entries = self.entries[self.commands:pick(features.SHARES)]
    for _ = 1, math.min(TOURNAMENT, #entries) do
      local entry = self.commands:pick(entries)
      local cost = (entry.seen + entry.chosen)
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
  best.chosen = best.chosen + 1
  return best.start
end

--- Counts the features of a step, and keeps a short path to each.
---@param found table<string, integer[]> from features.of
---@param depth integer of the state after that step
---@param take_start fun(): raft.fuzz.Start saves that state, if it is needed
---@return number fewest how often the step's rarest effect was seen
function Corpus:add(found, depth, take_start)
  local by_feature, fewest, start = self.by_feature, math.huge, nil
  for _, family in ipairs(features.FAMILIES) do
    local entries = self.entries[family]
    table.sort(found[family])
    for _, feature in ipairs(found[family]) do
      local entry = by_feature[feature]
      if not entry and #entries < ENTRIES_MAX then
        entry = { seen = 0, chosen = 0, least_depth = depth }
        by_feature[feature], entries[#entries + 1] = entry, entry
      end
      if entry then
        entry.seen = entry.seen + 1
        entry.least_depth = math.min(entry.least_depth, depth)
        if family == "effects" then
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
