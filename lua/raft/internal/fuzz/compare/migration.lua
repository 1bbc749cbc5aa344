-- SPDX-License-Identifier: MIT
--
-- migration.lua - upgrades a machine to its own code. migrate runs at every
-- upgrade, also at one that changes only an option or a comment, so it must
-- leave a state of its own version as it is.

local core = require "raft.core"
local explain = require "raft.internal.fuzz.compare.explain"
local private = require "raft.machine.private"

local migration = {}

-- The number of the old version. It is so high that no migrate has a
-- conversion for it.
local NUMBER = 1000
migration.NUMBER = NUMBER

-- Returns the encoded state without what the library changes at any upgrade,
-- and whether it had any of that.
local function users_state(handle)
  local _, state = core.decode(handle:view "state" or "")
  local has_changes = private.hide_upgrade(state)
  return select(2, core.encode(state)), has_changes
end

-- Returns what an upgrade does to an instance, or nil if it does nothing.
local function effect_of_upgrade(replicas, handle, last)
  local before = handle:digest()
  local ok, message = handle:prepare { code = handle:code(), index = last + 1,
    number = NUMBER + 1, time = replicas.log[last].time + 1000 }
  if not ok then
    return "fails: " .. tostring(message)
  end
  assert(handle:switch())
  if handle:digest() == before then
    return nil
  end
  local original = replicas:open(last)
  local state, has_changes = users_state(handle)
  if has_changes then
    local place = core.machine_difference(state, (users_state(original)))
    return place and "changes the state; " .. place
  end
  return "changes the state" .. explain.difference(handle, original)
end

--- Warns if the machine's migrate harms a state that needs no conversion.
---@param replicas raft.fuzz.Replicas
function migration.test(replicas)
  local handle = replicas:open(0, true,
    { code = replicas.runner.handle:code(), number = NUMBER })
  if not handle:status().has_migrate then
    return
  end
  assert(handle:apply(replicas.log))
  local effect = effect_of_upgrade(replicas, handle, #replicas.log)
  if effect then
    replicas.runner:note { { kind = "migrate", key = "migrate", count = 0,
      text = "an upgrade of this code to itself " .. effect .. "; migrate must"
        .. " check from.version, and always restore the image" } }
  end
end

return migration
