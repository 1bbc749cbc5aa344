-- SPDX-License-Identifier: MIT
--
-- first_library.lua - rigs that run the library of commit c24d013f, or of a
-- later one. Its text is taken from the machine version in a fixture.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local inspect = require "raft.inspect"
local log_replay = require "raft.internal.member.log_replay"
local shell = require "raft.internal.support.shell"
local version = require "raft.internal.member.upgrade.version"

local first_library = {}

local codes = {} -- by commit

--- Returns the decoded code that a data directory of a fixture runs.
function first_library.read_code(commit, name)
  local dir = os.tmpname()
  shell.run("rm %s && mkdir %s && tar xzmf %s -C %s", dir, dir,
    "spec/fixture/services/" .. commit .. ".tar.gz", dir)
  local _, directory = assert(inspect.open(dir .. "/" .. name .. "/data"))
  local machine = log_replay.new(directory, directory.snapshots[1].index,
    { unversioned = true, sandbox = true, machine = "raft.kv" }).machine
  local bytes = machine:code()
  machine:close()
  directory.survey:close()
  shell.run("rm -r %s", dir)
  return version.decode(bytes)
end

--- As Rig.new, for a service S whose handlers are in 'source'. These
--- libraries have no rollback, and know neither the line that opts out nor
--- S.query.
function first_library.rig(source, options, commit)
  commit = commit or "c24d013f"
  codes[commit] = codes[commit] or first_library.read_code(commit, "services")
  local code = codes[commit]
  code.sources["raft.services"] = code.sources["raft.services"]
    or code.sources[""]
  code.sources[""] = Rig.file_of(source):gsub('require "raft.no_rollback"', "")
  code.sources[""] = code.sources[""]:gsub("S%.query%f[.:]", "S.question")
  code.module, code.options = nil, options
  return Rig.of(assert(core.machine_open({ machine = "raft.services" },
    version.encode(code), 1)))
end

return first_library
