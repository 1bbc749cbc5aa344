-- SPDX-License-Identifier: MIT
--
-- statistics.lua - sums up the calls that the clients of a scenario made:
-- outcomes, errors, latency, and how long writes did not succeed.

local printable = require "raft.internal.support.printable"
local shorten = require "raft.internal.support.shorten"

local statistics = {}

---@class CountedCall one call of a client; times are microseconds
---@field f string the first word of the command or query, such as "set"
---@field is_write boolean
---@field from integer
---@field to integer? nil: it has not ended
---@field outcome "ok"|"fail"|"unknown" "fail": it certainly had no effect
---@field is_refused boolean? it has failed because a service refused it
---@field error string? the message and the code, if it did not succeed
---@field status integer? of the response to an HTTP request
---@field waits integer? how often the run had waited a fixed time for a service
--- before the call. Such a wait is no part of an outage.
---@field pauses integer? how often the run had stopped all clients before the
--- call, to let time pass. Such a pause is no part of any figure.

---@class CallCounts
---@field ok integer how many calls succeeded
---@field fail integer how many calls
--- [failed](docs/reference/scenarios.md#statistics)
---@field refused integer? how many of those a service has refused, if any
---@field unknown integer how many commands may or may not have had an effect
---@field latency_us table<string, integer>? 'median', 'p95', 'p99' and 'max' of
--- the successful calls, if there are any
---@field name string? only in 'operations': the name of the call

--- See [what the statistics count](docs/reference/scenarios.md#statistics).
---@class Statistics: CallCounts
---@field writes CallCounts outcomes and latency of the commands alone
---@field operations CallCounts[] outcomes and latency for each name of a call
---@field errors { text: string, count: integer }[] the errors of the calls, the
--- commonest first
---@field rate number the throughput, in successful calls per second
---@field outage_us integer? the longest time for which clients wrote without an
--- acknowledgement. It is nil if no write has ended.
---@field recovery_us integer? like outage_us, but without the time before the
--- first fault and while a fault was active. It is nil if no time remained.
---@field outage_end_us integer? when the longest outage ended
---@field recovery_end_us integer? when the longest recovery ended
---@field has_recovered boolean whether a write succeeded after a fault had
--- ended

statistics.QUANTILES = { { "median", 50 }, { "p95", 95 }, { "p99", 99 },
                         { "max", 100 } }

local NAMES_MAX, ERRORS_MAX = 20, 100 -- further ones are counted as OTHERS
local OTHERS = "(others)"
local NAME_BYTES, ERROR_BYTES = 40, 200

-- ---- counts ---------------------------------------------------------------

--- Returns the quantiles of a list of numbers, by nearest rank.
---@param numbers integer[] is sorted in place
---@return table<string, integer>? quantiles nil: the list is empty
function statistics.quantiles(numbers)
  if not numbers[1] then
    return nil
  end
  table.sort(numbers)
  local figures = {}
  for _, row in ipairs(statistics.QUANTILES) do
    figures[row[1]] = numbers[math.ceil(#numbers * row[2] / 100)]
  end
  return figures
end

---@param calls CountedCall[]
---@return CallCounts
local function counts_of(calls)
  local figures, latencies = { ok = 0, fail = 0, unknown = 0 }, {}
  for _, call in ipairs(calls) do
    figures[call.outcome] = figures[call.outcome] + 1
    if call.outcome == "ok" then
      latencies[#latencies + 1] = call.to - call.from
    elseif call.is_refused then
      figures.refused = (figures.refused or 0) + 1
    end
  end
  figures.latency_us = statistics.quantiles(latencies)
  return figures
end

-- Divides the calls into at most 'most' + 1 lists, in the order of their first
-- calls. name_of(call) returns the name of a call's list, or nil for none.
local function grouped(calls, most, name_of)
  local groups, by_name = {}, {}
  for _, call in ipairs(calls) do
    local name = name_of(call)
    if name then
      name = (by_name[name] or #groups < most) and name or OTHERS
      if not by_name[name] then
        by_name[name] = { name = name }
        groups[#groups + 1] = by_name[name]
      end
      table.insert(by_name[name], call)
    end
  end
  return groups
end

local function shown(text, bytes)
  return printable.line(shorten.keep_first(text, bytes))
    .. (#text > bytes and "…" or "")
end

local function operations_of(calls)
  local rows = {}
  for i, group in ipairs(grouped(calls, NAMES_MAX, function(call)
    return call.f
  end)) do
    rows[i] = counts_of(group)
    rows[i].name = shown(group.name, NAME_BYTES)
  end
  table.sort(rows, function(a, b) return a.name < b.name end)
  return rows
end

-- Errors that differ only in numbers count as one, except for HTTP statuses.
local function errors_of(calls)
  local rows = {}
  for i, group in ipairs(grouped(calls, ERRORS_MAX, function(call)
    if call.status then
      return call.error
    end
    return call.error and (call.error:sub(1, ERROR_BYTES):gsub("%d+", "0"))
  end)) do
    rows[i] = { count = #group, text = group.name == OTHERS and OTHERS
      or shown(group[1].error, ERROR_BYTES) }
  end
  table.sort(rows, function(a, b)
    return a.count > b.count or a.count == b.count and a.text < b.text
  end)
  return rows
end

-- ---- outages --------------------------------------------------------------

-- Lists the times in which clients wrote and no write was acknowledged. An
-- outage begins with a write, so the time in which nobody writes is no outage.
local function outages_of(writes)
  local ended = {}
  for _, call in ipairs(writes) do
    ended[#ended + 1] = call.to and call or nil
  end
  table.sort(ended, function(a, b)
    return a.to < b.to or a.to == b.to and a.from < b.from
  end)
  local list, acknowledged = {}, 0
  for _, call in ipairs(ended) do
    local from, last = math.max(call.from, acknowledged), list[#list]
    if not last or last.is_over or last.waits ~= call.waits
       or last.pauses ~= call.pauses then
      last = { from = from, waits = call.waits, pauses = call.pauses }
      list[#list + 1] = last
    end
    last.from, last.to = math.min(last.from, from), call.to
    if call.outcome == "ok" then
      last.is_over, acknowledged = true, call.to
    end
  end
  return list
end

-- Lists the times after the first fault in which no fault was active.
local function quiet_times(faults)
  local sorted, list = {}, {}
  for i, fault in ipairs(faults) do
    sorted[i] = fault
  end
  table.sort(sorted, function(a, b) return a.from < b.from end)
  local since
  for _, fault in ipairs(sorted) do
    if since and since < fault.from then
      list[#list + 1] = { from = since, to = fault.from }
    end
    since = math.max(since or 0, fault.to)
  end
  list[#list + 1] = since and { from = since, to = math.huge }
  return list
end

local function keep_longest(figures, name, us, ended)
  if us > (figures[name .. "_us"] or -1) then
    figures[name .. "_us"], figures[name .. "_end_us"] = us, ended
  end
end

local function add_outages(figures, writes, faults)
  local quiet, first = quiet_times(faults), 1
  for _, outage in ipairs(outages_of(writes)) do
    keep_longest(figures, "outage", outage.to - outage.from, outage.to)
    while quiet[first] and quiet[first].to <= outage.from do
      first = first + 1
    end
    local at, us = first, 0
    while quiet[at] and quiet[at].from < outage.to do
      us = us + math.min(quiet[at].to, outage.to)
        - math.max(quiet[at].from, outage.from)
      at = at + 1
    end
    if at > first then
      keep_longest(figures, "recovery", us, outage.to)
      figures.has_recovered = figures.has_recovered or outage.is_over == true
    end
  end
end

-- ---- the whole run --------------------------------------------------------

--- Lists the times in which clients called: from the first call to the end of
--- the last one, without the run's pauses.
---@param calls CountedCall[] in the order in which they began
---@return { from: integer, to: integer }[] periods
---@return integer us their sum, at least 1
function statistics.periods(calls)
  local periods, us = {}, 0
  for _, call in ipairs(calls) do
    local last = periods[#periods]
    if not last or last.pauses ~= call.pauses and last.to < call.from then
      last = { from = call.from, to = call.from + 1 }
      table.insert(periods, last)
    end
    last.to, last.pauses = math.max(last.to, call.to or call.from), call.pauses
  end
  for _, period in ipairs(periods) do
    us = us + period.to - period.from
  end
  return periods, math.max(us, 1)
end

--- Sums up the calls of a run.
---@param calls CountedCall[] in the order in which they began
---@param faults { from: integer, to: integer }[]
---@return Statistics
function statistics.of(calls, faults)
  local figures, writes = counts_of(calls) --[[@as Statistics]], {}
  for _, call in ipairs(calls) do
    writes[#writes + 1] = call.is_write and call or nil
  end
  local _, us = statistics.periods(calls)
  figures.rate = figures.ok * 1e6 / us
  figures.writes, figures.has_recovered = counts_of(writes), false
  figures.operations, figures.errors = operations_of(calls), errors_of(calls)
  add_outages(figures, writes, faults)
  return figures
end

--- Returns the share of calls that succeeded, in percent; nil without calls.
---@param counts CallCounts
---@return number?
function statistics.percent(counts)
  local all = counts.ok + counts.fail + counts.unknown
  return all > 0 and counts.ok * 100 / all or nil
end

-- ---- text -----------------------------------------------------------------

--- Formats a measured time: "3.2 ms", "1.50 s".
---@param us number
---@return string
function statistics.time_text(us)
  if us >= 1e6 then
    return ("%.2f s"):format(us / 1e6)
  end
  return (us < 1000 and "%.2f ms" or "%.1f ms"):format(us / 1000)
end

local ERRORS_SHOWN = 3

--- Describes the calls of a run in indented lines: one for each name of an
--- operation, then the commonest errors.
---@param self Statistics?
---@return string lines possibly none
function statistics.text(self)
  local lines = {}
  for i, row in ipairs(self and self.operations or {}) do
    local latency = row.latency_us
    lines[i] = ("  %s: %d ok, %s%d failed, %d unknown%s\n"):format(row.name,
      row.ok, row.refused and row.refused .. " refused, " or "",
      row.fail - (row.refused or 0), row.unknown,
      latency and ("; median %s, p99 %s"):format(
        statistics.time_text(latency.median),
        statistics.time_text(latency.p99)) or "")
  end
  for i, row in ipairs(self and self.errors or {}) do
    if i <= ERRORS_SHOWN then
      lines[#lines + 1] = ("  error, %d time%s: %s\n"):format(row.count,
        row.count == 1 and "" or "s", row.text)
    end
  end
  return table.concat(lines)
end

return statistics
