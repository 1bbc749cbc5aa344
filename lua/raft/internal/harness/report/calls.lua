-- SPDX-License-Identifier: MIT
--
-- calls.lua - the section of the HTML page on how well clients were served:
-- charts of the whole run, counts by outcome, and the commonest errors.

local charts = require "raft.internal.harness.report.charts"
local printable = require "raft.internal.support.printable"
local statistics = require "raft.internal.harness.trace.statistics"
local tables = require "raft.internal.support.tables"

local report_calls = {}

local CALLS_MIN = 20 -- fewer calls are easier to read in the timeline
local ERRORS_SHOWN = 8

report_calls.style = [==[
#calls { margin: 12px 20px 0; flex: none; }
#calls > div { display: grid; gap: 8px 22px; align-items: start;
  grid-template-columns: repeat(auto-fit, minmax(min(340px, 100%), 1fr)); }
#calls figure { margin: 4px 0 0; }
#calls figcaption { display: flex; flex-wrap: wrap; gap: 0 8px;
  font-size: 11.5px; color: var(--soft); align-items: baseline; }
#calls figcaption b { color: var(--ink); font-size: 12.5px; }
#calls figcaption svg { width: 25px; height: 10px; margin-right: 3px; }
#calls table { margin-top: 6px; }
#calls th, #calls td { position: static; text-align: right; font: inherit; }
#calls tr { cursor: auto; }
#calls .text { text-align: left; white-space: normal; min-width: 12ch; }
#calls > div:last-child { display: flex; flex-wrap: wrap; }
#calls .scroll { flex: auto; overflow-x: auto; }
#calls td:not(.text) { white-space: nowrap; }
.chart { display: block; width: 100%; cursor: pointer; }
.chart text { fill: var(--soft); font-size: 11.5px; }
.chart .name { fill: var(--faultline); font-size: 10.5px; }
.chart .grid { stroke: var(--faint); }
.chart .pause { stroke: var(--soft); stroke-dasharray: 2 3; }
.chart .shade { fill: var(--faultline); opacity: .17; }
.chart .seen { fill: var(--pick); }
#calls .write, #calls .median { color: var(--ok); }
#calls .read, #calls .p95 { color: var(--append); }
#calls .unknown, #calls .p99 { color: var(--unknown); }
#calls .refused { color: var(--soft); }
#calls .fail, #calls .max { color: var(--bad); }
#calls .marks { fill: currentColor; opacity: .8; }
#calls .marks.fail, #calls .line { fill: none; stroke: currentColor;
  stroke-width: 1.5; stroke-linecap: round; stroke-linejoin: round; }
#calls .line.read, #calls .line.p95 { stroke-dasharray: 6 3; }
#calls .line.unknown, #calls .line.p99 { stroke-dasharray: 6 3 1 3; }
#calls .line.refused { stroke-dasharray: 3 3; }
#calls .line.fail, #calls .line.max { stroke-dasharray: 1 3; }
]==]

-- Makes a table. The column number 'text' is aligned left; the rest are
-- numbers.
local function table_of(rows, text)
  local parts = {}
  for i, row in ipairs(rows) do
    local tag = i == 1 and "th" or "td"
    parts[#parts + 1] = "<tr>"
    for column, cell in ipairs(row) do
      parts[#parts + 1] = ("<%s%s>%s</%s>"):format(tag, column == text
        and ' class="text"' or "", printable.markup(tostring(cell)), tag)
    end
    parts[#parts + 1] = "</tr>\n"
  end
  return ('<div class="scroll"><table>%s</table></div>'):format(
    table.concat(parts))
end

local function counts_table(measured)
  local rows = { { "call", "ok", "refused", "failed", "unknown" } }
  local function add(name, counts)
    local refused = counts.refused or 0
    local row = { name, counts.ok, refused, counts.fail - refused,
      counts.unknown }
    for i, quantile in ipairs(statistics.QUANTILES) do
      rows[1][5 + i] = quantile[1]
      row[5 + i] = counts.latency_us
        and statistics.time_text(counts.latency_us[quantile[1]]) or ""
    end
    rows[#rows + 1] = row
  end
  for _, counts in ipairs(measured.operations) do
    add(counts.name, counts)
  end
  add("all", measured)
  return table_of(rows, 1)
end

local function errors_table(measured)
  local rows = { { "times", "commonest errors and refusals" } }
  for i = 1, math.min(#measured.errors, ERRORS_SHOWN) do
    rows[i + 1] = { measured.errors[i].count, measured.errors[i].text }
  end
  return rows[2] and table_of(rows, 2) or ""
end

-- Measures a run as if each refused call had succeeded: a service that refuses
-- is available. The figures of 'expect' differ, so these have other labels.
local function answers_of(run)
  local calls = {}
  for i, call in ipairs(run.calls) do
    calls[i] = call
    if call.is_refused then
      calls[i] = tables.update(tables.copy(call), { outcome = "ok" })
    end
  end
  return statistics.of(calls, run.faults or {})
end

local function summary(measured, answers)
  local parts = { ("%.0f successful calls per second"):format(measured.rate) }
  local percent = statistics.percent(answers.writes)
  parts[#parts + 1] = percent and ("%.1f%% of the writes answered"):format(
    math.floor(percent * 10) / 10)
  if measured.writes.refused then
    table.insert(parts, ("%d with a refusal"):format(measured.writes.refused))
  end
  if answers.outage_us then
    table.insert(parts, "longest time without an answer "
      .. statistics.time_text(answers.outage_us))
  end
  if answers.recovery_us then
    table.insert(parts, ("or %s after the end of a fault"):format(
      statistics.time_text(answers.recovery_us)))
  end
  return table.concat(parts, ", ")
end

--- Returns the section, or "" for a run with few calls.
---@param run Run
---@return string html
function report_calls.section(run)
  if #(run.calls or {}) < CALLS_MIN then
    return ""
  end
  local measured = statistics.of(run.calls, run.faults or {})
  local remarks = "An answer is a success, or a refusal by the service."
  if statistics.periods(run.calls)[2] then
    remarks = remarks .. " Pauses of the clients are left out, at the dotted"
      .. " lines."
  end
  return ('<section class="box" id="calls" aria-labelledby="callshead">\n'
    .. '<h2 id="callshead">Clients <small>%s. %s Faults are shaded; click a'
    .. " chart to see that time in the lanes.</small></h2>\n<div>%s</div>\n"
    .. "<div>%s%s</div></section>"):format(
    summary(measured, answers_of(run)), remarks,
    charts.figures(run.calls, run.faults or {}, run.fates),
    counts_table(measured), errors_table(measured))
end

return report_calls
