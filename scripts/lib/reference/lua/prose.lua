-- SPDX-License-Identifier: MIT
--
-- prose.lua - turns the text of comments into Markdown.
--
-- 'name', "text", { tables }, --flags and names with "_", "." or ":" become
-- code. docs/x.md#y and [words](docs/x.md#y) become links, and so does the name
-- of a function that has a heading. A link without words shows the heading to
-- which it leads. An indented paragraph is an example.

local input = require "raft.internal.support.input"
local markdown = require "scripts.lib.reference.markdown"

local prose = {}

local WIDTH = 100

local function code(text)
  return "`" .. text .. "`"
end

local function link(words, path)
  local target = path:match "^reference/lua/(.*)"
    or "../" .. (path:match "^reference/(.*)" or "../" .. path)
  return ("[%s](%s)"):format(words, target)
end

local function title_of(path)
  local page = assert(input.read("docs/" .. path:match "^[^#]*"))
  for heading in page:gmatch "\n##+ ([^\n]+)" do
    if markdown.id(heading) == path:match "#(.*)" then
      return heading
    end
  end
  return (assert(page:match "^# ([^\n]+)", "expected a title in " .. path))
end

local function word(text, link_of)
  local name, rest = text:match "^(.-)([.:]*)$"
  local path = name:match "^docs/(.+)"
  if path then
    return link(title_of(path), path) .. rest
  elseif not name:find "[%a_][.:_][%w_]" and not name:find "^[_/~]" then
    return text
  elseif link_of(name) then
    return ("[`%s`](%s)%s"):format(name, link_of(name), rest)
  end
  return code(name) .. rest
end

-- The first pattern that matches at a position converts what it has captured.
local PIECES = {
  { "^(%b``)()", tostring },
  { "^(%b[]%b())()", function (text)
    local words, path = text:match "^%[(.*)%]%(docs/(.*)%)$"
    return words and link(words, path) or text
  end },
  { '^(%b"")()', code },
  { "^(%b{})()", code },
  { "^(%b[])()", code },
  { "^'([%w_.:-]+)'()", code },
  { "^(%-%-%l[%l-]*)()", code },
  { "^([%a_][%w_.:]*%b())()", code },
  { "^(%a+'%a*)()", tostring },
  { "^([%w_/~][%w_.:/#-]*)()", word },
  { "^(<)()", function () return "&lt;" end },
  { "^(.)()", tostring },
}

--- Converts a text, and makes a sentence of it unless 'is_phrase' is set.
---@param text string
---@param link_of fun(name: string): string? finds the heading of a function
---@param is_phrase boolean?
---@return string
function prose.inline(text, link_of, is_phrase)
  local pieces, at = {}, 1
  while at <= #text do
    for _, piece in ipairs(PIECES) do
      local found, after = text:match(piece[1], at)
      if found then
        pieces[#pieces + 1], at = piece[2](found, link_of), after
        break
      end
    end
  end
  if pieces[1] and not is_phrase then
    local first = pieces[1]:match "^%l*"
    if first == "true" or first == "false" or first == "nil" then
      pieces[1] = pieces[1]:gsub("^%l+", code)
    elseif first ~= "luaraft" then
      pieces[1] = pieces[1]:gsub("^%[?%l", string.upper)
    end
    if not text:find "[.:?]%**$" then
      pieces[#pieces + 1] = "."
    end
  end
  return table.concat(pieces)
end

-- Breaks lines only before a letter, where no list or heading can begin.
local function wrap(text)
  local lines, line = {}, nil
  local function unbreakable(span)
    return (span:gsub(" ", "\1"))
  end
  local kept = text:gsub("%b``", unbreakable):gsub("%b[]", unbreakable)
  for one in kept:gmatch "[^ ]+" do
    if line and #line + #one >= WIDTH and one:find "^[%a`[]" then
      lines[#lines + 1], line = line, nil
    end
    line = line and line .. " " .. one or one
  end
  lines[#lines + 1] = line
  return (table.concat(lines, "\n"):gsub("\1", " "))
end

--- Converts paragraphs, lists with "- ", and examples.
---@param text string
---@param link_of fun(name: string): string?
---@return string
function prose.paragraphs(text, link_of)
  local blocks = {}
  for source in (text .. "\n\n"):gmatch "\n*([^\n].-)\n\n" do
    local block = source
    local indent = block:match "^  +"
    if indent then
      block = "```lua" .. ("\n" .. block):gsub("\n" .. indent, "\n") .. "\n```"
    elseif block:find "^ ?%- " then
      block = block:gsub("\n  +", " "):gsub(" ?%- ([^\n]*)", function (item)
        return "- " .. prose.inline(item, link_of)
      end)
    else
      block = block:gsub("%s+", " "):match "^ ?(.-) ?$"
      block = wrap(prose.inline(block, link_of))
    end
    blocks[#blocks + 1] = block
  end
  return table.concat(blocks, "\n\n")
end

return prose
