-- SPDX-License-Identifier: MIT
--
-- man.lua - writes the man page luaraft(1) from a parser of argparse.

local man = {}

-- The zero-width character keeps a leading dot or quote from being a request.
local function escape(text)
  return "\\&" .. text:gsub("\\", "\\e"):gsub("%-", "\\-"):gsub("%s+", " ")
end

local function add_item(lines, label, description)
  lines[#lines + 1] = ".TP\n\\fB" .. escape(label) .. "\\fR"
  lines[#lines + 1] = escape(description)
end

local function add_command(lines, command, name)
  lines[#lines + 1] = '.SS "' .. escape(name) .. '"'
  lines[#lines + 1] = escape(command._description or "")
  for _, argument in ipairs(command._arguments) do
    add_item(lines, table.concat(argument:_get_argument_list(), " "),
      argument:_get_description())
  end
  for _, option in ipairs(command._options) do
    if option._name ~= "-h" then
      add_item(lines, table.concat(option._aliases, ", ") .. " "
        .. table.concat(option:_get_argument_list(), " "),
        option:_get_description())
    end
  end
  for _, inner in ipairs(command._commands) do
    add_command(lines, inner, name .. " " .. inner._name)
  end
end

--- Returns the page, in the macros of man(7).
---@param parser table from argparse
---@param version string such as "luaraft 1.2.3"
---@return string
function man.page(parser, version)
  local lines = {
    ('.TH LUARAFT 1 %s "%s"'):format(os.date "!%Y-%m-%d", version),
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

return man
