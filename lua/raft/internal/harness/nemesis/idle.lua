-- SPDX-License-Identifier: MIT
--
-- idle.lua - finds the faults of a nemesis that have never struck.

local active_faults = require "raft.internal.harness.nemesis.active"
local custom = require "raft.internal.harness.nemesis.custom"
local cycle = require "raft.internal.harness.nemesis.cycle"
local user_line = require "raft.internal.support.user_code.user_line"

---@class Cluster
---@field first_nemesis Nemesis|false the first that has run. Later ones may
--- come from a loop, whose last round is cut short.
---@field nemesis_process Process|false runs the nemesis beside a workload

local idle = {}

local function has_struck(active, nemesis)
  for _, part in ipairs(nemesis.inner or {}) do
    if has_struck(active, part) then
      return true
    end
  end
  return active.struck[nemesis.fault] == true
end

-- Returns whether the end of the workload has stopped a process of the user's
-- code before its first fault.
local function has_only_waited(process)
  return not process.has_faulted and coroutine.status(process.thread) ~= "dead"
end

-- Returns whether the fault may consist of a client's calls, as a flood does.
local function makes_load(process)
  return process.has_called
    and (process.where == "client" or process.where == "cluster:sleep")
end

local function doubt_of_wait(cluster, process, label, path)
  return { name = "idle_fault", key = path, is_remark = makes_load(process),
    text = ("%s%s never struck: it still waited here when the workload ended")
      :format(user_line.place(process.thread) or cluster.place, label) }
end

-- Returns a process that ran the 'act' of a custom fault, unless one of them
-- has returned or caused a fault.
local function waiting_act(cluster, name)
  local process
  for _, run in ipairs(cluster.custom_runs) do
    if run.name == name and run.acting then
      if run.failure ~= nil or run.acting.has_faulted then
        return nil
      elseif has_only_waited(run.acting) then
        process = run.acting
      end
    end
  end
  return process
end

-- 'path' is the position among the combined nemeses, which is the same in each
-- seed. 'excuse' says why a mix has left this nemesis out.
local function visit(findings, cluster, nemesis, path, excuse)
  local active = active_faults.of(cluster)
  if nemesis.label and not has_struck(active, nemesis) then
    local why = "its turn never came"
    if nemesis.inner then
      why = "none of its faults did"
    elseif active.struck[nemesis.fault] == false then
      why = "it found no target, or another fault held the target"
    end
    table.insert(findings, { name = "idle_fault", key = path,
      text = ("%s never struck: %s"):format(nemesis.label, excuse or why),
      is_remark = excuse ~= nil })
  end
  local act = nemesis.custom and waiting_act(cluster, nemesis.custom.name)
  if act then
    table.insert(findings, doubt_of_wait(cluster, act, nemesis.label, path))
  end
  if nemesis.hides_parts then
    return
  end
  for i, part in ipairs(nemesis.inner or {}) do
    local part_excuse = excuse
    if nemesis.is_mix then
      part_excuse = part_excuse or part.lack(cluster, true)
      if not (part_excuse or active.drawn[part]) then
        part_excuse = "nemesis.mix has not drawn it"
      end
    end
    visit(findings, cluster, part, path .. "." .. i, part_excuse)
  end
end

--- Returns the doubts about the nemesis of a run that has ended. Saved faults
--- may miss their targets, but their acts must not fail.
---@param cluster Cluster
---@param options table the options of the scenario
---@return Doubt[]
function idle.examine(cluster, options)
  local findings = custom.examine(cluster)
  if options.inherited then
    return findings
  end
  local nemesis = options.nemesis or cluster.first_nemesis
  local process = cluster.nemesis_process
  if getmetatable(nemesis) == cycle.Nemesis then
    visit(findings, cluster, nemesis, "nemesis")
  elseif process and process.where and has_only_waited(process)
         and not next(active_faults.of(cluster).struck) then
    local doubt = doubt_of_wait(cluster, process, "the nemesis", "nemesis")
    if process.where == "cluster:sleep" and process.sleeps > 1 then
      doubt.is_remark = true -- a loop may act by means that luaraft cannot see
    end
    table.insert(findings, doubt)
  end
  return findings
end

return idle
