-- SPDX-License-Identifier: MIT
--
-- dependencies.lua - the graph of which committed transaction must come before
-- which (Kingsbury and Alvaro, "Elle", VLDB 2020). An edge from A to B is:
--
--   ww        B appended the element after one of A
--   wr        B read a list that ends with an element of A
--   rw        A read a list, and B appended the next element
--   realtime  A ended before B began
--   process   the same, and one process ran both
--
-- Where many transactions precede many others, the edges pass through extra
-- nodes, so that their number stays linear. An edge that leaves an extra node
-- has the kind "onward": it continues the edge that led there.

local graph = require "raft.internal.checker.transactions.graph"

---@class Dependencies the arrays are indexed by the label of an edge
---@field graph Graph
---@field transactions integer the nodes above this one are extra
---@field kind string[]
---@field order (table|false)[] what causes the edge: a KeyOrder, or for a
--- register a table with its key, the value that A left or read, and any choice
---@field count integer[] how many of the key's elements A had left or read

local dependencies = {}

local function link(self, from, to, kind, order, count)
  if from ~= to then
    self.add(from, to, kind, order, count)
  end
end

local function extra_node(self)
  self.nodes = self.nodes + 1
  return self.nodes
end

-- Returns the ids of the committed transactions with an element that nobody has
-- read, as a list and as a set. Such an element follows all that were read.
local function unread_writers(order)
  local list, set = {}, {}
  for _, element in ipairs(order.key.appends) do
    local txn = order.key.writer[element]
    if txn.is_committed and not order.seen[element] and not set[txn.id] then
      list[#list + 1], set[txn.id] = txn.id, true
    end
  end
  return list, set
end

-- Each reader of the whole order precedes each unread writer, except itself. So
-- a reader that is such a writer cannot use the extra node, and the first one
-- gets edges of its own. Any other one forms a cycle and a lost update with the
-- first, which decides the verdict without further edges.
local function link_unread(self, order, readers)
  local writers, is_writer = unread_writers(order)
  local count = #order.elements
  local hub, first = extra_node(self), nil
  for _, reader in ipairs(readers) do
    if not is_writer[reader] then
      link(self, reader, hub, "rw", order, count)
    elseif first then
      link(self, reader, first, "rw", order, count)
    else
      first = reader
    end
  end
  local last = order.key.writer[order.elements[count]]
  for _, writer in ipairs(writers) do
    link(self, hub, writer, "onward", order)
    if first then
      link(self, first, writer, "rw", order, count)
    end
    if last then
      link(self, last.id, writer, "ww", order, count)
    end
  end
end

local function link_key(self, order)
  local elements, writer = order.elements, order.key.writer
  for i = 1, #elements - 1 do
    link(self, writer[elements[i]].id, writer[elements[i + 1]].id, "ww", order,
      i)
  end
  local read_all = {}
  for i, reader in ipairs(order.readers) do
    local count = order.counts[i]
    if count > 0 then
      link(self, writer[elements[count]].id, reader.id, "wr", order, count)
    end
    if count < #elements then
      link(self, reader.id, writer[elements[count + 1]].id, "rw", order, count)
    else
      read_all[#read_all + 1] = reader.id
    end
  end
  link_unread(self, order, read_all)
end

local function link_register(self, order)
  local first_readers = order.by_value[order.value].readers
  if first_readers[1] then
    link_unread(self, order, first_readers)
  end
  for _, version in ipairs(order.versions) do
    local readers = version.readers
    for i = 1, #readers do
      link(self, version.writer, readers[i], "wr", version)
      if version.updater then
        link(self, readers[i], version.updater, "rw", version)
      end
    end
  end
end

local function link_choice(self, choice)
  local first, to = choice.first, choice.second.writer
  local cause = { key = first.key, value = first.value, choice = choice }
  link(self, first.writer, to, "ww", cause)
  for _, reader in ipairs(first.readers) do
    link(self, reader, to, "rw", cause)
  end
end

-- A transaction with an unknown outcome may commit at any later time, so no
-- edge of time leaves it, here and in link_real_time.
local function link_processes(self, txns)
  local last = {}
  for _, txn in ipairs(txns) do
    if txn.is_committed and last[txn.process] then
      link(self, last[txn.process], txn.id, "process")
    end
    if txn.outcome == "ok" then
      last[txn.process] = txn.id
    end
  end
end

-- Time is a chain of extra nodes, the moments.
local function link_real_time(self, txns)
  local at, last, previous = {}, 0, {}
  for _, txn in ipairs(txns) do
    if txn.is_committed then
      at[txn.call], last = txn, math.max(last, txn.call)
      local own = previous[txn.process]
      if own and own.finish > txn.call then -- ties.lua has made them overlap
        link(self, own.id, txn.id, "realtime")
      end
    end
    if txn.outcome == "ok" then
      at[txn.finish], previous[txn.process] = txn, txn
    end
  end
  local moment, has_begun = extra_node(self), false
  for position = 1, last do
    local txn = at[position]
    if txn and txn.call == position then
      link(self, moment, txn.id, "onward")
      has_begun = true
    elseif txn then
      if has_begun then
        local before = moment
        moment, has_begun = extra_node(self), false
        link(self, before, moment, "onward")
      end
      link(self, txn.id, moment, "realtime")
    end
  end
end

--- Calls 'add' for each edge.
---@param all Collected
---@param orders table<any, KeyOrder>
---@param level IsolationLevel
---@param add function gets from, to, kind, order and count: see Dependencies
---@param choices Choice[]? further orders of writes to registers
---@return integer nodes how many there are
function dependencies.each(all, orders, level, add, choices)
  local self = { nodes = #all.txns, add = add }
  for _, key in ipairs(all.keys) do
    if all.has_registers then
      link_register(self, orders[key.name])
    elseif not orders[key.name].is_forked then
      link_key(self, orders[key.name])
    end
  end
  for _, choice in ipairs(choices or {}) do
    link_choice(self, choice)
  end
  if level.order == "process" then
    link_processes(self, all.txns)
  elseif level.order == "realtime" then
    link_real_time(self, all.txns)
  end
  return self.nodes
end

---@param all Collected
---@param orders table<any, KeyOrder>
---@param level IsolationLevel
---@param choices Choice[]?
---@return Dependencies
function dependencies.of(all, orders, level, choices)
  local self = { graph = graph.new(), transactions = #all.txns, kind = {},
    order = {}, count = {} }
  dependencies.each(all, orders, level, function (from, to, kind, order, count)
    local label = self.graph.size + 1
    self.kind[label], self.order[label] = kind, order or false
    self.count[label] = count or 0
    graph.link(self.graph, from, to, label)
  end, choices)
  return self
end

return dependencies
