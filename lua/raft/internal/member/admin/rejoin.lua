-- SPDX-License-Identifier: MIT
--
-- rejoin.lua - recognises a repetition of `luaraft join --admin`. That command
-- makes a directory and then adds the member; if the second step fails, or its
-- outcome is unknown, the user repeats the command.

local core = require "raft.core"
local request = require "raft.internal.member.admin.request"

local rejoin = {}

local TIMEOUT_US = 5 * 1000 * 1000

---@param dir string the directory of a running member
---@param method string
---@return table? answer
local function ask(dir, method)
  local ok, answer = request.at(dir .. "/", nil, method, {}, TIMEOUT_US)
  return ok and answer or nil
end

-- Returns whose directory 'dir' is, whether or not the member runs.
---@param dir string
---@return integer? id
---@return string? cluster
local function identity(dir)
  local status = ask(dir, "status")
  if status then
    return status.id, status.cluster
  end
  local found = core.directory_look { dir = dir } or {}
  return found.member, found.cluster
end

--- Returns whether options.dir already belongs to the new member, and adding
--- that member neither moves nor demotes a member of the cluster.
---@param options { dir: string, id: integer, admin: string, listen: string,
--- learner: boolean? } the options of luaraft join
---@return boolean
function rejoin.is_repeat(options)
  local id, cluster = identity(options.dir)
  local now = id == options.id and cluster == select(2, identity(options.admin))
    and ask(options.admin, "members")
  for _, member in ipairs(now and now.members or {}) do
    if member.id == id then
      return member.address == options.listen
        and (member.learner or not options.learner)
    end
  end
  return now and true or false
end

return rejoin
