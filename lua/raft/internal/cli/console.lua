-- SPDX-License-Identifier: MIT
--
-- console.lua - stdout and stderr, as a command writes to them.

local shell = require "raft.internal.support.shell"
local shorten = require "raft.internal.support.shorten"

--- The output streams of a subcommand.
---@class raft.cli.Console
---@field out fun(text: string): any, string? writes to stdout; returns nil and
--- a message on failure
---@field err fun(text: string) writes to stderr
---@field progress fun(text: string?)? shows a line on a terminal in place of
--- the previous one; nil removes it
---@field is_terminal (fun(): boolean)? whether a person reads stderr

local CLEAR = "\27[K" -- terminal code: clears the rest of the line

-- Returns whether stderr is a terminal. This function avoids shell.run, which
-- could lose a Ctrl-C because system(3) ignores SIGINT.
local function is_terminal()
  local pipe = shell.open "test -t 2 && echo yes"
  local answer = pipe:read "*l"
  pipe:close()
  return answer == "yes"
end

local is_on_terminal -- whether stderr is a terminal; nil: not checked yet
local is_shown = false -- whether the terminal shows a line of progress

---@type raft.cli.Console
local STANDARD = {
  is_terminal = is_terminal,
  progress = function(text)
    if is_on_terminal == nil then
      is_on_terminal = is_terminal()
    end
    if is_on_terminal and (text or is_shown) then
      io.stderr:write("\r", text and shorten.keep_first(text, 78) or "", CLEAR)
      io.stderr:flush()
      is_shown = text ~= nil
    end
  end,
  out = function(text)
    local ok, message = io.stdout:write(text)
    if ok then
      ok, message = io.stdout:flush()
    end
    return ok, message
  end,
  err = function(text)
    io.stderr:write(text)
  end,
}

return STANDARD
