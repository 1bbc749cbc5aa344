-- SPDX-License-Identifier: MIT
--
-- text.lua - checks the text of each file: sizes, licence lines, markers of
-- unfinished work, white space, and clocks in specs.
--
-- Each rule is a function that takes a table with a file's 'path' and 'text'.
-- It returns a list of complaints, each with a 'line' number and a 'text'.

local source = require "scripts.lib.rules.source"

local text = {}

local function starts(path, prefix)
  return path:sub(1, #prefix) == prefix
end

local function extension(path)
  return path:match("%.(%w+)$") or ""
end

-- Scripts have no file extension, so their language is read from their first
-- lines. scripts/luaraft counts as Lua, because its shell code is inside a Lua
-- string.
local function language(file)
  local ext = extension(file.path)
  if ext == "c" or ext == "h" or ext == "lua" then
    return ext
  end
  local first = file.text:match("^#![^\n]*")
  if first and (first:find("lua") or file.text:find("^[^\n]*\n_=%[%[")) then
    return "lua"
  end
  return first and "sh" or nil
end

-- ---- sizes ---------------------------------------------------------------

-- dispatch_lines is the limit for a C function that consists mostly of one
-- switch. A file has no limit, because it ends where its subject ends.
local LIMITS = {
  function_lines = 70,
  dispatch_lines = 100,
  parameters = 6,
  columns = 80,
}

-- Counts characters, skipping UTF-8 continuation bytes.
local function columns(line)
  local _, count = line:gsub("[^\128-\191]", "")
  return count
end

function text.line_length(file)
  local found = {}
  if not language(file) then
    return found
  end
  for number, line in ipairs(source.lines(file.text)) do
    if #line > LIMITS.columns and columns(line) > LIMITS.columns then
      found[#found + 1] = { line = number, text = ("%d columns, the limit is"
        .. " %d"):format(columns(line), LIMITS.columns) }
    end
  end
  return found
end

-- A describe() only contains specs, so the limit for functions does not apply.
local function is_describe(file, lines, item)
  return starts(file.path, "spec/")
    and (lines[item.line]:find("describe%(") or
      lines[item.line]:find("insulate%(")) ~= nil
end

local function functions_of(file)
  local kind = language(file)
  if kind == "c" or kind == "h" then
    return source.c_functions(file.text)
  elseif kind == "lua" then
    local lines, kept = source.lines(file.text), {}
    for _, item in ipairs(source.lua_functions(file.text)) do
      if not is_describe(file, lines, item) then
        kept[#kept + 1] = item
      end
    end
    return kept
  end
  return {}
end

function text.function_size(file)
  local found = {}
  for _, item in ipairs(functions_of(file)) do
    local limit = LIMITS.function_lines
    if item.text and source.is_dispatch(item.text) then
      limit = LIMITS.dispatch_lines
    end
    if item.lines > limit then
      found[#found + 1] = { line = item.line, text = ("%s: %d lines, the"
        .. " limit is %d"):format(item.name, item.lines, limit) }
    end
  end
  return found
end

function text.parameters(file)
  local found = {}
  for _, item in ipairs(functions_of(file)) do
    if item.parameters > LIMITS.parameters then
      found[#found + 1] = { line = item.line, text = ("%s: %d parameters, the"
        .. " limit is %d"):format(item.name, item.parameters,
        LIMITS.parameters) }
    end
  end
  return found
end

-- ---- words ---------------------------------------------------------------

function text.licence(file)
  if not language(file) then
    return {}
  end
  local lines = source.lines(file.text)
  for number = 1, math.min(3, #lines) do
    if lines[number]:find("SPDX-License-Identifier: MIT", 1, true) then
      return {}
    end
  end
  return { { line = 1, text = "no SPDX-License-Identifier line" } }
end

-- Each banned word is split in two, so that this file obeys its own rule.
-- CAPITALS match as whole upper-case words; the other words match in any case.
local CAPITALS = { "TO" .. "DO", "FIX" .. "ME", "XX" .. "X", "HA" .. "CK" }
local PHRASES = { "place" .. "holder", "not " .. "implemented",
  "for " .. "now" }
-- Path prefixes that are specific to one developer's computer.
local DIRS = { "/ho" .. "me/", "/wo" .. "rk/", "/Us" .. "ers/",
  "/ro" .. "ot/" }

-- Tests whether 'line' contains 'word' as a whole word. A plain substring
-- search comes first, because it is much faster than the pattern match.
local function has_word(line, word)
  return line:find(word, 1, true) and line:find("%f[%w]" .. word .. "%f[^%w]")
end

local function banned_in(line)
  for _, word in ipairs(CAPITALS) do
    if has_word(line, word) then
      return word
    end
  end
  local lower = line:lower()
  for _, phrase in ipairs(PHRASES) do
    if has_word(lower, phrase) then
      return phrase
    end
  end
  for _, dir in ipairs(DIRS) do
    if line:find(dir, 1, true) then
      return dir
    end
  end
  return nil
end

function text.banned_words(file)
  local found = {}
  if not banned_in(file.text) then
    return found
  end
  for number, line in ipairs(source.lines(file.text)) do
    local word = banned_in(line)
    if word then
      found[#found + 1] = { line = number,
        text = ('"%s": finish it, or name an issue'):format(word) }
    end
  end
  return found
end

function text.white_space(file)
  local is_go = file.path:find "%.go$" or file.path:find "/go/%a+%.txt$"
  local found = {}
  for number, line in ipairs(source.lines(file.text)) do
    if line:find("\r", 1, true) then
      found[#found + 1] = { line = number, text = "a carriage return" }
    elseif line:find("\t", 1, true) and not is_go then -- gofmt wants tabs
      found[#found + 1] = { line = number, text = "a tab" }
    elseif line:find("%s", -1) then
      found[#found + 1] = { line = number, text = "white space at the end" }
    end
  end
  if #file.text > 0 and file.text:sub(-1) ~= "\n" then
    found[#found + 1] = { line = #source.lines(file.text),
      text = "no newline at the end" }
  end
  return found
end

-- ---- specs ---------------------------------------------------------------

local CLOCKS = { "os%.time", "os%.clock", "os%.date", "socket%.gettime",
  "socket%.sleep", "system%.sleep", "uv%.sleep" }

--- Reports specs that read a clock or sleep. Specs must use simulated time,
-- except those in spec/real, which run real processes.
function text.clock_in_spec(file)
  local found = {}
  if not starts(file.path, "spec/") or starts(file.path, "spec/real/")
     or extension(file.path) ~= "lua" then
    return found
  end
  local bare = source.bare_lua(file.text)
  for number, line in ipairs(source.lines(bare)) do
    for _, clock in ipairs(CLOCKS) do
      if line:find(clock) then
        found[#found + 1] = { line = number,
          text = "a wall clock or a sleep in a spec" }
      end
    end
  end
  return found
end

-- ---- git -----------------------------------------------------------------

--- Reports a .gitignore that excludes lua/, where the project's modules are.
-- `luarocks init` adds such a line.
function text.ignored_sources(file)
  local found = {}
  if file.path ~= ".gitignore" then
    return found
  end
  for number, line in ipairs(source.lines(file.text)) do
    if line:find("^/?lua/?$") then
      found[#found + 1] = { line = number, text = "lua/ holds our sources" }
    end
  end
  return found
end

text.rules = {
  "line_length", "function_size", "parameters", "licence",
  "banned_words", "white_space", "clock_in_spec", "ignored_sources",
}

return text
