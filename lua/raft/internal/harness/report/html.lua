-- SPDX-License-Identifier: MIT
--
-- html.lua - renders a run as one HTML file that works without a network.
--
-- A simulated run begins with the cluster view (report/cluster_view.lua). Below
-- it, the scripts of report/timeline draw the run as a timeline, from JSON that
-- timeline/data.js reads. All text of a run is escaped, so that it cannot
-- become markup or code.

local report_frames = require "raft.internal.harness.report.frames"
local input = require "raft.internal.support.input"
local json = require "raft.internal.support.json"
local report_anomalies = require "raft.internal.harness.report.anomalies"
local report_calls = require "raft.internal.harness.report.calls"
local report_logs = require "raft.internal.harness.report.logs"
local report_output = require "raft.internal.harness.report.output"
local report_source = require "raft.internal.harness.report.source"
local report_story = require "raft.internal.harness.report.story"
local report_tour = require "raft.internal.harness.report.tour"
local cluster_view = require "raft.internal.harness.report.cluster_view"
local trace = require "raft.trace"

local report_html = {}

local escape = cluster_view.escape

-- Most strings of a run occur many times, so each is encoded once.
local function encoder()
  local known = {}
  return function(value)
    if type(value) ~= "string" then
      return json.encode(value)
    end
    local text = known[value]
    if not text then
      text = json.encode(value)
      known[value] = text
    end
    return text
  end
end

-- ---- the run's data as JSON -----------------------------------------------

-- Returns the description of a trace record's kind (name, level, field names),
-- and adds it to 'kinds' under a new number if it is new. To save space, each
-- record in the page stores only that number.
local function kind_of(kinds, record)
  local kind = kinds[record.kind]
  if not kind then
    kind = { number = kinds.count, names = {}, level = record.level,
      name = record.kind }
    for name in pairs(record.fields) do
      kind.names[#kind.names + 1] = name
    end
    table.sort(kind.names)
    kinds[record.kind] = kind
    kinds.count = kinds.count + 1
    kinds[kinds.count] = kind
  end
  return kind
end

-- Encodes each record as the JSON array [time, member, term, kind, fields …].
local function records_json(run, encode, kinds)
  local parts = {}
  for i, record in ipairs(run.records) do
    local kind = kind_of(kinds, record)
    local line = { ("%d,%d,%d,%d"):format(record.time, record.member or 0,
      record.term or 0, kind.number) }
    for at, name in ipairs(kind.names) do
      line[at + 1] = encode(record.fields[name])
    end
    parts[i] = "[" .. table.concat(line, ",") .. "]"
  end
  return "[" .. table.concat(parts, ",\n") .. "]"
end

local function kinds_json(kinds, encode)
  local parts = {}
  for i, kind in ipairs(kinds) do
    local line = { encode(kind.name), encode(kind.level or "info") }
    for _, name in ipairs(kind.names) do
      line[#line + 1] = encode(name)
    end
    parts[i] = "[" .. table.concat(line, ",") .. "]"
  end
  return "[" .. table.concat(parts, ",") .. "]"
end

-- Encodes each message between members (see trace.messages) as a JSON array. A
-- duplicated message arrives more than once, so its arrivals are a flat list:
-- time, trace record, time, trace record, … A record is referred to by its
-- zero-based index, and -1 means no record.
local function messages_json(run, encode)
  local parts, place = {}, {}
  for i, record in ipairs(run.records) do
    place[record.number or i] = i - 1
  end
  for i, message in ipairs(trace.messages(run)) do
    local arrivals = {}
    for _, arrival in ipairs(message.arrivals) do
      arrivals[#arrivals + 1] = ("%d,%d"):format(arrival.time,
        place[arrival.record] or -1)
    end
    parts[i] = ("[%d,%d,%s,%d,%d,%d,%s,[%s],%s,%d]"):format(message.from,
      message.to, encode(message.kind), message.term or 0, message.sent,
      place[message.record] or -1, encode(message.text or ""),
      table.concat(arrivals, ","), encode(message.lost),
      message.lost_at or 0)
  end
  return "[" .. table.concat(parts, ",\n") .. "]"
end

local GAP_US = 5000000 -- much longer than any usual timeout

-- Lists the long times without a record, each as { from, to }. A simulation
-- records even heartbeats, so it has skipped these, or nothing has happened.
local function gaps_of(run)
  local gaps, records = {}, run.steps and run.records or {}
  for i = 2, #records do
    if records[i].time - records[i - 1].time > GAP_US then
      table.insert(gaps, { records[i - 1].time, records[i].time })
    end
  end
  return gaps
end

local function data_json(run, gaps)
  local encode, kinds = encoder(), { count = 0 }
  local first, last = trace.span(run)
  local records = records_json(run, encode, kinds)
  local names = {}
  for id = 1, run.names and run.nodes or 0 do
    names[id] = run.names[id] or false
  end
  local text = "{" .. table.concat({
    '"title":' .. encode(run.title or "run"),
    '"nodes":' .. (run.nodes or 0),
    ('"from":%d,"to":%d'):format(first, last),
    '"gaps":' .. json.encode(gaps),
    '"kinds":' .. kinds_json(kinds, encode),
    '"records":' .. records,
    '"messages":' .. messages_json(run, encode),
    '"operations":' .. json.encode(run.operations or {}),
    '"faults":' .. json.encode(run.faults or {}),
    '"notes":' .. json.encode(run.notes or {}),
    '"violation":' .. encode(run.violation),
    '"names":' .. json.encode(names),
    '"focus":' .. encode(run.focus and { run.focus.from, run.focus.to }),
    '"program":' .. encode(run.is_program),
    '"names_from":' .. encode(run.names_from),
    '"lost_at":' .. encode(run.lost_at),
    '"down":' .. encode(run.down),
    '"service":' .. encode(run.service),
  }, ",\n") .. "}"
  return (text:gsub("<", "\\u003c"))
end

-- ---- the HTML page --------------------------------------------------------

local TIMELINE = input.here() .. "timeline/"
local SCRIPTS = { "data.js", "draw.js", "arrow.js", "notes.js", "list.js",
  "calls.js", "output.js", "view.js" }

local BODY = [==[
$cluster
<header>$heading<div id="sum"></div>$tour$violation$verdict
<ol id="marked" class="story" aria-label="operations of the counterexample"
 hidden></ol>
<ol id="story" class="story" aria-label="notes" hidden></ol></header>
$anomalies
<nav aria-label="view and filters" id="tools"></nav>
<div id="lanes">
<canvas id="view" tabindex="0" role="img" aria-describedby="about"
 aria-label="message diagram"></canvas>
<canvas id="map" aria-hidden="true"></canvas>
<div id="playhead" hidden></div>
<div id="tip" hidden></div>
</div>
$output
$calls
$source
<p id="about" class="away">Members are lanes, time goes to the right; messages
are arrows between lanes. The table below shows the same events as text.</p>
<main>
<section class="box" aria-labelledby="listhead">
<h2 id="listhead">Visible events <small id="count"></small></h2>
<div id="list"><table><thead><tr><th scope="col">time (ms)</th>
<th scope="col">member</th><th scope="col">term</th>
<th scope="col">event</th></tr></thead><tbody id="rows"></tbody></table></div>
</section>
<aside>
<section class="box" aria-live="polite"><h2>Selected</h2>
<div id="pick"></div></section>
<div id="keys"></div>
</aside>
</main>
<script type="application/json" id="data">
$data</script>
<script>
"use strict";
$script</script>
]==]

local function verdict_html(verdict)
  local parts = { "<b>This run " .. (verdict.name == "passed" and "" or "is ")
    .. verdict.name .. ".</b>" }
  for i, text in ipairs(verdict.remarks) do
    parts[i + 1] = escape(text)
  end
  return ('<p id="verdict">%s</p>'):format(table.concat(parts, "<br>"))
end

--- Makes the HTML page of a run.
---@param run Run see lua/raft/trace.lua
---@return string
function report_html.page(run)
  local violation, title = run.violation, run.title or "run"
  local frames = report_frames.of(run) or report_logs.playback(run)
  local gaps = gaps_of(run)
  if frames then
    frames.gaps, frames.verdict = gaps, run.verdict and run.verdict.name
  end
  local values = {
    verdict = run.verdict and verdict_html(run.verdict) or "",
    cluster = frames and cluster_view.ELEMENT or "",
    heading = frames and "" or "<h1>" .. escape(title) .. "</h1>",
    anomalies = report_anomalies.section(run),
    calls = report_calls.section(run), output = report_output.section,
    source = report_source.section(run), tour = report_tour.section(run),
    violation = violation and ('<button id="bad" type="button"><b>&#9873; '
      .. escape(violation.name) .. "</b><span>" .. escape(violation.text)
      .. "</span></button>") or "",
    data = data_json(run, gaps),
    script = input.installed(cluster_view.DIRECTORY, { "time_scale.js" })
      .. input.installed(TIMELINE, SCRIPTS),
  }
  local top = ""
  if run.story then -- it would fold the anomalies away with the body
    top, values.anomalies = values.anomalies, ""
  end
  return cluster_view.page { title = title, playback = frames,
    body = top .. report_story.around((BODY:gsub("%$(%l+)", values)), run),
    style = report_anomalies.style .. report_calls.style .. report_output.style
      .. report_source.style .. report_story.style .. report_tour.style
      .. require "raft.internal.harness.report.style",
    script = frames
      and input.installed(cluster_view.DIRECTORY, { "timeline.js" }) }
end

return report_html
