-- SPDX-License-Identifier: MIT
--
-- unused.lua - finds the options that a fault accepts but never reads.

local ordered = require "raft.ordered"
local user_line = require "raft.internal.support.user_code.user_line"

local unused = {}

-- The options that only some values of the option 'kind' read, by fault.
local READERS = {
  clock = { by = { skew = true, jump = true, strobe = true } },
  disk = { by = { slow = true }, left = { full = true },
           files = { rot = true }, truncate = { rot = true } },
  reset = { to = { member = true } },
}

-- Why a fault has no target. With 'on', 'target' says whose lines count.
local HITS_ALL = {
  crash_all = "it hits all members; use nemesis.crash for one",
  network = "it hits all links; use nemesis.slow_link or partition for some",
}

--- Describes the first option of a fault that has no effect, if there is one.
---@param name string of the fault
---@param kind string? its option 'kind'
---@param options table the options as the user wrote them
---@return string? message
function unused.find(name, kind, options)
  local form = "%snemesis.%s: option %s has no effect: %s"
  if HITS_ALL[name] and options.target and not options.on then
    return form:format(user_line.place() or "", name, "target", HITS_ALL[name])
  end
  for option, kinds in ordered.pairs(READERS[name] or {}) do
    if options[option] and not kinds[kind] then
      return form:format(user_line.place() or "", name, option,
        ('the kind is "%s"'):format(kind))
    end
  end
end

--- Raises an error for such an option in a nemesis or its parts.
---@param nemesis Nemesis
function unused.report(nemesis)
  if nemesis.unused then
    error(nemesis.unused, 0)
  end
  for _, one in ipairs(nemesis.inner or {}) do
    unused.report(one)
  end
end

return unused
