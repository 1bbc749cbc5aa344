-- SPDX-License-Identifier: MIT
--
-- forbidden.lua - finds the lines that a driver lists in 'never_prints'.
--
-- A crash may leave no other trace: a parent restarts its child, or a fault of
-- the disk excuses the exit.

local printable = require "raft.internal.support.printable"
local shorten = require "raft.internal.support.shorten"
local tail = require "raft.internal.harness.backend.tail"

local forbidden = {}

local SHOWN_BYTES = 1000

--- Begins to follow the logs of the members, which have not started yet.
---@param parts ExternalParts
---@return fun(is_last: boolean?): table? poll returns a violation for the next
--- such line; see tail.follow
function forbidden.follow(parts)
  local patterns, logs = parts.places.driver.never_prints, {}
  if patterns then
    for id = 1, parts.places.options.member_count do
      logs[id] = { id = id, path = parts.places:log_of(id) }
    end
  end
  local poll = tail.follow(logs, function(line)
    for _, pattern in ipairs(patterns) do
      if line:find(pattern, 1, true) or line:find(pattern) then
        return true
      end
    end
  end)
  return function(is_last)
    local line, id = poll(is_last)
    if line then
      local now = parts.fault_log:now()
      parts.output:read(now) -- so that the report has the line by this time
      line = printable.line(shorten.keep_first(line, SHOWN_BYTES))
      return { name = "member", time = now, printed = line,
        text = ("member %d has printed: %s"):format(id, line) }
    end
  end
end

return forbidden
