-- SPDX-License-Identifier: MIT
--
-- old_logs.lua - directories that no member of this release could write, such
-- as a log with commands but no version. Never change their archive;
-- spec/fixture/formats/old_logs/make.lua says what it holds.

local core = require "raft.core"
local input = require "raft.internal.support.input"
local shell = require "raft.internal.support.shell"

local FIXTURE = "spec/fixture/formats/old_logs"

local old_logs = { TANK = FIXTURE .. "/tank.lua" }

--- Unpacks the directories of a cluster to dir/1, dir/2 and so on.
---@param name string
---@param dir string
---@return table? known what the clients were told
function old_logs.unpack(name, dir)
  shell.run("tar xzmf %s -C %s --strip-components 1 %s", FIXTURE .. ".tar.gz",
    dir, name)
  local bytes = input.read(dir .. "/known")
  return bytes and select(2, assert(core.decode(bytes)))
end

--- Replaces the directories of a cluster that has not been started.
---@param cluster table from cluster.lua
---@param name string
---@return table? known
function old_logs.install(cluster, name)
  for id = 1, cluster.count do
    shell.run("rm -r %s", cluster:dir_of(id))
  end
  cluster.member.addresses = cluster.addresses
  return old_logs.unpack(name, cluster.dir)
end

return old_logs
