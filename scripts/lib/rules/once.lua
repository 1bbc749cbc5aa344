-- SPDX-License-Identifier: MIT
--
-- once.lua - checks that only one module performs each of some operations. A
-- mistake in a copy could destroy a user's files or cluster members.
--
-- Each rule is a function that takes a table with a file's 'path' and 'text',
-- and returns a list of complaints. The rules apply to Lua files:
--   commands  only support/shell.lua runs shell commands, and their format
--             strings are fixed in the source
--   reading   only support/input.lua reads whole files
--   writing   only support/output.lua opens files for writing
--   lists     only support/list.lua parses lists that users write

local source = require "scripts.lib.rules.source"

local once = {}

local SHELL = "lua/raft/internal/support/shell.lua"
local OUTPUT = "lua/raft/internal/support/output.lua"
local LIST = "lua/raft/internal/support/list.lua"

-- Files that may open files for writing without raft.internal.support.output.
local WRITERS = {
  -- busted may lack raft
  ["lua/raft/internal/cli/test/runner/busted/handler.lua"] = true,
  -- appends to logs of its own
  ["lua/raft/internal/harness/program/child/real_time.lua"] = true,
  [OUTPUT] = true,
  ["lua/raft/internal/chaos/disk.lua"] = true, -- damages the log of a member
  ["lua/raft/internal/chaos/supervisor/damage.lua"] = true,
  ["lua/raft/internal/chaos/supervisor/image.lua"] = true,
  -- These append to files in the directory of a run.
  ["lua/raft/internal/chaos/audit/audit.lua"] = true,
  ["lua/raft/internal/chaos/external/output.lua"] = true,
  ["lua/raft/internal/chaos/external/programs.lua"] = true,
  ["lua/raft/internal/chaos/supervisor/handle.lua"] = true,
  ["lua/raft/internal/chaos/supervisor/journal.lua"] = true,
  ["lua/raft/internal/chaos/supervisor/main.lua"] = true,
}

-- Files that may read a file to its end without raft.internal.support.input.
local READERS = {
  ["lua/raft/internal/support/input.lua"] = true,
  -- These begin in the middle of a member's log.
  ["lua/raft/internal/chaos/process.lua"] = true,
  ["lua/raft/internal/chaos/records.lua"] = true,
}

local function is_ours(file, dir)
  return file.path:find("^" .. dir) ~= nil
    and (file.path:find "%.lua$" or file.text:find "^#![^\n]*lua") ~= nil
end

local function line_at(text, position)
  return select(2, text:sub(1, position - 1):gsub("\n", "")) + 1
end

-- ---- commands --------------------------------------------------------------

-- Returns whether the first argument of a shell call is fixed text: a literal,
-- a constant in capitals, or the parameter 'format' that a wrapper function
-- passes on. 'arguments' is the code after the called function's name, with
-- each string literal replaced by "".
local function is_literal(arguments)
  local first = arguments:match '^%s*""' and '""'
    or arguments:match "^%s*%(([^,()]*)[,)]" or ""
  return first:gsub('""', ""):find "^[%s.]*$" and first:find '""'
    or first:find "^%s*[A-Z][A-Z_]*%s*$" or first:find "^%s*format%s*$"
end

-- Returns patterns for the names of a file's functions that pass their format
-- argument on to the shell module. 'bare' is the file's code without comments
-- and string contents.
local function wrappers_of(bare)
  local names = {}
  if bare:find "shell%.%a+%(format" then
    for name in bare:gmatch "function%s+([%w_]+)%s*%(format," do
      names[#names + 1] = "%f[%w_.:]" .. name
    end
  end
  return names
end

--- Reports commands that are not built by the shell module.
function once.commands(file)
  local found = {}
  if file.path == SHELL
     or not (is_ours(file, "lua/") or is_ours(file, "scripts/")) then
    return found
  end
  local bare = source.bare_lua(file.text)
  for _, name in ipairs { "os%.execute", "io%.popen" } do
    for at in bare:gmatch("()%f[%w_]" .. name) do
      found[#found + 1] = { line = line_at(bare, at),
        text = name:gsub("%%", "") .. ": use raft.internal.support.shell" }
    end
  end
  local callers = wrappers_of(bare)
  for _, name in ipairs { "line", "run", "open", "finish" } do
    callers[#callers + 1] = "%f[%w_]shell%." .. name .. "%f[^%w_]"
  end
  for _, caller in ipairs(callers) do
    for at, stop in bare:gmatch("()" .. caller .. "%s*()[(\"]") do
      if not is_literal(bare:sub(stop))
         and not bare:sub(1, at - 1):find "function%s+$" then
        found[#found + 1] = { line = line_at(bare, at),
          text = "a computed line for a shell: pass its words as %s" }
      end
    end
  end
  return found
end

-- ---- reading ---------------------------------------------------------------

--- Reports code that reads a whole file without raft.internal.support.input.
--- The output of a command is no file: its variable is called "pipe".
function once.reading(file)
  local found = {}
  if READERS[file.path]
     or not (is_ours(file, "lua/") or is_ours(file, "scripts/")) then
    return found
  end
  for at in file.text:gmatch "():read%s*%(?%s*[\"']%*?al?l?[\"']" do
    if file.text:sub(at - 4, at - 1) ~= "pipe" then
      found[#found + 1] = { line = line_at(file.text, at),
        text = "a whole file is read by hand: use raft.internal.support.input" }
    end
  end
  return found
end

-- ---- writing ---------------------------------------------------------------

--- Reports code that opens a file for writing without
--- raft.internal.support.output.
function once.writing(file)
  local found = {}
  if WRITERS[file.path] or not is_ours(file, "lua/") then
    return found
  end
  for at, arguments in file.text:gmatch "()%f[%w_]io%.open%s*(%b())" do
    local mode = arguments:match ",%s*([^,]-)%s*%)$"
    if mode and not mode:find '^["\']rb?["\']$' then
      found[#found + 1] = { line = line_at(file.text, at),
        text = "a file is opened for writing:"
          .. " use raft.internal.support.output" }
    end
  end
  return found
end

-- ---- lists -----------------------------------------------------------------

--- Reports code that splits text at commas without raft.internal.support.list.
function once.lists(file)
  local found = {}
  if file.path == LIST or file.path:find "^scripts/lib/rules/"
     or not (is_ours(file, "lua/") or is_ours(file, "scripts/")) then
    return found
  end
  for at in file.text:gmatch "()gmatch%s*%(?%s*[\"'][^\"'\n]*%[%^[^%]\n]*," do
    found[#found + 1] = { line = line_at(file.text, at),
      text = "a list is read by hand: use raft.internal.support.list" }
  end
  return found
end

once.rules = { "commands", "reading", "writing", "lists" }

return once
