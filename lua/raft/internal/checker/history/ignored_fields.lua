-- SPDX-License-Identifier: MIT
--
-- ignored_fields.lua - finds the fields of a history file that the reader has
-- ignored, although they probably hold the value or the key of an operation.
--
-- A field counts only where the proper one is missing, so extra fields such as
-- "node" do no harm. core/history/ignored.h describes the evidence.

local set_of = require("raft.internal.support.list").set_of

local ignored_fields = {}

local VALUES = set_of [[value values val v arg args argument input output out
  result res ret return returned response data payload]]
local KEYS = set_of "key k register reg object obj variable var path"
-- Fields that loggers add, and that are never the value or the key.
local HARMLESS = set_of [[node thread client host id op_id timestamp ts
  latency duration exception]]

-- Returns the first line in which a field seems to stand for "value".
local function value_line(field, name, has_output)
  if field.unnamed_line and not field.is_beside_value
     and (VALUES[name] or not field.is_in_read_call) then
    return field.unnamed_line
  end
  return VALUES[name] and not has_output and field.nil_line
end

local function refusal(proper, name)
  return ('expected the field "%s", got "%s", which is unknown: rename it, or'
    .. " remove it if it is not the %s"):format(proper, name, proper)
end

--- Examines the ignored fields of a history.
---@param record raft.core.History
---@return string[]? names of the ignored fields that could matter; nil: the
--- history was not understood
---@return string? message
---@return integer? line
function ignored_fields.examine(record)
  local fields, has_output = record:ignored()
  local names = {}
  for _, field in ipairs(fields) do
    local name = field.name:lower()
    local shown = field.name:sub(1, 40):gsub("%c", " ")
    if not HARMLESS[name] then
      local line = value_line(field, name, has_output)
      if KEYS[name] and field.varies then
        return nil, refusal("key", shown), field.keyless_line
      elseif line and not KEYS[name] then
        return nil, refusal("value", shown), line
      end
      names[#names + 1] = shown
    end
  end
  return names
end

return ignored_fields
