-- SPDX-License-Identifier: MIT
--
-- expect.lua - the option 'expect' of a scenario: how well the cluster must
-- serve its clients.
--
--   expect = { acknowledged = "90%", recovery = "2s" }
--
-- An expectation for which a run has no measurement does not hold by default:
-- the run has no verdict.

local messages = require "raft.internal.support.messages"
local options = require "raft.internal.support.options"
local quantity = require "raft.internal.support.quantity"
local statistics = require "raft.internal.harness.trace.statistics"

local expect = {}

---@class Expectations
---@field acknowledged string? the least share of writes that succeed: "90%"
---@field rate integer? the least throughput, in successful calls per second
---@field latency table<string, string>? the longest 'median', 'p95', 'p99' and
--- 'max' of successful calls: { p99 = "2s" }
---@field outage string? the longest time without an acknowledged write
---@field recovery string? like 'outage', but counts only time without an active
--- fault
---@field warnings integer? the most distinct
--- [warnings](docs/debugging.md#warnings) about the machine

local SCHEMA = {
  acknowledged = { "any" },
  latency = { "table" },
  outage = { "duration", min = 1 },
  rate = { "whole", min = 1 },
  recovery = { "duration", min = 1 },
  warnings = { "whole", min = 0 },
}

local WHERE = "raft.scenario: option expect"

local function read_percent(value)
  local percent = type(value) == "string"
    and tonumber(value:match "^(%d+%.?%d*) ?%%$" or "")
  if not percent or percent > 100 then
    error(WHERE .. ": option acknowledged: " .. select(2,
      messages.expected('a share such as "90%"', value)), 0)
  end
  return percent
end

--- Checks the option, and converts its times to microseconds.
---@param given Expectations
---@param level integer of errors, as for options.check
---@return table read
function expect.read(given, level)
  local read, schema = options.check(WHERE, given, SCHEMA, level), {}
  for _, row in ipairs(statistics.QUANTILES) do
    schema[row[1]] = { "duration", min = 1 }
  end
  read.latency = options.check(WHERE .. ": latency", read.latency, schema,
    level)
  if read.acknowledged ~= nil then
    read.acknowledged = read_percent(read.acknowledged)
  end
  return read
end

--- Returns whether the expectations need the statistics of clients' calls.
---@param read table from expect.read
---@return boolean
function expect.has_figures(read)
  return (read.acknowledged or read.rate or read.outage or read.recovery
    or next(read.latency or {})) ~= nil
end

-- Collects the texts of the expectations that are 'missed', and of those that
-- are 'unmeasured'.
local function note(found, list, format, ...)
  table.insert(found[list], format:format(...))
end

local function check_time(found, name, most, us, why)
  if most and not us then
    note(found, "unmeasured", "%s: %s", name, why)
  elseif most and us > most then
    note(found, "missed", "%s: expected at most %s, got %s", name,
      quantity.duration_text(most), statistics.time_text(us))
    return true
  end
end

local function check_counts(found, read, measured)
  local writes = measured.writes
  local percent = statistics.percent(writes)
  if read.acknowledged and not percent then
    note(found, "unmeasured", "acknowledged: no client wrote")
  elseif read.acknowledged and percent < read.acknowledged then
    note(found, "missed", "acknowledged: expected at least %g%% of the writes,"
      .. " got %.1f%% (%d of %d)", read.acknowledged,
      math.floor(percent * 10) / 10, writes.ok,
      writes.ok + writes.fail + writes.unknown)
  end
  if read.rate and measured.rate < read.rate then
    note(found, "missed", "rate: expected at least %.0f successful calls per"
      .. " second, got %.1f", read.rate, math.floor(measured.rate * 10) / 10)
  end
end

--- Compares a run with what its scenario expects.
---@param read table from expect.read
---@param measured Statistics
---@return string? missed the expectations that the run has missed
---@return string? unmeasured those that the run could not measure
---@return integer? time when the outage or recovery ended that was too long
function expect.check(read, measured)
  local found = { missed = {}, unmeasured = {} }
  check_counts(found, read, measured)
  for _, row in ipairs(statistics.QUANTILES) do
    check_time(found, "latency " .. row[1], read.latency[row[1]],
      (measured.latency_us or {})[row[1]], "no call succeeded")
  end
  local time = check_time(found, "outage", read.outage, measured.outage_us,
    "no client wrote") and measured.outage_end_us
  local recovery = measured.recovery_us
  if not measured.has_recovered and (recovery or 0) <= (read.recovery or 0) then
    recovery = nil -- it may have taken longer than the run has lasted
  end
  time = check_time(found, "recovery", read.recovery, recovery,
    "no write succeeded after the end of a fault") and measured.recovery_end_us
    or time
  return found.missed[1] and table.concat(found.missed, "; "),
    found.unmeasured[1] and "an expectation could not be measured: "
      .. table.concat(found.unmeasured, "; "), time
end

return expect
