-- SPDX-License-Identifier: MIT
--
-- edges.lua - tells which edges of a graph (graph.lua) are names.
--
--   name    a variable of a file, or a field
--   item    a position in a list, or a key that is an object. So is a step such
--           as (held)2 or (key)2, which numbers what has no other path
--   use     an upvalue or a metatable. It may vanish while its target stays
--   own     luaraft's bookkeeping, which changes with its releases

local graph = require "raft.machine.links.graph"

local edges = {}

local ipairs, match = ipairs, string.match

local IS_OWN = { ["._parts"] = true, ['["service.library"]'] = true,
  ["(globals)"] = true, ["(loaded)"] = true }

edges.ROOT = 0 -- stands for a node whose edges are the roots

---@param step string
---@return "name"|"item"|"use"|"own"
function edges.kind(step)
  if IS_OWN[step] then
    return "own"
  elseif match(step, "^:") or step == "(metatable)" then
    return "use"
  elseif match(step, "^%[%d+%]$") or match(step, "^%[%(")
     or match(step, "^%(%a+%)%d+$") then
    return "item"
  end
  return "name"
end

--- Returns the targets of a node's edges, by step.
---@param of raft.machine.Graph
---@param node integer?
---@return table<string, integer>
function edges.from(of, node)
  if node == edges.ROOT then
    return of.roots
  end
  return of.edges[node] or {}
end

--- Returns the name under which a snapshot stores a node, if it has one.
---@param of raft.machine.Graph
---@param node integer?
---@return string?
function edges.name_of(of, node)
  return of.names[node] or (of.functions or {})[node]
end

---@param of raft.machine.Graph
---@param node integer one that has a name
---@return "table"|"function"
function edges.type_of(of, node)
  return of.names[node] and "table" or "function"
end

--- Returns the nodes to which some edges lead from the roots, as a list in a
--- steady order and as a set.
---@param of raft.machine.Graph
---@param follows fun(step: string): any
---@return integer[]
---@return table<integer, true>
function edges.reach(of, follows)
  local queue, is_reached = { edges.ROOT }, { [edges.ROOT] = true }
  for _, node in ipairs(queue) do -- the queue grows meanwhile
    local targets = edges.from(of, node)
    for _, step in ipairs(graph.steps(targets)) do
      if not is_reached[targets[step]] and follows(step) then
        queue[#queue + 1], is_reached[targets[step]] = targets[step], true
      end
    end
  end
  return queue, is_reached
end

return edges
