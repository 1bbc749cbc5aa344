-- SPDX-License-Identifier: MIT
--
-- json.lua - JSON for drivers.

local support_json = require "raft.internal.support.json"

local json = {}

--- Returns 'value' as one line of JSON.
---@param value any
---@return string
function json.encode(value)
  return support_json.encode(value)
end

--- Returns the value of a JSON 'text'. null inside a table becomes raft.null.
---@param text string
---@return any value nil: the string is not JSON, or is only null
---@return string? message why it is not JSON
function json.decode(text)
  local ok, value = support_json.decode(text)
  if not ok then
    return nil, value
  end
  return value
end

return json
