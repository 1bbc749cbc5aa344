-- SPDX-License-Identifier: MIT
--
-- printed.lua - finds the command lines of luaraft in pages and scripts.

local commands = require "raft.internal.cli.commands"

local printed = {}

-- Values for the manual's placeholders.
local PLACEHOLDERS = { ADDRESS = "a:1", ADDRESSES = "a:1,b:1", ID = "1",
  ["HOST:PORT"] = "a:1", JSON = "1", LANGUAGE = "python", M = "2", N = "1",
  LEVEL = "serializable", MEMBERS = "1=a:1", SHELL = "bash", ["{}/4"] = "1/4" }

-- The variables that a page may take over from the page that it continues.
local INHERITED = { all = "a:1,b:1", to = "a:1,b:1",
  LUARAFT_TO = "a:1,b:1,c:1" }

-- Splits the first command of shell code into words. An unknown variable, such
-- as that of a loop, and the output of an inner command become "1".
local function words_of(code, variables)
  local function expand(text)
    return (text:gsub("%$([%w_]+)", function (name)
      return variables[name] or INHERITED[name] or "1"
    end))
  end
  local rest = code:gsub("%$%b()", "1"):gsub('\\"', "\1"):gsub(" %d>", " >")
    :gsub(" %[[%a.]+%]", "") -- the optional parts of a synopsis
  local words = {}
  repeat
    local parts = {}
    rest = rest:match "^%s*(.*)"
    while #parts > 0 or not rest:find "^#" do
      local part = rest:match "^%b''" or rest:match '^%b""'
        or rest:match "^[^%s'\"`;|&<>)]+"
      if not part then
        break
      end
      rest = rest:sub(#part + 1)
      table.insert(parts,
        part:match "^'(.*)'$" or expand(part:match '^"(.*)"$' or part))
    end
    if #parts > 0 then
      local word = table.concat(parts):gsub("\1", '"')
      table.insert(words, PLACEHOLDERS[word] or word)
    end
  until #parts == 0
  return words
end

---@class spec.Printed: string[] the arguments of luaraft
---@field is_inline boolean? it stands in a sentence, comment or synopsis

local function add_line(found, line, variables, is_inline)
  if line:find " VERB" or line:find 'luaraft %l+ "%$[1@]"' then
    return -- a synopsis or a shell function, whose verb is unknown
  end
  for name, at in line:gmatch "%f[%w_-]([%a_]+)=()%S" do
    variables[name] = words_of(line:sub(at), variables)[1]
  end
  for from, at in line:gmatch "()%f[%w_-]luaraft +()" do
    local words = words_of(line:sub(at), variables)
    local first, before = words[1] or "", line:sub(1, from - 1)
    -- An unknown first word is a mistake only where a command must begin.
    local begins = before:find "^[%s$]*$" or before:find "[;|&(] *$"
      or before:find "bin/$"
    if commands.load(first) or (begins and first:find "^[%l-]+$") then
      words.is_inline = is_inline or before:find "#" ~= nil
        or line:find "%[FLAGS%]" ~= nil
      table.insert(found, words)
    end
  end
end

local function lines_of(text)
  return (text:gsub("\\\n", " ") .. "\n"):gmatch "(.-)\n"
end

--- Lists the command lines of a script, or of a file that contains scripts.
---@param text string
---@return spec.Printed[]
function printed.in_script(text)
  local found, variables = {}, {}
  for line in lines_of(text) do
    add_line(found, line, variables)
  end
  return found
end

--- Lists the command lines in fenced blocks, indented blocks and sentences.
---@param text string Markdown
---@return spec.Printed[]
function printed.in_page(text)
  local found, variables, prose, is_fenced = {}, {}, {}, false
  for line in lines_of(text) do
    if line:find "^%s*```" then
      is_fenced = not is_fenced
    elseif is_fenced or (line:find "^    " and not line:find "`") then
      add_line(found, line, variables)
    else
      table.insert(prose, line)
    end
  end
  for span in table.concat(prose, " "):gmatch "`(.-)`" do
    local is_short = commands.load(span:match "^(%S+) %-%-") -- `serve --admit`
    add_line(found, is_short and "luaraft " .. span or span, variables, true)
  end
  return found
end

return printed
