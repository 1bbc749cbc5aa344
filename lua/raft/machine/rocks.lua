-- SPDX-License-Identifier: MIT
--
-- rocks.lua - finds the modules that luarocks has installed in a project's
-- directory lua_modules.

local files = require "raft.machine.files"

local rocks = {}

local LEVELS_MAX = 4 -- how far above the machine the project may begin
local VERSIONS = { "5.1", "5.2", "5.3", "5.4", "5.5" }
local OWN_VERSION = string.match(_VERSION, "%d%.%d")

-- Returns the nearest lua_modules, without leaving a git repository.
local function find_tree(machine_path)
  local folder = files.folder(machine_path)
  for _ = 0, LEVELS_MAX do
    if files.exists(folder .. "lua_modules") then
      return folder .. "lua_modules"
    elseif files.exists(folder .. ".git") then
      return nil
    end
    folder = folder .. "../"
  end
  return nil
end

local function search(name, tree, version)
  local folder = files.escape(tree) .. "/share/lua/" .. version
  return (files.search(name, folder .. "/?.lua;" .. folder .. "/?/init.lua"))
end

--- Finds the file of a module for this version of Lua.
---@param name string
---@param machine_path string
---@return string? path
---@return string? problem nil if the project has no lua_modules
function rocks.find(name, machine_path)
  local tree = find_tree(machine_path)
  if not tree or type(rawget(_G, name)) == "table" then
    return nil -- as in Lua, no rock replaces a standard library
  end
  local path = search(name, tree, OWN_VERSION)
  if path then
    return path
  end
  local advice = "; run luarocks install --lua-version " .. OWN_VERSION
    .. " --tree " .. tree .. " ROCK"
  for _, version in ipairs(VERSIONS) do
    local native = files.escape(tree) .. "/lib/lua/" .. version .. "/?.so"
    if search(name, tree, version) then
      return nil, "is installed for Lua " .. version .. ", but this is Lua "
        .. OWN_VERSION .. advice
    elseif files.search(name, native)
       or files.search(string.match(name, "^[^.]*"), native) then
      return nil, "is a module in C, which the sandbox cannot run and the log"
        .. " cannot store; use a library in pure Lua"
    end
  end
  return nil, "is neither beside the machine nor in " .. tree .. advice
end

return rocks
