-- SPDX-License-Identifier: MIT
--
-- kept_member.lua - a real member for one service of an archive in
-- spec/fixture/services.

local Cluster = require "spec.real.cluster"
local kept = require "spec.services.kept"
local raft = require "raft"

local Member = {}
Member.__index = Member

--- Unpacks a release's archive. The field 'known' is what clients were told.
function Member.unpack(release, name)
  local dir, fixture = Cluster.folder(), "spec/fixture/services/" .. release
  local folder = dir .. "/" .. name
  local code, text = Cluster.sh("tar xzmf " .. fixture .. ".tar.gz -C " .. dir)
  assert(code == 0, text)
  local file = fixture .. "/" .. name .. ".lua"
  if raft.core.file_look(file) then -- the built-in services have none
    file = kept.renamed(file, dir)
  end
  return setmetatable({ dir = dir, folder = folder, known = kept.known(folder),
    file = file }, Member)
end

--- Returns the paths of the stored snapshots, oldest first.
function Member:snapshots()
  local _, list = Cluster.sh("ls " .. self.folder .. "/data/snapshot-*")
  local paths = {}
  for path in list:gmatch "%S+" do
    paths[#paths + 1] = path
  end
  return paths
end

--- Starts from the "directory" or the "backup". Returns a client once the
-- member has replayed its log.
function Member:serve(source)
  self.data = kept.data(self.folder, source)
  self.node = assert(raft.node { dir = self.data, limits = kept.LIMITS,
    listen = Cluster.host() .. ":7101" })
  self.client = assert(raft.client { self.node:address(), timeout = "60s" })
  assert(self.client:propose { "line.leave", "no ticket" })
  return self.client
end

function Member:status()
  return (select(2, assert(self.node:status())))
end

--- Upgrades to the renamed file, with today's library and semantics.
-- @param accept the names of the findings that the caller expects
function Member:upgrade(accept)
  local _, result = assert(raft.admin(self.data):upgrade { backup = false,
    add_rollback = true, rebuild_indexes = true, accept = accept,
    machine = self.file, set_options = { claim = "2h" } })
  assert(result.changed, "expected a new version")
end

--- Stops the member after a snapshot, and returns a rig with that state.
function Member:go_on_in_rig()
  self.client:close()
  local applied, ends = self:status().applied, Cluster.now() + 60
  repeat -- an upgrade starts a snapshot of its own
    local ok, message = raft.admin(self.data):snapshot()
    assert(ok or Cluster.now() < ends, message)
    self.node:step "5ms"
  until self:status().snapshot_index >= applied
  self.node:close()
  return kept.rig(self.data)
end

function Member:close()
  for _, open in pairs { self.client, self.node } do
    open:close()
  end
  Cluster.sh("rm -rf " .. self.dir)
end

return Member
