-- SPDX-License-Identifier: MIT
--
-- source.lua - searches the source text of a machine, without running it.
--
-- It finds calls of functions that behave differently on each member. It also
-- collects words, such as strings and function names, from which the lint
-- builds random commands to test the machine. The text need not compile.

local parser = require "raft.machine.syntax.parser"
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
  local positions, at = {}, 1
  while true do
    local first, last = code:find(name, at, true)
    if not first then
      return positions
    end
    local before, after = code:sub(first - 1, first - 1),
      code:sub(last + 1, last + 1)
    if not before:find("[%w_.:]") and not after:find("[%w_]")
       and not code:find("^%s*=[^=]", last + 1) then
      positions[#positions + 1] = first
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
  local uses = {}
  for rank, row in ipairs(UNSTEADY) do
    for _, at in ipairs(uses_of(code, row[1])) do
      local _, breaks = code:sub(1, at):gsub("\n", "")
      local member = code:match("^%.[%a_][%w_]*", at + #row[1])
      uses[#uses + 1] = { line = breaks + 1, rank = rank, at = at,
                            name = row[1] .. (member or ""), why = row[2] }
    end
  end
  table.sort(uses, function(a, b)
    return a.at < b.at or a.at == b.at and a.rank < b.rank
  end)
  return uses
end

-- Returns the name in 'function M.name()' or in 'name = function()'.
local function name_of(syntax, defined)
  local list, at = syntax.tokens, defined.first
  local before = at > 3 and list[at - 2].kind
  if before == "=" then
    return list[at - 3].text
  elseif (before == "." or before == ":") and list[at - 4].kind == "function"
  then
    return list[at - 1].text
  end
end

--- Finds where apply or query returns more than one value.
---@param text string Lua source
---@return integer? line
function lint_source.second_result(text)
  local syntax = parser.read_known(text)
  for _, defined in ipairs(syntax.functions) do
    local name = defined.several_line and name_of(syntax, defined)
    if name == "apply" or name == "query" then
      return defined.several_line
    end
  end
end

-- Returns the name of the parameter in which apply gets the command.
local function command_name(text)
  local syntax = parser.read_known(text)
  for _, defined in ipairs(syntax.functions) do
    if name_of(syntax, defined) == "apply" and defined.parameters[2] then
      return defined.parameters[2]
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
    local command = command_name(text)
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
