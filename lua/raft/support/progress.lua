-- SPDX-License-Identifier: MIT
--
-- progress.lua - shows on stderr what a command is doing, once it takes long.

local core = require "raft.core"

local progress = {}

local TERMINAL_US = 500 * 1000 -- between updates of a terminal's last line
local FIRST_LINE_US = 5 * 1000 * 1000 -- until a line, which a file gets too
local LINE_US = 10 * 1000 * 1000 -- between such lines

--- Starts the clock. 'report' takes the arguments of string.format, and is
--- cheap enough for each step of a loop.
---@param console raft.cli.Console
---@param command string such as "state"
---@param advice string? ends the first line
---@return fun(format: string, ...: any) report
---@return fun() clear must be called before anything else is printed
function progress.new(console, command, advice)
  local show = console.progress or function(_) end
  local line_at, next_at = core.now() + FIRST_LINE_US, core.now() + TERMINAL_US
  local function report(format, ...)
    local now = core.now()
    if now >= line_at then
      show(nil)
      console.err(("luaraft %s: %s%s\n"):format(command, format:format(...),
        advice or ""))
      line_at, advice = now + LINE_US, nil
    elseif now >= next_at then
      next_at = now + TERMINAL_US
      show(format:format(...))
    end
  end
  return report, show
end

return progress
