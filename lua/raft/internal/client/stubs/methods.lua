-- SPDX-License-Identifier: MIT
--
-- methods.lua - names the methods and parameters of a typed client.
--
-- A user's text enters generated code only as a literal, or as an identifier
-- from this file. These begin with a letter, and the client's own with "_".

local json = require "raft.internal.support.json"
local set_of = require("raft.internal.support.list").set_of

local methods = {}

---@class raft.stubs.Parameter
---@field name string
---@field type raft.arguments.Type
---@field may_be_omitted boolean

---@class raft.stubs.Method
---@field name string
---@field follow string? of a query: the name of the method that follows it
---@field verb "propose"|"query"
---@field call string the items of the call's list, as code
---@field parameters raft.stubs.Parameter[]
---@field scope table<string, true> the names that a further parameter avoids
---@field answer raft.arguments.Type
---@field shape string of the answer, as code

local function identifier(text)
  return (text:gsub("[^A-Za-z0-9]", "_"):gsub("^[0-9_]", "x%0"):gsub("^$", "x"))
end

--- Takes the free identifier that is nearest to a text.
---@param scope table<string, true>
---@param text string
---@return string
function methods.claim(scope, text)
  local name = identifier(text)
  while scope[name] do
    name = name .. "_"
  end
  scope[name] = true
  return name
end

--- Takes the name of a type: "OrderAnswer" for "order answer".
---@param scope table<string, true>
---@param path string
---@return string
function methods.claim_type(scope, path)
  return methods.claim(scope, ((" " .. path):gsub("[^A-Za-z0-9]+(.?)",
    string.upper)))
end

-- Names that need no change choose first. 'prefixes' has some of the indexes.
local function claim_all(scope, texts, prefixes)
  local names = {}
  for i, text in ipairs(texts) do
    if identifier(text) == text and not scope[text] and not prefixes[i] then
      names[i] = methods.claim(scope, text)
    end
  end
  for i, text in ipairs(texts) do
    names[i] = names[i] or methods.claim(scope, (prefixes[i] or "") .. text)
  end
  return names
end

--- Returns a literal of both languages, or raises a table with a 'message'.
---@param value string|number
---@return string
function methods.literal(value)
  local text = json.encode(value)
  if text:find "^{" then
    error { message = "expected UTF-8 or a finite number in each name and"
      .. " choice, got " .. text }
  end
  -- These two end a line in TypeScript.
  return (text:gsub("\226\128\168", "\\u2028"):gsub("\226\128\169", "\\u2029"))
end

--- Replaces each ${name} of a template.
---@param template string
---@param sources table[] the first that has the name gives its text
---@return string
function methods.fill(template, sources)
  return (template:gsub("%${(%l+)}", function(name)
    for _, source in ipairs(sources) do
      if source[name] then
        return source[name]
      end
    end
  end))
end

-- Lua has one empty table for [] and {}. A shape tells the client which is
-- meant: ["list", shape], ["map", shape], ["object", [name, shape], …], or [].
local function shape_of(schema)
  if schema.item then
    return ('["%s", %s]'):format(schema.kind, shape_of(schema.item))
  elseif not schema.fields then
    return "[]"
  end
  local parts = { '"object"' }
  for _, name in ipairs(schema.names) do
    local shape = shape_of(schema.fields[name])
    if shape ~= "[]" then
      parts[#parts + 1] = ("[%s, %s]"):format(methods.literal(name), shape)
    end
  end
  return "[" .. table.concat(parts, ", ") .. "]"
end

local function method_of(handler, verb, keywords)
  local scope, parameters = set_of(keywords), {}
  local names = claim_all(scope, handler.parameters, {})
  local may_be_omitted = true
  for i = #names, 1, -1 do
    local wanted = handler.types[i]
    -- A gap is sent as null, which a nullable argument would take as meant.
    if not wanted.is_optional or wanted.is_nullable and i < #names then
      may_be_omitted = false
    end
    parameters[i] = { name = names[i], type = wanted,
      may_be_omitted = may_be_omitted }
  end
  table.insert(names, 1, methods.literal(handler.name))
  local answer = handler.answer or { kind = "any" }
  return { verb = verb, call = table.concat(names, ", "), scope = scope,
    parameters = parameters, answer = answer, shape = shape_of(answer) }
end

--- Returns a method for each declared handler, or raises a table with a
--- 'message'.
---@param description raft.machine.Description
---@param scope table<string, true> of the class; it gets the methods' names
---@param keywords string what no parameter may be called
---@return raft.stubs.Method[]
function methods.of(description, scope, keywords)
  local list, texts, prefixes, index_of = {}, {}, {}, {}
  local function add(handlers, verb)
    for _, handler in ipairs(handlers) do
      if handler.types then
        local i, twin = #list + 1, index_of[handler.name]
        list[i], texts[i] = method_of(handler, verb, keywords), handler.name
        index_of[handler.name] = i
        if twin then -- or a new command could take over the calls of a query
          prefixes[twin], prefixes[i] = "propose_", "query_"
        end
      end
    end
  end
  add(description.command, "propose")
  add(description.query, "query")
  if not list[1] and description.closed then
    error { message = "expected a handler with a declaration and a row in"
      .. " callers.allow, got none" }
  elseif not list[1] then
    error { message = "expected a service that declares handlers with"
      .. " args.command or args.query, got no declaration" }
  end
  for i, name in ipairs(claim_all(scope, texts, prefixes)) do
    list[i].name = name
    if list[i].verb == "query" then
      list[i].follow = methods.claim(scope, "follow_" .. name)
    end
  end
  return list
end

return methods
