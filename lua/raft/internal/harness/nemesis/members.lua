-- SPDX-License-Identifier: MIT
--
-- members.lua - the fault "membership": members lose their vote and regain it,
-- or are replaced by spares (processes that are not in the configuration yet).
--
-- The fault registry (nemesis/active.lua) holds the intended membership, called
-- the plan. A request to change the membership may be refused or lost, so each
-- request lists all intended members and does not depend on earlier requests.
-- Fewer than half of the members are learners at any time. A removed member
-- never returns, because ids are not reused.

local members = {}

members.KINDS = { "vote", "replace" }

-- How many times to try to give a member its vote back while there is no leader
-- to ask.
local REQUESTS_MAX = 20
local PAUSE = "100ms" -- pause between two requests

-- Returns the membership that the nemesis wants the cluster to have. It starts
-- as the initial configuration.
local function plan_of(cluster, active)
  if not active.plan then
    local plan = { is_in = {}, spares = cluster:spares() }
    for _, id in ipairs(cluster:members()) do
      plan.is_in[id] = true
    end
    for _, id in ipairs(plan.spares) do
      plan.is_in[id] = nil
    end
    active.plan = plan
  end
  return active.plan
end

-- Asks the leader to adopt the membership that the nemesis wants. Returns nil
-- if there is no leader.
local function request_members(cluster, active)
  local plan, voters, learners = plan_of(cluster, active), {}, {}
  for _, id in ipairs(cluster:members()) do
    if plan.is_in[id] then
      local list = active:is_held("vote", id) and learners or voters
      list[#list + 1] = id
    end
  end
  active:note_action(cluster)
  return cluster:inject(nil, "set_members", voters,
    learners[1] and learners or nil)
end

local function count_of(cluster, active)
  local members_now, without = 0, 0
  for _, id in ipairs(cluster:members()) do
    if plan_of(cluster, active).is_in[id] then
      members_now = members_now + 1
      without = without + (active:is_held("vote", id) and 1 or 0)
    end
  end
  return members_now, without
end

-- Demotes a voter to a learner, and promotes it again when the fault ends.
local function vote(cluster, active, id)
  local all, without = count_of(cluster, active)
  if (without + 1) * 2 >= all then
    return nil
  end
  active:hold("vote", id)
  if not request_members(cluster, active) then
    active:release("vote", id)
    return nil
  end
  return {
    targets = { id }, what = "vote", name = "membership vote",
    finish = function ()
      for _ = 1, REQUESTS_MAX do
        if request_members(cluster, active) or not cluster:is_running() then
          return
        end
        cluster:sleep(PAUSE)
      end
    end,
  }
end

-- Permanently replaces a member with a spare: a process that has not been in
-- the configuration yet.
local function replace(cluster, active, id)
  local plan = plan_of(cluster, active)
  local spare = plan.spares[1]
  if not spare then
    return nil
  end
  plan.is_in[id], plan.is_in[spare] = nil, true
  if not request_members(cluster, active) then
    plan.is_in[id], plan.is_in[spare] = true, nil
    return nil
  end
  table.remove(plan.spares, 1)
  return { targets = { id, spare }, is_momentary = true,
           name = "membership replace" }
end

--- Starts a membership change. A run never combines membership changes with
--- lost disks, because a disk may be lost only if a majority of voters keeps
--- its data, and a change makes the set of voters uncertain.
---@param cluster Cluster
---@param active ActiveFaults
---@param o table the options of the fault
---@return table? fault see nemesis/kinds.lua; nil: no change is possible now
function members.begin(cluster, active, o)
  local id = active:pick(cluster, o.target, "vote")
  if not id or active.lost_count > 0 or not plan_of(cluster, active).is_in[id]
  then
    return nil
  end
  local change = o.kind == "replace" and replace or vote
  local fault = change(cluster, active, id)
  active.has_changed = active.has_changed or fault ~= nil
  return fault
end

return members
