-- SPDX-License-Identifier: MIT
--
-- words.lua - reads what loading a file cannot tell: the strings of a spec, and
-- what a file that does not load was meant to be. No answer depends on a
-- comment, or on the name of a local. Unlike machine/tokens.lua, this also
-- reads a file that does not compile, and skims large data ten times as fast.

local words = {}

-- Returns the position after the string or comment that begins at 'at', if one
-- does, and the contents of a string. An open quote ends with its line.
local function read_one(text, at)
  local dashes, equals, from = text:match("^(%-?%-?)%[(=*)%[()", at)
  if equals and dashes ~= "-" then
    local to = text:find("]" .. equals .. "]", from, true) or #text + 1
    return to + #equals + 2, dashes == "" and text:sub(from, to - 1) or nil
  elseif not text:find("^[\"']", at) then
    return text:match("^%-%-[^\r\n]*()", at)
  end
  local ends = "()([\\\n" .. text:sub(at, at) .. "])"
  local to, found = text:match(ends, at + 1)
  while found == "\\" do
    to, found = text:match(ends, text:match("^z%s*()", to + 1) or to + 2)
  end
  return (to or #text) + 1, text:sub(at + 1, (to or 0) - 1)
end

-- Returns the code without comments. Each string is replaced by what 'replace'
-- returns for its contents.
local function strip(text, replace)
  local pieces, from, at = {}, 1, text:find "[\"'%[%-]"
  while at do
    local after, contents = read_one(text, at)
    if after then
      table.insert(pieces, text:sub(from, at - 1))
      table.insert(pieces, contents and '"' .. replace(contents) .. '"' or " ")
      from = after
    end
    at = text:find("[\"'%[%-]", after or at + 1)
  end
  return table.concat(pieces) .. text:sub(from)
end

--- Records the paths and module names in the strings of a spec or scenario.
---@param named table<string, "sandbox"|"plain"> how the test runs its machines
---@param text string
function words.add_names(named, text)
  local strings = {}
  local code = strip(text, function(contents)
    table.insert(strings, contents)
    return #strings
  end)
  -- The names of locals are no options.
  code = code:gsub("%f[%w_]local%s+[%w_]+%s*,[%s%w_,]*", "local _")
  code = code:gsub('[.{,;]%s*upgrade_from%s*=[%s%w_.(]*"%d+"', "")
  local is_plain = code:find "[.{,;]%s*sandbox%s*=%s*false"
  for at in code:gmatch '"(%d+)"' do
    -- A string may hold a command or code, with quotes of its own.
    for name in ('"' .. strings[tonumber(at)]):gmatch "[\"'][./]*([^\"'\n]+)" do
      named[name] = is_plain and "plain" or named[name] or "sandbox"
    end
  end
end

--- Returns whether a file can be neither a machine nor a scenario, because it
--- has no function and requires nothing.
---@param text string
---@return boolean
function words.is_data(text)
  if not (text:find("function", 1, true) or text:find("require", 1, true)) then
    return true
  end
  local code = strip(text, function() return "" end)
  return not (code:find "function%f[^%w_]" or code:find "require%f[^%w_]")
end

-- A leading underscore marks a parameter as unused, unless its name recurs.
local function has_parameter(code, head)
  for name, after in code:gmatch(head .. " ?%( ?(_?%a[%w_]*)()") do
    if name:find "^%a" or code:find("[^%w_]" .. name .. "[^%w_]", after) then
      return true
    end
  end
end

local function new_has_parameter(code)
  for name in code:gmatch "[.{,;] ?new ?= ?([%w_]+)" do -- perhaps of a local
    if has_parameter(code, "function " .. name)
       or has_parameter(code, " " .. name .. " ?= ?function") then
      return true
    end
  end
  return has_parameter(code, "function [%w_.]+[.:]new")
    or has_parameter(code, "[.{,;] ?new ?= ?function")
end

---@class raft.cli.test.Hints
---@field service any it requires raft.service, or defines a command
---@field plain any it defines the fields new and apply
---@field apply any it has a statement such as function M:apply()
---@field commands any it defines that field, and not as a list
---@field options any its init or new has a parameter
---@field scenario any it names raft, and the field or module scenario

--- Reads hints from a file that does not load or start.
---@param text string
---@return raft.cli.test.Hints
function words.hints(text)
  local code = strip(text, function(contents)
    return contents:match "^[%w_.]*$" or ""
  end):gsub("%s+", " "):gsub('%[ ?"([%w_]+)" ?%]', ".%1")
    :gsub("local [%w_ ,]+=", function(names) -- they must not look like fields
      return (names:gsub(",", " "))
    end)
  local function defines(name)
    return code:find("function [%w_.]+[.:]" .. name .. " ?%(")
      or code:find("[.{,;] ?" .. name .. " ?= ?[^={ ]")
  end
  return {
    service = code:find '[%w_] ?%(? ?"raft%.service"'
      or code:find "function [%w_]+%.command[.:]",
    plain = defines "new" and defines "apply", commands = defines "commands",
    apply = code:find "function [%w_]+[.:]apply%(",
    options = has_parameter(code, ":init") or new_has_parameter(code),
    scenario = code:find '"raft[."]' and code:find "%. ?scenario%f[^%w_]" }
end

return words
