-- SPDX-License-Identifier: MIT
--
-- gitignore.lua - keeps private keys and members' data out of git.
--
-- The patterns name files and not directories, since users choose the
-- directories, and may keep sources in them too.

local core = require "raft.core"

local gitignore = {}

gitignore.KEYS = "# luaraft: private keys\n*.key\n"

gitignore.DATA = [[
# luaraft: the data of members
log-0000*
log-moved
log-new
snapshot-0000*
snapshot-new
dev-ports
*.backup
]]

--- Gives a directory a .gitignore, unless it has one. A failure is no reason
--- to fail the caller's work.
---@param dir string
---@param patterns string
function gitignore.offer(dir, patterns)
  core.file_store(dir .. "/.gitignore", patterns)
end

-- A project of luaraft new may get its repository only later. Its .gitignore
-- cannot list "lock" and "results", which may also be the user's names.
local function is_project(dir)
  return core.file_look(dir .. "/.git") or core.file_look(dir .. "/.luarc.json")
end

---@param dir string
local function is_in_project(dir)
  local below
  while not is_project(dir) do
    local _, id = core.file_look(dir)
    if not id or id == below then -- the root is its own parent
      return false
    end
    dir, below = dir .. "/..", id
  end
  return true
end

--- Hides a member's directory, if it lies in a project. Those on servers get
--- no hidden file, which `rm DIR/*` would leave behind.
---@param dir string
function gitignore.hide_member(dir)
  if is_in_project(dir) then
    gitignore.offer(dir, gitignore.DATA .. "/lock\n/results\n/.gitignore\n")
  end
end

return gitignore
