-- SPDX-License-Identifier: MIT
--
-- tasks.lua - what a dry run prints about tasks and index rebuilds.

local background = require "raft.internal.member.upgrade.checks.background"
local printable = require "raft.internal.support.printable"

local tasks = {}

local BATCH_STEPS = 1000 * 1000 -- more make commands wait noticeably

--- Adds a warning for each job that fails only with the new code.
---@param texts string[]
---@param report raft.upgrade.Report
function tasks.add_warnings(texts, report)
  for _, job in ipairs(report.tasks or {}) do
    if job.error and not job.fails_anyway then
      texts[#texts + 1] = printable.line(("%s stops: %s"):format(
        background.name_of(job), job.error))
    end
  end
end

--- Describes the jobs, in whole lines.
---@param report raft.upgrade.Report
---@return string
function tasks.text(report)
  local lines = {}
  local function add(format, ...)
    lines[#lines + 1] = printable.line(format:format(...)) .. "\n"
  end
  for _, job in ipairs(report.tasks or {}) do
    local name = background.name_of(job)
    if job.outcome == "finished" then
      add("after the upgrade, %s runs %s", name, background.duration_text(job))
    elseif job.fails_anyway then
      add("remark: %s stops, as with the old code: %s", name, job.error)
    end
    for _, index in ipairs(job.indexes or {}) do
      add("remark: the index %s of %s refuses %s", index, job.collection,
        background.duration_text(job))
    end
    if job.batch_steps > BATCH_STEPS then
      add("remark: a batch of %s takes %.0f steps, while commands wait. Give"
        .. " records.%s a smaller option batch", name, job.batch_steps,
        job.kind == background.REBUILD and "from" or "task")
    end
  end
  if report.tasks then
    add("tasks and rebuilds change the service's size by %+.0f bytes",
      report.task_bytes)
  end
  return table.concat(lines)
end

return tasks
