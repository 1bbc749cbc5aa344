-- SPDX-License-Identifier: MIT
--
-- cycles.lua - finds the cycles of dependencies that a level forbids.
--
-- Whether there is one follows from strongly connected components, in linear
-- time. Only the examples are searched for, and those need not be the shortest.

local graph = require "raft.internal.checker.transactions.graph"
local levels = require "raft.internal.checker.transactions.levels"

---@class CycleEdge see Dependencies
---@field from integer
---@field to integer
---@field kind string
---@field order table|false
---@field count integer

local cycles = {}

local TRIES = 8 -- searches for an example in each component

-- By rank: a cycle that no lower rank forbids has an edge of this kind.
local NEW_KIND = { "ww", "wr", "rw", "rw" }

-- Returns the graph whose cycles a rank forbids, with or without the edges of
-- time. For snapshot isolation, the node -n stands for "n, reached by rw", and
-- no rw edge leaves it.
local function view(deps, part, rank, has_time)
  local result, is_split = graph.new(), rank == levels.SNAPSHOT
  for edge, label in ipairs(part.label) do
    local from, to, kind = part.from[edge], part.to[edge], deps.kind[label]
    local is_included
    if not deps.order[label] then
      is_included = has_time
    elseif kind == "wr" then
      is_included = rank >= levels.COMMITTED
    else
      is_included = kind == "ww" or rank >= levels.SNAPSHOT
    end
    if is_included and not is_split then
      graph.link(result, from, to, label)
    elseif is_included and kind == "rw" then
      graph.link(result, from, -to, label)
    elseif is_included and kind == "onward" and deps.order[label] then -- of rw
      graph.link(result, -from, -to, label)
    elseif is_included then
      graph.link(result, from, to, label)
      graph.link(result, -from, to, label)
    end
  end
  return result
end

-- Adya's names, with Elle's for the kinds of G2 and for the edges of time.
local function name_of(cycle)
  local counts, has_adjacent = { rw = 0 }, false
  for i, edge in ipairs(cycle) do
    counts[edge.kind] = (counts[edge.kind] or 0) + 1
    if edge.kind == "rw" and cycle[i % #cycle + 1].kind == "rw" then
      has_adjacent = true
    end
  end
  local name = "G0"
  if has_adjacent then
    name = "G2-item"
  elseif counts.rw > 1 then
    name = "G-nonadjacent"
  elseif counts.rw == 1 then
    name = "G-single"
  elseif counts.wr then
    name = "G1c"
  end
  if counts.realtime then
    return name .. "-realtime"
  elseif counts.process then
    return name .. "-process"
  end
  return name
end

-- Turns edges of a view into edges between transactions.
local function walk_of(deps, part, edges)
  local walk = {}
  for _, edge in ipairs(edges) do
    local label = part.label[edge]
    if deps.kind[label] ~= "onward" then
      walk[#walk + 1] = { from = math.abs(part.from[edge]),
        kind = deps.kind[label], order = deps.order[label],
        count = deps.count[label] }
    end
    walk[#walk].to = math.abs(part.to[edge])
  end
  return walk
end

-- A walk that passes both n and -n has two loops. At least one of them is
-- without two rw edges in a row.
local function simple_cycle(walk)
  local path, position = {}, {}
  for _, edge in ipairs(walk) do
    local first = position[edge.from]
    if first then
      local loop = {}
      for i = first, #path do
        loop[#loop + 1] = path[i]
        position[path[i].from], path[i] = nil, nil
      end
      if loop[1].kind ~= "rw" or loop[#loop].kind ~= "rw" then
        return loop
      end
    end
    path[#path + 1] = edge
    position[edge.from] = #path
  end
  return path
end

-- Adds to 'by_name' the cycles of a view that begin with an edge of a kind.
local function search(deps, whole, kind, by_name)
  local part, component = graph.cyclic_part(whole)
  local tries = {}
  for edge, label in ipairs(part.label) do
    local group = component[part.from[edge]]
    if deps.kind[label] == kind and tries[group] ~= TRIES then
      tries[group] = (tries[group] or 0) + 1
      local cycle = simple_cycle(walk_of(deps, part,
        graph.cycle_through(part, edge, deps.transactions)))
      local name = name_of(cycle)
      if not by_name[name] or #cycle < #by_name[name] then
        by_name[name] = cycle
      end
    end
  end
end

local GRAVEST_FIRST = { "G0", "G1c", "G-single", "G-nonadjacent", "G2-item" }

--- Returns examples of the forbidden cycles, gravest first. The list is empty
--- only if there is no such cycle, but it need not have each name.
---@param deps Dependencies
---@param level IsolationLevel
---@return { name: string, cycle: CycleEdge[] }[]
function cycles.find(deps, level)
  local part, by_name = graph.cyclic_part(deps.graph), {}
  for rank = 1, level.rank do
    search(deps, view(deps, part, rank, false), NEW_KIND[rank], by_name)
  end
  if level.order and not next(by_name) then
    search(deps, view(deps, part, level.rank, true), level.order, by_name)
  end
  local list = {}
  for _, ending in ipairs { "", "-process", "-realtime" } do
    for _, stem in ipairs(GRAVEST_FIRST) do
      local name = stem .. ending
      if by_name[name] then
        list[#list + 1] = { name = name, cycle = by_name[name] }
      end
    end
  end
  return list
end

return cycles
