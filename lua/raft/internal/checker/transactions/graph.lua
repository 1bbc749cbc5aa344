-- SPDX-License-Identifier: MIT
--
-- graph.lua - a directed graph whose nodes are integers. Edges are numbered,
-- and their fields are arrays, because a table for each costs far more.

---@class Graph
---@field size integer the number of edges
---@field from integer[]
---@field to integer[]
---@field label integer[] belongs to the caller
---@field first table<integer, integer> by node: an edge that leaves it
---@field next (integer|false)[] another edge that leaves the same node

local graph = {}

---@return Graph
function graph.new()
  return { size = 0, from = {}, to = {}, label = {}, first = {}, next = {} }
end

---@param self Graph
---@param from integer
---@param to integer
---@param label integer
function graph.link(self, from, to, label)
  local edge = self.size + 1
  self.from[edge], self.to[edge], self.label[edge] = from, to, label
  self.next[edge], self.first[from] = self.first[from] or false, edge
  self.size = edge
end

-- Returns the strongly connected component of each node. This is Tarjan's
-- algorithm, without recursion: a path may be as long as the history.
local function components(self)
  local first, next_edge, to = self.first, self.next, self.to
  local number, low, component = {}, {}, {}
  local path, cursor, stack, depth, top, count = {}, {}, {}, 0, 0, 0
  local function enter(node)
    count, depth, top = count + 1, depth + 1, top + 1
    number[node], low[node] = count, count
    path[depth], cursor[depth], stack[top] = node, first[node], node
  end
  for _, root in ipairs(self.from) do
    if not number[root] then
      enter(root)
    end
    while depth > 0 do
      local node, edge = path[depth], cursor[depth]
      if not edge then
        depth = depth - 1
        while low[node] == number[node] and not component[node] do
          component[stack[top]], top = node, top - 1
        end
      elseif not number[to[edge]] then
        enter(to[edge]) -- the edge is looked at again after the return
      else
        if not component[to[edge]] and low[to[edge]] < low[node] then
          low[node] = low[to[edge]]
        end
        cursor[depth] = next_edge[edge]
      end
    end
  end
  return component
end

--- Returns the graph of the edges that lie on cycles.
---@param self Graph
---@return Graph
---@return table<integer, integer> component by node
function graph.cyclic_part(self)
  local component, part = components(self), graph.new()
  for edge = 1, self.size do
    local from, to = self.from[edge], self.to[edge]
    if component[from] == component[to] then
      graph.link(part, from, to, self.label[edge])
    end
  end
  return part, component
end

--- Returns the edges of the shortest cycle that begins with an edge.
---@param self Graph
---@param start integer an edge that lies on a cycle
---@param counted integer nodes above this one add nothing to the length
---@return integer[]
function graph.cycle_through(self, start, counted)
  local goal, via = self.from[start], { [self.to[start]] = start }
  local queue, front, back = { self.to[start] }, 1, 1
  while not via[goal] do
    local edge = self.first[queue[front]]
    front = front + 1
    while edge do
      local to = self.to[edge]
      if not via[to] and to > counted then
        front = front - 1
        queue[front], via[to] = to, edge
      elseif not via[to] then
        back = back + 1
        queue[back], via[to] = to, edge
      end
      edge = self.next[edge]
    end
  end
  local backwards, edges = { via[goal] }, {}
  while backwards[#backwards] ~= start do
    backwards[#backwards + 1] = via[self.from[backwards[#backwards]]]
  end
  for i = #backwards, 1, -1 do
    edges[#edges + 1] = backwards[i]
  end
  return edges
end

return graph
