-- SPDX-License-Identifier: MIT
--
-- timeline.lua - a graph without cycles whose nodes have times, so that every
-- edge leads forward. A search for a path then visits only the nodes whose
-- times lie between its ends. Times only fall.

---@class Timeline its nodes are 1, 2, …
---@field time number[] by node
---@field first (integer|false)[] by node: an edge that leads to it
---@field next (integer|false)[] by edge: another that leads to the same node
---@field from integer[] by edge
---@field size integer the number of edges
---@field choice table<integer, Choice> by edge, if a choice has added it
---@field steps integer counts the work

local timeline = {}

---@param time number[] the latest time of each node
---@return Timeline
function timeline.new(time)
  local first = {}
  for node = 1, #time do
    first[node] = false
  end
  return { time = time, first = first, next = {}, from = {}, size = 0,
    choice = {}, steps = 0 }
end

--- Adds an edge. Call 'sort' or 'pull' afterwards.
---@param self Timeline
---@param from integer
---@param to integer
---@param choice Choice?
function timeline.link(self, from, to, choice)
  local edge, first = self.size + 1, self.first
  self.from[edge], self.next[edge] = from, first[to] or false
  self.size, first[to] = edge, edge
  if choice then
    self.choice[edge] = choice
  end
end

--- Removes the edges of a choice that lead to a node.
---@param self Timeline
---@param node integer
---@param choice Choice
function timeline.unlink(self, node, choice)
  local links, at = self.first, node
  while self.choice[links[at]] do -- the edges of choices come first
    local edge = links[at] --[[@as integer]]
    if self.choice[edge] == choice then
      links[at], self.choice[edge] = self.next[edge], nil
    else
      links, at = self.next, edge
    end
    self.steps = self.steps + 1
  end
end

--- Makes all edges lead forward, by Kahn's algorithm.
---@param self Timeline
---@return boolean ok false: there is a cycle
function timeline.sort(self)
  local time, first, next_edge, from = self.time, self.first, self.next,
    self.from
  local ahead, ready, top, left = {}, {}, 0, self.size
  for node = 1, #time do
    ahead[node] = 0
  end
  for edge = 1, self.size do
    ahead[from[edge]] = ahead[from[edge]] + 1
  end
  for node = 1, #time do
    if ahead[node] == 0 then
      ready[top + 1], top = node, top + 1
    end
  end
  while top > 0 do
    local edge, latest = first[ready[top]], time[ready[top]] - 1
    top = top - 1
    while edge do
      local node = from[edge]
      if time[node] > latest then
        time[node] = latest
      end
      ahead[node], edge, left = ahead[node] - 1, next_edge[edge], left - 1
      if ahead[node] == 0 then
        ready[top + 1], top = node, top + 1
      end
    end
  end
  return left == 0
end

--- Moves whatever precedes a node to before it.
---@param self Timeline
---@param start integer
---@param on_move fun(node: integer): any a true result abandons the timeline
function timeline.pull(self, start, on_move)
  local time, nodes, is_listed = self.time, { start }, {}
  for _, node in ipairs(nodes) do
    local edge = self.first[node]
    is_listed[node] = nil
    while edge do
      local from = self.from[edge]
      if time[from] >= time[node] then
        time[from] = time[node] - 1
        if on_move(from) then
          return
        elseif not is_listed[from] then
          nodes[#nodes + 1], is_listed[from] = from, true
        end
      end
      edge, self.steps = self.next[edge], self.steps + 1
    end
  end
end

--- Finds the shortest path from 'start' to one of 'nodes'.
---@param self Timeline
---@param start integer
---@param nodes integer[] is used up
---@return Choice[]? needs the choices on the path
---@return integer[]? path
function timeline.path(self, start, nodes)
  local time, via, onward = self.time, {}, {}
  local earliest, goals = time[start], #nodes
  for at, node in ipairs(nodes) do
    local edge = time[node] > earliest and self.first[node]
    while edge do
      local from = self.from[edge]
      if from == start then
        local needs, path = { self.choice[edge] }, { start, node }
        local position = at
        while position > goals do
          needs[#needs + 1] = self.choice[via[nodes[position]]]
          position = onward[position - goals]
          path[#path + 1] = nodes[position]
        end
        return needs, path
      elseif time[from] > earliest and not via[from] then
        nodes[#nodes + 1], onward[#onward + 1], via[from] = from, at, edge
      end
      edge, self.steps = self.next[edge], self.steps + 1
    end
  end
end

return timeline
