-- SPDX-License-Identifier: MIT
--
-- reruns.lua - finds the failed timers that an upgrade runs again. It reads the
-- state, since a service may have its own query "timers.failed".

local encoded = require "raft.internal.member.upgrade.checks.encoded"
local private = require "raft.machine.private"
local timers = require "raft.service.timers"
local version = require "raft.internal.member.upgrade.version"

local reruns = {}

local NAMED_MAX = 10

---@class raft.upgrade.Reruns
---@field count integer how many failed timers would run again
---@field timers raft.client.FailedTimer[] the oldest of them

-- Returns a field of raft.service.Timers, or nil.
local function read(machine, name)
  local answer = version.decode((machine:look(version.encode { fields = true,
    steps = private.timers_path(name) })))
  return encoded.read(answer.bytes)
end

---@param machine raft.core.Machine has just converted its state
---@return raft.upgrade.Reruns? reruns nil: there are none
function reruns.find(machine)
  local due = read(machine, "retry") and read(machine, "due") or {}
  local places, failed, named = {}, {}, {}
  for place, timer in encoded.pairs(due) do
    if timers.runs_again(place, timer) then
      places[#places + 1], failed[place] = place, timer
    end
  end
  table.sort(places)
  for i = 1, math.min(#places, NAMED_MAX) do
    named[i] = timers.describe_failed(failed[places[i]])
  end
  return places[1] and { count = #places, timers = named }
end

return reruns
