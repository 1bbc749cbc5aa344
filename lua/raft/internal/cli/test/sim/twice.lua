-- SPDX-License-Identifier: MIT
--
-- twice.lua - runs a seed twice and compares both runs: hash, counters,
-- result, every event and the history.

local json = require "raft.internal.support.json"

local twice = {}

-- These fields of a result are left out of the field-by-field comparison. The
-- history is compared separately, event by event.
local SKIPPED = { history = true, traceback = true, detail = true,
                  check = true, nemeses = true, line_hits = true }

local function lines_of(subject, seed)
  local lines = {}
  local result = subject.run(seed, function(handle)
    local first, last = handle:trace_span()
    for at = first, last do
      local text, time, member, term = handle:trace(at)
      lines[#lines + 1] = ("%.0f us, member %d, term %d: %s"):format(time,
        member, term, text)
    end
  end)
  for _, event in ipairs(result.history and result.history:events() or {}) do
    lines[#lines + 1] = "history: " .. json.encode(event)
  end
  local names = {}
  for name in pairs(result) do
    names[#names + 1] = not SKIPPED[name] and name or nil
  end
  table.sort(names)
  for _, name in ipairs(names) do
    local ok, text = pcall(json.encode, result[name])
    lines[#lines + 1] = name .. ": " .. (ok and text
      or tostring(result[name]))
  end
  return lines, result
end

--- Tests determinism by running a seed twice and comparing the two traces.
---@param subject table the scenario or profile (cli/test/sim/subjects.lua)
---@param seed integer
---@return SimResult result of the first run
---@return string? difference the first difference; nil: there is none
function twice.run(subject, seed)
  local one, result = lines_of(subject, seed)
  local two = lines_of(subject, seed)
  for i = 1, math.max(#one, #two) do
    if one[i] ~= two[i] then
      return result, ("two runs differ, first in line %d: %s; then: %s")
        :format(i, one[i] or "nothing", two[i] or "nothing")
    end
  end
  return result
end

return twice
