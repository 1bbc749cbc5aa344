-- SPDX-License-Identifier: MIT
--
-- check.lua - checks a value against its declared type, and copies it. The
-- original must not change, because a waiting command is checked again.

local ordered = require "raft.ordered"
local raft = require "raft"
local running = require "raft.service.running"
local units = require "raft.service.units"
local values = require "raft.service.values"

local check = {}

local null, type = raft.null, type

local SHOWN_BYTES = 40

local function escape(byte)
  return ("\\x%02X"):format(byte:byte())
end

-- The characters beyond ASCII (RFC 3629, section 4), without the C1 controls.
local UTF8 = { "^\194[\160-\191]$", "^[\195-\223].$", "^\224[\160-\191].$",
  "^[\225-\236\238\239]..$", "^\237[\128-\159].$", "^\240[\144-\191]..$",
  "^[\241-\243]...$", "^\244[\128-\143]..$" }

-- 'bytes' is one byte and the continuation bytes that follow it.
local function show_character(bytes)
  for _, pattern in ipairs(UTF8) do
    if bytes:find(pattern) then
      return bytes
    end
  end
  return (bytes:gsub(".", escape))
end

--- Describes a client's value in a few printable characters.
---@param value any
---@return string
function check.show(value)
  if value == nil or value == null then
    return "nothing"
  elseif type(value) == "string" and #value > SHOWN_BYTES then
    return "a string of " .. #value .. " bytes"
  elseif type(value) == "string" then
    return '"' .. value:gsub('[%c"\\\128-\255][\128-\191]*', show_character)
      .. '"'
  elseif type(value) ~= "table" then
    return tostring(value)
  end
  local count = ordered.count(value)
  if count == 0 and not getmetatable(value) or value[count] ~= nil then
    return "a list of " .. count
  end
  return "an object"
end

local function step_to(key)
  if type(key) == "string" and #key <= SHOWN_BYTES and key:find "^[%w_]+$" then
    return "." .. key
  end
  return "[" .. check.show(key) .. "]"
end

---@param value any
---@return any value converted, if it is a text such as "30s"
function check.microseconds(value)
  return units.read(value, units.DURATIONS) or value
end

local function is_within(wanted, number)
  return type(number) == "number" and number >= wanted.min
    and number <= wanted.max
end

-- Each returns the checked value. It returns nothing if the value itself is
-- wrong, and nil and a problem if a value within it is.
local KINDS = {}

function KINDS.text(wanted, value)
  if type(value) == "string" and is_within(wanted, #value)
     and (not wanted.pattern or value:find(wanted.pattern)) then
    return value
  end
end

function KINDS.number(wanted, value)
  if is_within(wanted, value) then
    return value
  end
end

function KINDS.whole(wanted, value)
  if is_within(wanted, value) and value % 1 == 0 then
    return math.floor(value)
  end
end

function KINDS.duration(wanted, value)
  if is_within(wanted, check.microseconds(value)) then
    return values.duration(value, values.DECLARED) -- which may warn
  end
end

function KINDS.boolean(_, value)
  if type(value) == "boolean" then
    return value
  end
end

function KINDS.choice(wanted, value)
  for _, choice in ipairs(wanted.choices) do
    if value == choice then
      return choice
    end
  end
end

function KINDS.list(wanted, value)
  local count = type(value) == "table" and ordered.count(value)
  if not is_within(wanted, count) or count > 0 and value[count] == nil then
    return
  end
  local copy = {}
  for i = 1, count do
    local item, problem = check.value(wanted.item, value[i])
    if problem then
      return nil, step_to(i) .. problem
    end
    copy[i] = item
  end
  return copy
end

local function surplus(wanted, key)
  running.blame(key)
  return step_to(key) .. ": expected one of the fields "
    .. table.concat(wanted.names, ", ")
end

-- A surplus field is reported first: it is often the missing one, misspelt.
-- 'fields' is the user's table, which may have gained keys that 'names' lacks.
function KINDS.object(wanted, value)
  if type(value) ~= "table" or value[1] ~= nil then
    return
  end
  local unread = 0
  for key, field in pairs(value) do
    if field ~= null then
      if not wanted.fields[key] then
        return nil, surplus(wanted, key)
      end
      unread = unread + 1
    end
  end
  local copy = {}
  for _, name in ipairs(wanted.names) do
    local given = value[name]
    local field, problem = check.value(wanted.fields[name], given)
    if problem then
      return nil, step_to(name) .. problem
    elseif given ~= nil and given ~= null then
      unread = unread - 1
    end
    copy[name] = field
  end
  if unread > 0 then
    for key, field in pairs(value) do
      if field ~= null and copy[key] == nil then
        return nil, surplus(wanted, key)
      end
    end
  end
  return raft.map(copy)
end

function KINDS.map(wanted, value)
  if type(value) ~= "table" or value[1] ~= nil
     or ordered.count(value) > wanted.max then
    return
  end
  local copy = {}
  for key, given in pairs(value) do
    if check.value(wanted.key, key) == nil then
      return nil, step_to(key) .. ": expected a key that is "
        .. wanted.key.expected
    elseif given ~= null or wanted.item.is_nullable then
      local item, problem = check.value(wanted.item, given)
      if problem then
        return nil, step_to(key) .. problem
      end
      copy[key] = item
    end
  end
  if ordered.count(copy) >= wanted.min then
    return raft.map(copy)
  end
end

local function copy_any(value, keeps_nulls)
  if type(value) ~= "table" then
    return value
  end
  local copy, is_object = {}, getmetatable(value) ~= nil
  for key, inner in pairs(value) do
    if inner ~= null or keeps_nulls then
      local kept, problem = copy_any(inner, keeps_nulls)
      if problem then
        return nil, step_to(key) .. problem
      end
      copy[key] = kept
    elseif type(key) == "number" then
      running.blame(value)
      return nil, step_to(key) .. ": expected a value, got nothing"
    else
      is_object = true
    end
  end
  return is_object and raft.map(copy) or copy
end

function KINDS.any(wanted, value)
  values.size(value) -- refuses what is nested too deeply
  return copy_any(value, wanted.keeps_nulls)
end

---@param wanted raft.arguments.Type
---@param value any
---@return any checked
---@return string? problem begins with the path within the value: "[2].id: …"
function check.value(wanted, value)
  if value == nil or value == null then
    if wanted.is_nullable and (value or wanted.default) == null then
      return null
    end
    value = wanted.default
  end
  local checked, problem
  if value ~= nil then
    checked, problem = KINDS[wanted.kind](wanted, value)
  elseif wanted.is_optional then
    return nil
  end
  if checked == nil and not problem then
    running.blame(value)
    problem = ": expected " .. wanted.expected .. ", got " .. check.show(value)
  end
  return checked, problem
end

local function is_recursive(wanted, is_outer)
  if is_outer[wanted] then
    return true
  end
  is_outer[wanted] = true
  for _, inner in pairs(wanted.fields or { wanted.item }) do
    if is_recursive(inner, is_outer) then
      return true
    end
  end
  is_outer[wanted] = nil
  return false
end

--- Raises an error if a type contains itself, at any depth.
---@param wanted raft.arguments.Type
---@param where string for the message
function check.forbid_recursion(wanted, where)
  if is_recursive(wanted, {}) then
    error("raft.arguments: " .. where .. ": a type cannot contain itself; use"
      .. " args.any() for the nested values", 0)
  end
end

--- Returns the checked value, or refuses the call.
---@param wanted raft.arguments.Type
---@param value any
---@param name string
---@return any
function check.argument(wanted, value, name)
  local checked, problem = check.value(wanted, value)
  if problem then
    running.refuse("invalid", name .. problem)
  end
  return checked
end

return check
