-- SPDX-License-Identifier: MIT
--
-- custom.lua - runs the functions of a user's own fault (nemesis.custom).
--
-- They may do more than call fault methods of the cluster. So a replay calls
-- them again, with the same random numbers. It finds them by name in the
-- nemesis of the original scenario. A fault that a hand-written nemesis runs
-- cannot be found there, and the journal gets its fault methods instead.

local active_faults = require "raft.internal.harness.nemesis.active"
local cycle = require "raft.internal.harness.nemesis.cycle"
local options = require "raft.internal.support.options"
local printable = require "raft.internal.support.printable"
local random = require "raft.internal.support.random"
local user_line = require "raft.internal.support.user_code.user_line"

---@class CustomRun one occurrence of a custom fault
---@field whole Process ends when the fault has ended
---@field acting Process? calls 'act', and then waits for the time 'lasts'
---@field name string
---@field failure string|false|nil the error that 'act' has returned, or false

-- These refer to their cluster. In the weak table of nemesis/active.lua, they
-- would keep it alive on Lua 5.1.
---@class Cluster
---@field custom_runs CustomRun[]

local custom = {}

local function collect(by_name, nemesis)
  if getmetatable(nemesis) ~= cycle.Nemesis then
    return
  end
  local o = nemesis.custom
  if o then
    by_name[o.name] = by_name[o.name] or {}
    table.insert(by_name[o.name], o)
  end
  for _, one in ipairs(nemesis.inner or {}) do
    collect(by_name, one)
  end
end

--- Lets schedules find the custom faults of a scenario and of its originals.
---@param cluster Cluster
---@param settings table the options of the scenario
function custom.register(cluster, settings)
  if settings.inherited then
    custom.register(cluster, settings.inherited)
  end
  collect(active_faults.of(cluster).customs, settings.nemesis)
end

local function perform(cluster, run, o, id, length_us)
  local has_acted = false
  run.acting = cluster:spawn(function()
    if cluster:is_running() then
      has_acted = true
      local ok, message = user_line.call(o.act, cluster, id)
      run.failure = false
      if ok == false or ok == nil and message then
        run.failure = printable.line(tostring(message or ok))
      end
      if o.heal then
        cycle.sleep(cluster, length_us)
      end
    end
  end)
  run.acting:wait()
  if has_acted and o.heal then
    user_line.call(o.heal, cluster, id)
  end
end

-- Returns a process that ends when the fault has ended.
local function begin(cluster, o, id, recorded)
  local active, journal = active_faults.of(cluster), cluster.handle.journal
  local length_us = recorded.lasts or cycle.draw(cluster, o.lasts)
  local seed = recorded.seed or cluster:random(random.MAX)
  local run = { name = o.name }
  run.whole = cluster:spawn(perform, cluster, run, o, id, length_us)
  cluster.generator:split(run.whole.thread, seed)
  table.insert(cluster.custom_runs, run)
  for nth, known in ipairs(active.customs[o.name] or {}) do
    if known.act == o.act and known.heal == o.heal then
      journal:ignore(run.whole.thread)
      journal:note("custom", id, o.name, { seed = seed,
        nth = nth > 1 and nth or nil,
        lasts = o.heal and ("%.0fus"):format(length_us) })
      break
    end
  end
  return run.whole
end

--- Begins the fault of nemesis.custom. Other faults may hit its target
--- meanwhile, unless they have the same name.
---@param cluster Cluster
---@param active ActiveFaults
---@param o table its options
---@return Fault?
function custom.inject(cluster, active, o)
  local id = active:pick(cluster, o.target, "process")
  local what = "custom " .. o.name
  if not id or active:is_held(what, id) then
    return nil
  end
  local process = begin(cluster, o, id, {})
  return { targets = { id }, name = o.name, what = what, hold = function()
    process:wait()
  end }
end

-- 'nth' tells faults of the same name apart.
local RECORDED = { nth = { "whole", min = 1, default = 1 },
                   lasts = { "duration" }, seed = { "whole", min = 1 } }

--- Begins the fault of a schedule's call { "custom", id, name, given }.
---@param cluster Cluster
---@param id integer
---@param name string
---@param opts table?
---@return Process
function custom.replay(cluster, id, name, opts)
  local active, where = active_faults.of(cluster), "nemesis.schedule: custom"
  active.is_misused = true -- remains if an error is raised
  local recorded = options.check(where, opts, RECORDED)
  local o = (active.customs[name] or {})[recorded.nth]
  if not o then
    user_line.raise(('%s: the scenario has no nemesis.custom named "%s"')
      :format(where, tostring(name)))
  end
  active.is_misused = nil
  return begin(cluster, o, id, recorded)
end

--- Stops each 'act' and waits for each 'heal', at the end of the workload.
--- cluster:heal_all does not know how to end these faults.
---@param cluster Cluster
function custom.end_all(cluster)
  local runs = cluster.custom_runs
  for _, run in ipairs(runs) do
    if run.acting then
      run.acting:stop()
    end
  end
  for _, run in ipairs(runs) do
    run.whole:wait()
  end
end

--- Returns a doubt for each 'act' that has returned an error. It is only a
--- remark if the same fault has also succeeded in this run.
---@param cluster Cluster
---@return Doubt[]
function custom.examine(cluster)
  local findings, has_worked = {}, {}
  for _, run in ipairs(cluster.custom_runs) do
    has_worked[run.name] = has_worked[run.name] or run.failure == false
  end
  for _, run in ipairs(cluster.custom_runs) do
    if run.failure then
      table.insert(findings, { name = "failed_act", key = run.name,
        is_certain = true, is_remark = has_worked[run.name],
        text = ('the act of the fault "%s" returned an error: %s'):format(
          run.name, run.failure) })
    end
  end
  return findings
end

return custom
