-- SPDX-License-Identifier: MIT
--
-- decode.lua - finds MessagePack objects in a stream, and decodes them as
-- bindings/value/value.c does.

local byte, floor = string.byte, math.floor
local ldexp, unpack = rawget(math, "ldexp"), rawget(string, "unpack")

local decode = {}

local DEPTH_MAX = 64
local EXACT = 2 ^ 53

local MAP = { __metatable = "raft.map", __name = "raft.map" }

-- A program that also has the C module can pass values between both clients.
local core, ngx = package.loaded["raft.core"], rawget(_G, "ngx")

--- A nil that tables can hold.
decode.null = ngx and ngx.null or core and core.null or setmetatable({}, {
  __metatable = "raft.null", __tostring = function() return "null" end })

--- Marks an empty table as a map.
---@type fun(t: table): table
decode.map = core and core.map or function(t)
  return next(t) == nil and getmetatable(t) ~= "raft.map"
    and setmetatable(t, MAP) or t
end

-- By first byte: the kind of an item, and the size of the number after that
-- byte. With size 0, the third field is the number.
local TAGS = { [0xc0] = { "nil", 0, 0 }, [0xc2] = { "boolean", 0, 0 },
  [0xc3] = { "boolean", 0, 1 }, [0xca] = { "float", 4 },
  [0xcb] = { "float", 8 } }
for _, row in ipairs { { 0, 0x7f, "small" }, { 0x80, 0x8f, "map" },
    { 0x90, 0x9f, "array" }, { 0xa0, 0xbf, "string" },
    { 0xe0, 0xff, "small", -32 } } do
  for tag = row[1], row[2] do
    TAGS[tag] = { row[3], 0, tag - row[1] + (row[4] or 0) }
  end
end
for first, row in pairs { [0xc4] = { "string", 1, 2, 4 },
    [0xcc] = { "unsigned", 1, 2, 4, 8 }, [0xd0] = { "signed", 1, 2, 4, 8 },
    [0xd9] = { "string", 1, 2, 4 }, [0xdc] = { "array", 2, 4 },
    [0xde] = { "map", 2, 4 } } do
  for i = 2, #row do
    TAGS[first + i - 2] = { row[1], row[i] }
  end
end

local function number_at(bytes, at, size, is_signed)
  local number = byte(bytes, at)
  number = is_signed and number > 127 and number - 256 or number
  for i = at + 1, at + size - 1 do
    number = number * 256 + byte(bytes, i)
  end
  return number
end

--- Looks for the end of an object in the next bytes of a stream.
---@param state table empty at the start of an object
---@param chunk string
---@return integer|false|nil last the object's last byte in 'chunk'; nil: more
--- bytes are needed; false: this is not MessagePack
function decode.scan(state, chunk)
  local carry = state.carry or ""
  local bytes, at, items = carry .. chunk, state.at or 1, state.items or 1
  while items > 0 and at <= #bytes do
    local tag = TAGS[byte(bytes, at)]
    if not tag then
      return false
    elseif at + tag[2] > #bytes then
      break
    end
    local kind, count = tag[1], tag[3] or number_at(bytes, at + 1, tag[2])
    at = at + 1 + tag[2] + (kind == "string" and count or 0)
    items = items - 1
      + (kind == "array" and count or kind == "map" and 2 * count or 0)
  end
  if items == 0 and at <= #bytes + 1 then
    return at - 1 - #carry
  end
  state.carry, state.items = bytes:sub(at), items
  state.at = math.max(1, at - #bytes)
end

local function fail(code, message)
  error({ code = code, message = "value: " .. message }, 0)
end

-- Returns the exact decimal digits of a 64-bit integer.
local function digits_of(bytes, at, is_signed)
  local is_negative = is_signed and byte(bytes, at) > 127
  local high, low = 0, 0 -- in base 10^9
  for i = at, at + 7 do
    low = low * 256 + (is_negative and 255 - byte(bytes, i) or byte(bytes, i))
      + (is_negative and i == at + 7 and 1 or 0)
    high, low = high * 256 + floor(low / 1e9), low % 1e9
  end
  return ("%s%.0f%09.0f"):format(is_negative and "-" or "", high, low)
end

local function integer_at(bytes, at, size, is_signed)
  local number = number_at(bytes, at, size, is_signed)
  if size == 8 and not is_signed and byte(bytes, at) > 127 then
    fail("not_representable", ("no Lua can hold the integer %s exactly"):format(
      digits_of(bytes, at)))
  elseif not unpack and math.abs(number) >= EXACT then
    fail("not_representable", ("this Lua cannot hold the integer %s exactly")
      :format(digits_of(bytes, at, is_signed)))
  end
  return number
end

local function float_at(bytes, at, size)
  if unpack then
    return (unpack(size == 4 and ">f" or ">d", bytes, at))
  end
  local head = number_at(bytes, at, 2)
  local unit, bias = size == 4 and 128 or 16, size == 4 and 127 or 1023
  local exponent = floor(head % 0x8000 / unit)
  local fraction = (head % unit
    + number_at(bytes, at + 2, size - 2) / 256 ^ (size - 2)) / unit
  local number = exponent > 2 * bias and (fraction == 0 and math.huge or 0 / 0)
    or exponent == 0 and ldexp(fraction, 1 - bias)
    or ldexp(1 + fraction, exponent - bias)
  return head >= 0x8000 and -number or number
end

local KEYS = { small = true, signed = true, string = true, unsigned = true }

-- Returns a value and the position after it.
local function value_at(bytes, at, depth)
  local tag = TAGS[byte(bytes, at)]
  local kind, size = tag[1], tag[2]
  local after = at + 1 + size
  if kind == "unsigned" or kind == "signed" then
    return integer_at(bytes, at + 1, size, kind == "signed"), after
  elseif kind == "float" then
    local number = float_at(bytes, at + 1, size)
    local is_whole = number > -EXACT and number < EXACT and number % 1 == 0
    return is_whole and floor(number + 0.0) or number, after
  end
  local count = tag[3] or number_at(bytes, at + 1, size)
  if kind == "small" then
    return count, after
  elseif kind == "string" then
    return bytes:sub(after, after + count - 1), after + count
  elseif kind == "boolean" then
    return count == 1, after
  elseif kind == "nil" then
    return depth > 0 and decode.null or nil, after
  elseif depth == DEPTH_MAX then
    fail("malformed", "deeper than 64 tables")
  end
  local t = kind == "map" and count == 0 and decode.map {} or {}
  for i = 1, count do
    local key = i ---@type any
    if kind == "map" then
      if not KEYS[TAGS[byte(bytes, after)][1]] then
        fail("malformed", "expected a string or an integer as a key")
      end
      key, after = value_at(bytes, after, depth + 1)
    end
    t[key], after = value_at(bytes, after, depth + 1)
  end
  return t, after
end

--- Decodes one value of an object that decode.scan has found complete.
---@param bytes string
---@param at integer where the value begins
---@return integer? after the position after the value
---@return any value on failure: the error message
---@return string? code
function decode.value(bytes, at)
  local ok, value, after = pcall(value_at, bytes, at, 0)
  if ok then
    return after, value
  elseif type(value) ~= "table" then
    error(value, 0)
  end
  return nil, value.message, value.code
end

return decode
