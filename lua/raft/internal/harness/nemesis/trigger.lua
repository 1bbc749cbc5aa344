-- SPDX-License-Identifier: MIT
--
-- trigger.lua - lets a fault wait until a process prints a line (the option
-- 'on'). A fault that such a line has set off is a strike.

local active_faults = require "raft.internal.harness.nemesis.active"
local cycle = require "raft.internal.harness.nemesis.cycle"
local tail = require "raft.internal.harness.backend.tail"

---@class Trigger the state of one option 'on' in one run
---@field key any
---@field on string a Lua pattern
---@field has_waited boolean? its turn has come
---@field has_seen boolean? the line has come
---@field struck_at integer? when its latest strike began
---@field begun integer strikes
---@field ended integer strikes

local trigger = {}

-- Outside a scenario's nemesis, the end of the workload may never end a wait.
local WAIT_US = 30 * 1000 * 1000

--- Returns a trigger of a run, and creates it if necessary. Ends the run as not
--- applicable if the cluster cannot have triggers.
---@param cluster Cluster
---@param key any identifies the trigger
---@param on string
---@return Trigger
function trigger.of(cluster, key, on)
  local kind = cluster.handle.kind
  if kind == "simulator" or kind == "program" then
    cluster:not_applicable("a fault with the option 'on' needs luaraft chaos,"
      .. " with a machine or a driver")
  end
  local list = active_faults.of(cluster).triggers
  for _, awaited in ipairs(list) do
    if awaited.key == key then
      return awaited
    end
  end
  list[#list + 1] = { key = key, on = on, begun = 0, ended = 0 }
  return list[#list]
end

--- Counts the strikes of a run.
---@param cluster Cluster
---@return integer begun
---@return integer ended
function trigger.count(cluster)
  local begun, ended = 0, 0
  for _, awaited in ipairs(active_faults.of(cluster).triggers) do
    begun, ended = begun + awaited.begun, ended + awaited.ended
  end
  return begun, ended
end

-- Like tail.follow, for the trace records that members of luaraft print.
local function follow_trace(handle, accepts)
  local _, seen = handle:trace_span()
  return function()
    local first, last = handle:trace_span()
    for at = math.max(first, seen + 1), last do
      local text, _, id = handle:trace(at)
      local is_own_note = handle.kind == "service" or text:find "^sim%."
      if not is_own_note and accepts(text, id) then
        return text, id
      end
    end
    seen = last
  end
end

--- Waits until a process prints the line of a trigger.
---@param cluster Cluster
---@param awaited Trigger
---@param target any whose lines count
---@param ends integer? when to give up
---@return integer? id the process; nil: no further strike is due
function trigger.await(cluster, awaited, target, ends)
  local active, handle = active_faults.of(cluster), cluster.handle
  local function accepts(line, id)
    return line:find(awaited.on) and active:matches(cluster, target, id)
  end
  awaited.has_waited = true
  local printed = tail.follow(handle:process_logs(), accepts)
  local traced = follow_trace(handle, accepts)
  if not (ends or handle.journal:follows()) then
    ends = cluster:now() + WAIT_US
  end
  while cluster:is_running() and cluster:now() < (ends or math.huge) do
    if awaited.begun > 0
       and trigger.count(cluster) >= (active.strikes_wanted or math.huge) then
      return nil
    end
    local id = select(2, printed()) or select(2, traced())
    if id then
      awaited.has_seen = true
      return id
    end
    cycle.sleep(cluster, 0)
  end
end

--- Records that a strike has begun.
---@param cluster Cluster
---@param awaited Trigger
function trigger.begin(cluster, awaited)
  awaited.begun, awaited.struck_at = awaited.begun + 1, cluster:now()
end

--- Waits until a number of strikes have ended and each trigger has struck. Then
--- gives the last victim time to do harm, without further strikes.
---@param cluster Cluster
---@param count integer
---@param limit_us integer
function trigger.await_strikes(cluster, count, limit_us)
  local function is_enough()
    local begun, ended = trigger.count(cluster)
    return ended == begun and not trigger.problem(cluster, count)
  end
  active_faults.of(cluster).strikes_wanted = count
  local ends = cluster:now() + limit_us
  repeat -- a user's nemesis may reach a new trigger during the sleep
    local left = ("%.0fus"):format(math.max(ends - cluster:now(), 0))
    if not cluster:wait_until(is_enough, left) then
      return
    end
    cluster:sleep "1s"
  until is_enough()
end

--- Says why the strikes of a run do not support a pass, if they do not.
---@param cluster Cluster
---@param strikes integer? the scenario's option 'strikes'
---@return string?
function trigger.problem(cluster, strikes)
  local unreached -- comes last, since another wait may be the cause
  for _, awaited in ipairs(active_faults.of(cluster).triggers) do
    if not awaited.has_waited then
      unreached = unreached or awaited
    elseif not awaited.has_seen then
      return ('no target printed a line that matches the Lua pattern "%s"'
        .. " while the nemesis waited; if its output is buffered, flush it"
        .. " after each line"):format(awaited.on)
    elseif awaited.begun == 0 then
      return ('a line matched "%s", but the fault could never strike that'
        .. " process"):format(awaited.on)
    end
  end
  if unreached then
    return ('the run ended before the turn of the fault with on = "%s"; raise'
      .. " the duration"):format(unreached.on)
  end
  local begun = trigger.count(cluster)
  if begun < (strikes or 0) then
    return ("expected %d strikes of faults with the option 'on' within the"
      .. " duration, got %d"):format(strikes, begun)
  end
end

return trigger
