-- SPDX-License-Identifier: MIT
--
-- trial.lua - makes the trial that precedes a real upgrade, for one that a
-- simulated run has made.

local bare = require "raft.machine.bare"
local objections = require "raft.upgrade.objections"
local player = require "raft.upgrade.player"
local present = require "raft.upgrade.present"
local questions = require "raft.upgrade.questions"
local rehearsal = require "raft.upgrade.rehearsal"
local remarks = require "raft.upgrade.remarks"
local scenes = require "raft.state.story.scenes"
local version = require "raft.upgrade.version"

local trial = {}

local IMAGE_VALUE = "v" -- MACHINE_IMAGE_VALUE, the first byte of a snapshot

-- Returns the entries that have made the state before a run's first upgrade.
local function entries_before(entries, status)
  local list = {}
  for _, entry in ipairs(status.machine_version == 1 and entries or {}) do
    if (entry.kind == "command" or entry.kind == "tick")
       and entry.index <= status.applied then
      list[#list + 1] = entry
    end
  end
  return list
end

-- Without the entries, a copy has the values of the state, but not its shared
-- tables, metatables and variables.
local function fill(machine, entries, state)
  if not entries[1] then
    player.need(machine:restore { IMAGE_VALUE, state })
  end
  objections.changed_variables(machine)
  for _, entry in ipairs(entries) do
    player.need(scenes.perform(machine, entry))
  end
end

--- Tries the upgrade of a record on copies of the state before it. Of one
--- that has failed, only the open questions are reported.
---@param versions ScenarioVersions
---@param record UpgradeRecord with 'before'
---@param kept raft.story.Entry[] those of the run, if it has kept them
---@return table[]? remarks nil: the copy could not be made or converted
function trial.run(versions, record, kept)
  local before, first = assert(record.before), assert(versions.machine)
  local status, machines = before.status, {}
  local entries, commands = entries_before(kept, status), {}
  for at = math.max(#entries - rehearsal.COMMANDS + 1, 1), #entries do
    commands[#commands + 1] = entries[at]
  end
  local old = { number = math.max(status.machine_version or 1, 1),
    code = versions.codes[status.machine_version_hash] or version.collect(
      { machine = first.machine, machine_options = first.options }, {}) }
  local function open_old()
    local machine = player.need(bare.open({ memory = first.memory }, old))
    machines[#machines + 1] = machine
    fill(machine, entries, before.state)
    return player.of(machine, old, status.last)
  end
  local code = versions.codes[record.hash]
  local report = { objections = {}, untried = {} }
  local attempt = { code = code, open_old = open_old, commands = commands,
    time = entries[1] and entries[#entries].time or before.time,
    given = { is_test = true, is_brief = true, on_step = tostring,
      variables = version.decode(code).variables } }
  local ok, failure = pcall(function()
    local one = open_old()
    objections.add_rollback(report, { old = old.code, new = code })
    present.convert(report, attempt, one)
    present.use_up(report, attempt, one)
  end)
  for _, machine in ipairs(machines) do
    machine:close()
  end
  if not ok and not player.is_failure(failure) then
    error(failure, 0)
  elseif failure and failure.questions then
    return remarks.of(questions.report(failure.questions), code)
  end
  return ok and record.succeeded > 0 and remarks.of(report, code) or nil
end

return trial
