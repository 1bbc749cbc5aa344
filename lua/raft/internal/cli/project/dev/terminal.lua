-- SPDX-License-Identifier: MIT
--
-- terminal.lua - the input and output of luaraft dev. Reading never blocks.

local core = require "raft.core"
local printable = require "raft.internal.support.printable"

local posix = core.posix

---@class raft.dev.Terminal
---@field console raft.cli.Console
---@field is_typed boolean the input is a terminal
---@field has_input boolean false: it is /dev/null, as for a script's `dev &`
---@field has_ended boolean? the input is at its end
---@field is_lost boolean? nobody reads the output any more
---@field has_failed boolean? an error, a failure or a warning has been shown
---@field has_prompt boolean? the cursor stands behind a prompt
---@field bytes string[] of the line that has begun
local Terminal = {}
Terminal.__index = Terminal

local STDIN, STDOUT = 0, 1
local PROMPT, ERASE = "> ", "\r\27[K"
local BYTE_ORDER_MARK = "^\239\187\191"

---@param console raft.cli.Console
---@return raft.dev.Terminal
function Terminal.new(console)
  local _, id = core.file_look(STDIN)
  io.stdin:setvbuf "no" -- poll would not see the bytes in a buffer
  return setmetatable({ console = console, bytes = {},
    is_typed = posix.tcgetpgrp(STDIN) ~= nil,
    has_input = id ~= nil and id ~= select(2, core.file_look "/dev/null"),
  }, Terminal)
end

--- Prints a line, in place of the prompt if there is one.
---@param format string
---@param ... any
function Terminal:say(format, ...)
  local text = printable.text(format:format(...)) .. "\n"
  self.is_lost = not self.console.out(self.has_prompt and ERASE .. text or text)
  self.has_prompt = false
end

--- Prints what has gone wrong.
---@param format string
---@param ... any
function Terminal:fail(format, ...)
  self.has_failed = true
  self:say(format, ...)
end

--- Returns the descriptor to wait for, unless reading is impossible. The system
--- would stop a background job that reads from its terminal.
---@return integer?
function Terminal:fd()
  local is_background = self.is_typed
    and posix.tcgetpgrp(STDIN) ~= posix.getpgid(0)
  if self.has_input and not self.has_ended and not is_background then
    return STDIN
  end
end

--- Shows the prompt if a person can type.
function Terminal:prompt()
  if self.is_typed and not self.has_prompt and self:fd()
     and posix.tcgetpgrp(STDOUT) then
    self.console.out(PROMPT)
    self.has_prompt = true
  end
end

--- Returns the next line, if all of it has arrived.
---@return string?
function Terminal:read()
  while self:fd() and core.poll({ STDIN }, {}, 0) > 0 do
    local byte = io.stdin:read(1)
    self.has_ended = byte == nil
    if byte and byte ~= "\n" then
      self.bytes[#self.bytes + 1] = byte
    elseif byte or self.bytes[1] then
      local text = table.concat(self.bytes):gsub(BYTE_ORDER_MARK, "")
        :match "^%s*(.-)%s*$"
      self.bytes, self.has_prompt = {}, false
      if not self.is_typed and text ~= "" then
        self:say("%s%s", PROMPT, text) -- the output reads like a session
      end
      return text
    end
  end
end

--- Leaves the line of the prompt.
function Terminal:close()
  if self.has_prompt then
    self.console.out "\n"
  end
end

return Terminal
