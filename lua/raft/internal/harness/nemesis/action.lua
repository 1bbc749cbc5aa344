-- SPDX-License-Identifier: MIT
--
-- action.lua - begins one of a driver's actions, and waits for its outcome.
-- chaos/external/actions.lua runs it.

local faults = require "raft.internal.harness.backend.faults"
local messages = require "raft.internal.support.messages"
local user_line = require "raft.internal.support.user_code.user_line"

local action = {}

--- Begins an action. Ends the run as not applicable if there is no such action.
---@param cluster Cluster
---@param id integer
---@param name string
---@return ActionAttempt? attempt nil: the member is not running, or already
--- performs this action
function action.begin(cluster, id, name)
  if type(name) ~= "string" then
    user_line.raise("cluster:action: "
      .. select(2, messages.expected("the name of an action", name)))
  end
  local lack = cluster.handle:lacks(faults.row "action", { name = name })
  if lack then
    cluster:not_applicable(lack.text)
  end
  local attempt = cluster.handle:begin_action(id, name)
  if attempt and cluster:is_running() then
    cluster.handle.journal:note("action", id, name)
  end
  return attempt
end

--- Waits until an action has ended. The back end limits how long that takes.
---@param cluster Cluster
---@param attempt ActionAttempt
function action.await(cluster, attempt)
  while not attempt.is_over do
    cluster:sleep "5ms"
  end
end

--- Begins the fault of nemesis.action.
---@param cluster Cluster
---@param active ActiveFaults
---@param o table its options
---@return Fault?
function action.inject(cluster, active, o)
  local id = active:pick(cluster, o.target, "process")
  local attempt = id and action.begin(cluster, id, o.name)
  if not attempt then
    return nil
  end
  return { targets = { id }, name = o.name, hold = function()
    action.await(cluster, attempt)
  end }
end

--- Begins the action of a schedule's call { "action", id, name }.
---@param cluster Cluster
---@param id integer
---@param name string
---@return Process? process ends with the action
function action.replay(cluster, id, name)
  local attempt = action.begin(cluster, id, name)
  return attempt and cluster:spawn(action.await, cluster, attempt)
end

return action
