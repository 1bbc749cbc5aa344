-- SPDX-License-Identifier: MIT
--
-- backend.lua - checks that the callers of a scenario's back end keep to
-- lua/raft/internal/harness/backend/interface.lua.
--
-- scripts/types finds calls of methods that the interface lacks. This rule
-- finds what would get past it: tests for a field, and casts.

local source = require "scripts.lib.rules.source"

local backend = {}

-- In these parts of lua/raft/, a variable named 'handle' is a back end.
local CALLERS = { "chaos%.lua", "chaos/directory", "chaos/schedule/",
  "cli/test/chaos", "cli/test/sim", "lab", "nemesis", "learn/play", "report",
  "scenario", "schedule", "shrink", "trace", "workload" }

-- The fields of the interface that are not methods.
local FIELDS = { kind = true, journal = true, startup_timeout = true,
                 member_count = true }

local function is_caller(path)
  local name = path:gsub("/internal/", "/"):gsub("/harness/", "/")
  for _, pattern in ipairs(CALLERS) do
    if name:find("^lua/raft/" .. pattern) and path:find "%.lua$" then
      return true
    end
  end
  return false
end

local function problem_in(code, line)
  for name in code:gmatch "%f[%w_]handle%.([%a_][%w_]*)" do
    if not FIELDS[name] then
      return ("handle.%s: call a method that every back end has"):format(name)
    end
  end
  if code:find "%f[%w_]type%s*%([%w_.]*handle%)"
     or line:find "%f[%w_]handle %-%-%[%[@as any"
     or line:find "%f[%w_]handle %-%-%-@type any" then
    return "the type of a back end is tested or cast: declare what is needed"
  end
end

--- Reports code that looks at the fields or the type of a back end.
function backend.fields(file)
  local found = {}
  if not is_caller(file.path) then
    return found
  end
  local lines = source.lines(file.text)
  for number, code in ipairs(source.lines(source.bare_lua(file.text))) do
    local problem = problem_in(code, lines[number])
    if problem then
      table.insert(found, { line = number, text = problem })
    end
  end
  return found
end

backend.rules = { "fields" }

return backend
