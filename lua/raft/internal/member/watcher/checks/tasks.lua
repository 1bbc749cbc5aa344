-- SPDX-License-Identifier: MIT
--
-- tasks.lua - remarks on a task that feeds itself, and on a costly batch.
-- Correct code can do both: a walk of a tree adds records, and still ends.

local tasks = {}

local BATCH_STEPS = 1000000
local TEXTS = {
  feeds = "the task %s feeds itself: its handler adds records ahead in its"
    .. " own selection, so it may never end; limit the selection with max",
  batch = "a batch of the task %s took %.0f steps, and commands wait"
    .. " meanwhile; give records.task the option { batch = %.0f }",
}

local function remark(watcher, task, seen, kind, ...)
  local file, line = watcher.place_of(seen.each)
  watcher:warn { kind = kind, subject = task, is_guess = true,
    file = file, line = line, text = string.format(TEXTS[kind], task, ...) }
end

---@param watcher raft.watcher.Watcher
---@return table check
function tasks.new(watcher)
  local running, check = watcher.library and watcher.library.running, {}
  if not (running and running.task_steps) then
    return check
  end
  function check.before()
    running.batches = {}
  end
  function check.after()
    for kind, seen in watcher.host.next, running.batches do
      local steps = running.task_steps[kind] or 0
      if seen.fed_at then
        remark(watcher, kind, seen, "feeds")
      end
      if steps > BATCH_STEPS and seen.count > 1 then
        remark(watcher, kind, seen, "batch", steps,
          math.max(1, math.floor(seen.count * BATCH_STEPS / steps)))
      end
    end
    running.batches = nil
  end
  return check
end

return tasks
