-- SPDX-License-Identifier: MIT
--
-- luck.lua - refuses claims in spec/real that a busy computer can break: that
-- something takes less than some time, or adds an exact number of entries,
-- although an election or a tick may add one. The rules work as in text.lua.

local source = require "scripts.lib.rules.source"

local luck = {}

-- The number of older claims in each file. These lists may only shrink.
local SPEED_CLAIMS = {
  ["client/locks_spec.lua"] = 2,
  ["client/reads_spec.lua"] = 1,
  ["http/events_spec.lua"] = 1,
  ["network/backoff_spec.lua"] = 1,
  ["node/ending_spec.lua"] = 1,
}
local ENTRY_CLAIMS = { ["client/entry_limit_spec.lua"] = 2 }

local CLOCKS = { "now", "os%.clock", "os%.time", "gettime" }

local function complaints(file, allowed, text, is_claim)
  local name, found = file.path:match "^spec/real/(.*%.lua)$", {}
  if not name then
    return found
  end
  for number, line in ipairs(source.lines(source.bare_lua(file.text))) do
    if is_claim(line) then
      found[#found + 1] = { line = number, text = text }
    end
  end
  if #found <= (allowed[name] or 0) then
    return {}
  end
  return found
end

--- Reports "now() - began < 5", also if a variable holds the difference.
function luck.speed_claim(file)
  local is_elapsed = {} -- by the name of a variable
  return complaints(file, SPEED_CLAIMS, "a bound on elapsed time: claim it in"
    .. " the simulator, or measure it in scripts/bench", function (line)
    if not line:find "[<-]" or line:find "^%s*while " then
      return false
    end
    for _, clock in ipairs(CLOCKS) do
      local before, after = line:match("^(.*)" .. clock .. "%(%) %-(.*)")
      if before then
        is_elapsed[before:match "([%w_]+) = " or ""] = true
        return after:find "<" ~= nil
      end
    end
    return is_elapsed[line:match "assert.-([%w_]+) <"]
  end)
end

--- Reports "assert.equal(before + 1, status.last)".
function luck.entry_claim(file)
  return complaints(file, ENTRY_CLAIMS, "an exact count of entries: claim it in"
    .. " the simulator", function (line)
    local field = line:match "^%s*assert%.equal%(.* %+ .*%.(%l+)%)"
    return field == "last" or field == "commit" or field == "applied"
  end)
end

luck.rules = { "speed_claim", "entry_claim" }

return luck
