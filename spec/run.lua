-- SPDX-License-Identifier: MIT
--
-- run.lua - runs the specs for `luarocks test`, with the Lua interpreter that
-- LuaRocks selected.
--
-- The rock does not include raft.probe. If that module cannot be loaded, this
-- script runs only those files of spec/lua that do not need it. scripts/test
-- runs all specs.
--
--   eval "$(luarocks-5.4 path --tree TREE)" && luarocks-5.4 test

local lfs = require "lfs" -- a dependency of busted

-- Returns whether a file requires raft.probe, itself or through a spec module.
local function needs_probe(path)
  local file = assert(io.open(path))
  local source = file:read "*a"
  file:close()
  for name in source:gmatch 'require[ (]"([%w_.]+)"' do
    if name == "raft.probe"
       or name:find "^spec%." and needs_probe(name:gsub("%.", "/") .. ".lua")
    then
      return true
    end
  end
  return false
end

local function add_specs(folder)
  for name in lfs.dir(folder) do
    local path = folder .. "/" .. name
    if name:find "_spec%.lua$" then
      arg[#arg + 1] = not needs_probe(path) and path or nil
    elseif not name:find "%." then
      add_specs(path)
    end
  end
end

if #arg == 0 and pcall(require, "raft.probe") then
  arg[1], arg[2] = "spec", "--exclude-tags=search"
elseif #arg == 0 then
  add_specs "spec/lua"
  table.sort(arg)
  io.stderr:write("running only ", #arg, " files of spec/lua: raft.probe is",
    " not there (see scripts/test)\n")
  arg[#arg + 1] = "--exclude-tags=full,search"
end

arg[#arg + 1] = "--ignore-lua" -- .busted would choose the checkout's build
require "busted.runner" { standalone = false }
