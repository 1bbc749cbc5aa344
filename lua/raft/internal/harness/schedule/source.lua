-- SPDX-License-Identifier: MIT
--
-- source.lua - writes a schedule as Lua source. The same schedule always gives
-- the same text.

local core = require "raft.core"
local number = require "raft.internal.support.number"
local tables = require "raft.internal.support.tables"

local source = {}

--- Converts microseconds to a duration without rounding: 1250000 to "1250ms".
---@param us integer
---@return string
function source.time_text(us)
  if us == 0 then
    return "0s"
  elseif us % 1000000 == 0 then
    return ("%.0fs"):format(us / 1000000)
  elseif us % 1000 == 0 then
    return ("%.0fms"):format(us / 1000)
  end
  return ("%.0fus"):format(us)
end

local is_word = {}
for word in ([[and break do else elseif end false for function goto if in
  local nil not or repeat return then true until while]]):gmatch("%a+") do
  is_word[word] = true
end

local text_of

local function text_of_key(key)
  if type(key) == "string" and key:match("^[%a_][%w_]*$")
     and not is_word[key] then
    return key
  end
  return "[" .. text_of(key) .. "]"
end

-- Quotes a string so that every Lua version reads it the same way. Control
-- characters and bytes above 127 become decimal escapes.
local function text_of_string(value)
  return '"' .. value:gsub('[%c"\\\128-\255]', function (byte)
    return ("\\%03d"):format(byte:byte())
  end) .. '"'
end

local number_type = rawget(math, "type") or function () return "float" end

-- Formats a number so that Lua reads back a value with the same MessagePack
-- encoding. Below 2^53, equal integers and floats are encoded alike. From 2^53
-- on they are not, so the text must show whether the number is a float.
local function text_of_number(value)
  if value ~= value then
    return "0 / 0"
  elseif math.abs(value) == math.huge then
    return value > 0 and "1 / 0" or "-1 / 0"
  elseif number_type(value) == "integer" then
    -- Lua reads the smallest integer as a float if it is written in decimal.
    return (value == -2 ^ 63 and "0x%x" or "%d"):format(value)
  elseif value % 1 == 0 then
    return ("%.0f"):format(value) .. (math.abs(value) < 2 ^ 53 and "" or ".0")
  end
  return number.text(value)
end

-- Orders keys: booleans, then numbers, then strings.
local function is_before(a, b)
  if type(a) ~= type(b) then
    return type(a) < type(b)
  elseif type(a) == "boolean" then
    return b and not a
  end
  return a < b
end

-- Returns the keys that ipairs does not visit.
local function sorted_keys(value)
  local keys, length = {}, 0
  for i in ipairs(value) do
    length = i
  end
  for key in pairs(value) do
    if type(key) ~= "number" or key < 1 or key > length
       or key % 1 ~= 0 then
      keys[#keys + 1] = key
    end
  end
  table.sort(keys, is_before)
  return keys
end

-- The order in which a schedule row is written: the fields named in HEAD, the
-- list items, the fields named in TAIL, and then all other fields.
local HEAD = { "at", "after" }
local TAIL = { "from", "to", "client", "member", "nth", "by" }

local function ordered_keys(value)
  local rank, tail = {}, sorted_keys(value)
  for i, name in ipairs(TAIL) do
    rank[name] = i
  end
  local keys = {}
  for _, key in ipairs(tail) do
    if key ~= HEAD[1] and key ~= HEAD[2] then
      keys[#keys + 1] = key
    end
  end
  table.sort(keys, function (a, b)
    local x, y = rank[a] or 99, rank[b] or 99
    if x ~= y then
      return x < y
    end
    return is_before(a, b)
  end)
  return keys
end

local function text_of_table(value, is_row)
  local parts = {}
  local function add_field(key)
    if value[key] ~= nil then
      local field = value[key]
      if is_row and key == "at" and type(field) == "number" then
        field = source.time_text(field)
      end
      parts[#parts + 1] = text_of_key(key) .. " = " .. text_of(field)
    end
  end
  add_field "at"
  add_field "after"
  for _, item in ipairs(value) do
    parts[#parts + 1] = text_of(item)
  end
  for _, key in ipairs(ordered_keys(value)) do
    add_field(key)
  end
  return #parts == 0 and "{}" or "{ " .. table.concat(parts, ", ") .. " }"
end

local MAP = getmetatable(core.map {})

function text_of(value)
  if value == core.null then
    return "raft.null"
  elseif getmetatable(value) == MAP and next(value) == nil then
    return "raft.map {}"
  elseif type(value) == "table" then
    return text_of_table(value)
  elseif type(value) == "string" then
    return text_of_string(value)
  elseif type(value) == "number" then
    return text_of_number(value)
  end
  return tostring(value)
end

--- Writes a value, such as a row, as one line of Lua source.
---@param value any
---@return string
function source.value(value)
  return text_of(value)
end

local FIELDS = { "name", "release", "bug", "check", "of", "live", "members",
                 "machine", "seed", "seeds", "starts", "duration",
                 "concurrency", "faults", "expect", "machine_options",
                 "sandbox", "unchecked" }

-- Formats the fields of a table constructor, one per line.
local function body_of(recording, lines)
  for _, name in ipairs(FIELDS) do
    if recording[name] ~= nil
       and not (name == "starts" and recording.starts) then
      lines[#lines + 1] = ("  %s = %s,"):format(name, text_of(recording[name]))
    end
  end
  lines[#lines + 1] = "  sim_options = {"
  for _, name in ipairs(sorted_keys(recording.sim_options or {})) do
    lines[#lines + 1] = ("    %s = %s,"):format(text_of_key(name),
      text_of(recording.sim_options[name]))
  end
  lines[#lines + 1] = "  },"
  lines[#lines + 1] = "  schedule = {"
  for _, row in ipairs(recording.schedule) do
    lines[#lines + 1] = "    " .. text_of_table(row, true) .. ","
  end
  lines[#lines + 1] = "  },"
  lines[#lines + 1] = "}"
  return table.concat(lines, "\n") .. "\n"
end

--- Writes a schedule as a scenario file: Lua source that returns raft.scenario
--- { … }.
---@param recording Schedule may also have name, machine and other options of a
---  scenario
---@return string
function source.text(recording)
  local copy = tables.copy(recording, { release = core.version })
  copy.machine = not recording.of and (recording.machine or "register") or nil
  return body_of(copy, { "local raft = require \"raft\"", "",
                          "return raft.scenario {" })
end

--- Writes a schedule as Lua source that returns a plain table, for sim.replay.
---@param recording Schedule
---@param head string? put before the source, for example comments
---@return string
function source.table_text(recording, head)
  local body = body_of(recording, { "return {" })
  local needs_raft = body:find("raft%.null") or body:find("raft%.map {}")
  return (head or "")
    .. (needs_raft and 'local raft = require "raft"\n\n' or "") .. body
end

return source
