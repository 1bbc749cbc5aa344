-- SPDX-License-Identifier: MIT
--
-- replaying.lua - shows on stderr how far a command has replayed a log.

local core = require "raft.core"

local replaying = {}

local TERMINAL_US = 500 * 1000
local LINE_US = 10 * 1000 * 1000 -- between lines, which a file gets too

--- Makes the function for the option on_progress.
---@param console raft.cli.Console
---@param command string such as "state"
---@param advice string? ends the first line
---@return fun(index: integer, last: integer) on_progress
---@return fun() clear must be called before anything else is printed
function replaying.new(console, command, advice)
  local show = console.progress or function(_) end
  local line_at, next_at = core.now() + LINE_US, core.now() + TERMINAL_US
  local function on_progress(index, last)
    local now = core.now()
    if now >= line_at then
      show(nil)
      console.err(("luaraft %s: at entry %.0f of %.0f%s\n"):format(command,
        index, last, advice or ""))
      line_at, advice = now + LINE_US, nil
    elseif now >= next_at then
      next_at = now + TERMINAL_US
      show(("entry %.0f of %.0f"):format(index, last))
    end
  end
  return on_progress, show
end

return replaying
