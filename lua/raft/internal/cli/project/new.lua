-- SPDX-License-Identifier: MIT
--
-- new.lua - the subcommand luaraft new: copies the files of template/.

local core = require "raft.core"
local file_tree = require "raft.internal.support.file_tree"
local files = require "raft.internal.support.files"
local gitignore = require "raft.internal.support.member.gitignore"
local input = require "raft.internal.support.input"
local json = require "raft.internal.support.json"
local output = require "raft.internal.support.output"
local parsers = require "raft.internal.cli.parsers"
local shell = require "raft.internal.support.shell"

local TEMPLATE = input.here() .. "template/"

-- Each file's path in the project, and its name in template/.
local FILES = {
  { "seats.lua", "seats.txt" },
  { "spec/seats_spec.lua", "seats_spec.txt" },
  { "scenarios/failover.lua", "failover.txt" },
  { "README.md", "README.txt", may_exist = true },
  { ".busted", "busted.txt" },
  { ".luarc.json", "luarc.txt" },
}

---@class raft.cli.command.new: raft.cli.Command
local command = {
  name = "new", group = "project",
  summary = "Make a project: a small service with its tests.",
  flags = {
    { "directory DIR", "Its directory. No file in it is replaced. An"
      .. " existing `README.md` stays, and a `.gitignore` gets more lines.",
      parse = parsers.directory, label = "directory" },
  },
  exit_codes = {
    [1] = "A file of the project exists already, or cannot be written.",
  },
}

-- Returns the values for ${name} in the template: where this luaraft is.
---@return table<string, string>
local function settings()
  return {
    runtime = json.encode(rawget(_G, "jit") and "LuaJIT" or _VERSION),
    library = json.encode((files.path "library")),
    rocks = json.encode("lua_modules/share/lua/" .. _VERSION:match "%d%.%d"),
  }
end

-- A fresh clone may have this file, so the patterns are appended.
---@param path string
---@return any ok
---@return string? message
local function ignore(path)
  local text = gitignore.KEYS .. gitignore.DATA .. "*.log\n/lua_modules/\n"
  if core.file_look(path) then
    local old, message = input.read(path)
    if not old then
      return nil, message
    end
    text = old .. "\n" .. text
  end
  return output.swap(path, "own", text)
end

---@param dir string with a slash at the end
---@return string[][]? written rows of FILES
---@return string? message
---@return string? code
local function create(dir)
  local missing = {}
  for _, file in ipairs(FILES) do
    local path = dir .. file[1]
    if not (core.file_look(path) or core.file_link(path)) then
      missing[#missing + 1] = file
    elseif not file.may_exist then
      return nil, path .. " exists: expected a new or empty directory", "exists"
    end
  end
  for _, name in ipairs { "spec", "scenarios" } do
    local is_made, why = file_tree.make(dir .. name)
    if not is_made then
      return nil, why, "io"
    end
  end
  local values = settings()
  for _, file in ipairs(missing) do
    local text = input.installed(TEMPLATE, { file[2] })
      :gsub("%${(%l+)}", values)
    local ok, message, code = core.file_store(dir .. file[1], text, false)
    if not ok then
      return nil, message, code
    end
  end
  return missing
end

---@type raft.cli.Run
function command.run(console, args, context)
  local dir = args.directory:gsub("/*$", "/", 1)
  local written, message, code = create(dir)
  if not written then
    return context:fail(message, code)
  end
  for _, file in ipairs(written) do
    console.out(dir .. file[1] .. "\n")
  end
  local is_ignored, why = ignore(dir .. ".gitignore")
  if is_ignored then
    console.out(dir .. ".gitignore\n")
  else
    console.err(("luaraft new: warning: git may take keys and data: %s\n")
      :format(why))
  end
  console.err(("\nRun it on three members:\n  cd %s && luaraft dev\n"):format(
    shell.typed(args.directory)))
  return 0
end

return command
