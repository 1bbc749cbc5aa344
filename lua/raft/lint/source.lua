-- SPDX-License-Identifier: MIT
--
-- source.lua - searches the source text of a machine, without running it.
--
-- It finds calls of functions that behave differently on each member. It also
-- collects words, such as strings and function names, from which the lint
-- builds random commands to test the machine. The text need not compile.

local tokens = require "raft.machine.tokens"

local lint_source = {}

-- The names that a machine without a sandbox should not use, and why.
local UNSTEADY = {
  { "os", "the system differs between members; for the time use entry.time" },
  { "io", "files differ between members" },
  { "debug", "it shows what differs between members" },
  { "collectgarbage", "it runs at different times on each member" },
  { "math.random", "its seed differs between members; use entry.random" },
  { "pairs", "its order differs between members; use raft.ordered" },
  { "next", "its order differs between members; use raft.ordered" },
}

-- The standard methods of a machine. Their names are excluded from the words
-- that random commands are built from.
local METHODS = {
  apply = true, close = true, commands = true, digest = true, new = true,
  opened = true, query = true, restore = true, snapshot = true,
}

-- Replaces everything except newlines by spaces.
local function blank(text)
  return (text:gsub("[^\n]", " "))
end

--- Separates code from comments and strings.
---@param text string Lua source
---@return string code the source with comments and strings replaced by spaces,
--- so that positions stay the same
---@return string[] strings the quoted strings
function lint_source.read(text)
  local parts, strings, from = {}, {}, 1
  for _, token in ipairs(tokens.read(text)) do
    local source = text:sub(token.first, token.last)
    if source:find "^[\"']" then
      strings[#strings + 1] = source:sub(2, -2)
    elseif not source:find "^%[." then -- not a long string
      parts[#parts + 1] = blank(text:sub(from, token.first - 1))
      parts[#parts + 1] = source
      from = token.last + 1
    end
  end
  return table.concat(parts), strings
end

-- Returns the positions where 'name' is read as a variable. Parts of longer
-- names, fields and the targets of assignments do not count.
local function uses_of(code, name)
  local found, at = {}, 1
  while true do
    local first, last = code:find(name, at, true)
    if not first then
      return found
    end
    local before, after = code:sub(first - 1, first - 1),
      code:sub(last + 1, last + 1)
    if not before:find("[%w_.:]") and not after:find("[%w_]")
       and not code:find("^%s*=[^=]", last + 1) then
      found[#found + 1] = first
    end
    at = last + 1
  end
end

--- Finds uses of functions that behave differently on each member.
---@param text string Lua source
---@return { line: integer, name: string, why: string }[] uses sorted by
--- position
function lint_source.unsteady(text)
  local code = lint_source.read(text)
  local found = {}
  for rank, row in ipairs(UNSTEADY) do
    for _, at in ipairs(uses_of(code, row[1])) do
      local _, breaks = code:sub(1, at):gsub("\n", "")
      local member = code:match("^%.[%a_][%w_]*", at + #row[1])
      found[#found + 1] = { line = breaks + 1, rank = rank, at = at,
                            name = row[1] .. (member or ""), why = row[2] }
    end
  end
  table.sort(found, function(a, b)
    return a.at < b.at or a.at == b.at and a.rank < b.rank
  end)
  return found
end

-- How the words and brackets of Lua change the depth of nesting.
local DEPTH = {
  ["function"] = 1, ["if"] = 1, ["do"] = 1, ["repeat"] = 1, ["("] = 1,
  ["{"] = 1, ["["] = 1, ["end"] = -1, ["until"] = -1, [")"] = -1, ["}"] = -1,
  ["]"] = -1,
}
local ENDS_BLOCK = { ["else"] = true, ["elseif"] = true }

-- Returns the line of the first 'return' with several values in a function, not
-- counting the functions inside it.
---@param list raft.machine.Token[]
---@param at integer the index of the token that opens the function's parameters
---@return integer?
local function return_of_several(list, at)
  local depth, inner, return_line, return_depth = 1, nil, nil, nil
  while depth > 0 and list[at] do
    local token = list[at].kind
    if token == "function" then
      inner = inner or depth
    elseif token == "return" and not inner then
      return_line, return_depth = list[at].line, depth
    elseif token == "," and depth == return_depth then
      return return_line
    end
    depth = depth + (DEPTH[token] or 0)
    inner = inner and depth > inner and inner or nil
    if return_depth and (depth < return_depth
       or depth == return_depth and ENDS_BLOCK[token]) then
      return_depth = nil
    end
    at = at + 1
  end
end

--- Finds where apply or query returns more than one value.
---@param text string Lua source
---@return integer? line
function lint_source.second_result(text)
  local code = lint_source.read(text)
  local list, index_at = tokens.read(text), {}
  for index, token in ipairs(list) do
    index_at[token.first] = index
  end
  for _, form in ipairs { "function%s+[%w_]+[.:]([%w_]+)%s*()%(",
    "([%w_]+)%s*=%s*function%s*()%(" } do
    for name, at in code:gmatch("%f[%w_]" .. form) do
      local found = (name == "apply" or name == "query")
        and return_of_several(list, index_at[at])
      if found then
        return found
      end
    end
  end
end

local function add(list, seen, word)
  if word and not seen[word] and #word > 0 and #word <= 24 then
    seen[word] = true
    list[#list + 1] = word
  end
end

--- Collects words from which the lint can build random commands, and finds out
--- whether the machine's apply expects a list or a table with named fields.
---@param texts string[] sources of the machine and of the modules it requires
---@return { words: string[], fields: string[], is_list: boolean } vocabulary
--- 'words' lists the strings and function names. 'fields' contains "op" if
--- apply reads command.op. 'is_list' is true if apply reads command[1]
function lint_source.vocabulary(texts)
  local words, fields, seen, seen_fields = {}, {}, {}, {}
  local is_list = false
  for _, text in ipairs(texts) do
    local code, strings = lint_source.read(text)
    for _, word in ipairs(strings) do
      if not METHODS[word] then
        add(words, seen, word:match("^[%w_:/-]+$"))
      end
    end
    for name in code:gmatch("function%s+[%w_]+[.:]([%a_][%w_]*)") do
      if not METHODS[name] then
        add(words, seen, name)
      end
    end
    local command = code:match("[.:]apply%s*=?%s*f?u?n?c?t?i?o?n?%s*%(%s*"
      .. "self%s*,%s*([%a_][%w_]*)")
      or code:match("[.:]apply%s*%(%s*([%a_][%w_]*)")
    if command then
      is_list = is_list or code:find("%f[%w_]" .. command .. "%s*%[") ~= nil
      for field in code:gmatch("%f[%w_]" .. command .. "%.([%a_][%w_]*)") do
        add(fields, seen_fields, field)
      end
    end
  end
  return { words = words, fields = fields, is_list = is_list }
end

return lint_source
