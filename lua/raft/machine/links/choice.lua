-- SPDX-License-Identifier: MIT
--
-- choice.lua - decides which changed variables an upgrade carries.
--
-- No rule can tell a counter, which must stay, from a cache of the old code's
-- answers, which must go. So the operator chooses, and the new version's field
-- 'variables' brings that choice to each member. It is applied to the variables
-- as they are at the upgrade's entry, so all members decide alike.

local graph = require "raft.machine.links.graph"

local choice = {}

local ipairs, next = ipairs, next

local KINDS = { "cells", "tables" }
local OTHERS = "*"
local NAMES_BYTES = 100 -- the member cuts the whole message at 255

local function list_of(labels)
  local text = ""
  for at, label in ipairs(labels) do
    if at > 1 and #text + #label > NAMES_BYTES then
      return string.format("%s and %d more", text, #labels - at + 1)
    end
    text = text .. (at > 1 and ", " or "") .. string.sub(label, 1, NAMES_BYTES)
  end
  return text
end

local function without_choice(host, bytes)
  local _, code = assert(host.decode(bytes))
  code.variables, code.renames = nil, nil
  return select(2, host.encode(code))
end

-- Beside "*", a misspelt name would give its variable the wrong fate.
local function check_names(chosen, definitions)
  local is_label = { [OTHERS] = true }
  for _, kind in ipairs(KINDS) do
    for _, variable in next, definitions[kind] do
      is_label[variable.label] = true
    end
  end
  for _, name in ipairs(graph.steps(chosen)) do
    if not is_label[name] then
      error("variables: expected a variable of the active version, got "
        .. name, 0)
    end
  end
end

local function remove_resets(changes, chosen, definitions)
  local is_open = {}
  for _, kind in ipairs(KINDS) do
    for name in next, changes[kind] do
      local label = definitions[kind][name].label
      local fate = chosen[label] or chosen[OTHERS]
      if not fate then
        is_open[label] = true
      elseif fate ~= "keep" then
        changes[kind][name] = nil
      end
    end
  end
  if next(is_open) then
    error("variables have changed: " .. list_of(graph.steps(is_open))
      .. "; choose for each with --variables NAME=keep, or NAME=reset for a"
      .. " cache (in Lua: the option variables)", 0)
  end
end

--- Returns the changes that an upgrade carries. Raises an error if the operator
--- has made no choice for one. An upgrade to the same code, which can only
--- change limits, carries all.
---@param changes raft.machine.Changes?
---@param definitions raft.machine.Definitions
---@param old string an encoded raft.machine.Code
---@param new string likewise
---@return raft.machine.Changes?
function choice.apply(changes, definitions, old, new)
  local host = definitions.loader.host
  local chosen = select(2, assert(host.decode(new))).variables
  if not (changes or chosen)
     or without_choice(host, old) == without_choice(host, new) then
    return changes
  end
  check_names(chosen or {}, definitions)
  if changes then
    remove_resets(changes, chosen or {}, definitions)
    if next(changes.cells) or next(changes.tables) then
      return changes
    end
  end
  return nil
end

--- Refuses an upgrade that is meant to keep a variable, from a version whose
--- snapshots have none. Its variables may differ between members.
---@param chosen table<string, "keep"|"reset">?
function choice.check_none_kept(chosen)
  for _, fate in next, chosen or {} do
    if fate == "keep" then
      error("variables: the active version saves none, so none can be kept;"
        .. " leave the option out, and let migrate set them from the state", 0)
    end
  end
end

return choice
