-- SPDX-License-Identifier: MIT
--
-- tokens.lua - splits Lua source that compiles into tokens.

local tokens = {}

---@class raft.machine.Token
---@field kind string a keyword, a symbol, "name", "literal" or "eof"
---@field text string? of a name
---@field source string? of a literal
---@field line integer

local KEYWORDS = {}
for word in ([[and break do else elseif end for function if in local not or
               repeat return then until while]]):gmatch "%S+" do
  KEYWORDS[word] = word
end
KEYWORDS["nil"], KEYWORDS["true"], KEYWORDS["false"]
  = "literal", "literal", "literal"

local SYMBOLS = { "^%.%.?%.?()", "^[=~<>]=()", "^<<()", "^>>()", "^//()",
  "^::()", "^.()" }

-- These functions return the position after what begins at 'at'.

local function after_long_bracket(text, at)
  local equals = text:match("^%[(=*)%[", at)
  return equals and text:match("%]" .. equals .. "%]()", at)
end

local function after_string(text, at)
  local ends = "([\\" .. text:sub(at, at) .. "])()"
  local found, after = text:match(ends, at + 1)
  while found == "\\" do
    found, after = text:match(ends, after + 1)
  end
  return after or #text + 1
end

local function after_number(text, at)
  local exponent = text:find("^0[xX]", at) and "^[pP][+-]" or "^[eE][+-]"
  local after = text:match("^[%w.]+()", at)
  if text:find(exponent, after - 1) then
    return text:match("^%w*()", after + 1)
  end
  return after
end

-- Returns the position after a token, its kind, and the text of a name. Space
-- and comments have no kind.
local function read_one(text, at)
  local word = text:match("^[%a_\128-\255][%w_\128-\255]*", at)
  if word then
    return at + #word, KEYWORDS[word] or "name", word
  elseif text:find("^%s", at) then
    return text:match("^%s+()", at)
  elseif text:find("^%-%-", at) then
    return after_long_bracket(text, at + 2) or text:match("^[^\r\n]*()", at)
  elseif text:find("^%.?%d", at) then
    return after_number(text, at), "literal"
  elseif text:find("^[\"']", at) then
    return after_string(text, at), "literal"
  elseif after_long_bracket(text, at) then
    return after_long_bracket(text, at), "literal"
  end
  for _, pattern in ipairs(SYMBOLS) do
    local after = text:match(pattern, at)
    if after then
      return after, text:sub(at, after - 1)
    end
  end
end

---@param text string
---@return raft.machine.Token[]
function tokens.read(text)
  text = text:gsub("^\239\187\191", ""):gsub("^#[^\n]*", "")
  local list, at, line = {}, 1, 1
  while at <= #text do
    local after, kind, word = read_one(text, at)
    if kind then
      list[#list + 1] = { kind = kind, text = word, line = line }
    end
    if kind == "literal" then
      list[#list].source = text:sub(at, after - 1)
    end
    line = line + select(2, text:sub(at, after - 1):gsub("\n", ""))
    at = after
  end
  list[#list + 1] = { kind = "eof", line = line }
  return list
end

return tokens
