-- SPDX-License-Identifier: MIT
--
-- source.lua - removes comments and strings from C and Lua, finds functions.
--
-- Line ends are kept, so that line numbers stay the same.

local source = {}

--- Splits a text into lines, without their line ends.
function source.lines(text)
  local lines, at = {}, 1
  repeat
    local stop = text:find("\n", at, true) or #text + 1
    lines[#lines + 1] = text:sub(at, stop - 1)
    at = stop + 1
  until at > #text
  return lines
end

local function line_ends(text)
  return (text:gsub("[^\n]", ""))
end

-- ---- C -------------------------------------------------------------------

-- Returns the last position of the quoted text that begins at 'at'.
local function quoted_end(text, at, quote)
  local i = text:find("[\\" .. quote .. "]", at + 1)
  while i and text:sub(i, i) == "\\" do
    i = text:find("[\\" .. quote .. "]", i + 2)
  end
  return i or #text
end

local function directive_end(text, at)
  local i = at
  while true do
    local stop = text:find("\n", i, true) or #text + 1
    if text:sub(stop - 1, stop - 1) ~= "\\" then
      return stop - 1
    end
    i = stop + 1
  end
end

-- If a comment, string or preprocessor directive begins at position 'i',
-- returns its last position; otherwise nil.
local function skipped_c(text, i, at_line_start)
  local two, one = text:sub(i, i + 1), text:sub(i, i)
  if two == "/*" then
    local _, stop = text:find("*/", i + 2, true)
    return stop or #text
  elseif two == "//" then
    return (text:find("\n", i, true) or #text + 1) - 1
  elseif one == '"' or one == "'" then
    return quoted_end(text, i, one)
  elseif one == "#" and at_line_start then
    return directive_end(text, i)
  end
  return nil
end

--- Removes comments, strings and preprocessor lines from C.
function source.bare_c(text)
  local out, i, at_line_start = {}, 1, true
  while i <= #text do
    local special = text:find("[/\"'#\n]", i) or #text + 1
    local plain = text:sub(i, special - 1)
    out[#out + 1] = plain
    at_line_start = at_line_start and not plain:find("%S")
    local stop = skipped_c(text, special, at_line_start)
    if stop then
      out[#out + 1] = " " .. line_ends(text:sub(special, stop))
    else
      out[#out + 1] = text:sub(special, special)
      at_line_start = text:sub(special, special) == "\n"
    end
    i = (stop or special) + 1
  end
  return table.concat(out)
end

local function count_parameters(list)
  local inside = list:sub(2, -2):gsub("%b()", "")
  if inside:match("^%s*$") or inside:match("^%s*void%s*$") then
    return 0
  end
  local _, commas = inside:gsub(",", "")
  return commas + 1
end

-- Parses the text before an opening brace. If it is a function's signature,
-- returns a table with the name and the number of parameters, else nil.
local function function_of(head)
  head = head:gsub("__attribute__%s*%b()", "")
  local name, parameters = head:match("([%a_][%w_]*)%s*(%b())%s*$")
  if not name or head:find("=", 1, true) then
    return nil
  end
  return { name = name, parameters = count_parameters(parameters) }
end

--- Lists the functions of a C file. Each has a 'name', its first 'line', counts
--- of its 'lines' and 'parameters', and the 'text' of its body.
function source.c_functions(text)
  local bare = source.bare_c(text)
  local found, depth, line, i = {}, 0, 1, 1
  local head, head_line, open, open_at = "", nil, nil, nil
  while i <= #bare do
    local stop = bare:find("[{};\n]", i) or #bare + 1
    local char = bare:sub(stop, stop)
    if depth == 0 and stop > i then
      local part = bare:sub(i, stop - 1)
      head, head_line = head .. part, head_line or part:find("%S") and line
    end
    if char == "{" then
      if depth == 0 then
        open, open_at = function_of(head), stop
        if open then
          open.line = head_line
        end
      end
      depth = depth + 1
    elseif char == "}" then
      depth = depth - 1
      if depth == 0 and open then
        open.lines = line - open.line + 1
        open.text = bare:sub(open_at, stop)
        found[#found + 1] = open
        open = nil
      end
    elseif char == "\n" then
      line = line + 1
    end
    if depth == 0 and (char == ";" or char == "}") then
      head, head_line = "", nil
    elseif depth == 0 and char == "\n" then
      head = head .. char
    end
    i = stop + 1
  end
  return found
end

--- Returns whether the body of a C function is one switch statement and at most
-- 10 other lines. Such a function may be longer than others (text.lua).
function source.is_dispatch(text)
  local inside = text:match("switch%s*%b()%s*(%b{})")
  local _, lines = text:gsub("\n", "")
  if not inside then
    return false
  end
  local _, inner = inside:gsub("\n", "")
  return lines - inner <= 10
end

-- ---- Lua -----------------------------------------------------------------

-- If a comment or string begins at position 'i', returns its last position;
-- otherwise nil.
local function skipped_lua(text, i)
  local equals = text:match("^%-%-%[(=*)%[", i) or text:match("^%[(=*)%[", i)
  if equals then
    local _, stop = text:find("]" .. equals .. "]", i, true)
    return stop or #text
  elseif text:sub(i, i + 1) == "--" then
    return (text:find("\n", i, true) or #text + 1) - 1
  end
  local one = text:sub(i, i)
  if one == '"' or one == "'" then
    return quoted_end(text, i, one)
  end
  return nil
end

--- Removes comments from Lua, and the contents of strings.
function source.bare_lua(text)
  local out, i = {}, 1
  if text:sub(1, 1) == "#" then
    i = text:find("\n", 1, true) or #text + 1
  end
  while i <= #text do
    local stop = skipped_lua(text, i)
    if stop then
      local mark = text:sub(i, i) == "-" and " " or '""'
      out[#out + 1] = mark .. line_ends(text:sub(i, stop))
      i = stop + 1
    else
      local special = text:find("[-%[\"']", i + 1) or #text + 1
      out[#out + 1] = text:sub(i, special - 1)
      i = special
    end
  end
  return table.concat(out)
end

local OPENS = { ["function"] = true, ["if"] = true, ["do"] = true,
  ["repeat"] = true }
local CLOSES = { ["end"] = true, ["until"] = true }

--- Lists the functions of a Lua file like source.c_functions, but without their
--- text. A function without a name is called "function".
function source.lua_functions(text)
  local found, stack, line = {}, {}, 1
  local bare = source.bare_lua(text)
  for at, word, stop in bare:gmatch("()([%a_\n][%w_]*)()") do
    if word:sub(1, 1) == "\n" then
      line = line + 1
      word = word:sub(2)
    end
    if word == "function" then
      local name, list = bare:match("^%s*([%w_.:]*)%s*(%b())", stop)
      stack[#stack + 1] = { name = name ~= "" and name or "function",
        line = line, parameters = count_parameters(list or "()"), at = at }
    elseif OPENS[word] then
      stack[#stack + 1] = false
    elseif CLOSES[word] then
      local open = table.remove(stack)
      if open then
        open.lines = line - open.line + 1
        found[#found + 1] = open
      end
    end
  end
  return found
end

-- Several rules ask for the same result, so no caller may change it.
for _, name in ipairs { "lines", "bare_c", "c_functions", "bare_lua",
  "lua_functions" } do
  local compute, known = source[name], {}
  source[name] = function (text)
    known[text] = known[text] or compute(text)
    return known[text]
  end
end

return source
