-- SPDX-License-Identifier: MIT
--
-- record.lua - keeps the results of slices, groups equal failures, and prints
-- the summary.

local exit_code = require "raft.internal.support.exit_code"
local shell = require "raft.internal.support.shell"

local Record = {}
Record.__index = Record

local function append(path, text)
  local file = assert(io.open(path, "a"))
  assert(file:write(text))
  assert(file:close())
end

local function append_row(self, name, ...)
  local row = { os.date "!%FT%TZ", self.commit, ... }
  append(self.dir .. "/" .. name, table.concat(row, "\t") .. "\n")
end

---@param dir string
---@param chosen search.Method[]
function Record.new(dir, chosen)
  assert(shell.run("mkdir -p %s/found", dir))
  local is_known, commit = shell.finish "git describe --always --dirty"
  local self = { dir = dir, commit = is_known and commit or "unknown",
    chosen = chosen, sums = {}, groups = {}, by_key = {}, subjects = {},
    doubts = {} }
  for _, method in ipairs(chosen) do
    self.sums[method.name] = { slices = 0, passed = 0, failed = 0, cpu = 0 }
  end
  return setmetatable(self, Record)
end

local function show(group, times)
  print(("FAILED%s: %s\n  %s\n  output: %s"):format(times, group.text,
    group.again, group.log))
end

-- Failures are equal if their texts differ only in numbers and punctuation.
-- Returns the group if it is new.
local function add_failure(self, failure, log)
  local key = failure.text:gsub("0x%x+", ""):gsub("%A+", " ")
  if self.by_key[key] then
    self.by_key[key].count = self.by_key[key].count + 1
    return nil
  end
  local group = { text = failure.text, again = failure.again, log = log,
    count = 1 }
  self.by_key[key] = group
  table.insert(self.groups, group)
  return group
end

-- Keeps the slice's output if it has the first failure of a group.
local function add_failures(self, name, plan, ended, result)
  local log = ("%s/found/%s-%d.txt"):format(self.dir, name, plan.seed)
  local has_news = false
  for _, failure in ipairs(result.failures) do
    append_row(self, "failures.tsv", name, (failure.text:gsub("\t", " ")),
      failure.again)
    local group = add_failure(self, failure, log)
    if group then
      show(group, "")
      has_news = true
    end
  end
  if has_news then
    append(log, ended.log)
  end
end

local function count_subject(self, subject, verdict)
  local counts = self.subjects[subject] or { slices = 0 }
  counts.slices = counts.slices + 1
  counts[verdict] = (counts[verdict] or 0) + 1
  self.subjects[subject] = counts
end

--- Adds a slice.
---@param name string of its method
---@param plan search.Plan
---@param ended suite.Ended
---@param result search.Result
---@param seconds number how long it took
function Record:add(name, plan, ended, result, seconds)
  local sum, failed = self.sums[name], #result.failures
  sum.slices, sum.cpu = sum.slices + 1, sum.cpu + ended.cpu
  sum.passed, sum.failed = sum.passed + result.passed, sum.failed + failed
  count_subject(self, plan.subject, result.verdict)
  append_row(self, "slices.tsv", name, plan.subject, plan.seed, result.verdict,
    result.passed, failed, ("%.1f"):format(ended.cpu), ("%.1f"):format(seconds))
  print(("%-10s %-10s %s, seed %d: %d passed, %d failed, %.1f s CPU"):format(
    result.verdict, name, plan.subject, plan.seed, result.passed, failed,
    ended.cpu))
  add_failures(self, name, plan, ended, result)
  if result.verdict == "unfinished" then
    table.insert(self.doubts, ("unfinished after %.0f s: %s"):format(seconds,
      result.again))
  end
end

local function show_subjects(self)
  local lines = {}
  for subject, counts in pairs(self.subjects) do
    for verdict, words in pairs { failed = "failed", empty = "tested nothing" }
    do
      if counts[verdict] then
        lines[#lines + 1] = ("%s in %d of %d slices: %s\n"):format(words,
          counts[verdict], counts.slices, subject)
      end
    end
  end
  table.sort(lines)
  io.write(table.concat(lines))
end

-- Returns the names of the methods that have tested nothing.
local function show_sums(self)
  local idle = {}
  print("\nmethod      slices     passed  failed    s CPU")
  for _, method in ipairs(self.chosen) do
    local sum = self.sums[method.name]
    print(("%-10s %7d %10d %7d %8.1f"):format(method.name, sum.slices,
      sum.passed, sum.failed, sum.cpu))
    if sum.passed + sum.failed == 0 then
      idle[#idle + 1] = method.name
    end
  end
  return idle
end

--- Prints the summary.
---@param is_interrupted boolean
---@return integer exit_code
function Record:finish(is_interrupted)
  local idle = show_sums(self)
  show_subjects(self)
  for _, line in ipairs(self.doubts) do
    print(line)
  end
  for _, group in ipairs(self.groups) do
    show(group, (" (%d)"):format(group.count))
  end
  local line, code = ("findings: %d"):format(#self.groups), exit_code.OK
  if #idle > 0 then
    line = line .. "; tested nothing: " .. table.concat(idle, ", ")
    code = exit_code.UNKNOWN
  end
  if is_interrupted then
    line, code = line .. "; interrupted", exit_code.UNKNOWN
  end
  print(line)
  return #self.groups > 0 and exit_code.FAILED or code
end

return Record
