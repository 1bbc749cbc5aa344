-- SPDX-License-Identifier: MIT
--
-- files.lua - where the manual, the examples and other files of luaraft are.
--
-- The rock has them in its directory doc, under the paths that they have in a
-- checkout (scripts/lib/install).

local core = require "raft.core"

local files = {}

--- In the order in which `luaraft files` prints them. A 'path' is that in a
--- checkout; 'below' continues the directory of the modules.
---@type { name: string, path: string?, below: string? }[]
files.LIST = {
  { name = "manual", path = "docs" },
  { name = "examples", path = "docs/examples" },
  { name = "clients", path = "docs/clients" },
  { name = "machines", path = "scripts/machines" },
  { name = "stories", path = "scripts/paper" },
  { name = "scenarios", path = "scripts/chaos" },
  { name = "gallery", path = "scripts/gallery" },
  { name = "deploy", path = "docs/deploy" },
  { name = "bugs", path = "spec/bugs" },
  { name = "readme", path = "README.md" },
  { name = "licence", path = "LICENSE" },
  { name = "luaraft.go",
    below = "/raft/internal/harness/program/go/luaraft.go" },
  { name = "luaraft.py",
    below = "/raft/internal/harness/program/python/luaraft.py" },
  { name = "library", below = "" }, -- for an editor's language server
  { name = "core" }, -- the directory that has raft/core.so
  { name = "lua" }, -- the interpreter
}

local SOURCE = debug.getinfo(1, "S").source:match "^@(.*)$" or ""

---@param dir string
---@return string
local function absolute(dir)
  if not dir:find "^/" then
    dir = (core.file_resolve "." or ".") .. "/" .. dir
  end
  return (dir:gsub("/%./", "/"):gsub("/scripts/%.%./", "/"))
end

--- Returns the directory of the modules: ROOT/lua of a checkout, or
--- TREE/share/lua/VERSION.
---@return string
local function library()
  return absolute(SOURCE:match "^(.-)/*raft/internal/support/files%.lua$"
    or ".")
end

--- Returns the directory in which require finds raft/core.so.
---@return string? path
---@return string? message
local function core_directory()
  for dir in (package.cpath .. ";"):gmatch "([^;]*)/%?%.so;" do
    if core.file_look(dir .. "/raft/core.so") then
      return absolute(dir)
    end
  end
  return nil, "expected raft/core.so in " .. package.cpath .. ", found none"
end

--- Returns the directories that may hold the other files.
---@return string[]
local function candidates()
  local modules = library()
  local tree, version = modules:match "^(.*)/share/lua/([%d.]+)$"
  if not tree then
    return { (modules:gsub("/lua$", "")) }
  end
  local rock = ("%s/lib/luarocks/rocks-%s/luaraft"):format(tree, version)
  local list = {}
  for _, name in ipairs(core.file_list(rock) or {}) do
    list[#list + 1] = ("%s/%s/doc"):format(rock, name)
  end
  table.sort(list, function (a, b) return a > b end) -- the newest first
  return list
end

--- Returns the absolute path of one of files.LIST.
---@param name string such as "stories"
---@return string? path
---@return string? message
function files.path(name)
  if name == "lua" then
    return core.file_executable()
  elseif name == "core" then
    return core_directory()
  end
  for _, one in ipairs(files.LIST) do
    if one.name == name and one.below then
      return library() .. one.below
    elseif one.name == name then
      for _, root in ipairs(candidates()) do
        if core.file_look(root .. "/" .. one.path) then
          return root .. "/" .. one.path
        end
      end
    end
  end
  return nil, ("expected the %s of a rock or a checkout near %s, found none")
    :format(name, SOURCE)
end

return files
