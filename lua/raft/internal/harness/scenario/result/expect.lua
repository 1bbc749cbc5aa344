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
---@param opts Expectations
---@param level integer of errors, as for options.check
---@return table read
function expect.read(opts, level)
  local expectations, schema = options.check(WHERE, opts, SCHEMA, level), {}
  for _, row in ipairs(statistics.QUANTILES) do
    schema[row[1]] = { "duration", min = 1 }
  end
  expectations.latency = options.check(WHERE .. ": latency",
    expectations.latency, schema, level)
  if expectations.acknowledged ~= nil then
    expectations.acknowledged = read_percent(expectations.acknowledged)
  end
  return expectations
end

--- Returns whether the expectations need the statistics of clients' calls.
---@param expectations table from expect.read
---@return boolean
function expect.has_figures(expectations)
  return (expectations.acknowledged or expectations.rate or expectations.outage
    or expectations.recovery
    or next(expectations.latency or {})) ~= nil
end

-- Collects the texts of the expectations that are 'missed', and of those that
-- are 'unmeasured'.
local function note(report, list, format, ...)
  table.insert(report[list], format:format(...))
end

local function check_time(report, name, most, us, why)
  if most and not us then
    note(report, "unmeasured", "%s: %s", name, why)
  elseif most and us > most then
    note(report, "missed", "%s: expected at most %s, got %s", name,
      quantity.duration_text(most), statistics.time_text(us))
    return true
  end
end

local function check_counts(report, expectations, measured)
  local writes = measured.writes
  local percent = statistics.percent(writes)
  if expectations.acknowledged and not percent then
    note(report, "unmeasured", "acknowledged: no client wrote")
  elseif expectations.acknowledged and percent < expectations.acknowledged then
    note(report, "missed", "acknowledged: expected at least %g%% of the writes,"
      .. " got %.1f%% (%d of %d)", expectations.acknowledged,
      math.floor(percent * 10) / 10, writes.ok,
      writes.ok + writes.fail + writes.unknown)
  end
  if expectations.rate and measured.rate < expectations.rate then
    note(report, "missed", "rate: expected at least %.0f successful calls per"
      .. " second, got %.1f", expectations.rate,
      math.floor(measured.rate * 10) / 10)
  end
end

--- Compares a run with what its scenario expects.
---@param expectations table from expect.read
---@param measured Statistics
---@return string? missed the expectations that the run has missed
---@return string? unmeasured those that the run could not measure
---@return integer? time when the outage or recovery ended that was too long
function expect.check(expectations, measured)
  local report = { missed = {}, unmeasured = {} }
  check_counts(report, expectations, measured)
  for _, row in ipairs(statistics.QUANTILES) do
    check_time(report, "latency " .. row[1], expectations.latency[row[1]],
      (measured.latency_us or {})[row[1]], "no call succeeded")
  end
  local time = check_time(report, "outage", expectations.outage,
    measured.outage_us, "no client wrote") and measured.outage_end_us
  local recovery = measured.recovery_us
  if not measured.has_recovered
     and (recovery or 0) <= (expectations.recovery or 0) then
    recovery = nil -- it may have taken longer than the run has lasted
  end
  time = check_time(report, "recovery", expectations.recovery, recovery,
    "no write succeeded after the end of a fault") and measured.recovery_end_us
    or time
  return report.missed[1] and table.concat(report.missed, "; "),
    report.unmeasured[1] and "an expectation could not be measured: "
      .. table.concat(report.unmeasured, "; "), time
end

return expect
