-- SPDX-License-Identifier: MIT
--
-- kept.lua - opens the folder of one service, unpacked from an archive in
-- spec/fixture/services.

local Rig = require "spec.services.rig"
local inspect = require "raft.inspect"
local log_replay = require "raft.internal.member.log_replay"
local raft = require "raft"
local shell = require "raft.internal.support.shell"
local whole_file = require "spec.support.whole_file"

local kept = { LIMITS = { segment_bytes = 32768 } }

--- Returns a member's directory. 'source' is "directory" or "backup".
function kept.data(folder, source)
  if source == "directory" then
    return folder .. "/data"
  end
  assert(raft.backup.restore { file = folder .. "/backup", limits = kept.LIMITS,
    dir = folder .. "/new", id = 1, members = { "127.27.0.1:7101" } })
  return folder .. "/new"
end

--- Copies a fixture's file and its modules to a new directory in 'dir', with
--- the edits that luaraft 2.0 demands. Returns the path of the copy.
function kept.renamed(path, dir)
  local folder, name = path:match "^(.*)/(.*)$"
  local copy = dir .. "/renamed/" .. name
  assert(shell.run("mkdir -p %s/renamed && tar cC %s --exclude '*.gz' ."
    .. " | tar xC %s/renamed", dir, folder, dir))
  whole_file.write(copy, (whole_file.read(path):gsub("%.question:", ".query:")
    :gsub("args%.text", "args.string"):gsub("args%.whole", "args.integer")))
  return copy
end

--- Returns what the clients were told.
function kept.known(folder)
  local bytes = whole_file.read(folder .. "/known")
  return (select(2, assert(raft.core.decode(bytes))))
end

--- Returns a rig with the newest snapshot of a member's directory.
function kept.rig(data)
  local _, directory = assert(inspect.open(data))
  local last = directory.snapshots[#directory.snapshots]
  local played = log_replay.new(directory, last.index, { unversioned = true,
    sandbox = true, machine = "raft.kv" })
  directory.survey:close()
  return setmetatable({ machine = played.machine, index = last.index,
    time = last.time }, Rig)
end

return kept
