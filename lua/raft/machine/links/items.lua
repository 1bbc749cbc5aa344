-- SPDX-License-Identifier: MIT
--
-- items.lua - notes the contents of the items of lists, before a command can
-- change them. An upgrade recognizes an item by those (matching.lua).

local code = require "raft.machine.code"
local edges = require "raft.machine.links.edges"
local graph = require "raft.machine.links.graph"
local loading = require "raft.machine.loading"
local walk = require "raft.machine.links.walk"

local items = {}

local ipairs, next, tostring, type = ipairs, next, tostring, type
local format, gmatch = string.format, string.gmatch
local match, sub = string.match, string.sub
local concat, insert = table.concat, table.insert

local PARTS_MAX = 100 -- of an item, since each may lead to all the others
local TEXT_BYTES = 60

---@class raft.machine.Item
---@field contents string? a hash of its scalars and of the source of its
--- functions, and likewise of its parts. Nil for a function of luaraft
---@field label string? the same with only the names of its functions, if it has
--- a string or a function with a name
---@field text string? what an author recognizes it by

-- Returns the lines of a chunk, if it is one of the user's.
local function lines_of(self, chunk)
  local name = self.modules[chunk]
  if name and not self.lines[chunk] then
    self.lines[chunk] = {}
    for line in gmatch(self.loader.sources[name] .. "\n", "([^\n]*)\n") do
      insert(self.lines[chunk], line)
    end
  end
  return self.lines[chunk]
end

-- Returns the source of a function and its place, or nothing.
local function source_of(self, fn)
  local info = debug.getinfo(fn, "S")
  local lines = lines_of(self, info.source)
  if lines and lines[info.lastlinedefined] then
    local text = concat(lines, "\n", info.linedefined, info.lastlinedefined)
    return match(text, "function.*end") or text,
      format("%s:%d", sub(info.source, 2), info.linedefined)
  end
end

-- Returns the fields of a table, or the upvalues of a function of the user,
-- that are no objects.
local function scalars_of(self, value)
  local scalars = {}
  local function add(key, field)
    if not (walk.is_object(key) or walk.is_object(field)) then
      scalars[walk.is_key(key) and key or tostring(key)] = field
    end
  end
  if type(value) == "table" then
    for key, field in next, value do
      add(key, field)
    end
  elseif type(value) == "function" and source_of(self, value) then
    for number = 1, debug.getinfo(value, "u").nups do
      add(debug.getupvalue(value, number))
    end
  end
  return scalars
end

-- Returns a hash of what a node has besides its edges, with or without the body
-- of a function.
local function hash_of(self, node, has_bodies)
  local value, hash = self.values[node], self.loader.host.hash_value
  local hashes = self.hashes[has_bodies]
  if not hashes[node] then
    local source = type(value) == "function" and source_of(self, value)
    local own = source and (has_bodies and source or match(source, "^[^(]*"))
      or type(value) == "userdata" and hash(value) or type(value)
    hashes[node] = hash { own, scalars_of(self, value) }
  end
  return hashes[node]
end

-- What has a name of its own enters by that name, and may thus be edited.
local function contents_of(self, item, has_bodies)
  local names = self.graph.names --[[@as string[] ]]
  local function is_part(node)
    return not self.is_named[node]
      or sub(names[node], 1, #names[item]) == names[item]
        and match(names[node], "^[.[(:]", #names[item] + 1) ~= nil
  end
  local queue, numbers, parts = { item }, { [item] = 1 }, {}
  for _, node in ipairs(queue) do -- the queue grows meanwhile
    local targets, links = edges.from(self.graph, node), {}
    for _, step in ipairs(graph.steps(targets)) do
      local target = targets[step]
      if not numbers[target] and is_part(target) and #queue < PARTS_MAX then
        queue[#queue + 1], numbers[target] = target, #queue + 1
      end
      links[step] = numbers[target] or is_part(target) or names[target]
    end
    insert(parts, { hash_of(self, node, has_bodies), links })
  end
  return self.loader.host.hash_value(parts)
end

-- Returns the fields of a table that are strings, as a constructor has them.
local function strings_of(t)
  local fields = {}
  for key, value in next, t do
    if type(value) == "string" and walk.is_key(key) then
      insert(fields, format('%s = "%s"', match(walk.step(key), "^%.?(.*)"),
        sub(value, 1, TEXT_BYTES)))
    end
  end
  table.sort(fields)
  return fields[1] and "{ " .. sub(concat(fields, ", "), 1, TEXT_BYTES) .. " }"
end

local function place_of(self, value)
  if type(value) == "function" then
    local _, place = source_of(self, value)
    return place and "the function at " .. place
  end
  for _, key in ipairs(type(value) == "table" and walk.keys(value) or {}) do
    local field = rawget(value, key)
    if type(field) == "function" and source_of(self, field) then
      return "a table with " .. place_of(self, field)
    end
  end
  return nil
end

-- Returns whether a value is a function whose definition names it, or has one.
local function has_named_function(self, value, depth)
  if type(value) == "function" then
    return match(source_of(self, value) or "", "^function%s+[%a_]") ~= nil
  end
  for _, field in next, depth > 0 and type(value) == "table" and value or {} do
    if has_named_function(self, field, depth - 1) then
      return true
    end
  end
  return false
end

---@return raft.machine.Item
local function item_of(self, node)
  local value = self.values[node]
  local strings = type(value) == "table" and strings_of(value) or nil
  local item = { text = strings or place_of(self, value) }
  if strings or has_named_function(self, value, 1) then
    item.label = contents_of(self, node, false)
  end
  if type(value) ~= "function" or source_of(self, value) then
    item.contents = contents_of(self, node, true)
  end
  return item
end

--- Sets the field 'items' of a graph that still has the names of all nodes.
---@param found raft.machine.Found
---@param loader raft.machine.Loader
function items.add(found, loader)
  local self = { graph = found.graph, values = found.values, loader = loader,
    modules = {}, lines = {}, hashes = { [true] = {}, [false] = {} } }
  for name in next, loader.sources do
    if name ~= "raft.kv" and not code.is_library(name) then
      self.modules[loading.chunk_of(loader, name)] = name
    end
  end
  self.is_named = select(2, edges.reach(found.graph, function(step)
    return edges.kind(step) == "name"
  end))
  local all = {}
  for _, node in ipairs((edges.reach(found.graph, function(step)
    return edges.kind(step) ~= "own"
  end))) do
    for step, target in next, edges.from(found.graph, node) do
      if not all[target] and edges.kind(step) == "item" then
        all[target] = item_of(self, target)
      end
    end
  end
  found.graph.items = all
end

return items
