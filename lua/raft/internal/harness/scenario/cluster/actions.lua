-- SPDX-License-Identifier: MIT
--
-- actions.lua - the method of a scenario's cluster that runs an action of the
-- driver. Unlike those of faults.lua, it takes time, and so it is recorded for
-- a replay when it begins.

local action = require "raft.internal.harness.nemesis.action"
local arguments = require "raft.internal.harness.scenario.arguments"

---@class Cluster
local Cluster = {}

--- Runs [the driver's action](docs/reference/drivers.md#actions) of that 'name'
--- on a member, and waits.
---@param id integer
---@param name string
---@return true? has_succeeded
---@return string? message
function Cluster:action(id, name)
  arguments.check_id(self, "cluster:action", id)
  local attempt = action.begin(self, id, name)
  if not attempt then
    return nil, ("member %d is not running, or already performs %s"):format(id,
      name)
  end
  action.await(self, attempt)
  if attempt.error then
    return nil, attempt.error
  end
  return true
end

return Cluster
