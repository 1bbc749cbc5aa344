-- SPDX-License-Identifier: MIT
--
-- annotations.lua - reads the LuaLS annotations of Lua files.
--
-- The language server can export them too, but Debian does not have it, and it
-- is too slow for a spec.

local annotations = {}

local end_of_type

-- Returns the position after one alternative of a type.
local function end_of_term(text, at)
  local after = text:match("^fun%b()()", at)
  if after then
    local result = text:match("^:%s*()", after)
    while result do
      after = end_of_type(text, result)
      result = text:match("^,%s*()", after)
    end
  end
  for _, shape in ipairs { "%b()", "%b{}", "%b[]", '%b""', "[%w_.]+%b<>",
                           "[%w_.-]*" } do
    after = after or text:match("^" .. shape .. "()", at)
  end
  return text:match("^[][?]*()", after)
end

function end_of_type(text, at, terms)
  local after
  while at do
    after = end_of_term(text, at)
    if terms then
      terms[#terms + 1] = text:sub(at, after - 1)
    end
    at = text:match("^%s*|%s*()", after)
  end
  return after
end

-- Splits 'string|integer? the size' into a row: its 'types', whether it
-- 'is_optional', and its 'text'.
local function row_of(name, text)
  local terms = {}
  local row = { name = name:gsub("%?$", ""), types = {},
    is_optional = name:find "%?$" ~= nil,
    text = text:match("^[%s#]*(.*)", end_of_type(text, 1, terms)) }
  for _, term in ipairs(terms) do
    if term == "nil" or term:find "%?$" and not term:find "^fun%b():" then
      row.is_optional = true
      term = term:gsub("%?$", "")
    end
    if term ~= "nil" then
      row.types[#row.types + 1] = term:match "^%((.*)%)$" or term
    end
  end
  return row
end

local TAGS = {}

function TAGS.param(block, text)
  table.insert(block.params, row_of(text:match "^(%S+)%s*(.*)"))
end

TAGS["return"] = function (block, text)
  local row = row_of("", text)
  row.name, row.text = row.text:match "^([%w_.]*)[%s#]*(.*)"
  table.insert(block.results, row)
end

function TAGS.class(block, text, index)
  local name, rest = text:match "^([%w_.]+)(.*)"
  local class = index.classes[name] or { fields = {}, parents = {}, lines = {} }
  if rest:find "^:" then
    for parent in rest:gmatch "[:,]%s*([%w_.]+)" do
      table.insert(class.parents, parent)
    end
  end
  if #block.lines > 0 then
    class.lines, block.lines = block.lines, {}
  elseif rest:find "^ " then
    class.lines = { rest }
  end
  index.classes[name], block.class = class, class
end

function TAGS.field(block, text)
  local row = row_of(text:match "^(%S+)%s*(.*)")
  if row.name ~= "private" and row.name ~= "package" then
    table.insert(block.class.fields, row)
  end
end

function TAGS.alias(_, text, index)
  local row = row_of(text:match "^(%S+)%s*(.*)")
  index.aliases[row.name] = row
end

-- Reads consecutive comment lines. A line without a tag continues the last tag.
local function block_of(comments, index)
  local block, tags = { lines = {}, params = {}, results = {} }, {}
  for _, line in ipairs(comments) do
    if line:find "^@" then
      tags[#tags + 1] = line
    elseif #tags > 0 then
      tags[#tags] = tags[#tags] .. " " .. line:match "^%s*(.*)"
    else
      table.insert(block.lines, line)
    end
  end
  for _, line in ipairs(tags) do
    local tag, text = line:match "^@(%w+)%s*(.*)"
    if TAGS[tag] then
      TAGS[tag](block, text, index)
    end
  end
  return block
end

-- Returns the functions of a file in their order.
local function read_file(source, index)
  local functions, comments = {}, {}
  for line, after in source:gmatch "([^\n]*)\n()" do
    local comment = line:match "^%-%-%-?(.*)"
    if comment then
      comments[#comments + 1] = comment
    elseif #comments > 0 or line:find "^function " then
      local block = block_of(comments, index)
      block.name = line:match "^function ([%w_.:]+)"
        or line:match "^local function ([%w_]+)"
      if block.name then
        block.arguments = source:match("%b()", after - #line - 1)
      else
        block.name = line:match "^([%w_.]+) = "
      end
      if block.name then
        functions[#functions + 1] = block
      end
      comments = {}
    end
  end
  block_of(comments, index)
  return functions
end

---@param names string[] of files
---@param source_of fun(name: string): string
---@return table index 'classes' and 'aliases' by name, 'functions' by file
function annotations.read(names, source_of)
  local index = { classes = {}, aliases = {}, functions = {} }
  for _, name in ipairs(names) do
    index.functions[name] = read_file(source_of(name), index)
  end
  return index
end

return annotations
