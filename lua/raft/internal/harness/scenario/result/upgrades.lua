-- SPDX-License-Identifier: MIT
--
-- upgrades.lua - reports which upgrades of a run took effect, and what their
-- trials find. A scenario may expect an upgrade to fail, so that fails no run.

local ordered = require "raft.ordered"
local printable = require "raft.internal.support.printable"
local warnings = require "raft.internal.member.watcher.warnings"

local upgrades = {}

--- The calls of cluster:upgrade for one file.
---@class UpgradeCounts
---@field attempts integer the number of calls
---@field succeeded integer how many of them took effect
---@field failure string? why an attempt has failed

---@class UpgradeRecord: UpgradeCounts
---@field hash string? of the proposed code
---@field before table? a simulated leader's 'state', 'status' and 'time' before
--- the first upgrade that took effect

local function is_active(cluster, hash)
  for id = 1, cluster.member_count do
    if hash and cluster.handle:status(id).machine_version_hash == hash then
      return true
    end
  end
  return false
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
  for name, record in ordered.pairs(versions.records) do
    if record.succeeded == 0 and is_active(cluster, record.hash) then
      record.succeeded = 1 -- only the answer was lost
    end
    if record.before and result.watched then
      warnings.merge(result.watched,
        require("raft.internal.harness.scenario.result.upgrade_trial")
        .run(versions, record, cluster.handle:entries()))
    end
    -- A check may have ended the run in the very upgrade.
    if record.succeeded > 0 or not result.violation then
      upgrades.add(result, { [name] = record })
    end
  end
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
