-- SPDX-License-Identifier: MIT
--
-- describe.lua - what luaraft chaos prints about one run: its progress, and its
-- result as text or JSON.

local check_report = require "raft.check_report"
local core = require "raft.core"
local evidence_text = require "raft.internal.chaos.evidence.text"
local grid = require "raft.internal.harness.tour.grid"
local ordered = require "raft.ordered"
local picture = require "raft.internal.harness.scenario.result.picture"
local promises = require "raft.internal.checker.promises"
local results = require "raft.internal.cli.test.sim.result"
local scenario_result = require "raft.internal.harness.scenario.result"
local statistics = require "raft.internal.harness.trace.statistics"
local tables = require "raft.internal.support.tables"
local totals = require "raft.internal.cli.test.sim.totals"
local warnings = require "raft.internal.member.watcher.warnings"

local describe = {}

local function listed(counts, names, labels)
  local parts = {}
  for _, name in ipairs(names) do
    if (counts[name] or 0) > 0 then
      local label = labels and labels[name] or name:gsub("_", " ")
      parts[#parts + 1] = ("%s %d"):format(label, counts[name])
    end
  end
  return parts[1] and table.concat(parts, ", ") or "none"
end

local FAULTS = { "crashes", "kills", "pauses", "resets", "wipes",
  "set_backs", "rots", "undone_names", "cut_writes",
  "jumps", "drifts", "slow_disks", "disk_failures", "disk_fulls",
  "slow_links", "partitions", "renewed_certificates",
  "added_members", "removed_members", "exits",
  "lost", "duplicated", "reordered", "corrupted", "tails" }

-- These count each direction of each link.
local LABELS = { partitions = "one-way cuts", slow_links = "one-way delays" }

-- A program's network is the simulator's, which does not count cuts.
local function faults_of(result)
  local counts = {}
  for _, name in ipairs(FAULTS) do
    counts[name] = result[name]
  end
  if result.turns and result.verbs then
    counts.partitions = (result.verbs.cut or 0) + (result.verbs.partition or 0)
  end
  return tables.update(counts, result.step_counts or {})
end

local function faults_text(result)
  local names = tables.copy(FAULTS)
  tables.append(names, ordered.keys(result.step_counts or {}))
  return listed(faults_of(result), names, LABELS)
end

local function of_calls(calls)
  local total, others = 0, {}
  for code, count in pairs(calls or {}) do
    total = total + count
    if code ~= "ok" then
      others[#others + 1] = code
    end
  end
  table.sort(others)
  return total, listed(calls or {}, others)
end

-- Returns the counts that luaraft sim has for a machine, and a list of what was
-- not checked.
local function of_machine(result)
  local total, unchecked = totals.new(), {}
  totals.add(total, result, 0)
  if result.unchecked then
    unchecked[1] = "invariants and warnings: " .. result.unchecked
  end
  for _, place in ipairs(result.untested or {}) do
    unchecked[#unchecked + 1] = ("the handler at %s, which has not succeeded in"
      .. " so few calls; raise --time"):format(place)
  end
  for kind, count in ordered.pairs(warnings.timers_of(total.notes)) do
    if count == 0 and result.driven and result.ok then
      unchecked[#unchecked + 1] = ("the timer %s, which was never due; luaraft"
        .. " sim skips time"):format(kind)
    end
  end
  if result.unhit_apps and result.ok then
    unchecked[#unchecked + 1] = ("faults of the application, because none hit a"
      .. ' process of apps; add nemesis.kill { target = { "%s" } }'):format(
      table.concat(result.unhit_apps, '", "'))
  end
  return total, unchecked
end

local function machine_lines(result)
  if not (result.replayed or result.watched) then
    return ""
  end
  local total, unchecked = of_machine(result)
  local text = result.replayed and totals.commands_lines(total) or ""
  if (result.replayed or 0) > 0 then
    text = ("%s  replayed and checked: %d entries\n"):format(
      text, result.replayed)
  end
  for _, what in ipairs(unchecked) do
    text = ("%s  not checked: %s\n"):format(text, what)
  end
  return text
end

local function counterexample_lines(result)
  local _, check = picture.counterexample(result)
  if not (check and result.turns and result.violation) then
    return ""
  end
  return "\n" .. check_report.text(check):gsub("[^\n]+", "  %0") .. "\n\n"
end

--- Describes the result of a run in a few lines.
---@param subject table
---@param result table a SimResult
---@param seed integer
---@return string
function describe.text(subject, result, seed)
  local total, failures = of_calls(result.calls)
  local nemeses, names = {}, {}
  for _, row in ipairs(result.nemeses or {}) do
    nemeses[row.name], names[#names + 1] = row.count, row.name
  end
  local failure = scenario_result.failure(result, seed)
  local head = failure and scenario_result.headline(subject.label, seed,
    failure) or ""
  local service = result.turns and "" or (", %d elections, longest time without"
    .. " an acknowledged write %.2f s"):format(result.elections or 0,
    (result.longest_us or 0) / 1e6)
  return head .. scenario_result.stderr(failure)
    .. warnings.indented(failure and failure.machine_traceback)
    .. ("%s: seed %.0f, %.1f s, %d operations (not ok: %s)%s\n"
    .. "  faults: %s\n  nemeses: %s\n"):format(subject.label, seed,
    result.now / 1e6, total, failures, service,
    faults_text(result),
    result.tour and "tour" or listed(nemeses, names))
    .. statistics.text(result.statistics)
    .. promises.text(result.detail) .. evidence_text.of(result.evidence)
    .. machine_lines(result) .. totals.figures(result)
    .. counterexample_lines(result)
    .. (result.tour and grid.text(result.tour) or "")
end

--- Returns the line that --json prints.
---@param subject table
---@param result table a SimResult
---@param seed integer
---@param kept string? the directory with all files of the run
---@param saved table? as from replay.save
---@return string
function describe.json(subject, result, seed, kept, saved)
  local faults, nemeses = faults_of(result), {}
  for _, row in ipairs(result.nemeses or {}) do
    nemeses[row.name] = row.count
  end
  local line = {
    file = subject.label, seed = seed, duration_us = result.now,
    calls = core.map(result.calls or {}), elections = result.elections or 0,
    faults = faults, nemeses = nemeses, longest_outage_us = result.longest_us,
    kept = kept, replay = saved, statistics = result.statistics,
    evidence = result.evidence, promises = promises.rows(result.detail),
    upgrades = result.upgrades, tour = result.tour,
  }
  if result.replayed or result.watched then
    local total, unchecked = of_machine(result)
    line.driven, line.warnings = total.driven, result.warning_details
    line.replayed, line.unchecked = result.replayed, unchecked
    if result.commands then
      line.commands, line.commands_raised = total.commands,
        total.commands_raised
      line.commands_failed = total.commands_failed
      line.commands_refused = total.commands_failed - total.commands_raised
    end
  end
  return results.line(scenario_result.failure(result, seed), line)
end

--- Returns a function that shows the progress of a run on the terminal.
---@param io { progress: function, err: function }
---@param subject table
---@param seed integer
---@param duration_us integer? of the workload
---@return fun(result: SimResult, stage: string?)
function describe.progress(io, subject, seed, duration_us)
  return function(result, stage)
    if stage then -- a line of its own, which the log of a CI job shows too
      duration_us = nil
      io.progress(nil)
      io.err(("%s: %.0f s, %s\n"):format(subject.label, result.now / 1e6,
        stage))
    end
    local faults, of = 0, ""
    if duration_us then
      of = result.now <= duration_us
        and (" of %.0f s"):format(duration_us / 1e6) or ", settling"
    end
    for _, name in ipairs(FAULTS) do
      faults = faults + (result[name] or 0)
    end
    io.progress(("%s: seed %.0f, %.0f s%s, %d operations, %d faults"):format(
      subject.label, seed, result.now / 1e6, of, (of_calls(result.calls)),
      faults))
  end
end

return describe
