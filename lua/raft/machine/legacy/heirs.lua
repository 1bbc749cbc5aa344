-- SPDX-License-Identifier: MIT
--
-- heirs.lua - finds which constants of new code may take the places of those of
-- the old code.
--
-- A new constant is an heir of an old one if any path leads to both, each in
-- its own graph (graph.lua). So a constant survives if it gains or loses an
-- alias. Upgrades in a log depend on this file's results.

local graph = require "raft.machine.links.graph"

local heirs = {}

local ipairs, next, match = ipairs, next, string.match

-- For each node, so that the search stays linear.
local HEIRS_MAX, BASES_MAX = 4, 32

---@class raft.machine.Evidence how likely a new node is to be an old one
---@field length integer of the shortest path that leads to both
---@field rank integer? a lower one is more likely
---@field has_new_name boolean? a key or a variable that the old code lacks
---@field is_derived boolean? it inherits from the heir with the shortest path,
--- or is a part of something that is less likely than another heir
---@field is_base boolean? the heir with the shortest path inherits from it. A
--- call such as Base.price(self) is then enough to give it a new name
---@field lookalike string? another new class has the old fields of this node,
--- or of the class that it is a part of

---@class raft.machine.Pair: raft.machine.Evidence
---@field old integer
---@field new integer
---@field step string the last one of the shortest path
---@field parent raft.machine.Pair|{ length: integer }
---@field is_listed boolean each path to both has a position in a list
---@field is_stray boolean?

---@class raft.machine.Heir: raft.machine.Evidence
---@field name string
---@field is_taken boolean? the old node has lost a name, and this is the only
--- heir of another one

-- Returns a class with those that it inherits from, as a list and as a set.
-- 'key' is the step that has led to the class, and so may lead on to its base.
local function lineage(edges, class, key)
  local queue, is_met = { class }, { [class] = true }
  local steps = { key, "(metatable)", ".__index" }
  for _, node in ipairs(queue) do -- the queue grows meanwhile
    for _, step in ipairs(steps) do
      local target = edges[node] and edges[node][step]
      if target and not is_met[target] and #queue < BASES_MAX then
        queue[#queue + 1], is_met[target] = target, true
      end
    end
  end
  return queue, is_met
end

local function inherits(edges, class, base, key)
  local _, is_met = lineage(edges, class, key)
  return is_met[base]
end

-- Returns whether a path now skips the old class, and leads to the heir of its
-- base. From there on, it would pair each class with the one above it.
local function is_skipped(search, old, new, parent, step)
  local first, before, after = search.by_new[new], search.old, search.new
  if not (after.functions and first) -- graphs have functions from revision 9 on
     or first.old == old or first.length > parent.length
     or search.by_old[first.old][1] ~= first then
    return false
  end
  local bases, is_base = lineage(before.edges, old, step)
  if not is_base[first.old] then
    return false
  elseif #lineage(after.edges, new, step) < #bases then
    return true
  end
  -- Either an alias of the base has moved to this class, or the class is gone
  -- and its base has gained a base.
  return before.fields and after.fields[new] == before.fields[first.old]
    and after.fields[new] ~= before.fields[old]
end

local function add_pair(search, old, new, parent, step)
  if search.skipped[old] == new or is_skipped(search, old, new, parent, step)
  then
    search.skipped[old] = new -- for the class helper's other paths to it
    return
  end
  local found = search.by_old[old] or {}
  search.by_old[old] = found
  for _, pair in ipairs(found) do
    if pair.new == new then
      return
    end
  end
  if #found < HEIRS_MAX then
    local pair = { old = old, new = new, length = parent.length + 1,
      step = step, is_listed = search.follows_lists, parent = parent }
    found[#found + 1], search.queue[#search.queue + 1] = pair, pair
    search.by_new[new] = search.by_new[new] or pair
  end
end

local function follow(search, old_edges, new_edges, parent)
  if not (old_edges and new_edges) then
    return
  end
  for _, step in ipairs(graph.steps(old_edges)) do
    local old, new = old_edges[step], new_edges[step]
    local is_position = match(step, "^%[%d+%]$")
    if old and new and (search.follows_lists or not is_position) then
      add_pair(search, old, new, parent, step)
    elseif old and not new and not is_position and not match(step, "^:") then
      search.lost_from[old] = search.lost_from[old] or {}
      table.insert(search.lost_from[old], parent)
    end
  end
end

-- Returns the roots that the other code lacks, by their names without a file.
-- So a variable may move to another file, unless a namesake moves too.
local function moved_roots(roots, others)
  local moved = {}
  for name, node in next, roots do
    local variable = match(name, "[^:]*$")
    if not others[name] then
      if moved[variable] == nil then
        moved[variable] = node
      elseif moved[variable] ~= node then
        moved[variable] = false
      end
    end
  end
  return moved
end

-- Positions come last, since an edit of a list shifts them.
local function find_pairs(search, old, new)
  follow(search, old.roots, new.roots, { length = 0 })
  follow(search, moved_roots(old.roots, new.roots),
    moved_roots(new.roots, old.roots), { length = 1 })
  for _, follows_lists in ipairs { false, true } do
    search.follows_lists = follows_lists
    for _, pair in ipairs(search.queue) do -- the queue grows meanwhile
      follow(search, old.edges[pair.old], new.edges[pair.new], pair)
    end
  end
end

-- Returns whether the old node seems removed, and this path is only an alias
-- that now leads to another node's heir.
local function is_stray(search, pair)
  local first = search.by_new[pair.new]
  if not (search.lost_from[pair.old] or pair.parent.is_stray) then
    return false
  elseif pair.is_listed ~= first.is_listed then
    return true
  end
  return #search.by_old[first.old] == 1 and first.length < pair.length
end

-- Returns the new nodes that have gained a name, other than as an upvalue.
local function find_new_names(search, old, new)
  local has_new_name = {}
  local function compare(old_edges, new_edges)
    for step, node in next, new_edges or {} do
      if not (old_edges and old_edges[step] or match(step, "^:")
              or match(step, "^%[%d+%]$")) then
        has_new_name[node] = true
      end
    end
  end
  compare(old.roots, new.roots)
  for _, pair in ipairs(search.queue) do
    if #search.by_old[pair.old] == 1 then
      compare(old.edges[pair.old], new.edges[pair.new])
    end
  end
  return has_new_name
end

-- A name does not count as lost if its holder seems removed, as is a class
-- between two others.
local function is_taken(search, claims, pair)
  local own_claims = #search.by_old[pair.old] == 1 and 1 or 0
  if (claims[pair.new] or 0) <= own_claims then
    return false
  end
  for _, holder in ipairs(search.lost_from[pair.old] or {}) do
    if not holder.is_stray and (claims[holder.new] or 0) <= 1 then
      return true
    end
  end
  return false
end

-- A new name suggests something new. A shorter path alone proves nothing, since
-- it may be an alias with a new meaning.
local function is_more_likely(heir, other)
  if heir.rank ~= other.rank then
    return heir.rank < other.rank
  elseif heir.has_new_name == other.has_new_name then
    return heir.length < other.length and other.is_derived
  end
  return not heir.has_new_name and heir.length <= other.length
    and not other.is_base
end

local function has_lost(search, pair)
  for _, other in ipairs(search.by_old[pair.old] or {}) do
    if not other.is_stray and is_more_likely(other, pair) then
      return true
    end
  end
  return false
end

-- Paths can mislead, so no class gives way to one with other fields while
-- another heir has its own. After a rename, a base of the heir may have them.
local function find_lookalike(search, pair, old, new)
  local fields = old.fields and new.fields and old.fields[pair.old]
  if not fields or fields == new.fields[pair.new] then
    return nil
  end
  local others = {}
  if search.lost_from[pair.old] then
    others = lineage(new.edges, pair.new, pair.step)
  end
  for _, other in ipairs(search.by_old[pair.old]) do
    others[#others + 1] = other.new
  end
  for _, node in ipairs(others) do
    if new.fields[node] == fields then
      return new.names[node]
    end
  end
  return nil
end

-- The pair's parent must have been weighed.
local function weigh(search, pair, old, new)
  local first = search.by_old[pair.old][1]
  local is_part_of_loser = has_lost(search, pair.parent)
  if pair ~= first then
    pair.is_derived = is_part_of_loser
      or inherits(new.edges, pair.new, first.new, pair.step)
    pair.is_base = inherits(new.edges, first.new, pair.new, pair.step)
  end
  pair.lookalike = find_lookalike(search, pair, old, new)
  if not (pair.lookalike or is_part_of_loser) then
    pair.lookalike = pair.parent.lookalike
  end
end

local function names_of(pair, old, new)
  if old.functions and new.functions and old.functions[pair.old] then
    return old.functions[pair.old], new.functions[pair.new]
  end
  return old.names[pair.old], new.names[pair.new]
end

--- Returns the heirs by the name of each old constant, and from revision 9 on
--- of each function. Within a rank, an heir with a shorter path comes first.
---@param old raft.machine.Graph
---@param new raft.machine.Graph
---@return table<string, raft.machine.Heir[]>
function heirs.find(old, new)
  local search = { old = old, new = new, by_old = {}, by_new = {}, queue = {},
    follows_lists = false,
    skipped = {}, -- by old node: the heir of its base
    lost_from = {} } -- by old node: the pairs that have lost their edge to it
  find_pairs(search, old, new)

  -- An alias such as DEFAULT may now lead to the only heir of another node.
  local claims, found = {}, {}
  for _, pair in ipairs(search.queue) do
    if old.names[pair.old] then -- the number of functions may differ on Lua 5.3
      pair.is_stray = is_stray(search, pair)
    end
    if #search.by_old[pair.old] == 1 and not pair.is_stray then
      claims[pair.new] = (claims[pair.new] or 0) + 1
    end
  end
  local has_new_name = find_new_names(search, old, new)
  for _, pair in ipairs(search.queue) do
    pair.rank = (pair.is_listed and 1 or 0) + (claims[pair.new] and 2 or 0)
    pair.has_new_name = has_new_name[pair.new]
  end
  for _, pair in ipairs(search.queue) do -- a parent comes before its children
    weigh(search, pair, old, new)
    local name, heir = names_of(pair, old, new)
    if name and heir and not pair.is_stray then
      found[name] = found[name] or {}
      table.insert(found[name], { name = heir, rank = pair.rank,
        length = pair.length, has_new_name = pair.has_new_name,
        is_derived = pair.is_derived, is_base = pair.is_base,
        lookalike = pair.lookalike, is_taken = is_taken(search, claims, pair) })
    end
  end
  return found
end

--- Chooses among the heirs of one constant or function, whatever they hold.
---@param list raft.machine.Heir[]
---@return raft.machine.Heir? best
---@return raft.machine.Heir? rival one that may be as likely
function heirs.choose(list)
  local best = list[1]
  for _, heir in ipairs(list) do
    if is_more_likely(heir, best) then
      best = heir
    end
  end
  for _, heir in ipairs(list) do
    if heir ~= best and not is_more_likely(best, heir) then
      return best, heir
    end
  end
  return best, nil
end

return heirs
