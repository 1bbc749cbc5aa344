-- SPDX-License-Identifier: MIT
--
-- finding.lua - makes the finding of lint's report from a runner's failure.

local Runner = require "raft.testing.runner"
local explain = require "raft.testing.compare.explain"
local shrink = require "raft.testing.shrink"
local spec = require "raft.testing.spec"
local story = require "raft.testing.story"

local finding = {}

--- Describes a failure, with the latest command before it.
---@param runner raft.testing.Runner
---@param failure table a raft.testing.Failure, which needs no key
---@return table finding see raft.lint.Report
function finding.at(runner, failure)
  local found = { kind = failure.kind, text = failure.text,
    traceback = failure.traceback }
  for index = failure.index or #runner.log, 1, -1 do
    local entry = runner.log[index]
    if not entry.elapsed then
      found.index, found.caller = index, entry.client
      found.command, found.shown = entry.command, explain.show(entry.command)
      break
    end
  end
  return found
end

--- Describes a runner's failure, with a spec of the steps that it needs.
---@param runner raft.testing.Runner
---@param handlers raft.lint.Handlers
---@return table? finding nil: the runner has not failed
function finding.shrunk(runner, handlers)
  local failure = runner.failure
  if not failure then
    return nil
  elseif failure.kind == "unusable" or failure.kind == "commands" then
    return { kind = failure.kind, text = failure.text }
  end
  -- The lines and warnings of these attempts are no part of the report.
  local other = Runner.new(runner.path, runner.options)
  other.counts_lines, other.stops_at_errors = false, runner.stops_at_errors
  local steps = shrink.run(other, runner.steps, failure.key, handlers,
    runner.options.progress or function() end)
  local found = finding.at(runner, failure)
  if runner.stops_at_errors and other.failure then -- a search has no one log
    found = finding.at(other, other.failure)
  end
  found.calls, found.is_confirmed = #steps, other.failure ~= nil
  if other.failure then
    found.story = story.of_failure(other, steps)
  else
    found.story = story.of_failure(runner, {})
  end
  found.spec = spec.of(other, steps, handlers, other.failure or failure)
  other:close()
  return found
end

return finding
