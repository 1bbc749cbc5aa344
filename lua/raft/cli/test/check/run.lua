-- SPDX-License-Identifier: MIT
--
-- run.lua - the command luaraft check: reports whether histories in files
-- are linearizable. check/transactions.lua reports on transactions, and
-- check/promises.lua on weaker promises.

local check = require("raft.check")
local check_evidence = require("raft.check.evidence")
local check_report = require("raft.check.report")
local cli_promises = require("raft.cli.test.check.promises")
local cli_transactions = require("raft.cli.test.check.transactions")
local history = require("raft.history")
local json = require("raft.support.json")
local exit_code = require("raft.support.exit_code")
local limits = require("raft.support.user_code.limits")
local workload = require("raft.workload")
local ties = require "raft.check.ties"

local cli_check = {}

local USAGE = exit_code.USAGE
local PROGRESS = 0.2 -- seconds of processor time between progress lines
local CODES = { linearizable = 0, ["not"] = 1, unknown = 3 }

local REASONS = {
  states = "the search reached its limit of states, see --limit-states",
  memory = "the limit of memory was reached, see --limit-memory",
  time = "the search reached its time limit, see --limit-time",
}

local function name_of(model)
  return type(model) == "table" and model.name or model
end

-- Returns the model's name for display, followed by the initial state if one is
-- set: "register from 0".
local function shown_model(checked)
  local initial = checked.initial
  return name_of(checked.model)
    .. (initial ~= nil and " from " .. json.encode(initial) or "")
end

-- 'io' has the functions out(text) and err(text) in all functions below.

local function as_json(io, path, checked)
  local result = checked.result
  io.out(json.encode {
    file = path, workload = checked.workload,
    model = name_of(checked.model), verdict = result.verdict,
    linearizable = result.linearizable,
    reason = result.reason, operations = checked.operations,
    initial = checked.initial, notes = checked.notes,
    states = result.states, ms = checked.ms,
    peak_kib = math.ceil(result.peak_bytes / 1024), key = result.key,
    counterexample = result.counterexample,
  } .. "\n")
end

local function as_text(io, path, checked)
  local result = checked.result
  local verdict = result.verdict == "not" and "not linearizable"
    or result.verdict
  io.out(("%s%s: %s (%s, %d operations, %.0f states, %.1f ms, %d KiB)\n")
    :format(path, checked.workload and ": " .. checked.workload or "", verdict,
      shown_model(checked), checked.operations, result.states, checked.ms,
      math.ceil(result.peak_bytes / 1024)))
  if result.reason then
    io.out("  " .. (checked.untested or REASONS[result.reason]) .. "\n")
  end
  if result.counterexample then
    io.out("\n" .. check_report.text(result):gsub("[^\n]+", "  %0")
      .. "\n\n")
  end
end

-- Returns a function that shows the progress a few times per second.
local function progress_of(io, path)
  local last = os.clock()
  return function (what, count, total)
    local now = os.clock()
    if now - last >= PROGRESS then
      last = now
      io.progress(("luaraft check: %s: %.0f%s %s"):format(path, count,
        total and (" of %.0f"):format(total) or "", what))
    end
  end
end

-- Checks a history as check.try does, but runs a model from a user's Lua file
-- under instruction and time limits, to stop endless loops.
local function try(h, options)
  if type(h.model) ~= "string" or not h.model:find "%.lua$" then
    return check.try(h, options)
  end
  local result, message, culprit
  local ok, problem = limits.call(limits.LIMITS.search, nil, function()
    result, message, culprit = check.try(h, options)
  end)
  if not ok then
    return nil, problem
  end
  return result, message, culprit
end

-- Checks a history for linearizability. Returns the result with statistics, or
-- nil and a message if the check cannot run, for example because an operation
-- does not fit the model.
local function check_history(h, path, given, progress)
  local started = os.clock()
  local result, message, culprit
  result, message, culprit = try(h, {
    partition = not given.no_partition, counterexample = true,
    states = given.limit_states, bytes = given.limit_memory,
    time = given.limit_time, progress = progress,
  })
  if not result then
    return nil, culprit and ("%s:%s: %s"):format(path,
      tostring(culprit.line), message) or message
  end
  return { result = result, model = h.model, initial = h.initial,
           notes = h.notes, operations = h:count(),
           ms = (os.clock() - started) * 1000 }
end

-- Reads a file and returns a list of histories: one for each workload that has
-- recorded operations in the file. Returns nil, a message and a code if the
-- file cannot be read.
local function histories_of(io, path, given)
  local show = progress_of(io, path)
  local h, message, code = history.read(path, {
    bytes = given.limit_memory,
    may_lack_calls = cli_transactions.ignores_time(given),
    progress = function (done)
      show("MB read", done / 1e6)
    end,
  })
  io.progress(nil)
  if not h then
    return nil, message, code
  end
  for _, note in ipairs(h.notes or {}) do
    io.err("luaraft check: " .. note .. "\n")
  end
  if h:count() == 0 then
    return nil, path .. ": expected operations of clients, got none"
  end
  local several = not given.model and h:operation(1).f:find(".", 1, true)
    and workload.parts(h)
  h.model = given.model or h.model
  if given.initial then
    h.initial = given.initial.value
  end
  local parts = several or { { history = h } }
  message = given.promises and cli_promises.assign(parts, given)
  if message then
    return nil, ("%s: --promises: %s"):format(path, message)
  end
  return parts
end

-- Reports that a history is too large to be read within the limits.
local function report_unread(io, path, given)
  if given.json then
    io.out(json.encode { file = path, verdict = "unknown",
      reason = "memory" } .. "\n")
  else
    io.out(("%s: unknown\n  %s\n"):format(path, REASONS.memory))
  end
  return CODES.unknown
end

-- Takes the verdict from a linearizable history that has tested nothing, and
-- warns of what makes a verdict doubtful.
local function weigh(io, path, h, checked)
  local result, why, warning = checked.result, nil, nil
  if result.verdict == "linearizable" then
    local is_built_in = check.known(h.model) ~= nil
    why, warning = check_evidence.missing(h, is_built_in)
    if is_built_in and not warning then
      warning = check_evidence.unanswered(h, true)
    end
    if result.is_coarse and not warning then
      warning = "several processes complete and call at equal times, which"
        .. " can hide a violation; use a finer clock"
    end
  elseif result.verdict == "not" and h.ignored and h.ignored[1] then
    warning = "these fields were ignored: " .. table.concat(h.ignored, ", ")
  elseif result.verdict == "unknown" and h.was_sorted and ties.exist(h) then
    warning = "operations with equal times count as concurrent, which makes"
      .. " the search larger; use a finer clock"
  end
  if why then
    result.verdict, result.linearizable = "unknown", nil
    result.reason = "untested"
    checked.untested = why .. ", so nothing was tested"
  elseif warning then
    io.err(("luaraft check: %s: %s\n"):format(path, warning))
  end
end

-- Checks one history and prints the result. Returns the exit code.
local function report(io, path, part, given)
  if part.promises then
    return cli_promises.report(io, path, part, given)
  elseif cli_transactions.applies(part.history, given) then
    return cli_transactions.report(io, path, part.history, given)
  end
  local checked, message = check_history(part.history, path, given,
    progress_of(io, path))
  io.progress(nil)
  if not checked then
    io.err("luaraft check: " .. message
      .. ((given.model or part.history.no_model) and ""
        or "; no --model was given") .. "\n")
    return USAGE
  end
  checked.workload = part.name
  weigh(io, path, part.history, checked)
  local write = given.json and as_json or as_text
  write(io, path, checked)
  return CODES[checked.result.verdict]
end

local function warn_of_ties(io, path, h, given)
  if not h.was_sorted and not cli_transactions.ignores_time(given)
     and ties.exist(h) then
    io.err(("luaraft check: %s: events of different processes have equal times,"
      .. " and the order of the file counts. If you have sorted the files of"
      .. " several clients, join them unsorted\n"):format(path))
  end
end

--- Checks whether the histories in the given files are linearizable, prints
--- each verdict, and returns the exit code of the worst.
---@param io { out: function, err: function, progress: function? }
---@param given table the parsed command line
---@return integer exit_code
function cli_check.run(io, given)
  local worst = 0
  local function count(code)
    worst = exit_code.worse(worst, code)
  end
  io = { out = io.out, err = io.err, progress = io.progress
         or function () end }
  local conflict = cli_transactions.conflict(given)
  if conflict then
    io.err("luaraft check: " .. conflict .. "\n")
    return USAGE
  end
  for _, path in ipairs(given.files) do
    local parts, message, code = histories_of(io, path, given)
    if code == "too_large" then
      count(report_unread(io, path, given))
    elseif not parts then
      io.err("luaraft check: " .. message .. "\n")
      count(USAGE)
    end
    for _, part in ipairs(parts or {}) do
      local verdict = report(io, path, part, given)
      if verdict == CODES["not"] then
        warn_of_ties(io, path, part.history, given)
      end
      count(verdict)
    end
  end
  return worst
end

return cli_check
