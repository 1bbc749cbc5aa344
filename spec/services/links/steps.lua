-- SPDX-License-Identifier: MIT
--
-- steps.lua - snapshots, restarts and upgrades of a rig, as members make them.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local sim_command = require "spec.support.sim_command"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local steps = {}

--- Opens a machine file. 'given' has options of core.machine_open.
function steps.open_file(text, given)
  local rig = Rig.of(assert(workshop.open(text, given)))
  rig.number = 1
  return rig
end

--- Opens a machine of several files, given by name. Its own is "main".
function steps.open_files(texts, given)
  local folder, options = sim_command.open(), given or {}
  for name, text in pairs(texts) do
    folder:write(name .. ".lua", text)
  end
  options.machine = folder:write("main.lua", texts.main)
  local machine, message = core.machine_open(options)
  folder:close()
  local rig = Rig.of(assert(machine, message))
  rig.number = 1
  return rig
end

--- Opens a service S whose handlers are in 'source'.
function steps.open(source, given)
  return steps.open_file(Rig.file_of(source), given)
end

--- Returns a snapshot. In the background it also returns what the last pull
-- has said: the hash, the evidence and the hash after a restore.
function steps.save(rig, in_background, must_normalise)
  local pieces = {}
  assert(rig.machine:snapshot(in_background, must_normalise))
  while true do
    local piece, progress, hash, evidence, restored = assert(rig.machine:pull())
    pieces[#pieces + 1] = piece
    if piece == "" and (progress or "end") == "end" then
      return table.concat(pieces), hash, evidence, restored
    end
  end
end

--- Restores the rig's own snapshot in a new Lua state.
function steps.restart(rig, in_background)
  local image, code = steps.save(rig, in_background), rig.machine:code()
  rig.machine:close()
  rig.machine = assert(core.machine_open({ machine = "raft.kv" }, code,
    rig.number))
  assert(rig.machine:restore { image })
  return image
end

--- Returns the code of a service, as the log stores it.
function steps.code_of(source, given)
  local other = steps.open(source, given)
  local code = other.machine:code()
  other.machine:close()
  return code
end

--- Changes to other code. Returns the hash that members compare, or nil, a
--- message and perhaps the open questions.
function steps.upgrade(rig, code, is_leader)
  local hash, message, _, questions = rig.machine:prepare { code = code,
    trial = is_leader, number = rig.number + 1, index = rig.index,
    time = rig.time }
  if hash then
    rig.number = rig.number + 1
    assert(rig.machine:switch())
  end
  return hash, message, questions
end

--- Changes to a machine file, with the operator's answers. 'given' has further
--- options of admin:upgrade. Returns what steps.upgrade does.
function steps.rename(rig, text, renames, given)
  given = given or {}
  given.machine, given.renames = workshop.write(text), renames
  local code = assert(version.collect(given, { code = rig.machine:code() }))
  os.remove(given.machine)
  return steps.upgrade(rig, code)
end

return steps
