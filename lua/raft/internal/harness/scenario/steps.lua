-- SPDX-License-Identifier: MIT
--
-- steps.lua - finds the steps of a script that did not do what they say.
--
-- A step is a call of a fault method from the user's code. The field 'effect'
-- of its row in backend/faults.lua says how its effect shows. A line counts as
-- effective if any of its calls was, because scripts loop over all members to
-- reach some. Calls of built-in nemeses have no line, and only update what is
-- known to be on.

local arguments = require "raft.internal.harness.scenario.arguments"
local doubts = require "raft.internal.checker.doubts"
local faults = require "raft.internal.harness.backend.faults"
local ordered = require "raft.ordered"
local printable = require "raft.internal.support.printable"

local steps = {}

steps.REFUSED = " refused" -- no other call dispels a doubt with such a key

---@class Step
---@field name string? the verb, with the option if it has several
---@field place string? "file.lua:12: "; nil: luaraft has made the call
---@field label string? its name in the summary, until it is counted there
---@field target string? the members that it aims at
---@field processes string[]? their states before the step
---@field is_at_once boolean? the method must not wait for its outcome
---@field is_scheduled boolean? a request that gives up when the workload ends
---@field doubt string? if it never returns; default: "refused_step"
---@field is_missed boolean? whether steps.miss was called

---@class ScriptSteps
---@field on table<string, { depth: integer, hits: integer? }> the lasting
--- faults that have begun and not ended, by kind and target
---@field pending table<string, { step: Step, has_struck: function, key: any }>
--- the steps whose effect may still come
---@field missed Doubt[] in the order of their first calls
---@field refused table<string, Doubt|{ line: string }> by line and arguments
---@field begun table<string, Step> the steps that may wait, by line
---@field struck table<string, true> the keys of the lines that had an effect
---@field counts table<string, integer> effective steps, by label
---@field current Step? see steps.take
---@field pauses table<integer, Step> by member, since the script last waited
---@field after_fault function? is called when the next fault has landed, unless
--- the script waits first
---@field requests table<string, Process> a schedule's last one, by verb
---@field cases table<string, { place: string, has_held: true? }> the names of
--- cluster:sometimes
---@field started { call: Call, place: string }[] the user's client:start calls

---@return ScriptSteps
function steps.new()
  return { on = {}, pending = {}, missed = {}, refused = {}, struck = {},
    counts = {}, begun = {}, pauses = {}, requests = {}, cases = {},
    started = {} }
end

-- ---- outcomes --------------------------------------------------------------

--- Notes that a step has had its effect.
---@param cluster Cluster
---@param step Step
function steps.strike(cluster, step)
  local script_steps = cluster.steps
  if step.place then
    script_steps.struck[step.place .. step.name] = true
    if step.label then
      script_steps.counts[step.label] =
        (script_steps.counts[step.label] or 0) + 1
      step.label = nil
    end
  end
end

--- Notes that a step has had no effect. Another call from its line may still
--- have one.
---@param cluster Cluster
---@param step Step
---@param doubt string the name of the doubt
---@param text string says what happened, after the name of the step
function steps.miss(cluster, step, doubt, text)
  local missed = cluster.steps.missed
  local key = step.place and step.place .. step.name
  step.is_missed = true
  if key and not missed[key] then
    missed[key] = { name = doubt, key = key, text = key .. " " .. text }
    table.insert(missed, missed[key])
  end
end

--- Makes a remark on a step, which changes no verdict.
---@param cluster Cluster
---@param step Step
---@param text string follows the name of the step
function steps.remark(cluster, step, text)
  if step.place then
    text = step.place .. step.name .. " " .. text
    doubts.add(cluster, { name = "odd_step", key = text, text = text,
      is_certain = true })
  end
end

--- Credits a step as soon as 'has_struck' holds at a later step, or at the end.
---@param cluster Cluster
---@param step Step
---@param has_struck fun(): boolean
---@param key string? of the lasting fault whose end also ends the wait
function steps.expect(cluster, step, has_struck, key)
  if step.place then
    cluster.steps.pending[step.place .. step.name .. (key or "")] =
      { step = step, has_struck = has_struck, key = key }
  end
end

--- Credits the steps of steps.expect whose effect has come.
---@param cluster Cluster
function steps.check_pending(cluster)
  local script_steps = cluster.steps
  for id, one in pairs(script_steps.pending) do
    if one.has_struck() then
      steps.strike(cluster, one.step)
      script_steps.pending[id] = nil
    elseif one.key and not script_steps.on[one.key] then
      script_steps.pending[id] = nil
    end
  end
end

-- ---- faults that last ------------------------------------------------------

local function begin(cluster, step, kind, from, to)
  local script_steps, handle = cluster.steps, cluster.handle
  local key, row = ("%s %d %d"):format(kind, from, to), faults.LASTING[kind]
  local function hits()
    local count = handle:hits(kind, from, to)
    return count and kind == "reset" and count + handle:hits(kind, to, from)
      or count
  end
  local on = kind == "cut" and script_steps.on[key] -- only cuts are counted
    or { depth = 0, hits = row.missed and hits() }
  script_steps.on[key], on.depth = on, on.depth + 1
  if not on.hits then
    if kind == "full" then -- a service may have reserved its space
      steps.remark(cluster, step, "may have refused no write, which luaraft"
        .. " cannot see here; assert that a write fails")
    end
    return steps.strike(cluster, step)
  end
  steps.miss(cluster, step, "idle_step", "met nothing: " .. row.missed)
  steps.expect(cluster, step, function() -- unless a later step has replaced it
    return (script_steps.on[key] or on) == on and hits() > on.hits
  end, key)
end

local function finish(cluster, step, key, is_whole)
  local on = cluster.steps.on[key]
  if on then
    on.depth = is_whole and 0 or on.depth - 1
    cluster.steps.on[key] = on.depth > 0 and on or nil
    step.label = nil
    steps.strike(cluster, step)
  end
end

local function needless(cluster, step)
  steps.miss(cluster, step, "idle_undo", "found no such fault to end")
end

-- 'value' is what the script has given for the fault: false ends it. So does a
-- rate or a time of 0, which may also override an option of the scenario.
local function set(cluster, step, kind, from, to, value)
  local key = ("%s %d %d"):format(kind, from, to)
  local is_zero = kind ~= "full"
    and tonumber(tostring(value):match "^%-?[%d.]*") == 0
  if value and not is_zero then
    return begin(cluster, step, kind, from, to)
  end
  finish(cluster, step, key)
  if not is_zero then
    needless(cluster, step)
  end
end

-- Calls fn(from, to) for each direction of a link that the arguments name.
local function each_link(cluster, row, fn, ...)
  local sides = {}
  for i = 1, row.call == "..." and select("#", ...) or 2 do
    sides[i] = arguments.check_side(cluster, "cluster:" .. row.name,
      (select(i, ...)))
  end
  for i = 1, row.call == "..." and #sides or 1 do
    for j = 1, #sides do
      for _, from in ipairs(i ~= j and sides[i] or {}) do
        for _, to in ipairs(sides[j]) do
          if from ~= to then
            fn(from, to)
          end
        end
      end
    end
  end
end

-- ---- the kinds of effects --------------------------------------------------

-- Lists the states of all processes, so that any change shows.
local function processes_of(cluster)
  local states = {}
  for id = 1, cluster.member_count + ordered.count(cluster.names) do
    local status = cluster.handle:process(id)
    local runs = status.state == "up" or status.state == "opening"
    states[id] = runs and (status.paused and "paused" or "running") or "stopped"
  end
  return states
end

local function of_links(cluster, step, row, ...)
  local value = not row.is_harmless
  if row.effect.has_value then
    value = select(3, ...)
    if value == nil then
      steps.miss(cluster, step, "idle_undo", "got no delay, and slows nothing")
    end
  end
  each_link(cluster, row, function(from, to)
    set(cluster, step, row.effect.link, from, to, value)
  end, ...)
  if value == true then
    steps.miss(cluster, step, "idle_step", "names no link")
  end
end

local function of_options(cluster, step, row, id, options)
  if row.call == "options" then
    id, options = 0, id
  else
    arguments.check_id(cluster, "cluster:" .. row.name, id)
  end
  if type(options) ~= "table" or next(options) == nil then
    return steps.miss(cluster, step, "idle_step", "names no fault")
  end
  for option, kind in ordered.pairs(row.effect.options) do
    if options[option] ~= nil then
      set(cluster, { name = ("%s { %s }"):format(step.name, option),
        place = step.place, label = faults.LASTING[kind].label }, kind, id, 0,
        options[option])
    end
  end
end

--- Notes that the lasting faults have ended which one of these verbs ends.
---@param cluster Cluster
---@param verbs table<string, true>
---@param step Step? the call that has ended them
function steps.end_all(cluster, verbs, step)
  for key in pairs(cluster.steps.on) do
    if verbs[faults.LASTING[key:match "%S+"].ended_by] then
      finish(cluster, step or {}, key, true)
    end
  end
end

--- Notes that a step was refused. Only a later call with the same line and the
--- same member makes up for that.
---@param cluster Cluster
---@param step Step
---@param message string
function steps.refuse(cluster, step, message)
  local text = "was refused: " .. printable.line(message)
  steps.miss(cluster, step, "refused_step", text)
  if step.place then
    local key = step.place .. step.name
    cluster.steps.refused[key .. step.target] = { name = "refused_step",
      key = key .. steps.REFUSED, line = key, text = key .. " " .. text }
  end
end

local function of_results(cluster, step, row, ok, message)
  if not ok and row.is_harmless then
    needless(cluster, step)
  elseif not ok then
    steps.refuse(cluster, step, message)
  elseif step.place and not step.is_missed then
    cluster.steps.refused[step.place .. step.name .. step.target] = nil
    steps.strike(cluster, step)
  end
end

local function of_processes(cluster, step, row)
  local pauses, has_changed = cluster.steps.pauses, false
  for id, state in ipairs(processes_of(cluster)) do
    if state ~= step.processes[id] then
      if state == "running" and pauses[id] then
        steps.remark(cluster, pauses[id], "had no length: the script did not"
          .. " wait before it resumed the process")
      end
      pauses[id], has_changed = state == "paused" and step or nil, true
    end
  end
  if has_changed then
    steps.strike(cluster, step)
  else
    steps.miss(cluster, step, row.is_harmless and "idle_undo" or "idle_step",
      row.effect.process)
  end
end

local function is_fault(row)
  return not (row.is_harmless or row.effect.ends or row.name == "restart")
end

local function judge(cluster, step, row, ...)
  local script_steps, effect = cluster.steps, row.effect
  if script_steps.after_fault and is_fault(row) and not effect.result then
    script_steps.after_fault()
    script_steps.after_fault = nil
  end
  if effect.result then
    of_results(cluster, step, row, ...)
  elseif effect.ends then
    steps.end_all(cluster, effect.ends, step)
    needless(cluster, step)
  end
  if step.processes then
    of_processes(cluster, step, row)
  end
  return ...
end

--- Calls a fault method, and notes what it has done. The method finds its step
--- in cluster.steps.current, until it first waits.
---@param cluster Cluster
---@param step Step needs only its place, if it has one
---@param verb string
---@param method function
---@return any ... the results of the method
function steps.take(cluster, step, verb, method, ...)
  local row, first = faults.row(verb), ...
  steps.check_pending(cluster)
  step.name, step.label = step.name or ("cluster:" .. verb), row.effect.label
  step.target = tostring(first)
  if row.effect.link then -- before the method, which may strike at once
    of_links(cluster, step, row, ...)
  elseif row.effect.options then
    of_options(cluster, step, row, ...)
  elseif step.place and row.effect.process then
    step.processes = processes_of(cluster)
  elseif step.place and row.effect.result then
    cluster.steps.begun[step.place .. step.name] = step
  end
  if is_fault(row) then
    local process = cluster.processes.active
    while process and not process.has_faulted do
      process.has_faulted = true
      process = process.spawner
    end
  end
  cluster.steps.current = step
  return judge(cluster, step, row, method(cluster, ...))
end

return steps
