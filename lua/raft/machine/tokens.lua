-- SPDX-License-Identifier: MIT
--
-- tokens.lua - splits Lua source that compiles into tokens.

local tokens = {}

---@class raft.machine.Token
---@field kind string a keyword, a symbol, "name", "literal" or "eof"
---@field text string? of a name
---@field source string? of a literal
---@field line integer
---@field first integer the position of its first byte
---@field last integer

-- In a machine's Lua state, the methods of strings belong to the machine.
local find, gmatch = string.find, string.gmatch
local match, sub = string.match, string.sub

local KEYWORDS = {}
for word in gmatch([[and break do else elseif end for function if in local not
                     or repeat return then until while]], "%S+") do
  KEYWORDS[word] = word
end
KEYWORDS["nil"], KEYWORDS["true"], KEYWORDS["false"]
  = "literal", "literal", "literal"

local SYMBOLS = { "^%.%.?%.?()", "^[=~<>]=()", "^<<()", "^>>()", "^//()",
  "^::()", "^.()" }

-- These functions return the position after what begins at 'at'.

local function after_long_bracket(text, at)
  local equals = match(text, "^%[(=*)%[", at)
  return equals and match(text, "%]" .. equals .. "%]()", at)
end

local function after_string(text, at)
  local ends = "([\\" .. sub(text, at, at) .. "])()"
  local found, after = match(text, ends, at + 1)
  while found == "\\" do
    found, after = match(text, ends, after + 1)
  end
  return after or #text + 1
end

local function after_number(text, at)
  local after, exponent = match(text, "^0[xX][%x.]*()", at), "^[pP][+-]?%d+()"
  if not after then
    after, exponent = match(text, "^[%d.]+()", at), "^[eE][+-]?%d+()"
  end
  after = match(text, exponent, after) or after
  if _VERSION == "Lua 5.3" then -- it reads 1then as two tokens
    return after
  end
  return match(text, "^%w*()", after) -- LuaJIT has 1LL
end

-- Returns the position after a token, its kind, and the text of a name. Space
-- and comments have no kind.
local function read_one(text, at)
  local word = match(text, "^[%a_\128-\255][%w_\128-\255]*", at)
  if word then
    return at + #word, KEYWORDS[word] or "name", word
  elseif find(text, "^[(){},%]]", at) then -- the commonest symbols
    return at + 1, sub(text, at, at)
  elseif find(text, "^%s", at) then
    return match(text, "^%s+()", at)
  elseif find(text, "^%-%-", at) then
    return after_long_bracket(text, at + 2) or match(text, "^[^\r\n]*()", at)
  elseif find(text, "^%.?%d", at) then
    return after_number(text, at), "literal"
  elseif find(text, "^[\"']", at) then
    return after_string(text, at), "literal"
  elseif after_long_bracket(text, at) then
    return after_long_bracket(text, at), "literal"
  end
  for _, pattern in ipairs(SYMBOLS) do
    local after = match(text, pattern, at)
    if after then
      return after, sub(text, at, after - 1)
    end
  end
end

---@param text string
---@return raft.machine.Token[]
function tokens.read(text)
  local list, line, line_end = {}, 1, find(text, "\n", 1, true)
  local at = match(text, "^\239\187\191()") or 1
  at = match(text, "^#[^\n]*()", at) or at
  while at <= #text do
    local after, kind, word = read_one(text, at)
    if kind then
      list[#list + 1] = { kind = kind, text = word, line = line, first = at,
        last = after - 1 }
    end
    if kind == "literal" then
      list[#list].source = sub(text, at, after - 1)
    end
    at = match(text, "^%s*()", after)
    while line_end and line_end < at do
      line, line_end = line + 1, find(text, "\n", line_end + 1, true)
    end
  end
  list[#list + 1] = { kind = "eof", line = line, first = at, last = #text }
  return list
end

return tokens
