-- SPDX-License-Identifier: MIT
--
-- run.lua - the command luaraft check: reports whether histories in files
-- are linearizable. checker/transactions.lua reports on transactions, and
-- checker/promises.lua on weaker promises.

local check = require("raft.check")
local check_evidence = require("raft.internal.checker.evidence")
local check_report = require("raft.check_report")
local checkers = require("raft.internal.checker.checkers")
local cli_promises = require("raft.internal.cli.test.check.promises")
local cli_transactions = require("raft.internal.cli.test.check.transactions")
local history = require("raft.history")
local json = require("raft.internal.support.json")
local exit_code = require("raft.internal.support.exit_code")
local limits = require("raft.internal.support.user_code.limits")
local workload = require("raft.workload")
local ties = require "raft.internal.checker.ties"

local cli_check = {}

local USAGE = exit_code.USAGE
local PROGRESS = 0.2 -- seconds of processor time between progress lines
local CODES = { [true] = exit_code.OK, [false] = exit_code.FAILED }

local REASONS = {
  states = "the search reached its limit of states, see --limit-states",
  memory = "the limit of memory was reached, see --limit-memory",
  time = "the search reached its time limit, see --limit-time",
  orders = "the orders of the file and of its times disagree",
}

local function name_of(model)
  return type(model) == "table" and model.name or model
end

---@alias Checked { history: History, result: table, ms: number, place: string,
--- untested: string? } 'place' names the file and the workload

local function as_json(checked)
  local h, result = checked.history, checked.result
  return { model = name_of(h.model), initial = h.initial, ms = checked.ms,
    linearizable = result.linearizable, reason = result.reason,
    states = result.states, peak_kib = math.ceil(result.peak_bytes / 1024),
    key = result.key, counterexample = result.counterexample }
end

local function as_text(checked)
  local h, result = checked.history, checked.result
  local verdict = result.verdict == "not" and "not linearizable"
    or check_report.verdict(result.verdict)
  local initial = h.initial ~= nil and " from " .. json.encode(h.initial) or ""
  local text = ("%s (%s%s, %d operations, %.0f states, %.1f ms, %d KiB)\n")
    :format(verdict, name_of(h.model), initial, h:count(), result.states,
      checked.ms, math.ceil(result.peak_bytes / 1024))
  if result.reason then
    text = text .. "  " .. (checked.untested or REASONS[result.reason]) .. "\n"
  end
  return text, result.counterexample and check_report.text(result)
end

-- 'io' has the functions out(text) and err(text) in all functions below.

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

-- Runs a checker. A model from a user's Lua file runs under instruction and
-- time limits, to stop endless loops.
local function try(checker, h, claim)
  if type(h.model) ~= "string" or not h.model:find "%.lua$" then
    return checker.check(h, claim)
  end
  local result, message, culprit
  local ok, problem = limits.call(limits.LIMITS.search, nil, function()
    result, message, culprit = checker.check(h, claim)
  end)
  if not ok then
    return nil, problem
  end
  return result, message, culprit
end

-- Reads a file and returns a list of histories: one for each workload that has
-- recorded operations in the file. Returns nil, a message and a code if the
-- file cannot be read.
local function histories_of(io, path, args)
  local show = progress_of(io, path)
  local h, message, code = history.read(path, {
    bytes = args.limit_memory, order = args.order,
    may_lack_calls = cli_transactions.ignores_time(args),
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
  local several = not args.model and h:operation(1).f:find(".", 1, true)
    and workload.parts(h)
  h.model = args.model or h.model
  if args.initial then
    h.initial = args.initial.value
  end
  local parts = several or { { history = h } }
  message = args.promises and cli_promises.assign(parts, args)
  if message then
    return nil, ("%s: --promises: %s"):format(path, message)
  end
  return parts
end

-- Reports that a history is too large to be read within the limits.
local function report_unread(io, path, args)
  if args.json then
    io.out(json.encode { file = path, verdict = "unknown",
      reason = "memory" } .. "\n")
  else
    io.out(("%s: inconclusive\n  %s\n"):format(path, REASONS.memory))
  end
  return exit_code.UNKNOWN
end

-- Takes the verdict from a linearizable history that has tested too little,
-- and returns a warning of what makes a verdict doubtful.
local function weigh(checked)
  local h, result, why, warning = checked.history, checked.result, nil, nil
  if result.verdict == "linearizable" then
    local is_built_in = check.known(h.model) ~= nil
    why = check_evidence.missing(h, is_built_in)
    if why then
      why = why .. ", so nothing was tested"
    elseif is_built_in then
      why = check_evidence.unanswered(h, true)
    end
    if result.is_coarse then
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
    checked.untested = why
    return nil
  end
  return warning
end

-- How each checker's result is printed. The functions receive a Checked.
-- 'text' may return an explanation as well.
local PRINTERS = {
  [checkers.linearizability] = { weigh = weigh, json = as_json,
    text = as_text },
  [checkers.promises] = cli_promises,
  [checkers.transactions] = cli_transactions,
}

-- Checks one history and prints the result. Returns the exit code.
local function report(io, path, part, args)
  local h, checker = part.history, checkers.find(args.model, part.promises)
  if not (args.model or part.promises)
     and (args.isolation or h:operation(1).f == "txn") then
    checker = checkers.transactions
  end
  local printer, started = PRINTERS[checker], os.clock()
  local result, message, culprit = try(checker, h, {
    model = h.model, isolation = args.isolation, promises = part.promises,
    is_foreign = part.promises and cli_promises.is_foreign(h),
    partition = not args.no_partition, counterexample = true,
    states = args.limit_states, bytes = args.limit_memory,
    time = args.limit_time, progress = progress_of(io, path),
  })
  io.progress(nil)
  local checked = { history = h, result = result,
    ms = (os.clock() - started) * 1000,
    place = part.name and path .. ": " .. part.name or path }
  if not result then
    if culprit then
      message = ("%s:%s: %s"):format(path, tostring(culprit.line), message)
    elseif part.promises then
      message = ("%s: %s, in the model %s"):format(checked.place, message,
        h.model)
    end
    if checker == checkers.linearizability
       and not (args.model or h.no_model) then
      message = message .. "; no --model was given"
    end
    io.err("luaraft check: " .. message .. "\n")
    return USAGE
  end
  local warning = printer.weigh and printer.weigh(checked)
  if warning then
    io.err(("luaraft check: %s: %s\n"):format(path, warning))
  end
  if result.warning then
    io.err(("luaraft check: %s: %s; choose with --order time or --order file\n")
      :format(checked.place, result.warning))
  end
  if args.json then
    local line = printer.json(checked)
    line.file, line.workload, line.verdict = path, part.name, result.verdict
    line.operations, line.notes = h:count(), h.notes
    line.warning, line.orders_disagree = result.warning, result.orders_disagree
    io.out(json.encode(line) .. "\n")
  else
    local text, explanation = printer.text(checked)
    io.out(checked.place .. ": " .. text)
    if explanation then
      io.out("\n" .. explanation:gsub("[^\n]+", "  %0") .. "\n\n")
    end
  end
  local has_passed = checkers.PASSES[result.verdict]
  if has_passed and args.strict and (warning or result.warning) then
    return exit_code.UNKNOWN
  end
  return CODES[has_passed] or exit_code.UNKNOWN
end

local function warn_of_ties(io, path, h, args)
  if not (h.was_sorted or h.has_two_orders or args.order)
     and not cli_transactions.ignores_time(args) and ties.exist(h) then
    io.err(("luaraft check: %s: events of different processes have equal times,"
      .. " and the order of the file counts. If you have sorted the files of"
      .. " several clients, use --order time\n"):format(path))
  end
end

--- Checks whether the histories in the given files are linearizable, prints
--- each verdict, and returns the exit code of the worst.
---@param io { out: function, err: function, progress: function? }
---@param args table the parsed command line
---@return integer exit_code
function cli_check.run(io, args)
  local worst = 0
  local function count(code)
    worst = exit_code.worse(worst, code)
  end
  io = { out = io.out, err = io.err, progress = io.progress
         or function () end }
  local conflict = cli_transactions.conflict(args)
  if conflict then
    io.err("luaraft check: " .. conflict .. "\n")
    return USAGE
  end
  for _, path in ipairs(args.files) do
    local parts, message, code = histories_of(io, path, args)
    if code == "too_large" then
      count(report_unread(io, path, args))
    elseif not parts then
      io.err("luaraft check: " .. message .. "\n")
      count(USAGE)
    end
    for _, part in ipairs(parts or {}) do
      local verdict = report(io, path, part, args)
      if verdict == exit_code.FAILED then
        warn_of_ties(io, path, part.history, args)
      end
      count(verdict)
    end
  end
  return worst
end

return cli_check
