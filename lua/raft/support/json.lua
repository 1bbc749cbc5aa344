-- SPDX-License-Identifier: MIT
--
-- json.lua - converts Lua values to JSON and back.
--
-- The encoder is our own, because the JSON libraries for Lua round 16-digit
-- integers. The decoder uses dkjson, with extra checks for invalid JSON that
-- dkjson would accept.
--
-- decode(encode(value)) returns an equal value, except that number keys of maps
-- become strings, and keys that are not UTF-8 become "$bytes:00ff". Values that
-- JSON lacks are written as special objects: a string that is not UTF-8 as
-- {"$bytes":"00ff"}, and the numbers nan, inf and -inf as {"$number":"nan"}.

local core = require("raft.core")
local number = require("raft.support.number")
local ordered = require("raft.ordered")
local shorten = require("raft.support.shorten")

local json = {}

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

local function string_json(value)
  if not is_text(value) then
    return '{"$bytes":"' .. hex_of(value) .. '"}'
  end
  return '"' .. value:gsub('[%c"\\\127]', function(char)
    return ESCAPES[char] or ("\\u%04x"):format(char:byte())
  end) .. '"'
end

local function number_json(value)
  if value ~= value then
    return '{"$number":"nan"}'
  elseif value == 1 / 0 or value == -1 / 0 then
    return '{"$number":"' .. (value > 0 and "inf" or "-inf") .. '"}'
  elseif value % 1 == 0 and value > -2 ^ 63 and value < 2 ^ 63 then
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
  end
  for i, key in ipairs(keys) do
    local name = tostring(key)
    parts[i] = string_json(is_text(name) and name or "$bytes:" .. hex_of(name))
      .. ":" .. encode(value[key], depth + 1)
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

local NUMBERS = { nan = 0 / 0, inf = 1 / 0, ["-inf"] = -1 / 0 }

-- Returns the number or string that an object {"$number":…} or {"$bytes":…}
-- stands for, or nil for any other object.
local function special_value(object)
  local key, value = next(object)
  if next(object, key) ~= nil or type(value) ~= "string" then
    return nil
  elseif key == "$number" then
    return NUMBERS[value]
  elseif key == "$bytes" and #value % 2 == 0
     and not value:find("[^0-9a-fA-F]") then
    return (value:gsub("..", function(pair)
      return string.char(tonumber(pair, 16))
    end))
  end
end

-- dkjson silently keeps the last value if a JSON object repeats a name. To
-- reject duplicates, __newindex below must see every assignment. Lua calls it
-- only for absent keys, so the fields are kept in a subtable, object[MEMBERS].
local MEMBERS = {}

local OBJECT = { __jsontype = "object",
  __newindex = function(object, name, value)
    local members = rawget(object, MEMBERS) or {}
    rawset(object, MEMBERS, members)
    if members[name] ~= nil then
      error(("invalid JSON: expected each name of an object once, got %s twice")
        :format(string_json(tostring(name))), 0)
    end
    members[name] = value
  end }
local ARRAY = { __jsontype = "array" }

local decoded

local function decoded_object(object)
  object = rawget(object, MEMBERS) or {}
  local value = special_value(object)
  if value ~= nil then
    return value
  end
  local map = {}
  for key, member in pairs(object) do
    if type(key) ~= "string" then
      error("expected names in an object: {\"name\":1}", 0)
    end
    map[key] = decoded(member)
  end
  return core.map(map)
end

-- Converts the result of dkjson, in which the metatable distinguishes objects
-- and arrays.
function decoded(value)
  if type(value) ~= "table" then
    return value
  elseif getmetatable(value).__jsontype == "object" then
    return decoded_object(value)
  end
  local list = {}
  for i = 1, #value do
    list[i] = decoded(value[i])
  end
  return list
end

-- Returns the position after the string that begins at 'at'.
local function after_string(text, at)
  at = at + 1
  while true do
    local mark = text:find('["\\]', at)
    if not mark then
      return #text + 1
    elseif text:sub(mark, mark) == '"' then
      return mark + 1
    end
    at = mark + 2
  end
end

-- Finds the first comment, which dkjson would silently skip, or the first
-- bracket that exceeds the nesting limit.
---@return integer? position
---@return string? message
local function forbidden(text)
  local depth, at = 0, 1
  while true do
    at = text:find('["/%[%]{}]', at)
    local mark = at and text:sub(at, at)
    if not at then
      return nil
    elseif mark == "/" then
      return at, "expected a value, got a comment"
    elseif mark == '"' then
      at = after_string(text, at)
    else
      depth = depth + ((mark == "[" or mark == "{") and 1 or -1)
      at = at + 1
    end
    if depth > DEPTH then
      return at - 1, ("expected at most %d levels, got more"):format(DEPTH)
    end
  end
end

-- Finds the first integer that this Lua version cannot represent exactly.
---@return string? number
---@return integer? position
local function rounded_number(text)
  local at = 1
  while true do
    at = text:find('["%d]', at)
    if not at then
      return nil
    elseif text:sub(at, at) == '"' then
      at = after_string(text, at)
    else
      local literal, after = text:match("^([%d.eE+-]+)()", at)
      local value = #literal >= 16 and not literal:find("[^%d]")
        and tonumber(literal)
      if value and number_json(value) ~= literal then
        return literal, at
      end
      at = after
    end
  end
end

-- Patterns for the missing and extra commas that dkjson accepts. They are
-- matched against a copy of the text in which \1 replaces the content of
-- strings.
local COMMA_MISTAKES = {
  '[%w%]}\1]%s*()[%[{"]', "[%]}\1]%s*()[%w-]", "%w%s+()[%w-]",
  ",%s*()[%]}]",
}

-- Returns the position of the first missing or superfluous comma, or nil.
local function comma_mistake(text)
  local parts, at = {}, 1
  while true do
    local mark = text:find('"', at, true)
    if not mark then
      break
    end
    local after = math.min(after_string(text, mark), #text + 1)
    parts[#parts + 1] = text:sub(at, mark)
    parts[#parts + 1] = ("\1"):rep(after - mark - 1)
    at = after
  end
  local outline = table.concat(parts) .. text:sub(at)
  local first
  for _, pattern in ipairs(COMMA_MISTAKES) do
    local position = outline:match(pattern)
    first = position and math.min(first or position, position) or first
  end
  return first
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
  return nil, ("%s at byte %d: %s"):format(message, position,
    (place:gsub("%c", " ")))
end

--- Decodes a JSON text. null inside an array or object becomes raft.null; a
-- text that is only null becomes nil.
---@param text string
---@return true?
---@return any value on failure: the error message
function json.decode(text)
  local dkjson = require("dkjson")
  local wrong, why = forbidden(text)
  if wrong then
    return mistake(text, wrong, "invalid JSON: " .. why)
  end
  local read, value, position, message = pcall(dkjson.decode, text, 1,
    core.null, OBJECT, ARRAY)
  if not read then
    return nil, value
  end
  local comma = not message and comma_mistake(text:sub(1, position - 1))
  if comma then
    return mistake(text, comma, "invalid JSON: a missing or superfluous comma"
      .. " or colon")
  end
  if message then
    return mistake(text, position, "invalid JSON: "
      .. message:gsub(" at .*", ""))
  end
  local rest = text:match("^%s*(.-)%s*$", position)
  if rest ~= "" then
    return mistake(text, text:find("%S", position),
      "invalid JSON: expected one value, got more")
  end
  local rounded, at = rounded_number(text)
  if rounded then
    return mistake(text, at, "the number " .. rounded
      .. " is too large to be held exactly")
  end
  local ok, result = pcall(decoded, value)
  if not ok then
    return nil, "invalid JSON: " .. tostring(result)
  elseif result == core.null then
    result = nil
  end
  return true, result
end

return json
