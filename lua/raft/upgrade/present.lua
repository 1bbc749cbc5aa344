-- SPDX-License-Identifier: MIT
--
-- present.lua - converts the present state in a dry run, as a member would, and
-- reports what that takes and what it changes.

local causes = require "raft.upgrade.causes"
local census = require "raft.upgrade.census"
local core = require "raft.core"
local emptied = require "raft.upgrade.emptied"
local full = require "raft.upgrade.full"
local objections = require "raft.upgrade.objections"
local player = require "raft.upgrade.player"
local repeated = require "raft.upgrade.repeated"
local reruns = require "raft.upgrade.reruns"
local settings = require "raft.upgrade.settings"
local unshared = require "raft.upgrade.unshared"
local version = require "raft.upgrade.version"

local present = {}

-- Does what commands wait for, and returns the microseconds.
---@param one raft.upgrade.Player
---@param code string
---@param conversion raft.upgrade.Conversion
---@return integer
local function pause(one, code, conversion)
  local began = core.now()
  if conversion.close_first then
    player.need(player.save(one.machine), "closing the old state first needs a"
      .. " snapshot of it, but the machine takes no snapshots", "machine")
  end
  -- A machine that can fork has no files, so two states can be open at once.
  one:convert(code, conversion.fields.entry, {
    is_trial = not conversion.has_forked,
    keeps_old = conversion.has_forked and not conversion.close_first })
  return math.floor(core.now() - began)
end

--- Converts the state to the new code, and fills in the report.
---@param one raft.upgrade.Player has applied the whole log
---@param code string
---@param report raft.upgrade.Report
---@param given table as for rehearsal.run
---@return raft.upgrade.Fields? fields for unshared.note; nil: the old state has
--- no shared table
---@return table answering see census.answering_indexes
function present.convert(one, code, report, given)
  local machine = one.machine
  local entry = { index = one.index + 1, time = core.wall() }
  local codes = { old = one.stored.code, new = code }
  given.on_step "trying the new code"
  local has_forked = one:preflight(code, entry, given.limit_conversion)
  given.on_step "examining the state"
  local fields = { old = emptied.fields(machine), entry = entry }
  local shape, usage = machine:shape(), full.usage_of(machine)
  local has_shared = unshared.may_share(machine, shape)
  local conversion = { fields = fields, close_first = given.close_first,
    has_forked = has_forked, map_bytes = machine:status().map_bytes }
  given.on_step "converting the state"
  conversion.pause_us = pause(one, code, conversion)
  report.pause_us, report.bytes = conversion.pause_us, machine:status().bytes
  given.on_step "examining the converted state"
  report.full = full.between(usage, full.usage_of(machine))
  fields.new = emptied.fields(machine, fields.old)
  report.causes = causes.find(machine, conversion)
  report.emptied = emptied.between(fields.old, fields.new)
  objections.add_indexes(report, fields)
  report.counts = census.counts(fields)
  local losses = shape and machine:shape(shape)
  report.losses = losses and version.decode(losses)
  settings.note(report, given, codes, fields)
  if report.repeated_migration then
    local converted = census.library_of(fields.new)
    function one.after_tasks()
      local now = emptied.fields(machine, fields.old)
      if repeated.is_harmless(fields.old, converted, now) then
        report.repeated_migration = nil
      end
    end
  end
  report.reruns = reruns.find(machine)
  if not (fields.old and fields.new) then
    table.insert(report.untried, { kind = "checks",
      text = "the search for lost data, since the fields cannot be read" })
  end
  if #version.decode(shape) >= unshared.FACTS_MAX then
    table.insert(report.untried, { kind = "checks", text = ("the search for"
      .. " lost links, after %d kinds of places"):format(unshared.FACTS_MAX) })
  end
  return has_shared and fields or nil, census.answering_indexes(fields.old)
end

return present
