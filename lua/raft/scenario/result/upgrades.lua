-- SPDX-License-Identifier: MIT
--
-- upgrades.lua - reports which upgrades of a run took effect, and what data
-- they dropped. A scenario may expect an upgrade to fail, so that fails no run.

local bare = require "raft.machine.bare"
local ordered = require "raft.ordered"
local printable = require "raft.support.printable"
local warnings = require "raft.sim.warnings"

local upgrades = {}

local IMAGE_VALUE = "v" -- MACHINE_IMAGE_VALUE, the first byte of a snapshot

--- The calls of cluster:upgrade for one file.
---@class UpgradeCounts
---@field attempts integer
---@field succeeded integer
---@field failure string? why an attempt has failed

---@class UpgradeRecord: UpgradeCounts
---@field hash string? of the proposed code
---@field before table? a simulated leader's 'state', 'status' and 'time' before
--- the first upgrade that took effect

local function is_active(cluster, hash)
  for id = 1, cluster.nodes do
    if hash and cluster.handle:status(id).machine_version_hash == hash then
      return true
    end
  end
  return false
end

-- Converts a copy of the state, which no command changes meanwhile. The copy
-- has the values of the state, but not its shared tables and metatables.
local function dry_run(versions, record)
  local before, code = record.before, versions.codes[record.hash]
  local status, stored = before.status, nil
  local old = versions.codes[status.machine_version_hash]
  if old then
    stored = { code = old, number = status.machine_version }
  end
  local first = versions.machine
  return (bare.read({ machine = first.machine, options = first.options,
    memory = first.memory, describes = true }, stored, function(machine)
    if not machine:restore { IMAGE_VALUE, before.state } then
      return nil
    end
    local compare = require("raft.upgrade.remarks").before(machine)
    if machine:prepare { code = code, index = status.last + 1,
      number = math.max(status.machine_version or 1, 1) + 1,
      time = before.time } and machine:switch() then
      return compare(code)
    end
  end))
end

--- Adds the counts of some runs to those of others.
---@param total { upgrades: table<string, UpgradeCounts>? }
---@param more table<string, UpgradeCounts>?
function upgrades.add(total, more)
  for name, counts in pairs(more or {}) do
    total.upgrades = total.upgrades or {}
    local sum = total.upgrades[name] or { attempts = 0, succeeded = 0 }
    total.upgrades[name] = { attempts = sum.attempts + counts.attempts,
      succeeded = sum.succeeded + counts.succeeded,
      failure = sum.failure or counts.failure }
  end
end

--- Adds 'upgrades' and the remarks about them to the result of a run.
---@param result SimResult
---@param cluster Cluster
function upgrades.conclude(result, cluster)
  local versions = cluster.versions
  for _, record in ordered.pairs(versions.records) do
    if record.succeeded == 0 and is_active(cluster, record.hash) then
      record.succeeded = 1 -- only the answer was lost
    end
    if record.succeeded > 0 and record.before and result.watched then
      warnings.merge(result.watched, dry_run(versions, record))
    end
  end
  upgrades.add(result, versions.records)
end

--- Returns the lines of a summary.
---@param all table<string, UpgradeCounts>?
---@return string
function upgrades.text(all)
  local lines = {}
  for name, counts in ordered.pairs(all or {}) do
    local line = ("upgrade to %s: %d of %d attempts took effect"):format(name,
      counts.succeeded, counts.attempts)
    if counts.succeeded == 0 then
      line = "not checked: " .. line
    end
    if counts.succeeded < counts.attempts then
      line = ("%s (%s)"):format(line, counts.failure or "the run ended first")
    end
    lines[#lines + 1] = "  " .. printable.line(line) .. "\n"
  end
  return table.concat(lines)
end

return upgrades
