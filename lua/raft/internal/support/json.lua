-- SPDX-License-Identifier: MIT
--
-- json.lua - converts Lua values to JSON and back.
--
-- The encoder is our own, because the JSON libraries for Lua round 16-digit
-- integers. The decoder is that of the HTTP server and of histories
-- (core/history/json.c), in its lenient mode.
--
-- decode(encode(value)) returns an equal value, except for the keys that are
-- not text. The encoder follows core/uv/http/server/json.c, and
-- docs/clients.md#values has the rules.

local core = require("raft.core")
local number = require("raft.internal.support.number")
local ordered = require("raft.ordered")
local shorten = require("raft.internal.support.shorten")

local json = {}

local math_type = rawget(math, "type")

local DEPTH = 64 -- levels of nested tables, as in core/wire/value.h

local ESCAPES = {
  ['"'] = '\\"', ["\\"] = "\\\\", ["\n"] = "\\n", ["\r"] = "\\r",
  ["\t"] = "\\t",
}

-- Returns whether a string is valid UTF-8. The MessagePack encoder writes all
-- other strings with the type bin, so the first encoded byte gives the answer.
local function is_text(value)
  local ok, bytes = core.encode(value)
  local head = ok and bytes:byte(1) or 0
  return not (head >= 0xc4 and head <= 0xc6)
end

---@param bytes string
---@return string
local function hex_of(bytes)
  return (bytes:gsub(".", function(char)
    return ("%02x"):format(char:byte())
  end))
end

local function bytes_json(value)
  return '{"$bytes":"' .. hex_of(value) .. '"}'
end

local function escape(char)
  return ESCAPES[char] or ("\\u%04x"):format(char:byte())
end

local function string_json(value)
  if value:find "^[a-z0-9_]*$" then -- most keys; it saves three passes
    return '"' .. value .. '"'
  elseif not is_text(value) then
    return bytes_json(value)
  end
  local escaped = value:gsub('[%c"\\\127]', escape)
  -- Terminals obey the control characters U+0080 to U+009F, which JSON allows.
  return '"' .. escaped:gsub("\194([\128-\159])", escape) .. '"'
end

local function number_json(value)
  if value ~= value then
    return '{"$number":"nan"}'
  elseif value == 1 / 0 or value == -1 / 0 then
    return '{"$number":"' .. (value > 0 and "inf" or "-inf") .. '"}'
  elseif math_type and math_type(value) == "float"
      and math.abs(value) >= 2 ^ 53 then -- it must not become an integer
    return (number.text(value):gsub("^%-?%d+$", "%0.0"))
  elseif value % 1 == 0 and value >= -2 ^ 63 and value < 2 ^ 63 then
    return (("%d"):format(value):gsub("^-0$", "0"))
  end
  return number.text(value)
end

--- Returns whether the keys of a table are 1 to 'count'. The length operator
--- cannot tell, because it may skip holes.
---@param value table
---@param count integer the number of keys
---@return boolean
local function is_sequence(value, count)
  for i = 1, count do
    if value[i] == nil then
      return false
    end
  end
  return true
end

-- Returns whether a map of only this pair would be read as bytes or a number.
local function looks_special(key, item)
  if key == "$number" then
    return item == "nan" or item == "inf" or item == "-inf"
  end
  return key == "$bytes" and type(item) == "string" and #item % 2 == 0
    and not item:find "%X"
end

-- Returns a text for a key, which differs from the other keys of its map.
local function name_of(key, map)
  local name = tostring(key)
  if not is_text(name) then
    name = "$bytes:" .. hex_of(name)
  end
  while name ~= key and rawget(map, name) ~= nil do
    name = name .. "_"
  end
  return name
end

local encode

local function table_json(value, depth)
  local keys, parts = ordered.keys(value), {}
  if depth > DEPTH then
    error(("a value deeper than %d cannot be written as JSON"):format(DEPTH), 0)
  end
  if is_sequence(value, #keys) and not (#keys == 0 and getmetatable(value)) then
    for i = 1, #value do
      parts[i] = encode(value[i], depth + 1)
    end
    return "[" .. table.concat(parts, ",") .. "]"
  elseif #keys == 1 and looks_special(keys[1], value[keys[1]]) then
    return ('{"%s":%s}'):format(keys[1], bytes_json(value[keys[1]]))
  end
  for i, key in ipairs(keys) do
    parts[i] = string_json(name_of(key, value)) .. ":"
      .. encode(value[key], depth + 1)
  end
  return "{" .. table.concat(parts, ",") .. "}"
end

function encode(value, depth)
  local kind = type(value)
  if value == nil or value == core.null then
    return "null"
  elseif kind == "boolean" then
    return tostring(value)
  elseif kind == "number" then
    return number_json(value)
  elseif kind == "string" then
    return string_json(value)
  elseif kind == "table" then
    return table_json(value, depth)
  end
  error("a " .. kind .. " cannot be written as JSON", 0)
end

--- Encodes a value as one line of JSON, with sorted keys. Raises an error for
-- functions and other values that cannot be encoded.
---@param value any
---@return string
function json.encode(value)
  return encode(value, 0)
end

--- Formats a value for a message, as JSON. A text of more than 'size' bytes
--- loses its middle, because long lists often differ only at their end. A value
--- that cannot be encoded is named by its type.
---@param value any
---@param size integer in bytes, of which the ellipsis counts as one
---@return string
function json.abbreviate(value, size)
  local ok, text = pcall(json.encode, value)
  if not ok then
    return "a " .. type(value)
  elseif #text <= size then
    return text
  end
  local half = math.floor(size / 2)
  return shorten.keep_first(text, half) .. "…"
    .. shorten.keep_last(text, size - half - 1)
end

local SHOWN = 20 -- bytes of context that an error message quotes before
                 -- and after the position of the mistake

-- Returns nil and a message that quotes the text around the mistake.
local function mistake(text, position, message)
  local from = math.max(1, position - SHOWN)
  local before = shorten.keep_last(text:sub(1, position - 1), SHOWN)
  local after = shorten.keep_first(text:sub(position), SHOWN)
  local place = (from > 1 and "…" or "") .. before .. " >>> "
    .. (after == "" and "the end" or after)
    .. (position + SHOWN <= #text and "…" or "")
  return nil, ("invalid JSON: %s, at byte %d: %s"):format(message, position,
    (place:gsub("%c", " ")))
end

--- Decodes a JSON text. null inside an array or object becomes raft.null; a
-- text that is only null becomes nil.
---@param text string
---@return true?
---@return any value on failure: the error message
function json.decode(text)
  local ok, value, position = core.read_json(text)
  if not ok then
    return mistake(text, position, value)
  end
  return true, value
end

local WORDS = { ["true"] = true, ["false"] = false, null = core.null }

--- Returns what a typed word without quotes or brackets means. A word that
--- would come back in another spelling, such as 1.10, may have been meant as a
--- string, so it is refused.
---@param word string
---@return any value nil: the word is refused
---@return string? message
function json.read_word(word)
  if WORDS[word] ~= nil then
    return WORDS[word]
  elseif not word:find "^%-?%d" or word:find "^%-?0%d" then -- 007 is a string
    return word
  end
  local ok, value = json.decode(word)
  if not ok then
    return word
  elseif json.encode(value) ~= word then
    return nil, ('%s is ambiguous: write %s for the number, or "%s" for the'
      .. " string"):format(word, json.encode(value), word)
  end
  return value
end

return json
