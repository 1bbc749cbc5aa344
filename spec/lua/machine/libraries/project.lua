-- SPDX-License-Identifier: MIT
--
-- project.lua - a temporary project with a directory lua_modules.

local shell = require "raft.internal.support.shell"
local workshop = require "spec.support.workshop"

local Project = {}
Project.__index = Project

Project.LUA = _VERSION:match "%d%.%d"
Project.SHARE = "lua_modules/share/lua/" .. Project.LUA .. "/"

--- Makes the project in 'dir', or in a new temporary directory.
function Project.new(dir)
  local self = setmetatable({ dir = dir or os.tmpname() }, Project)
  os.remove(self.dir)
  os.execute("mkdir -p " .. shell.quoted(self.dir .. "/" .. Project.SHARE))
  return self
end

function Project:remove()
  os.execute("rm -r " .. shell.quoted(self.dir))
end

function Project:put(name, text)
  local path = self.dir .. "/" .. name
  os.execute("mkdir -p " .. shell.quoted(path:match "^(.*)/"))
  return workshop.write(text, path)
end

--- Installs a file or directory of Debian's, which lacks some for Lua 5.4.
function Project:install(name)
  local version = Project.LUA == "5.1" and "5.1" or "5.3"
  os.execute(("cp -rL /usr/share/lua/%s/%s %s"):format(version, name,
    shell.quoted(self.dir .. "/" .. Project.SHARE)))
end

return Project
