-- SPDX-License-Identifier: MIT
--
-- encode.lua - encodes a Lua value as canonical MessagePack.
--
-- The bytes and the messages are those of bindings/value/encode.c. A command
-- that is repeated with its idempotency key must have the same bytes, whichever
-- client or process sends it.

local byte, char, floor = string.byte, string.char, math.floor
local frexp, math_type = rawget(math, "frexp"), rawget(math, "type")
local pack = rawget(string, "pack")

local DEPTH_MAX = 64
local EXACT = 2 ^ 53 -- doubles hold every integer below this

-- Returns the lowest 'size' bytes of a whole number, in two's complement.
local function big_endian(number, size)
  if size == 8 and pack then
    return pack(">i8", number)
  elseif size == 1 then
    return char(number % 256)
  end
  return big_endian(floor(number / 256), size - 1) .. char(number % 256)
end

local function integer(n)
  if n >= -32 and n < 128 then
    return char(n % 256)
  end
  local tag, size = n < 0 and 0xd0 or 0xcc, 1
  while size < 8 and (n >= 256 ^ size or n < -256 ^ size / 2) do
    tag, size = tag + 1, size * 2
  end
  return char(tag) .. big_endian(n, size)
end

local function double(n)
  if n ~= n then
    return "\203\127\248\0\0\0\0\0\0"
  elseif pack then
    return pack(">Bd", 0xcb, n)
  end
  local fraction, exponent = frexp(math.abs(n))
  if math.abs(n) == math.huge then
    fraction, exponent = 0, 2047
  elseif exponent < -1021 then -- subnormal
    fraction, exponent = fraction * 2 ^ (exponent + 1074), 0
  else
    fraction, exponent = fraction * 2 ^ 53 - 2 ^ 52, exponent + 1022
  end
  local head = (n < 0 and 0x8000 or 0) + exponent * 16 + floor(fraction / 2^48)
  return "\203" .. big_endian(head, 2) .. big_endian(fraction, 6)
end

local function is_integer(n)
  return math_type and math_type(n) == "integer"
    or n > -EXACT and n < EXACT and n % 1 == 0
end

local function is_utf8(text)
  local at = text:find "[\128-\255]"
  while at do
    local lead, second = byte(text, at, at + 1)
    local size = lead >= 0xf0 and 4 or lead >= 0xe0 and 3 or 2
    -- These bounds exclude overlong forms, surrogates and what lies beyond
    -- U+10FFFF.
    local least = lead == 0xe0 and 0xa0 or lead == 0xf0 and 0x90 or 0x80
    local most = lead == 0xed and 0x9f or lead == 0xf4 and 0x8f or 0xbf
    local _, last = text:find("^[\128-\191]*", at + 1)
    if lead < 0xc2 or lead > 0xf4 or last ~= at + size - 1 or second < least
       or second > most then
      return false
    end
    at = text:find("[\128-\255]", at + size)
  end
  return true
end

local function string_head(text)
  local size, tag = #text, is_utf8(text) and 0xd9 or 0xc4
  if size < 32 and tag == 0xd9 then
    return char(0xa0 + size)
  elseif size < 256 then
    return char(tag, size)
  end
  return size < 65536 and char(tag + 1) .. big_endian(size, 2)
    or char(tag + 2) .. big_endian(size, 4)
end

local function table_head(count, is_map)
  local tag = is_map and 0xde or 0xdc
  return count < 16 and char((is_map and 0x80 or 0x90) + count)
    or count < 65536 and char(tag) .. big_endian(count, 2)
    or char(tag + 1) .. big_endian(count, 4)
end

-- Integers come first. Strings are compared by bytes, since < obeys the locale.
local function is_before(a, b)
  if type(a) == "number" or type(b) == "number" then
    return type(a) == "number" and (type(b) ~= "number" or a < b)
  end
  for i = 1, math.min(#a, #b) do
    local x, y = byte(a, i), byte(b, i)
    if x ~= y then
      return x < y
    end
  end
  return #a < #b
end

local function key_text(key)
  if type(key) == "number" then
    return (math_type and "[%d]" or "[%.0f]"):format(key)
  elseif #key <= 32 and key:find "^[A-Za-z_][A-Za-z0-9_]*$" then
    return "." .. key
  end
  return ('["%s"]'):format((key:sub(1, 32):gsub("[^ !#-~]", "?")))
end

local vim = rawget(_G, "vim")
local NEOVIM_NULL = type(vim) == "table" and vim.NIL or nil
local NEOVIM_MAP = NEOVIM_NULL and getmetatable(vim.empty_dict())

local function is_marked_as_map(t)
  local mark = getmetatable(t)
  return mark == "raft.map" or mark ~= nil and rawequal(mark, NEOVIM_MAP)
end

-- The light userdata NULL is ngx.null and cjson.null.
local function is_null(value)
  if rawequal(value, NEOVIM_NULL) then
    return true
  end
  return getmetatable(value) == "raft.null" or type(value) == "userdata"
    and not getmetatable(value) and (tostring(value):find ": NULL$"
      or tostring(value):find ": %(nil%)$" or tostring(value):find ": 0x0+$")
end

local put

-- 'open' is the set of the tables around this one.
local function put_table(out, t, open, depth)
  if open[t] then
    return ": a table that contains itself"
  elseif depth == DEPTH_MAX then
    return ": deeper than 64 tables"
  end
  local keys, count, last = {}, 0, 0
  for key in next, t do
    if type(key) == "number" and not is_integer(key) then
      return ": a number that is no integer, or too large, cannot be a key"
    elseif type(key) ~= "number" and type(key) ~= "string" then
      return (": a %s cannot be a key"):format(type(key))
    end
    count = count + 1
    keys[count] = key
    last = math.max(last, type(key) == "number" and key > 0 and key or EXACT)
  end
  local is_map = last ~= count or count == 0 and is_marked_as_map(t)
  if is_map then
    table.sort(keys, is_before)
  end
  out[#out + 1], open[t] = table_head(count, is_map), true
  for i = 1, count do
    local key = is_map and keys[i] or i
    if is_map then
      put(out, key)
    end
    local problem = put(out, rawget(t, key), open, depth + 1)
    if problem then
      return key_text(key) .. problem
    end
  end
  open[t] = nil
end

-- Appends the bytes of a value to the list 'out'. On failure, returns the path
-- to the bad value and what is wrong with it.
function put(out, value, open, depth)
  local kind = type(value)
  if kind == "string" then
    out[#out + 1] = string_head(value)
    out[#out + 1] = value
  elseif kind == "number" then
    out[#out + 1] = is_integer(value) and integer(value) or double(value)
  elseif kind == "boolean" then
    out[#out + 1] = value and "\195" or "\194"
  elseif kind == "nil" or is_null(value) then
    out[#out + 1] = "\192"
  elseif kind == "table" then
    return put_table(out, value, open or {}, depth)
  else
    return (": a %s cannot be encoded"):format(kind)
  end
end

---@param value any
---@return string? bytes
---@return string? message
return function(value)
  local out = {}
  local problem = put(out, value, nil, 0)
  if problem then
    local path, what = problem:match "^(.*)(: .-)$"
    return nil, "value" .. (#path > 150 and path:sub(1, 150) .. "..." or path)
      .. what
  end
  return table.concat(out)
end
