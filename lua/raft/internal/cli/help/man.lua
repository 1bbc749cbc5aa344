-- SPDX-License-Identifier: MIT
--
-- man.lua - the command luaraft man.

local arguments = require "raft.internal.cli.arguments"

---@class raft.cli.command.man: raft.cli.Command
local command = {
  name = "man", group = "help",
  summary = "Print the man page.",
}

local WIDTH = 70 -- with the indent of a section, that fits 80 columns

-- The zero-width character keeps a leading dot or quote from being a request.
local function escape(line)
  return "\\&" .. line:gsub("\\", "\\e"):gsub("%-", "\\-")
end

-- A section is the text of --help, since argparse documents no other way to
-- read a command's options.
local function add_command(lines, parser, name)
  lines[#lines + 1] = '.SS "' .. escape(name) .. '"\n.nf'
  for line in parser:help_max_width(WIDTH):get_help():gmatch "([^\n]*)\n?" do
    lines[#lines + 1] = escape(line)
  end
  lines[#lines + 1] = ".fi"
  for _, inner in ipairs(parser._commands) do
    add_command(lines, inner, name .. " " .. inner._name)
  end
end

--- Returns the page, in the macros of man(7).
---@param parser table from argparse
---@param version string such as "luaraft 1.2.3"
---@return string
function command.page(parser, version)
  local epoch = os.getenv "SOURCE_DATE_EPOCH" or "" -- of reproducible builds
  local time = #epoch <= 11 and tonumber(epoch:match "^%d+$" or "") or nil
  local lines = {
    ('.TH LUARAFT 1 %s "%s"'):format(os.date("!%Y-%m-%d", time), version),
    ".SH NAME", "luaraft \\- replicated state machines in Lua",
    ".SH SYNOPSIS", ".B luaraft", ".I command",
    "[\\fIoptions\\fR] [\\fIarguments\\fR]",
    ".SH DESCRIPTION", "Each command takes \\fB\\-\\-help\\fR.",
  }
  add_command(lines, parser, "luaraft")
  lines[#lines + 1] = ".SH SEE ALSO"
  lines[#lines + 1] = "The manual, in the directory that"
  lines[#lines + 1] = "\\fBluaraft files manual\\fR prints.\n"
  return table.concat(lines, "\n")
end

---@type raft.cli.Run
function command.run(console, _, context)
  console.out(command.page(arguments.parser(), context.raft._VERSION))
  return 0
end

return command
