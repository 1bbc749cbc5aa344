-- SPDX-License-Identifier: MIT
--
-- progress.lua - shows on stderr what a command is doing, once it takes long.

local core = require "raft.core"

local progress = {
  LONG_BYTES = 64 * 1024 * 1024, -- a step with so much data may take seconds
}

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

--- Makes a function that takes the pieces of a file, and reports their sum.
---@param report fun(format: string, ...: any)? nil: reports nothing
---@param verb string such as "copied"
---@return fun(piece: string) count
function progress.counter(report, verb)
  local bytes = 0
  return function(piece)
    bytes = bytes + #piece
    if report then
      report("%s %.0f MiB", verb, bytes / 2 ^ 20)
    end
  end
end

--- Makes a function that announces a step which cannot report while it runs.
--- It prints a line such as "loading 278 MiB", unless the step is short.
---@param console raft.cli.Console
---@param command string
---@param verb string such as "loading"
---@return fun(bytes: integer) announce
function progress.announcer(console, command, verb)
  return function(bytes)
    if bytes >= progress.LONG_BYTES then
      if console.progress then
        console.progress(nil)
      end
      console.err(("luaraft %s: %s %.0f MiB\n"):format(command, verb,
        bytes / 2 ^ 20))
    end
  end
end

return progress
