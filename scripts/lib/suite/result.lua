-- SPDX-License-Identifier: MIT
--
-- result.lua - counts what passed and failed in a stage.
--
-- Specs are counted from the line "specs: N passed, N failed, N pending" in a
-- job's output, and each pending one has a line "pending: FILE: NAME". A job
-- that cannot run here prints "skipped: REASON" instead, and exits with 0 or
-- 77.

local result = {}

---@class suite.Omission a pending spec, or the skipped stage itself
---@field file string? of the spec
---@field text string the name of the spec, or why the stage was skipped

---@class suite.Result
---@field passed integer
---@field failed integer
---@field pending integer
---@field cpu number seconds of processor time
---@field skipped string? why the stage did not run
---@field omissions suite.Omission[]
---@field failures { ended: suite.Ended?, why: string }[]

local COUNTS = "\nspecs: (%d+) passed, (%d+) failed, (%d+) pending"

local function last_counts(log)
  local counts
  for passed, failed, pending in ("\n" .. log):gmatch(COUNTS) do
    counts = { passed = tonumber(passed), failed = tonumber(failed),
      pending = tonumber(pending) }
  end
  return counts
end

--- Returns whether a job has run specs to their end, and nothing has failed.
---@param ended suite.Ended
---@return boolean
function result.has_passed_specs(ended)
  local counts = last_counts(ended.log)
  return counts ~= nil and counts.failed == 0 and ended.status == 0
    and not ended.is_late
end

--- Returns a result without any job.
---@return suite.Result
function result.new()
  return { passed = 0, failed = 0, pending = 0, cpu = 0, failures = {},
    omissions = {} }
end

--- Adds failures to a result.
---@param sum suite.Result
---@param count integer
---@param why string
---@param ended suite.Ended? the job that failed
function result.fail(sum, count, why, ended)
  sum.failed = sum.failed + count
  table.insert(sum.failures, { why = why, ended = ended })
end

--- Lists the pending specs in the output of a job.
---@param log string
---@return suite.Omission[]
function result.pending_in(log)
  local list, counts = {}, last_counts(log)
  for file, text in ("\n" .. log):gmatch "\npending: (%S+): ([^\n]*)" do
    list[#list + 1] = { file = file, text = text }
  end
  if counts and counts.pending > #list then
    list[#list + 1] = { file = "?", text = "the job does not name them" }
  end
  return list
end

local function why_late(ended)
  local why = ("killed at its time limit of %g s"):format(ended.job.limit)
  local path = ended.log:match "^.*\nrunning: ([^\n]*)"
  if path then
    return why .. ", in " .. path
  end
  return why
end

--- Adds up the jobs of a stage. Besides failed specs, each of these counts as
--- one failure: a job that failed although no spec did; a job of a stage named
--- specs-… that has crashed; and such a stage if it ran no specs at all.
---@param name string of the stage
---@param jobs suite.Ended[]
---@return suite.Result
function result.of(name, jobs)
  local sum, has_specs = result.new(), name:find "^specs%-" ~= nil
  for _, ended in ipairs(jobs) do
    local counts = last_counts(ended.log)
    local skipped = ("\n" .. ended.log):match "\nskipped: ([^\n]*)"
    sum.cpu = sum.cpu + ended.cpu
    if counts then
      sum.passed = sum.passed + counts.passed
      sum.pending = sum.pending + counts.pending
    end
    for _, omission in ipairs(result.pending_in(ended.log)) do
      table.insert(sum.omissions, omission)
    end
    if ended.is_late then
      result.fail(sum, 1, why_late(ended), ended)
    elseif counts and counts.failed > 0 then
      -- busted's exit code is the number of failures, so 256 failures give 0.
      result.fail(sum, counts.failed, counts.failed .. " failed", ended)
    elseif has_specs and not counts and not skipped then
      result.fail(sum, 1, "no count of specs: it crashed", ended)
    elseif ended.status ~= 0 and not (skipped and ended.status == 77) then
      result.fail(sum, 1, "exit code " .. ended.status, ended)
    elseif skipped and not counts then
      sum.skipped = skipped
      table.insert(sum.omissions, { text = skipped })
    end
  end
  if has_specs and sum.passed + sum.failed == 0 and not sum.skipped then
    result.fail(sum, 1, "ran no specs")
  end
  return sum
end

return result
