-- SPDX-License-Identifier: MIT
--
-- stores.lua - finds the writes to a table that the writing code never reads.
-- If that table is a copy which nobody stores, such a write is surely a
-- mistake. After any other write, the copy may be scratch space.

local set_of = require("raft.internal.support.list").set_of

local stores = {}

local LIST_WRITERS = set_of "insert remove sort"
local LOOPS = set_of "for repeat while"

---@class raft.syntax.Store
---@field line integer where the code got the table
---@field name string? the last field name in the target

-- Returns the start of a path such as a.b[c].d, its length, and its last name.
local function read_path(node)
  local length, name = 0, nil
  while node.kind == "index" do
    node, length, name = node.base, length + 1, name or node.name
  end
  return node, length, name
end

-- Returns what each statement writes to, with the statement's last token.
local function list_writes(syntax)
  local writes, call_ends = {}, {}
  for _, write in ipairs(syntax.writes) do
    for _, target in ipairs(write.targets) do
      if target.kind == "index" then
        table.insert(writes, { target = target, last = write.last })
      end
    end
  end
  for _, span in ipairs(syntax.spans) do
    call_ends[span.first] = span.is_call and span.last
  end
  for _, call in ipairs(syntax.calls) do
    local last, list = call_ends[call.base.first], call.arguments[1]
    if last and list and LIST_WRITERS[call.base.name]
       and read_path(call.base).name == "table" then
      table.insert(writes, { target = list, last = last })
    end
  end
  return writes
end

-- Returns the nodes that read a local, by that variable.
local function list_reads(syntax, writes)
  local is_no_read, reads = {}, {}
  for _, write in ipairs(writes) do
    is_no_read[read_path(write.target)] = true
  end
  for _, assignment in ipairs(syntax.assignments) do
    if assignment.value and read_path(assignment.target).name == "self" then
      is_no_read[assignment.value] = true -- the watcher follows it there
    end
  end
  for _, call in ipairs(syntax.calls) do
    if call.base.name == "put" and read_path(call.base).name == "self"
       and call.arguments[1] then
      is_no_read[call.arguments[1]] = true -- and into a collection
    end
  end
  for _, node in ipairs(syntax.names) do
    if node.variable and not is_no_read[node] then
      reads[node.variable] = reads[node.variable] or {}
      table.insert(reads[node.variable], node)
    end
  end
  return reads
end

-- Returns the token from which on a read may run after the write.
local function first_later(loops, variable, write)
  for _, loop in ipairs(loops) do -- the outermost comes first
    if variable.at < loop.first and loop.first < write.last
       and write.last < loop.last then
      return loop.first
    end
  end
  return write.last
end

local function field_after(tokens, node)
  return tokens[node.first + 1].kind == "." and tokens[node.first + 2].text
end

-- A closure or an alias may read at any time.
local function may_be_read(tokens, root, reads, later)
  local written = field_after(tokens, root)
  for _, node in ipairs(reads) do
    local read = field_after(tokens, node)
    local is_other_field = written and read and read ~= written
    local is_earlier = node.first <= later and node.scope == "local"
      and (node.is_base or node.is_tested)
    if not is_other_field and not is_earlier then
      return true
    end
  end
  return false
end

---@param syntax raft.syntax.Syntax
---@return raft.syntax.Store[]
function stores.unread(syntax)
  local found, loops, tokens = {}, {}, syntax.tokens
  local writes = list_writes(syntax)
  local reads = list_reads(syntax, writes)
  for _, span in ipairs(syntax.spans) do
    if LOOPS[tokens[span.first].kind] then
      table.insert(loops, span)
    end
  end
  for _, write in ipairs(writes) do
    local root, length, name = read_path(write.target)
    local variable = root.variable
    -- No variable holds the table in find(id).n, or in self.map[id].n.
    if root.kind == "call" or variable and variable.is_parameter and length > 2
    then
      table.insert(found, { line = root.line, name = name })
    elseif variable and not variable.is_parameter
       and not may_be_read(tokens, root, reads[variable] or {},
                           first_later(loops, variable, write)) then
      table.insert(found, { line = tokens[variable.at].line, name = name })
    end
  end
  return found
end

return stores
