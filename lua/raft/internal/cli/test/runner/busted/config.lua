-- SPDX-License-Identifier: MIT
--
-- config.lua - busted loads this in place of the project's .busted, under any
-- Lua. A flag would replace a list of that file, whereas this adds to it.

local here = os.getenv "LUARAFT_BUSTED" -- this directory
if not here then -- luaraft test has not started this process
  return {}
end

-- A project's own .busted may name no paths, and Lua may find no luaraft, or
-- another. If it finds this one, the order of the user's paths stays.
local tree = here:match "^(.*)/share/lua/[%d.]+/raft/"
if tree then
  local version = _VERSION:match "%d%.%d"
  local modules = tree .. "/share/lua/" .. version
  local libraries = tree .. "/lib/lua/" .. version
  require "pl.compat" -- busted has it, and it gives Lua 5.1 a searchpath
  local search = rawget(package, "searchpath")
  if search("raft.cli", package.path) ~= modules .. "/raft/cli.lua" then
    package.path = modules .. "/?.lua;" .. modules .. "/?/init.lua;"
      .. package.path
  end
  if search("raft.core", package.cpath) ~= libraries .. "/raft/core.so" then
    package.cpath = libraries .. "/?.so;" .. package.cpath
  end
end

local config = dofile(os.getenv "LUARAFT_BUSTED_CONFIG")
if type(config) ~= "table" then
  error(".busted: expected the file to return a table, got " .. type(config), 0)
end
local task = type(config.default) == "table" and config.default or {}
local all = type(config._all) == "table" and config._all or {}

local paths = os.getenv "LUARAFT_BUSTED_PATHS" or "" -- each ends with byte 1
if paths:find "[^\1]$" then -- they are in this file
  paths = assert(require("pl.utils").readfile(paths, true)) -- busted has it
end
local is_named = os.getenv "LUARAFT_BUSTED_NAMED" == "yes"

local function patterns(name, default)
  local value = task[name] or all[name] or default
  return type(value) == "table" and value or { value }
end

local function matches(path, list)
  for _, pattern in ipairs(list) do
    if pattern ~= "" and path:match "[^/]*$":find(pattern) then
      return true
    end
  end
  return false
end

local excluded = patterns("exclude-pattern", {})
task.Xoutput = { excluded[1] and "excluded" or "missing" } -- for handler.lua
table.insert(excluded, "_found_spec") -- the kept failures have run already
if is_named
   or not (task.ROOT or all.ROOT or task.directory or all.directory) then
  task.ROOT = {}
  -- busted applies its patterns only to the files that it finds itself.
  for path in paths:gmatch "[^\1]+" do
    if is_named or path == "spec" or not matches(path, excluded)
       and matches(path, patterns("pattern", "_spec")) then
      table.insert(task.ROOT, path)
    end
  end
end
-- busted may append its arguments to the command 'lua' without quoting them,
-- and the path of this file is among them. So a comment sign cuts them off.
if task.lua or all.lua then
  local words = { task.lua or all.lua }
  for at = 0, #arg do
    table.insert(words, "'" .. arg[at]:gsub("'", [['\'']]) .. "'")
  end
  table.insert(words, 3, "--ignore-lua")
  task.lua = table.concat(words, " ") .. " #"
end
task["exclude-pattern"], task.output = excluded, here .. "/handler.lua"
config.default = task
return config
