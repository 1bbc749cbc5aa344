-- SPDX-License-Identifier: MIT
--
-- downgrade.lua - remembers the 'version' whose data a state still has after an
-- upgrade to a lower one, and counts the migrations that convert it again.
--
-- Only the user's own changes count. A restore adds fields and rebuilds
-- indexes, so the state is compared before the restore, and again after it.

local state = require "raft.service.state"
local timers = require "raft.service.timers"

local downgrade = {}

local upgrade -- set only during an upgrade between versions that are numbers

--- Begins an upgrade; called from bindings/machine/versions/migrate.c.
---@param from { version: any }
---@param to { version: any }
---@param hash fun(value: any): string?
function downgrade.begin(from, to, hash)
  local old, new = from.version or 1, to.version or 1
  if type(old) == "number" and type(new) == "number" then
    upgrade = { old = old, new = new, hash = hash,
      goes_down = from.version ~= nil and new < old }
  end
end

--- Notes a state that the user's migrate gets.
---@param instance table a service, or its image
function downgrade.mark(instance)
  local own = instance._service
  if upgrade and (upgrade.goes_down or own.highest_version) then
    upgrade.hashes = state.hash_fields(instance, upgrade.hash)
    upgrade.serial = own.timers.serial
  end
end

--- Notes whether migrate has changed that state since, or has started a task.
---@param instance table
function downgrade.compare(instance)
  if upgrade and upgrade.hashes and not upgrade.has_changed then
    local hashes = state.hash_fields(instance, upgrade.hash)
    upgrade.has_changed = upgrade.hash(hashes) ~= upgrade.hash(upgrade.hashes)
      or timers.next_queued(instance._service.timers, upgrade.serial) ~= nil
  end
end

--- Ends an upgrade.
---@param own raft.service.State
function downgrade.finish(own)
  if not upgrade then
    return
  end
  local highest = own.highest_version
  if upgrade.has_changed and highest and upgrade.old < highest then
    own.repeated_migrations = (own.repeated_migrations or 0) + 1
  elseif upgrade.goes_down and not upgrade.has_changed then
    own.highest_version = math.max(upgrade.old, highest or upgrade.old)
  end
  if own.highest_version and upgrade.new >= own.highest_version then
    own.highest_version = nil
  end
  upgrade = nil
end

return downgrade
