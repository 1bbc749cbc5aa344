-- SPDX-License-Identifier: MIT
--
-- old_version.lua - makes the code of a version as an earlier release would.

local bare = require "raft.machine.bare"
local version = require "raft.internal.member.upgrade.version"

--- Returns the encoded code of a file, under these semantics or under the later
-- ones that it asks for. 'given' is as for version.collect.
return function(given, semantics)
  if not semantics then
    return assert(version.collect(given, {}))
  end
  return assert(bare.read({ machine = given.machine, semantics = semantics,
    options = given.machine_options, describes = true }, nil,
    function(machine) return machine:code() end))
end
