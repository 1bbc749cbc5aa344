-- SPDX-License-Identifier: MIT
--
-- explain.lua - says where the states of two instances of a machine differ,
-- and which line of the machine to look at.

local core = require "raft.core"
local json = require "raft.internal.support.json"
local private = require "raft.machine.private"

local explain = {}

--- Formats a value as JSON, abbreviated to 120 bytes.
---@param value any
---@return string
function explain.show(value)
  return json.abbreviate(value, 120)
end

--- The same for a command, as the user has written it.
---@param call any
---@return string
function explain.command(call)
  return explain.show(private.command_of(call))
end

---@param handle raft.core.Machine
---@param original raft.core.Machine
---@param view "state"|"fields"
---@return string? text
local function difference(handle, original, view)
  local own, other = handle:view(view), original:view(view)
  return own and other and core.machine_difference(own, other)
end

--- Returns a text to append to the lint's error message, such as '; dead[3].why
-- is nil, not "no"'. The function first compares what digest() or snapshot()
-- returns for the two instances. If those values are equal, it compares the
-- fields of the instances. The fields come second because they may contain
-- caches.
---@param handle raft.core.Machine
---@param original raft.core.Machine has applied the same commands
---@return string
function explain.difference(handle, original)
  local place = difference(handle, original, "state")
    or difference(handle, original, "fields")
  return place and "; " .. place or ""
end

--- Like explain.difference, and adds "; see snapshot() at jobs.lua:112" if the
-- user has written that method.
---@param handle raft.core.Machine
---@param original raft.core.Machine has applied the same commands
---@param method "apply"|"snapshot" the machine's method that probably caused
--- the difference
---@return string
function explain.states(handle, original, method)
  local text = explain.difference(handle, original)
  local has_view, line = handle:view(method == "apply" and "state" or "fields")
  if has_view and line ~= "" then
    return ("%s; see %s() at %s"):format(text, method, line)
  end
  return text
end

return explain
