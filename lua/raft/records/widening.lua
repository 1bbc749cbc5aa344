-- SPDX-License-Identifier: MIT
--
-- widening.lua - compares two types of raft.arguments.
--
-- A new type widens an old one if it accepts, unchanged, each value that the
-- old type's check can return. A wrong "no" costs time. A wrong "yes" leaves
-- records that break their schema, so the answer is "no" in case of doubt.

local check = require "raft.arguments.check"
local null = require("raft").null

local widening = {}

local ANY = { kind = "any", is_optional = true }
local IS_NUMBER = { whole = true, duration = true, number = true }

local function may_be_null(wanted)
  return wanted.is_nullable or wanted.default == null
end

local function may_be_missing(wanted)
  return wanted.is_optional and wanted.default == nil
end

local widens

-- Only the fields in 'names' are checked and stored.
local function widens_fields(old, new)
  local is_old = {}
  for _, name in ipairs(old.names) do
    local field = new.kind == "any" and ANY or new.fields[name]
    if not (field and widens(old.fields[name], field)) then
      return false
    end
    is_old[name] = true
  end
  for _, name in ipairs(new.names or {}) do
    if not (is_old[name] or may_be_missing(new.fields[name])) then
      return false
    end
  end
  return true
end

-- Compares the values other than nil and null.
local function widens_values(old, new)
  if old.keeps_nulls and not new.keeps_nulls then
    return false
  elseif old.kind == "choice" then
    for _, choice in ipairs(old.choices) do
      if check.value(new, choice) ~= choice then
        return false
      end
    end
    return true
  elseif old.kind == "object" then
    return (new.kind == "object" or new.kind == "any")
      and widens_fields(old, new)
  elseif new.kind == "any" then
    return not old.item or widens(old.item, ANY)
  elseif old.kind ~= new.kind
     and not (IS_NUMBER[old.kind] and new.kind == "number") then
    return false
  elseif old.min and (new.min > old.min or new.max < old.max) then
    return false
  elseif new.pattern and new.pattern ~= old.pattern then
    return false
  elseif old.key and not widens_values(old.key, new.key) then
    return false
  end
  return not old.item or widens(old.item, new.item)
end

function widens(old, new)
  if may_be_null(old) and not new.is_nullable then
    return false
  elseif may_be_missing(old) and not may_be_missing(new) then
    return false
  end
  return widens_values(old, new)
end

--- Returns whether each record of an old schema fits a new one as it is. A
--- record stores a null field as a missing one, which then gets no default.
---@param old table<string, raft.arguments.Type> the types of the fields
---@param new table<string, raft.arguments.Type>
---@return boolean
function widening.keeps_records(old, new)
  for name, field in pairs(old) do
    if not (new[name] and widens_values(field, new[name])) then
      return false
    end
  end
  for name, field in pairs(new) do
    local was = old[name]
    if (not was or may_be_missing(was) or may_be_null(was))
       and not (may_be_missing(field) or field.is_nullable) then
      return false
    end
  end
  return true
end

return widening
