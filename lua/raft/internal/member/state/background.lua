-- SPDX-License-Identifier: MIT
--
-- background.lua - describes the tasks and the computed indexes of a service,
-- under any library. It runs in the machine's Lua state, and changes nothing.

local ordered = require "raft.ordered"
local private = require "raft.machine.private"

local background = {}

-- How the places of queued, held and failed timers begin (service/timers.lua).
local PREFIXES = { "w-", "s-", "f" }

---@class raft.state.Task: raft.client.Progress
---@field collection string? where it is; nil if only its last function is left
---@field records integer of the collections of its unfinished selections

---@class raft.state.Background
---@field tasks raft.state.Task[] the queued ones, the held, then the failed
---@field indexes { collection: string, name: string, refuses: boolean }[]
--- the computed ones, in no order
---@field steps table<string, integer> what the handlers of each kind of task
--- took in the machine's last call. Only raft.atomic counts steps

local function describe(instance, hooks, timer)
  local task, records = timer.task, 0
  for _, source in ipairs(task.sources) do
    local collection = rawget(instance, source.collection)
    if hooks.is_collection(collection) then
      records = records + ordered.count(collection.rows)
    end
  end
  return { kind = timer[1], key = timer[2] or nil, done = task.done,
    waits = task.waits, error = timer[3], record = timer[3] and task.record,
    collection = task.sources[1] and task.sources[1].collection,
    records = records }
end

---@param instance table the machine
---@return raft.state.Background
function background.of(instance)
  local own, tasks, indexes = private.of(instance), {}, {}
  local hooks = own and instance["service.records"]
  if not (own and hooks) then
    return { tasks = tasks, indexes = indexes, steps = {} }
  end
  for _, prefix in ipairs(PREFIXES) do
    for place, timer in ordered.next, own.timers.due, prefix do
      if string.sub(place, 1, #prefix) ~= prefix then
        break
      elseif timer.task then
        tasks[#tasks + 1] = describe(instance, hooks, timer)
      end
    end
  end
  for field, value in next, instance do
    for name, index in next, hooks.is_collection(value) and value.indexes or {}
    do
      if index.inputs then
        indexes[#indexes + 1] = { collection = field, name = name,
          refuses = index.is_building == true }
      end
    end
  end
  return { tasks = tasks, indexes = indexes,
    steps = instance["service.library"].running.task_steps or {} }
end

return background
