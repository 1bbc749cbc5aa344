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

local HEIRS_MAX = 4 -- for each node, so that the search stays linear

---@class raft.machine.Pair two nodes to which one path leads
---@field old integer
---@field new integer
---@field length integer of the shortest such path

local function add_pair(search, old, new, length)
  local found = search.by_old[old] or {}
  search.by_old[old] = found
  for _, pair in ipairs(found) do
    if pair.new == new then
      return
    end
  end
  if #found < HEIRS_MAX then
    local pair = { old = old, new = new, length = length }
    found[#found + 1], search.queue[#search.queue + 1] = pair, pair
  end
end

local function follow(search, old_edges, new_edges, length)
  search.forget_steps()
  if not (old_edges and new_edges) then
    return
  end
  for _, step in ipairs(graph.steps(old_edges)) do
    search.forget_steps()
    if old_edges[step] and new_edges[step] then
      add_pair(search, old_edges[step], new_edges[step], length)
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

-- An alias such as DEFAULT or LIST[1] may now lead to another constant, which
-- then has a better claim to that heir.
---@param pair raft.machine.Pair
---@param claim raft.machine.Pair? of an old node that has only this heir
local function is_outdone(search, pair, claim)
  return claim ~= nil and claim ~= pair
    and (#search.by_old[pair.old] > 1 or claim.length < pair.length)
end

--- Returns the names of the heirs by the name of each old constant. An heir
--- with a shorter path comes first.
---@param old raft.machine.Graph
---@param new raft.machine.Graph
---@param host table
---@return table<string, string[]>
function heirs.find(old, new, host)
  local search = { by_old = {}, queue = {}, forget_steps = host.forget_steps }
  follow(search, old.roots, new.roots, 1)
  follow(search, moved_roots(old.roots, new.roots),
    moved_roots(new.roots, old.roots), 2)
  for _, pair in ipairs(search.queue) do -- the queue grows meanwhile
    follow(search, old.edges[pair.old], new.edges[pair.new], pair.length + 1)
  end

  local claims, found = {}, {}
  for _, pair in ipairs(search.queue) do
    host.forget_steps()
    if #search.by_old[pair.old] == 1 and not claims[pair.new] then
      claims[pair.new] = pair
    end
  end
  for _, pair in ipairs(search.queue) do
    local name, heir = old.names[pair.old], new.names[pair.new]
    host.forget_steps()
    if name and heir and not is_outdone(search, pair, claims[pair.new]) then
      found[name] = found[name] or {}
      table.insert(found[name], heir)
    end
  end
  return found
end

return heirs
