-- SPDX-License-Identifier: MIT
--
-- edits.lua - random files with classes, functions or constants, one of which
-- the state holds, and random edits of them. Each of these things has a
-- function that returns its id, so the right heir is known.

local Rig = require "spec.services.rig"
local ordered = require "raft.ordered"
local random = require "raft.internal.support.random"

local edits = {}

--- How a file makes a thing, and an object of it. NAME is a string of its own,
--- BASE another thing or nil, and ID the function.
edits.KINDS = {
  ["function"] = { make = "ID", store = "{ id = %s }" },
  plan = { make = "{ name = NAME, id = ID }", store = "%s" },
  class = { make = "class(BASE)", store = "setmetatable({}, %s)", top = [[
    local function class(base)
      local made = setmetatable({}, base)
      made.__index = made
      return made
    end]] },
  -- As in class libraries, an object has another table as its metatable.
  ["two tables"] = { make = "class(NAME, BASE)", store = "%s.new()", top = [[
    local function class(name, super)
      local made, meta = { name = name, super = super }, {}
      made.meta, meta.__index = meta, made
      function made.new() return setmetatable({ class = made }, meta) end
      return setmetatable(made, {
        __index = function(_, key) return super and super[key] end })
    end]] },
}

local function pick(file, list)
  return list[file.random:number(#list)]
end

local function add_thing(file, at)
  file.count = file.count + 1
  local thing = { id = file.count, name = "T" .. file.count, body = 0,
    place = file.place }
  if at > 1 and file.random:number(2) == 1 then
    thing.base = file.things[file.random:number(at - 1)]
  end
  if file.random:number(4) == 1 then
    thing.place = pick(file, { "local", "field", "list" })
  end
  table.insert(file.things, at, thing)
  return thing
end

local EDITS = {
  body = function(file) pick(file, file.things).body = 1 end,
  append = function(file) add_thing(file, #file.things + 1) end,
  insert = function(file) add_thing(file, file.random:number(#file.things)) end,
  alias = function(file) file.default = pick(file, file.things) end,
  rename = function(file)
    local thing = pick(file, file.things)
    thing.name = thing.name .. "x"
  end,
  remove = function(file)
    local at = file.random:number(#file.things)
    if file.things[at] ~= file.stored then
      table.remove(file.things, at).is_removed = true
    end
  end,
  rebase = function(file)
    local at = file.random:number(#file.things)
    local below, above = file.things[at], add_thing(file, at)
    above.base, below.base = below.base, above
  end,
}

local function variable_of(thing)
  if not thing or thing.is_removed then
    return "nil"
  end
  return ({ ["local"] = "", field = "by.", list = "item" })[thing.place]
    .. thing.name
end

-- The variables of the items are no names, since no function uses them.
local function text_of(file)
  local lines = { file.kind.top or "", "local by, LIST = {}, {}" }
  local used, count, stored = { "by", "LIST", "DEFAULT" }, 0, nil
  for _, thing in ipairs(file.things) do
    local variable, path = variable_of(thing), variable_of(thing)
    local id = ("function() return %d, %d end"):format(thing.id, thing.body)
    local made = file.kind.make:gsub("%u%u+", { ID = id,
      NAME = '"n' .. thing.id .. '"', BASE = variable_of(thing.base) })
    table.insert(lines, (thing.place == "field" and "" or "local ") .. variable
      .. " = " .. made)
    if not file.kind.make:find "ID" then
      table.insert(lines, variable .. ".id = " .. id)
    end
    if thing.place == "list" then
      count = count + 1
      path = "LIST[" .. count .. "]"
      table.insert(lines, path .. " = " .. variable)
    elseif thing.place == "local" then
      table.insert(used, variable)
    end
    stored = thing == file.stored and path or stored
  end
  return Rig.file_of(table.concat(lines, "\n") .. ([[

    local DEFAULT = %s
    function S.command:store() self.o = %s end
    function S.query:id() return (self.o.id()) end
    function S.query:uses() return %s end]]):format(variable_of(file.default),
    file.kind.store:format(stored), table.concat(used, ", "))), stored
end

--- Returns the texts 'old' and 'new', the 'id' of the stored thing, its 'path'
--- in the new text, whether it 'is_named', and the names of the 'edits'.
function edits.make(seed)
  local file = { random = random.new(seed), things = {}, count = 0 }
  local kind = pick(file, ordered.keys(edits.KINDS))
  file.kind = edits.KINDS[kind]
  file.place = pick(file, { "local", "local", "field", "list" })
  for at = 1, 1 + file.random:number(3) do
    add_thing(file, at)
  end
  file.stored = pick(file, file.things)
  file.default = file.random:number(2) == 1 and pick(file, file.things) or nil
  local case = { old = text_of(file), id = file.stored.id, edits = {},
    kind = kind, is_named = file.stored.place ~= "list" }
  for at = 1, file.random:number(2) do
    case.edits[at] = pick(file, ordered.keys(EDITS))
    EDITS[case.edits[at]](file)
  end
  case.new, case.path = text_of(file)
  case.new = case.new .. " -- an edit"
  return case
end

return edits
