-- SPDX-License-Identifier: MIT
--
-- fingerprints.lua - names what the functions of a service's computed indexes
-- compute, so that an upgrade closes only the indexes whose function differs.
--
-- A fingerprint is a hash of a function's tokens, and of all that it reaches
-- through its variables. Neither comments nor the rest of a file count. It is
-- taken after the first init, where all members have the same variables. No
-- state holds it: at an upgrade, the old code hands its own to the new code.
--
-- Rule: equal fingerprints mean equal results. Where that is in doubt, the
--       fingerprint is that of the whole version.
-- Rule: which functions count as equal belongs to revision 9 of the sandbox.

local definitions = require "raft.machine.links.definitions"
local loading = require "raft.machine.loading"
local parser = require "raft.machine.syntax.parser"
local walk = require "raft.machine.links.walk"

local fingerprints = {}

local ipairs, next, rawget, type = ipairs, next, rawget, type
local getinfo, getmetatable = debug.getinfo, debug.getmetatable
local format, insert = string.format, table.insert
local number_type = math.type or type -- luacheck: ignore 143

-- These globals lead to values that no variable of the function holds.
local OPEN_ENDED = { _G = true, getfenv = true, load = true, loadstring = true,
  package = true, require = true }

---@class raft.machine.Reach what one function reaches
---@field loader raft.machine.Loader
---@field names table<any, string> of the values of the sandbox
---@field files table<string, raft.syntax.Syntax?> by chunk, as far as needed
---@field parts string[] what is hashed
---@field queue any[] the tables and functions
---@field numbers table<any, integer> their positions in the queue
---@field is_in_doubt boolean?

local function upvalues_of(fn)
  local values = {}
  for number = 1, getinfo(fn, "u").nups do
    local name, value = debug.getupvalue(fn, number)
    values[name] = { value }
  end
  return values
end

local function name_sandbox(names, sandbox, value, name)
  local content = sandbox.content[value]
  if names[value] then
    return
  elseif content or type(value) == "function" then
    names[value] = name
  end
  for _, key in ipairs(walk.keys(content or {})) do
    if not OPEN_ENDED[key] then
      name_sandbox(names, sandbox, content[key], name .. walk.step(key))
    end
  end
end

-- Returns nil for a value that has an identity.
local function text_of(value)
  if type(value) == "number" then
    return format("%s %.17g %s", number_type(value), value, tostring(value))
  elseif type(value) == "string" then
    return format("%q", value)
  elseif not walk.is_object(value) then
    return tostring(value)
  end
end

local function add_value(self, value)
  local text = text_of(value) or self.names[value]
  if text then
    insert(self.parts, text)
  elseif type(value) == "table" or type(value) == "function" then
    local identity = definitions.identity(value)
    if not self.numbers[identity] then
      insert(self.queue, value)
      self.numbers[identity] = #self.queue
    end
    insert(self.parts, "#" .. self.numbers[identity])
  else
    self.is_in_doubt = true
  end
end

local function add_table(self, t)
  local texts, keys = {}, {}
  for key in next, t do
    local text = text_of(key)
    if text then
      texts[#texts + 1], keys[text] = text, key
    else
      self.is_in_doubt = true
    end
  end
  if self.loader.sandbox.content[t] then
    self.is_in_doubt = true -- one of OPEN_ENDED
  end
  table.sort(texts)
  insert(self.parts, "{" .. #texts)
  for _, text in ipairs(texts) do
    insert(self.parts, text)
    add_value(self, rawget(t, keys[text]))
  end
  add_value(self, getmetatable(t))
end

local function add_tokens(self, syntax, range)
  for at = range.first, range.last do
    local token = syntax.tokens[at]
    insert(self.parts, token.source or token.text or token.kind)
  end
end

-- Of a table that is used as NAME.FIELD, only that field counts.
local function narrowed(syntax, node, value)
  local at = node.last + 1
  while type(value) == "table" and syntax.tokens[at].kind == "." do
    local field = rawget(value, syntax.tokens[at + 1].text)
    if field == nil and getmetatable(value) then
      break
    end
    value, at = field, at + 2
  end
  return value
end

-- Returns the innermost statement that has a token.
local function statement_at(syntax, at)
  local found
  for _, span in ipairs(syntax.spans) do
    if span.first <= at and at <= span.last then
      found = span
    end
  end
  return found
end

-- Adds a function or a statement, and the variables from outside that it uses.
local function add_code(self, syntax, range, upvalues)
  add_tokens(self, syntax, range)
  for _, node in ipairs(syntax.names) do
    local variable = node.variable
    if node.first >= range.first and node.first <= range.last then
      if node.scope == "global" then
        self.is_in_doubt = self.is_in_doubt or variable ~= nil
          or OPEN_ENDED[node.name] or node.name == "_ENV"
      elseif variable.at < range.first and upvalues[node.name] then
        add_value(self, narrowed(syntax, node, upvalues[node.name][1]))
      elseif variable.at < range.first and not variable.is_parameter then
        -- Lua 5.4 compiles a constant into the function.
        add_code(self, syntax, statement_at(syntax, variable.at), {})
      end
    end
  end
end

local function syntax_of(self, chunk)
  for name, source in next, self.loader.sources do
    if not self.files[chunk] and loading.chunk_of(self.loader, name) == chunk
    then
      self.files[chunk] = parser.read(source)
    end
  end
  return self.files[chunk]
end

-- Only its lines tell which text a function has.
local function add_function(self, fn)
  local info, found = getinfo(fn, "S"), {}
  local syntax = syntax_of(self, info.source)
  for _, one in ipairs(syntax and syntax.functions or {}) do
    if one.line == info.linedefined
       and syntax.tokens[one.last].line == info.lastlinedefined then
      insert(found, one)
    end
  end
  if #found ~= 1 then
    self.is_in_doubt = true
    return
  end
  insert(self.parts, table.concat(found[1].parameters, ","))
  add_code(self, syntax, found[1], upvalues_of(fn))
end

---@return string? fingerprint nil: it is in doubt
local function of_function(loader, names, files, fn)
  ---@type raft.machine.Reach
  local self = { loader = loader, names = names, files = files, parts = {},
    queue = {}, numbers = {} }
  add_value(self, fn)
  for _, value in ipairs(self.queue) do -- the queue grows meanwhile
    if type(value) == "table" then
      add_table(self, value)
    else
      add_function(self, value)
    end
    if self.is_in_doubt then
      return nil
    end
  end
  return loader.host.hash(table.concat(self.parts, "\0"))
end

--- Returns the fingerprints of the user's functions, after the first init.
---@param loader raft.machine.Loader of a version that has a computed index
---@param options any those of the machine
---@return raft.records.Names
function fingerprints.of_indexes(loader, options)
  local host, sandbox = loader.host, assert(loader.sandbox)
  local names, files, all = { [host.null] = "null" }, {}, {}
  name_sandbox(names, sandbox, sandbox.env, "")
  name_sandbox(names, sandbox, sandbox.ordered, "raft.ordered")
  names[sandbox.env] = nil
  local words = loader.loaded["raft.records.words"]
  if words.rule_name then -- it outlasts a new text of the library
    names[loader.loaded["raft.records"].words] = words.rule_name()
  end
  -- The stored libraries have no other way to their functions.
  local attach = loader.loaded["raft.records.computed"].attach
  for collection, indexes in next, upvalues_of(attach).functions[1] do
    all[collection] = {}
    for name, given in next, indexes do
      if not given.rule then
        all[collection][name] = of_function(loader, names, files, given.compute)
          or host.hash_value { sources = loader.sources, options = options }
      end
    end
  end
  return all
end

return fingerprints
