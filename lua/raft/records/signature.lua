-- SPDX-License-Identifier: MIT
--
-- signature.lua - a schema as a string, which a service's state keeps. A newer
-- library must accept this format: {3:max=9,4:kind=5:whole,7:default=nothing}

local check = require "raft.arguments.check"
local null = require("raft").null

local signature = {}

local WORDS = { ["true"] = true, ["false"] = false, nothing = null }
local EXACT_MAX = 9007199254740991 -- a larger integer may have been rounded

---@param value any
---@return string
function signature.encode(value)
  if type(value) == "number" then
    return ("%.17g"):format(value)
  elseif type(value) == "string" then
    return #value .. ":" .. value
  elseif type(value) ~= "table" then
    return check.show(value)
  end
  local parts = {}
  for key, inner in pairs(value) do
    parts[#parts + 1] = signature.encode(key) .. "=" .. signature.encode(inner)
  end
  return "{" .. table.concat(parts, ",") .. "}"
end

-- Returns the value at a position, and the position after that value.
local function read(text, at)
  local size, first = text:match("^(%d+):()", at)
  if size then
    local after = first + tonumber(size)
    return text:sub(first, after - 1), after
  elseif text:sub(at, at + 1) == "{}" then
    return {}, at + 2
  elseif text:sub(at, at) == "{" then
    local fields = {}
    repeat
      local key, equals = read(text, at + 1)
      fields[key], at = read(text, equals + 1)
    until text:sub(at, at) ~= ","
    return fields, at + 1
  end
  local word, after = text:match("^([^=,}]*)()", at)
  if WORDS[word] ~= nil then
    return WORDS[word], after
  end
  local number = tonumber(word)
  assert(number and math.abs(number) <= EXACT_MAX)
  return number, after
end

--- Returns the encoded value, or nil if the signature does not hold it exactly.
---@param text string
---@return any
function signature.decode(text)
  local ok, value = pcall(read, text, 1)
  if ok then
    return value
  end
end

return signature
