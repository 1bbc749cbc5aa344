-- SPDX-License-Identifier: MIT
--
-- run.lua - the subcommand luaraft bugs: lists known bugs of other Raft
-- implementations.
--
-- Each bug is a patch in spec/bugs that introduces the bug into luaraft.

local files = require "raft.internal.support.files"
local input = require "raft.internal.support.input"
local messages = require "raft.internal.support.messages"
local shell = require "raft.internal.support.shell"

local bugs = {}

-- Reads all patches. Returns a list with each bug's 'name' (such as
-- "stale_vote"), its 'group' (such as "votes") and the 'text' of its patch.
local function all(dir)
  local list = {}
  local pipe = shell.open("cd -- %s 2> /dev/null && find . -name '*.patch'"
    .. " | LC_ALL=C sort", dir)
  for path in pipe:lines() do
    local text = assert(input.read(dir .. "/" .. path))
    if text:find("^Bug: ") then
      list[#list + 1] = { name = path:match("([^/]+)%.patch$"),
                          group = path:match("^%./([^/]+)/"), text = text }
    end
  end
  pipe:close()
  return list
end

local function print_list(console, list)
  local group
  for _, one in ipairs(list) do
    if one.group ~= group then
      console.out((group and "\n" or "") .. one.group .. "\n")
      group = one.group
    end
    console.out(("  %-27s %-20s %s\n"):format(one.name,
      one.text:match("\nSeen: ([^\n]*)"), one.text:match("\nDoes: ([^\n]*)")))
  end
  return 0
end

--- Runs luaraft bugs, which lists the deliberate bugs or prints the patch of
--- one.
---@param console table out and err, as for raft.cli
---@param args table the arguments
---@param dir string|nil directory of the patches; default: where they are
--- installed
---@return integer code the exit code
function bugs.run(console, args, dir)
  dir = dir or files.path "bugs" or "spec/bugs"
  local list, names = all(dir), {}
  if #list == 0 then
    console.err(("luaraft bugs: expected patches in %s, got none; they are in"
      .. " spec/bugs of luaraft's sources\n"):format(dir))
    return 1
  elseif not args.verb then
    return print_list(console, list)
  elseif not args.name then
    console.err("luaraft: bugs show: expected the NAME of a bug, got none\n")
    return 2
  end
  for i, one in ipairs(list) do
    if one.name == args.name then
      console.out(one.text)
      return 0
    end
    names[i] = one.name
  end
  local near = messages.nearest(args.name, names)
  console.err(('luaraft: bugs show: there is no "%s"%s\n'):format(args.name,
    near and (', did you mean "%s"?'):format(near) or "; see luaraft bugs"))
  return 2
end

return bugs
