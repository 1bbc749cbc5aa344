-- SPDX-License-Identifier: MIT
--
-- result.lua - the lines that luaraft sim and luaraft chaos print with --json.
--
-- Each line is an object with type = "result", which distinguishes it from
-- other JSON output. Times are in microseconds. docs/reference/json.md lists
-- the keys.

local core = require "raft.core"
local json = require "raft.internal.support.json"

local result = {}

-- Inconclusive outcomes: the run neither found a violation nor passed.
local INCONCLUSIVE = { unknown = "unknown",
  ["not applicable"] = "not_applicable" }

-- Copies the counts that are not zero. JSON shows the copy as an object even if
-- it is empty.
local function counts(by_name)
  local copy = {}
  for name, count in pairs(by_name or {}) do
    copy[name] = count ~= 0 and count or nil
  end
  return core.map(copy)
end

--- Builds the JSON line that reports one result.
---@param failure RunFailure? nil: all checks passed
---@param more table further keys; 'faults' and 'nemeses' are counts by name
---@return string line
function result.line(failure, more)
  local line = { type = "result", ok = failure == nil,
    verdict = failure and (INCONCLUSIVE[failure.name] or "failed") or "ok" }
  for key, value in pairs(more) do
    line[key] = value
  end
  line.faults, line.nemeses = counts(more.faults), counts(more.nemeses)
  if failure then
    line.failure = { name = failure.name, text = failure.text,
      seed = failure.seed, time_us = failure.time, stderr = failure.stderr }
    if failure.search and not (failure.seeds or failure.time) then
      line.failure.time_us = 0 -- no cluster has repeated the search's failure
    end
  end
  return json.encode(line) .. "\n"
end

return result
