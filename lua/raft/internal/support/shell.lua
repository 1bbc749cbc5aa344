-- SPDX-License-Identifier: MIT
--
-- shell.lua - the only module that runs shell commands.
--
-- A command is a format such as "cat %s". Each argument is quoted, so that a
-- file name can never be run as a command. The format itself must be a constant
-- in the source; scripts/lib/rules/once.lua checks that.

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

local shell = {}

---@class raft.support.shell.Line a part of a command that is already quoted
---@field text string
local Line = {}
Line.__index = Line

--- Quotes a word for the shell.
---@param word string
---@return string
function shell.quoted(word)
  if word:find("\0", 1, true) then
    error("expected a word for a shell, got one with a zero byte", 2)
  end
  return "'" .. word:gsub("'", "'\\''") .. "'"
end

--- Quotes a word only if necessary. Use this function for commands that the
-- user is told to type.
---@param word string
---@return string
function shell.typed(word)
  return word:find "^[A-Za-z0-9._/:,+@-]+$" and word or shell.quoted(word)
end

local text_of

-- Converts a list, which may contain lists, to quoted words.
local function words_of(list)
  local words = {}
  for _, item in ipairs(list) do
    local text = text_of(item)
    words[#words + 1] = text ~= "" and text or nil
  end
  return table.concat(words, " ")
end

function text_of(value)
  if getmetatable(value) == Line then
    return value.text
  elseif type(value) == "table" then
    return words_of(value)
  end
  return type(value) == "string" and shell.typed(value) or value
end

local function formatted(format, ...)
  local values, count = { ... }, select("#", ...)
  for i = 1, count do
    values[i] = text_of(values[i])
  end
  return count == 0 and format or format:format(unpack(values, 1, count))
end

--- Builds a command, or a part of one. Without further arguments the format is
-- used unchanged, even if it contains "%".
---@param format string "cp -- %s %s"
---@param ... string|number|table words; a table is a list of words, or a result
--- of shell.line
---@return raft.support.shell.Line
function shell.line(format, ...)
  return setmetatable({ text = formatted(format, ...) }, Line)
end

--- Runs a command.
---@param format string as for shell.line
---@return boolean is_done whether its exit code is 0
function shell.run(format, ...)
  local status = os.execute(formatted(format, ...))
  return status == true or status == 0
end

--- Runs a command and returns a file from which its output can be read.
---@param format string as for shell.line
---@return file* pipe
function shell.open(format, ...)
  return assert(io.popen(formatted(format, ...)))
end

--- Runs a shell script, which stops at the first command that fails, and
-- captures its output. Ctrl-C does not interrupt the script.
---@param format string as for shell.line
---@return boolean is_done whether all commands succeeded
---@return string output stdout and stderr, without white space at the end
function shell.finish(format, ...)
  local pipe, message = io.popen("trap '' INT TERM HUP; export LC_ALL=C;"
    .. " ( set -e\n" .. formatted(format, ...)
    .. "\n) 2>&1; echo ' ' $? 2> /dev/null")
  if not pipe then
    return false, "cannot start a shell:" .. tostring(message):match "[^:]*$"
  end
  -- If a signal interrupts this read, the text lacks the final exit code.
  local text = pipe:read "*a" or ""
  pipe:close()
  local said, code = text:match "^(.-)(%d+)%s*$"
  return code == "0", ((said or text):gsub("%s+$", ""))
end

return shell
