-- SPDX-License-Identifier: MIT
--
-- totals.lua - counts what happened in all runs of luaraft sim, and shows it:
-- one line of progress, and the summary at the end.
--
-- The totals contain only plain values, so that worker processes can send them
-- as JSON.

local core = require "raft.core"
local coverage = require "raft.coverage"
local doubts = require "raft.internal.checker.doubts"
local ordered = require "raft.ordered"
local printable = require "raft.internal.support.printable"
local seed_ranges = require "raft.internal.cli.test.sim.seeds"
local tables = require "raft.internal.support.tables"
local upgrades = require "raft.internal.harness.scenario.result.upgrades"
local warnings = require "raft.internal.member.watcher.warnings"

local totals = {}

-- Faults that the simulator counts, in the order in which they are shown.
local KINDS = { "crashes", "kills", "pauses", "partitions", "resets", "wipes",
  "rots", "jumps", "disk_failures", "disk_fulls", "machine_failures",
  "memory_failures", "lost", "duplicated", "reordered", "corrupted", "tails",
  "set_backs", "drifts", "slow_disks", "slow_links" }

--- Creates the counters that sum up the runs of one scenario or profile.
---@return table
function totals.new()
  return { seeds = 0, events = 0, simulated = 0, faults = core.map {},
           nemeses = core.map {}, commands = 0, commands_failed = 0,
           commands_raised = 0, notes = {}, line_hits = {}, cuts = 0,
           sometimes = core.map {} }
end

local function sum(counts, more)
  for name, count in pairs(more) do
    counts[name] = (counts[name] or 0) + count
  end
end

--- Adds counts by name to others.
totals.sum = sum

local function add_commands(self, more)
  self.commands = self.commands + (more.commands or 0)
  self.commands_failed = self.commands_failed + (more.commands_failed or 0)
  self.commands_raised = self.commands_raised + (more.commands_raised or 0)
end

-- Adds what the clients of a driven machine have achieved (fuzz/drive/run.lua).
local function add_driven(self, more)
  if not more then
    return
  end
  self.driven = self.driven or { is_guessed = more.is_guessed,
    counts = core.map {}, handlers = core.map {} }
  sum(self.driven.counts, more.counts)
  sum(self.driven.handlers, more.handlers)
end

--- Returns a line with the figures that a workload's judge has measured, or "".
---@param result SimResult
function totals.figures(result)
  local text = type(result.detail) == "table" and result.detail.figures
  return type(text) == "string" and "  figures: " .. text .. "\n" or ""
end

--- Adds the result of a run.
---@param self table the total
---@param result SimResult
---@param start integer the simulated time at which the run began
function totals.add(self, result, start)
  self.seeds, self.trace_hash = self.seeds + 1, result.trace_hash
  self.events = self.events + result.events
  self.figures = totals.figures(result)
  self.simulated = self.simulated + result.now - start
    - (result.driven and result.driven.leapt_us or 0)
  add_commands(self, result)
  add_driven(self, result.driven)
  upgrades.add(self, result.upgrades)
  for _, kind in ipairs(KINDS) do
    local count = result[kind] or 0
    if kind == "partitions" and result.verbs then
      count = count + (result.verbs.partition or 0)
        + (result.verbs.cut or 0)
      self.cuts = self.cuts + (result.verbs.cut or 0)
    end
    sum(self.faults, { [kind] = count })
  end
  sum(self.faults, result.step_counts or {})
  for _, row in ipairs(result.nemeses or {}) do
    sum(self.nemeses, { [row.name] = row.count })
  end
  sum(self.sometimes, result.sometimes or {})
  self.doubted = doubts.merge(self.doubted, result)
  warnings.merge(self.notes, result.watched)
  coverage.add(self.line_hits, result.line_hits)
end

--- Encodes a value for the output of a worker. JSON has neither numbers as keys
--- nor arbitrary bytes.
---@param value any
---@return string
function totals.encode(value)
  local _, bytes = assert(core.encode(value))
  return (bytes:gsub("[^0-9A-Za-z]", function(byte)
    return ("%%%02x"):format(byte:byte())
  end))
end

---@param text string from totals.encode, perhaps with a newline
---@return any value
function totals.decode(text)
  local bytes = text:gsub("\n$", ""):gsub("%%(%x%x)", function(digits)
    return string.char(tonumber(digits, 16))
  end)
  return (select(2, assert(core.decode(bytes))))
end

--- Prepares a worker's total for JSON.
---@param self table
function totals.pack(self)
  self.line_hits = totals.encode(self.line_hits)
end

--- Adds the counters that a worker process has reported.
---@param self table
---@param other table
function totals.merge(self, other)
  self.seeds = self.seeds + other.seeds
  self.trace_hash = other.trace_hash or self.trace_hash
  self.events = self.events + other.events
  self.simulated = self.simulated + other.simulated
  add_commands(self, other)
  add_driven(self, other.driven)
  upgrades.add(self, other.upgrades)
  sum(self.faults, other.faults)
  self.cuts = self.cuts + other.cuts
  sum(self.nemeses, other.nemeses)
  sum(self.sometimes, other.sometimes)
  if other.doubted then -- a worker may have had no time for any seed
    self.doubted = doubts.merge(self.doubted, other.doubted)
  end
  warnings.merge(self.notes, other.notes)
  coverage.add(self.line_hits, totals.decode(other.line_hits))
end

-- ---- output ---------------------------------------------------------------

local function span(us)
  local seconds = us / 1e6
  if seconds < 120 then
    return ("%.1f s"):format(seconds)
  elseif seconds < 7200 then
    return ("%.1f min"):format(seconds / 60)
  end
  return ("%.1f h"):format(seconds / 3600)
end

local function listed(names, counts)
  local parts = {}
  for _, name in ipairs(names) do
    if (counts[name] or 0) > 0 then
      parts[#parts + 1] = ("%s %d"):format((name:gsub("_", " ")),
        counts[name])
    end
  end
  return parts[1] and table.concat(parts, ", ")
end

-- The count "partitions" includes the calls of cluster:cut, of which a nemesis
-- makes many for one partition. The text shows them apart.
local function faults_text(self)
  local cuts = "one-way cuts"
  local names, counts = {}, { [cuts] = self.cuts, partitions = -self.cuts }
  sum(counts, self.faults)
  for _, kind in ipairs(KINDS) do
    table.insert(names, kind)
    if kind == "partitions" then
      table.insert(names, cuts)
    end
  end
  for _, name in ipairs(ordered.keys(self.faults)) do
    if not tables.contains(KINDS, name) then
      table.insert(names, name)
    end
  end
  return listed(names, counts) or "none"
end

-- Formats the counts, sorted by name.
local function sorted(counts)
  return listed(ordered.keys(counts), counts)
end

local function plural(count, word)
  return ("%d %s%s"):format(count, word, count == 1 and "" or "s")
end

-- Puts the count of each handler into a format. Returns "" if there is none.
local function by_handler(format, counts)
  local parts = {}
  for name, count in ordered.pairs(counts) do
    parts[#parts + 1] = ("%s %d"):format(printable.line(name), count)
  end
  return parts[1] and format:format(table.concat(parts, ", ")) or ""
end

local function driven_lines(driven, notes)
  local counts = driven.counts
  local text = ("  commands: %d of %d succeeded%s"):format(counts.succeeded,
    counts.commands, by_handler(" (%s)", driven.handlers))
  if counts.declined > 0 then
    text = ("%s, %d of them with the answer false"):format(text,
      counts.declined)
  end
  text = ("%s\n  queries: %d of %d answered\n%s"):format(text,
    counts.answered, counts.questions,
    by_handler("  timers: %s\n", warnings.timers_of(notes)))
  if driven.is_guessed then
    return text .. "  the commands were guessed; for better ones, give the"
      .. " machine a function commands(random, earlier)\n"
  end
  return text
end

local function commands_lines(self)
  local text = self.driven and driven_lines(self.driven, self.notes) or ""
  text = upgrades.text(self.upgrades) .. text
  if self.commands_failed == 0 or self.driven and self.commands_raised == 0 then
    return text
  end
  return ("%s  commands: %d applied, %d refused, %d with a Lua error\n"):format(
    text, self.commands, self.commands_failed - self.commands_raised,
    self.commands_raised)
end

totals.commands_lines = commands_lines

local ENDINGS = { stale = ", until nothing new turned up",
  work = "; --search 1min looks further", time = ", until the time was over" }

local function search_line(search, cpu_us, is_omitted)
  if not search then
    return is_omitted and "  search: not run; add --search 10s\n" or ""
  end
  return ("  search: %s in %s%s%s\n"):format(plural(search.calls, "call"),
    span(cpu_us), ENDINGS[search.ended] or "",
    search.too_large and "; the state was too large to read" or "")
    .. by_handler("    succeeded: %s\n", search.handlers)
    .. by_handler("    timers: %s\n", search.timers)
end

--- Returns the summary that is printed at the end.
---@param self table the total
---@param subject table the scenario or profile (cli/test/sim/subjects.lua)
---@param real_us integer how long it took
---@return string
function totals.summary(self, subject, real_us)
  local nemeses = sorted(self.nemeses)
  return ("%s: %s, %d events, %s simulated in %s, %.0f times as fast\n"
    .. "  faults: %s\n%s"):format(subject.label, plural(self.seeds, "seed"),
    self.events, span(self.simulated), span(real_us),
    self.simulated / math.max(real_us, 1), faults_text(self),
    nemeses and "  nemeses: " .. nemeses .. "\n" or "")
    .. by_handler("  sometimes, in seeds: %s\n", self.sometimes)
    .. commands_lines(self)
    .. search_line(self.search, self.search_us, self.omits_search)
    .. (self.figures or "")
end

--- The totals over all scenarios and profiles of one command.
---@class raft.cli.sim.All
---@field totals table[] one total for each scenario or profile started so far
---@field asked number how many seeds the command line names, or math.huge
---@field is_late boolean --time expired before the last seed
---@field failures table<string, integer> failure counts, by name of the check
---@field inconclusive table<string, integer> counts of the results "unknown"
--- and "not applicable"
---@field warnings table<string, true> by their keys

---@return raft.cli.sim.All
function totals.new_all()
  return { totals = {}, asked = 0, is_late = false, failures = {},
           inconclusive = {}, warnings = {} }
end

--- Counts a failure.
---@param all raft.cli.sim.All
---@param name string name of the check that has found it
---@param is_decided boolean false: the result is unknown or not applicable
function totals.add_failure(all, name, is_decided)
  local counts = is_decided and all.failures or all.inconclusive
  counts[name] = (counts[name] or 0) + 1
end

--- Returns the last line that the command prints: how many seeds ran, and how
--- many failures each check has found, and how many warnings there are.
---@param all raft.cli.sim.All
---@return string
function totals.last_line(all)
  local seeds = 0
  for _, total in ipairs(all.totals) do
    seeds = seeds + total.seeds
  end
  local unknown = all.inconclusive.unknown
  local skipped = all.inconclusive["not applicable"]
  local warned = ordered.count(all.warnings)
  return ("%s ran%s; failures: %s%s%s%s\n"):format(
    seeds < all.asked and all.asked < math.huge
      and ("%d of %.0f seeds"):format(seeds, all.asked)
      or plural(seeds, "seed"),
    all.is_late and " until --time was over" or "",
    sorted(all.failures) or "none",
    unknown and ("; inconclusive: %d"):format(unknown) or "",
    skipped and ("; not applicable: %d"):format(skipped) or "",
    warned > 0 and ("; warnings: %d"):format(warned) or "")
end

local PROGRESS_US = 200000 -- interval between two lines of progress

--- Returns a function that prints a progress line from the current totals.
---@param io { progress: function }
---@param subject table
---@param seeds { first: integer, last: integer }
---@param all raft.cli.sim.All
---@return fun(total: table)
function totals.progress(io, subject, seeds, all)
  local began, shown = core.now(), 0
  local of = seeds.last < seed_ranges.UNLIMITED
    and (" of %.0f"):format(seeds.last - seeds.first + 1) or ""
  return function(self)
    local now, faults, failures = core.now(), 0, 0
    if now - shown < PROGRESS_US then
      return
    end
    shown = now
    for _, count in pairs(self.faults) do
      faults = faults + count
    end
    for _, count in pairs(all.failures) do
      failures = failures + count
    end
    io.progress(("%s: %d%s seeds, %.0f per second, %s, %s"):format(
      subject.label, self.seeds, of, self.seeds * 1e6
        / math.max(now - began, 1), plural(failures, "failure"),
      plural(faults, "fault")))
  end
end

return totals
