-- SPDX-License-Identifier: MIT
--
-- schedule.lua - the nemesis that calls methods of the cluster at given times.
--
-- Real processes do not elect the same leader in each run. So a fault can say
-- who led when it began; if another member leads in the replay, the two swap
-- their ids. That happens only while no other such fault is active, so that
-- faults which overlap keep their relation.

local action = require "raft.internal.harness.nemesis.action"
local active_faults = require "raft.internal.harness.nemesis.active"
local custom = require "raft.internal.harness.nemesis.custom"
local cycle = require "raft.internal.harness.nemesis.cycle"
local fault_rows = require "raft.internal.harness.backend.faults"
local messages = require "raft.internal.support.messages"
local needs = require "raft.internal.harness.nemesis.needs"
local schedule_steps = require "raft.internal.harness.nemesis.steps"
local trigger = require "raft.internal.harness.nemesis.trigger"
local user_line = require "raft.internal.support.user_code.user_line"

---@class ScheduledFault a list of calls such as { at = "1s", "kill", 2 }, or
--- just one call
---@field at string? of a call: the time since the nemesis began
---@field name string? the name of the fault in reports
---@field targets (integer|string)[]? the processes that reports show as hit
---@field leader integer? the member that led when the fault began, or 0. If
--- another member leads in the replay, the two swap their ids.
---@field open boolean? true: the fault lasts until the workload ends
---@field took string? how long an action or a custom fault took. If it takes
--- longer now, the calls that followed it wait for up to a second.
---@field on string? a Lua pattern. The first call waits for such a line, and
--- the other calls keep their distance from the first.
---@field target any with 'on': whose lines count; default: "any"
---@field printer integer|string|nil with 'on': the id or name that stands for
--- the process that prints the line
---@field waited string? with 'on': how long before the first call's time the
--- wait begins; default: "0s"

local schedule = {}

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

--- Returns the calls of a fault.
---@param fault ScheduledFault
---@return table[]
function schedule.calls_of(fault)
  return fault.at ~= nil and { fault } or fault
end

-- ---- playing ---------------------------------------------------------------

local function renamed(value, ids)
  if type(value) ~= "table" then
    return ids[value] or value
  end
  local list = {}
  for i, id in ipairs(value) do
    list[i] = ids[id] or id
  end
  return list
end

-- Swaps two entries of 'ids', so that 'recorded' stands for the current leader.
local function follow_leader(cluster, ids, recorded)
  local leader = cluster:leader()
  for id, actual in ipairs(ids) do
    if actual == leader and ids[recorded] then
      ids[id], ids[recorded] = ids[recorded], leader
      return
    end
  end
end

-- Returns the id of the process that has exactly this name, or else the value.
local function id_of(cluster, value)
  for id, name in pairs(cluster.names) do
    if name == value then
      return id
    end
  end
  return value
end

local function begin(cluster, about, ids)
  active_faults.of(cluster).struck[about] = true
  local targets = about.targets and renamed(about.targets, ids)
  for i, target in ipairs(targets or {}) do
    targets[i] = id_of(cluster, target)
  end
  local active = active_faults.of(cluster)
  active.has_unnamed = active.has_unnamed or not about.name
  return { left = about.count, processes = {}, is_written = not about.leader,
    band = about.name and active:open(cluster, about.name, targets or {}) or {},
    record = (about.count > 1 or about.name) and { name = about.name,
      targets = targets, open = about.open,
      took = about.took and ("%.0fms"):format(about.took / 1000),
      leader = about.leader and (ids[about.leader] or 0) } }
end

-- A wrong member is a mistake in the file, and says nothing about the cluster.
---@param cluster Cluster
---@param verb string
---@param value any an argument that stands for members
---@param takes_sides boolean it may be a list, or "clients"
local function check_members(cluster, verb, value, takes_sides)
  local list = takes_sides and type(value) == "table" and value or { value }
  for _, id in ipairs(list) do
    local is_member = type(id) == "number" and id % 1 == 0 and id >= 1
      and id <= cluster.member_count
    if id and not is_member and not (takes_sides and id == "clients")
       and not pcall(cluster.ids, cluster, id) then
      active_faults.of(cluster).is_misused = true
      user_line.raise(("nemesis.schedule: %s: %s"):format(verb, select(2,
        messages.expected(("a member, 1 to %d"):format(cluster.member_count),
        id))))
    end
  end
end

-- These calls take time. Each function returns a process that ends with it.
local LASTING = { action = action.replay, custom = custom.replay }
local IS_OF_LINK = { cut = true, reset = true, slow_link = true }

local function perform(cluster, call, ids, fault)
  if schedule_steps.is_upgrade(call) then -- later faults must not wait for it
    cluster:spawn(function() cluster:upgrade(call[2], call[3]) end)
    return
  end
  local arguments = { unpack(call, 2) }
  local _, count = fault_rows.count_arguments(fault_rows.row(call[1]))
  for i = 1, math.min(#arguments, count) do
    arguments[i] = renamed(arguments[i], ids)
    check_members(cluster, call[1], arguments[i], count > 1)
  end
  if not LASTING[call[1]] then
    cluster:inject(fault.is_written and schedule_steps.label(call) or nil,
      call[1], unpack(arguments))
    if IS_OF_LINK[call[1]] then
      active_faults.note_link(cluster, fault.band, { unpack(arguments, 1, 2) })
    end
    return
  end
  arguments[1] = id_of(cluster, arguments[1])
  local process = LASTING[call[1]](cluster, unpack(arguments))
  if process then
    table.insert(fault.processes, process)
  end
end

-- Ends the time span of a fault, once its calls that take time have ended.
local function finish(cluster, fault)
  for _, process in ipairs(fault.processes) do
    process:wait()
  end
  fault.band.to = cluster:now()
end

local ENDS_PROCESS = { crash = true, kill = true, lose_names = true }

-- Returns the members whose processes end at the same time, from one step on.
-- Another fault that follows the leader may mean other members by its ids.
local function victims(cluster, steps, first, ids)
  local list, about = {}, steps[first].about
  for at = first, #steps do
    local step = steps[at]
    if step.us ~= steps[first].us or not ENDS_PROCESS[step.call[1]]
       or step.about ~= about and (about.leader or step.about.leader) then
      break
    end
    local id = renamed(step.call[2], ids)
    check_members(cluster, step.call[1], id, false)
    for _, victim in ipairs(id and cluster:ids(id) or {}) do
      list[#list + 1] = victim
    end
  end
  return list
end

local function perform_step(cluster, steps, at, ids, fault)
  local together = victims(cluster, steps, at, ids)
  if together[2] then
    cluster.handle:freeze(together)
  end
  perform(cluster, steps[at].call, ids, fault)
end

-- Sleeps until a time, and returns whether the workload still runs.
local function runs_at(cluster, time)
  if time > cluster:now() then
    cycle.sleep(cluster, time - cluster:now())
  end
  return cluster:is_running()
end

local ROUNDING_US = 10 * 1000 -- recorded times may be off by this much

-- Keeps the order of a step and the faults that had ended before it. 'closing'
-- has their processes and recorded ends.
local function await_overdue(cluster, closing, step)
  for _, entry in ipairs(closing) do
    if not entry.is_awaited and entry.us <= step.us + ROUNDING_US then
      entry.is_awaited = true
      cluster:wait_until(function() return entry.process:is_done() end, "1s")
    end
  end
end

local function play(cluster, steps)
  local began, ids = cluster:now(), cluster:members()
  local begun, closing, active_count = {}, {}, 0
  local function close(about)
    finish(cluster, begun[about])
    active_count = active_count - (about.leader and 1 or 0)
  end
  for at, step in ipairs(steps) do
    local about = step.about
    if runs_at(cluster, began + step.us) then
      await_overdue(cluster, closing, step)
    end
    if not cluster:is_running() then
      return
    end
    local names = about.leader and ids or {}
    if not begun[about] then
      if about.leader and active_count == 0 then
        follow_leader(cluster, ids, about.leader)
        if not cluster:is_running() then
          return -- the election has outlasted the workload
        end
      end
      active_count = active_count + (about.leader and 1 or 0)
      begun[about] = begin(cluster, about, names)
    end
    local fault = begun[about]
    cluster.handle.journal:enter(fault.record) -- a replay is recorded too
    perform_step(cluster, steps, at, names, fault)
    fault.left = fault.left - 1
    if fault.left == 0 and not about.open then
      if fault.processes[1] then
        table.insert(closing, { process = cluster:spawn(close, about),
                                us = step.us + (about.took or math.huge) })
      else
        close(about)
      end
    end
  end
end

-- ---- faults that wait for a line -------------------------------------------

-- Returns the steps with fixed times, and a list of steps for each fault that
-- waits for a line. These lists are in the order in which their waits begin.
local function separate(steps)
  local timed, strikes, of = {}, {}, {}
  for _, step in ipairs(steps) do
    local about = step.about
    if about.on and not of[about] then
      of[about] = { since = step.us - about.waited }
      strikes[#strikes + 1] = of[about]
    end
    table.insert(of[about] or timed, step)
  end
  table.sort(strikes, function(a, b)
    return a.since < b.since or a.since == b.since and a[1].number < b[1].number
  end)
  return timed, strikes
end

local function play_strike(cluster, steps)
  local about, verb, since = steps[1].about, steps[1].call[1], cluster:now()
  local active = active_faults.of(cluster)
  local awaited = trigger.of(cluster, about.on, about.on)
  local what = (ENDS_PROCESS[verb] or verb == "pause") and "process" or verb
  if LASTING[verb] then
    what = ("%s %s"):format(verb, tostring(steps[1].call[3]))
  end
  local id
  repeat
    id = trigger.await(cluster, awaited, about.target)
  until not (id and active:is_held(what, id))
  if not id then
    return
  end
  local began, printer = cluster:now(), about.printer or id
  local ids = { [printer] = id, [id] = printer }
  if cluster.names[id] and not cluster.names[printer] then -- calls have names
    ids[cluster.names[id]] = printer
  end
  local fault = begin(cluster, about, ids)
  local record = fault.record or {}
  record.on, record.target = about.on, about.target
  record.printer = about.printer and id
  record.waited = ("%.0fms"):format((began - since) / 1000)
  cluster.handle.journal:enter(record)
  trigger.begin(cluster, awaited)
  active:hold(what, id)
  for at, step in ipairs(steps) do
    if not runs_at(cluster, began + step.us - steps[1].us) then
      return
    end
    perform_step(cluster, steps, at, ids, fault)
  end
  if not about.open then
    finish(cluster, fault)
    active:release(what, id)
  end
  awaited.ended = awaited.ended + 1
end

-- Lines come at other times in each run. A strike that followed another in the
-- schedule still waits for the end of that strike.
local function play_with_strikes(cluster, timed, strikes)
  local began = cluster:now()
  local playing = { [cluster:spawn(play, cluster, timed)] = math.huge }
  for _, steps in ipairs(strikes) do
    for process, last_us in pairs(playing) do
      if last_us <= steps.since + ROUNDING_US then
        process:wait()
        playing[process] = nil
      end
    end
    if runs_at(cluster, began + steps.since) then
      playing[cluster:spawn(play_strike, cluster, steps)] = steps[#steps].us
    end
  end
  for process in pairs(playing) do
    process:wait()
  end
end

-- ---- the nemesis -----------------------------------------------------------

-- Asks an external service whether it can have the faults, as other nemeses do.
local function lack(cluster, steps)
  if not needs.is_planned(cluster) then
    return nil
  end
  for _, step in ipairs(steps) do
    local call, row = step.call, fault_rows.row(step.call[1])
    local fault = fault_rows.row(row.like or row.name)
    if fault.nemesis and call[2] ~= "clients" and call[3] ~= "clients" then
      local why = cluster.handle:lacks(fault,
        fault.name == "action" and { name = call[3] } or { target = call[2] })
      if why then
        return why.text
      end
    end
  end
end

--- Makes the nemesis. It plays its faults once.
---@param faults ScheduledFault[]
---@param level integer stack level at which to report an error
---@return Nemesis
function schedule.new(faults, level)
  if type(faults) ~= "table" then
    error("nemesis.schedule: "
      .. select(2, messages.expected("a list of faults", faults)), level + 2)
  end
  local steps = schedule_steps.read(faults, level + 1)
  local timed, strikes = separate(steps)
  local scheduled = cycle.new { pause = { 0, 0 },
    inner = schedule_steps.parts(steps),
    act = function(cluster)
      if strikes[1] then
        play_with_strikes(cluster, timed, strikes)
      else
        play(cluster, timed)
      end
    end,
    prepare = function(cluster)
      for _, strike in ipairs(strikes) do
        trigger.of(cluster, strike[1].about.on, strike[1].about.on)
      end
    end,
    lack = function(cluster) return lack(cluster, steps) end }
  function scheduled.rounds(self, cluster)
    self:once(cluster)
  end
  return scheduled
end

return schedule
