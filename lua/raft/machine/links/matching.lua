-- SPDX-License-Identifier: MIT
--
-- matching.lua - finds the heir of a table or a function: what it is in the
-- code of an upgrade, from revision 10 on. There is one rule:
--
--   All its names lead to one thing in the new code, and an item of a list is
--   never known by its position alone.
--
-- Nothing is weighed, and nothing may be added that guesses. Where the rule
-- gives no heir, the operator names one (renames.lua). Upgrades in a log depend
-- on this file's results.

local edges = require "raft.machine.links.edges"
local graph = require "raft.machine.links.graph"

local matching = {}

local ipairs, next, insert, match = ipairs, next, table.insert, string.match
local ROOT = edges.ROOT

--- Two graphs, and what is known about the edit between them.
---@class raft.machine.Comparison
---@field old raft.machine.Graph
---@field new raft.machine.Graph
---@field is_unchanged fun(node: integer): boolean the same text has made this
--- old node, so its positions count, and only luaraft can have removed a name
---@field has_variable fun(root: string): boolean though the new graph lacks it

--- An edge of the old graph, followed in the new one.
---@class raft.machine.Lead
---@field old integer its target
---@field new integer? where it leads now
---@field is_name boolean it must lead somewhere
---@field is_sure boolean it rests on more than a position

-- ---- following one edge -----------------------------------------------------

-- Returns the items of a list by their contents and by their labels, and their
-- number. What two items have is false.
local function index_of(of, node)
  local index = { contents = {}, label = {}, count = 0 }
  for step, target in next, edges.from(of, node) do
    if edges.kind(step) == "item" then
      index.count = index.count + 1
      for _, field in ipairs { "contents", "label" } do
        local key, found = (of.items[target] or {})[field], index[field]
        if key then
          found[key] = (found[key] or target) == target and found[key] ~= false
            and target
        end
      end
    end
  end
  return index
end

-- An item is known by its contents. One whose functions have been edited is
-- known by its label, but only at its place in a list of the same length.
local function find_item(item, olds, news, at_position)
  if olds.contents[item.contents] and news.contents[item.contents] then
    return news.contents[item.contents]
  elseif olds.label[item.label] and news.label[item.label] == at_position
     and olds.count == news.count then
    return at_position
  end
  return nil
end

-- Returns whether two lists have the same contents at each position.
local function is_same_list(search, node, heir)
  local new_targets = edges.from(search.new, heir)
  for step, target in next, edges.from(search.old, node) do
    if edges.kind(step) == "item" then
      local contents = (search.old.items[target] or {}).contents
      if not contents
         or contents ~= (search.new.items[new_targets[step]] or {}).contents
      then
        return false
      end
    end
  end
  return true
end

-- Returns the edges of an old node that the rule looks at.
local function steps_of(search, node)
  local old, new, steps = search.old, search.new, {}
  local targets, is_unchanged = edges.from(old, node), search.is_unchanged(node)
  for _, step in ipairs(graph.steps(targets)) do
    local counts = is_unchanged or edges.kind(step) ~= "own"
    if node == ROOT and not is_unchanged then
      -- Only their users tell variables of one name apart.
      counts = counts and not (old.namesakes[step] or new.namesakes[step])
        and (new.roots[step] or not search.has_variable(step))
    end
    if counts then
      insert(steps, step)
    end
  end
  return steps
end

---@return raft.machine.Lead[]
local function leads_of(search, node, heir)
  local old, new, leads = search.old, search.new, {}
  local is_unchanged = search.is_unchanged(node)
  local olds, news, is_same
  for _, step in ipairs(steps_of(search, node)) do
    local kind, target = edges.kind(step), edges.from(old, node)[step]
    local lead = { old = target, new = edges.from(new, heir)[step],
      is_name = kind ~= "use" and not is_unchanged, is_sure = true }
    if kind == "item" then
      if not olds then
        olds, news = index_of(old, node), index_of(new, heir)
        is_same = olds.count == news.count and is_same_list(search, node, heir)
      end
      local item = find_item(old.items[target] or {}, olds, news, lead.new)
      lead.new = item or lead.new
      lead.is_sure = item ~= nil or is_unchanged or is_same
    end
    insert(leads, lead)
  end
  return leads
end

-- ---- the rule ---------------------------------------------------------------

-- Gives each old node the first new one to which an edge leads, and its leads.
-- The nodes without any come last, since a later edge may still give them one.
local function follow(search)
  local heirs, leads, queue, unled = {}, {}, {}, {}
  for node, heir in next, search.given do
    heirs[node] = heir
    insert(queue, node)
  end
  table.sort(queue)
  for _, list in ipairs { queue, unled } do
    for _, node in ipairs(list) do -- the lists grow meanwhile
      if not leads[node] and heirs[node] ~= false then
        leads[node] = leads_of(search, node, heirs[node])
        for _, lead in ipairs(leads[node]) do
          if lead.new and heirs[lead.old] == nil then
            heirs[lead.old] = lead.new
            insert(queue, lead.old)
          elseif not lead.new then
            insert(unled, lead.old)
          end
        end
      end
    end
  end
  return heirs, leads
end

-- Returns the nodes with a name that is lost, or leads elsewhere than another.
-- A name within such a node is in doubt as well.
local function find_doubted(search, heirs, leads)
  local is_doubted, queue = {}, {}
  local function doubt(node)
    if not is_doubted[node] and search.given[node] == nil then
      is_doubted[node], queue[#queue + 1] = true, node
    end
  end
  for node, list in next, leads do
    for _, lead in ipairs(search.is_unchanged(node) and {} or list) do
      if lead.new ~= heirs[lead.old] and (lead.new or lead.is_name) then
        doubt(lead.old)
      end
    end
  end
  for _, node in ipairs(queue) do -- the queue grows meanwhile
    for _, lead in ipairs(leads[node]) do
      if lead.is_name then
        doubt(lead.old)
      end
    end
  end
  return is_doubted
end

-- Keeps the heirs to which a path without a doubt or a bare position leads.
local function find_known(search, heirs, leads, is_doubted)
  local known, queue = {}, {}
  for node, heir in next, search.given do
    known[node], queue[#queue + 1] = heir, node
  end
  for _, node in ipairs(queue) do -- the queue grows meanwhile
    for _, lead in ipairs(leads[node] or {}) do
      if lead.new and lead.is_sure and lead.new == heirs[lead.old]
         and known[lead.old] == nil and not is_doubted[lead.old] then
        known[lead.old], queue[#queue + 1] = lead.new, lead.old
      end
    end
  end
  return known
end

--- Applies the rule.
---@param comparison raft.machine.Comparison
---@param answers table<integer, integer|false> heirs that need no proof, by old
--- node. False says that there is none
---@return table<integer, integer|false> heirs by old node, if they are known
---@return table<integer, raft.machine.Lead[]> leads by old node, unless only
--- nodes without an heir in 'answers' lead to it
function matching.find(comparison, answers)
  local given = { [ROOT] = ROOT } ---@type table<integer, integer|false>
  for root, node in next, comparison.old.roots do
    if root == "(machine)" or root == "(instance)"
       or match(root, ":%(module%)$") then
      given[node] = comparison.new.roots[root] -- each is itself, by any name
    end
  end
  for node, heir in next, answers do
    given[node] = heir
  end
  local search = setmetatable({ given = given }, { __index = comparison })
  local heirs, leads = follow(search)
  local is_doubted = find_doubted(search, heirs, leads)
  return find_known(search, heirs, leads, is_doubted), leads
end

return matching
