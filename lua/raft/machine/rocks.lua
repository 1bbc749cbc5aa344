-- SPDX-License-Identifier: MIT
--
-- rocks.lua - finds the modules of a project that are not beside the machine:
-- its own package, and what luarocks has installed in lua_modules.

local files = require "raft.machine.files"
local input = require "raft.internal.support.input"

local rocks = {}

local LEVELS_MAX = 4 -- how far above the machine the project may begin
local VERSIONS = { "5.1", "5.2", "5.3", "5.4", "5.5" }
local OWN_VERSION = string.match(_VERSION, "%d%.%d")

-- Returns the directories from the machine's own up to the project's, which has
-- the nearest lua_modules or .git. Returns none if there is no such directory.
---@param machine_path string
---@return string[]
local function project_folders(machine_path)
  local folders = {}
  local folder = files.folder(machine_path)
  for _ = 0, LEVELS_MAX do
    folders[#folders + 1] = folder
    if files.exists(folder .. "lua_modules") or files.exists(folder .. ".git")
    then
      return folders
    end
    folder = folder .. "../"
  end
  return {}
end

local function find_tree(machine_path)
  local root = table.remove(project_folders(machine_path))
  if root and files.exists(root .. "lua_modules") then
    return root .. "lua_modules"
  end
  return nil
end

---@param name string
---@param folders string[] each ends with a slash
---@return string? path
local function search_in(name, folders)
  for _, folder in ipairs(folders) do
    local root = files.escape(folder)
    local path = files.search(name, root .. "?.lua;" .. root .. "?/init.lua")
    if path then
      return path
    end
  end
  return nil
end

local function search(name, tree, version)
  return search_in(name, { tree .. "/share/lua/" .. version .. "/" })
end

local function package_of(name)
  return string.match(name, "^[^.]*")
end

-- Returns whether a module belongs to a library: the main module of its package
-- or one that requires it is installed, and the project lacks that source.
local function is_library_part(name, origin, loading)
  local package, stored = package_of(name), origin.repaired
  if stored and stored.sources[name] and not (stored.installed or {})[name] then
    return false -- a repair must compute what the version did
  end
  for other in next, origin.installed do
    if (other == package or loading[other] and package_of(other) == package)
       and not search_in(other, project_folders(origin.path)) then
      return rocks.find(name, origin.path) ~= nil
    end
  end
  return false
end

--- Finds a module of the project's own package, such as src/shop/rules.lua for
--- "shop.rules". lua_modules may have an old copy, from 'luarocks make'. A name
--- without a dot is too likely to be an unrelated script's.
---@param name string
---@param origin raft.machine.Origin
---@param loading table<string, true> the modules that are being loaded
---@return string? path
function rocks.find_source(name, origin, loading)
  if name == package_of(name) or is_library_part(name, origin, loading) then
    return nil
  end
  return search_in(name, project_folders(origin.path))
end

--- Describes each module of a version for which the project and lua_modules
--- have different files.
---@param stored raft.machine.Code
---@param machine_path string
---@return string[]
function rocks.doubles(stored, machine_path)
  local folders, texts = project_folders(machine_path), {}
  local root = folders[#folders]
  if root then
    table.insert(folders, root .. "src/")
    table.insert(folders, root .. "lua/")
  end
  for name, source in next, stored.sources do
    local path, text
    if stored.installed and stored.installed[name] then
      path, text = search_in(name, folders), "the module %s comes from"
        .. " lua_modules, and differs from %s; if that file is its source, run"
        .. " luarocks make"
    elseif stored.installed and name ~= "" and package_of(name) ~= "raft" then
      path, text = rocks.find(name, machine_path), "the module %s comes from"
        .. " the project, and differs from %s; if a library needs that file,"
        .. " rename yours"
    end
    if path and input.read(path) ~= source then
      texts[#texts + 1] = text:format(name, path)
    end
  end
  table.sort(texts)
  return texts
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
       or files.search(package_of(name), native) then
      return nil, "is a module in C, which the sandbox cannot run and the log"
        .. " cannot store; use a library in pure Lua"
    end
  end
  return nil, "is neither beside the machine nor in " .. tree .. advice
end

return rocks
