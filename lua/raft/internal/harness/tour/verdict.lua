-- SPDX-License-Identifier: MIT
--
-- verdict.lua - gives each cell of a tour its verdict, and a sentence.

local check_once = require "raft.internal.checker.once"
local quantity = require "raft.internal.support.quantity"

---@class TourCell
---@field row string a part, or a link such as "worker>store"
---@field fault string such as "kill"
---@field verdict string [its word](docs/reference/chaos.md#tours) in lower case
---@field is_bad boolean whether it fails the run
---@field operation string? the id of the operation that it names
---@field text string? what has happened
---@field injections integer how many faults it has injected
---@field mid_job integer how many of them have met a job in progress
---@field from_us integer? when the blamed attempt began, or else the first
---@field at_us integer? the time of its injection
---@field to_us integer? when the fault ended

local verdict = {}

local IS_BAD = { lost = true, repeated = true, erased = true, unwanted = true,
  stalled = true }

local WORDS_BYTES = 60
local FAULTS = { stop = "$who got SIGTERM", kill = "$who was killed",
  pause = "$who was paused", crash = "$victim crashed",
  reset = "the connections to $to were reset" }
local MOMENTS = { after = "just after an effect",
  cut = "while $from waited for $to",
  request = "before a request of $from reached $to",
  answer = "before an answer of $to reached $from",
  passed = "just after an answer of $to to $from",
  delivery = "before new data from $to reached $from" }

local function finding(word, attempt, outcome, id)
  local cell, step = attempt.cell, attempt.step
  local name = cell.app.name
  local text = (FAULTS[cell.fault] .. " "
    .. MOMENTS[step and step.kind or attempt.moment]):gsub("%$(%a+)", {
      who = #attempt.ids < cell.app.count and "one process of " .. name or name,
      from = cell.to[1] and name or "its caller", victim = cell.victim,
      to = cell.to[2] and "another part" or cell.to[1] or name })
  if step and step.words ~= "" then
    text = ('%s (request "%s")'):format(text, step.words:sub(1, WORDS_BYTES))
  end
  if attempt.is_forced then
    text = text .. ", and was killed since it did not exit (option recover)"
  end
  return { verdict = word, attempt = attempt, operation = id,
    text = text .. "; " .. outcome }
end

-- Returns what is wrong with an operation that was sent in the attempt 'sent'.
-- A redelivered job may have its first effect, and its trouble, in a later one.
local function examine(traffic, operation, count, sent, effects)
  local id = check_once.id_text(operation.input)
  local text = check_once.mismatch(operation, count)
  local appeared, vanished = traffic.appeared[id], traffic.vanished[id]
  if not text then
    return nil
  elseif count == 0 and appeared ~= nil and traffic.attempt
         and not effects.unsettled then
    local attempt = vanished or traffic.attempt
    text = ("the effect of operation %s disappeared"):format(id)
    if attempt.cell.fault == "crash" and attempt.cell.victim ~= "store" then
      text = text .. " (a mock belongs in the option keeps)"
    end
    return finding("erased", attempt, text, id)
  elseif not sent then
    return nil
  elseif count > 1 then
    return finding("repeated", appeared or sent, text, id)
  elseif count == 1 then
    return finding("unwanted", sent, text, id)
  elseif effects.unsettled then
    return finding("unknown", sent, text .. " yet (option converge)", id)
  end
  return finding("lost", sent, text, id)
end

-- Returns the first wrong operation of each cell.
local function wrong_operations(tour, effects)
  local counts, wrong, at = check_once.counts(effects), {}, 0
  for number, operation in tour.cluster.recorded:each() do
    while tour.attempts[at + 1] and tour.attempts[at + 1].first <= number do
      at = at + 1
    end
    local problem = operation.f == "call" and number <= (effects.sent or number)
      and examine(tour.traffic, operation,
        counts[check_once.id_text(operation.input)] or 0, tour.attempts[at],
        effects)
    if problem then
      local known = wrong[problem.attempt.cell]
      if not known or IS_BAD[problem.verdict] and not IS_BAD[known.verdict] then
        wrong[problem.attempt.cell] = problem
      end
    end
  end
  return wrong
end

local function count_with(cell, field)
  local count = 0
  for _, attempt in ipairs(cell.attempts) do
    count = count + (attempt[field] and 1 or 0)
  end
  return count
end

local function judge(tour, cell, wrong, effects)
  local attempt = cell.attempts[#cell.attempts]
  if not (attempt and attempt.ending) then
    return { verdict = "untested" }
  end
  local is_tested = count_with(cell, "is_mid_job") > 0
  local silence = ("no new operation took effect in %g s"):format(
    attempt.limit_us / 1e6)
  if attempt.ending == "stalled" then
    local id = check_once.id_text(
      tour.cluster.recorded.operations[attempt.probe].input)
    return finding("stalled", attempt, ("from operation %s on, %s (option"
      .. " recover), until the parts were restarted"):format(id, silence), id)
  elseif wrong and IS_BAD[wrong.verdict] then
    return wrong
  elseif attempt.ending ~= "recovered"
         or attempt.moment == "after" and not attempt.has_jobs then
    local problem = finding(is_tested and "unknown" or "untested", attempt,
      silence .. ", so raise the option recover if the application is slow")
    tour.problem = tour.problem or cell.name .. ": " .. problem.text
    return problem
  elseif not is_tested then
    return { verdict = "untested",
      text = "no job was in progress there when the fault was injected" }
  elseif not effects or effects.sent and effects.sent < attempt.probe then
    return { verdict = "unknown" }
  end
  return wrong or { verdict = effects.unsettled and "ok so far" or "ok",
    text = cell.is_cut_short and "its job has further, untested steps" or nil }
end

--- Adds the cells to the result of a run.
---@param tour Tour
---@param result SimResult
---@return Findings
function verdict.examine(tour, result)
  if result.not_applicable then
    return nil
  end
  local history = tour.cluster.recorded
  local last = history.operations[history:count()]
  local effects = last and last.f == "read" and last.output
    or result.interrupted and tour.traffic.at_rest
  local wrong = effects and wrong_operations(tour, effects) or {}
  local untested, failure = {}, nil
  result.tour = tour.cells[1] and {}
  for i, cell in ipairs(tour.cells) do
    local problem = judge(tour, cell, wrong[cell], effects)
    local attempt = problem.attempt or cell.attempts[1] or { band = {} }
    result.tour[i] = { row = cell.row, fault = cell.fault, text = problem.text,
      verdict = problem.verdict, is_bad = IS_BAD[problem.verdict] or false,
      operation = problem.operation, injections = #cell.attempts,
      mid_job = count_with(cell, "is_mid_job"), from_us = attempt.band.from,
      at_us = attempt.at, to_us = attempt.band.to }
    if problem.verdict == "stalled" then
      failure = failure
        or { name = "liveness", text = problem.text, time = attempt.at }
    elseif IS_BAD[problem.verdict] and result.interrupted then
      -- No judge has run.
      failure = failure
        or { name = "workload", text = problem.text, time = attempt.at }
    elseif problem.verdict == "untested" then
      table.insert(untested, cell.name)
    end
  end
  if result.violation then
    return nil
  elseif failure then
    return failure
  elseif tour.problem or #untested == #tour.cells then
    return { name = "untested_tour",
      text = tour.problem or "no fault of the tour met a job" }
  elseif untested[1] then
    return { name = "untested_cell",
      text = "no job was in progress at " .. table.concat(untested, ", ") }
  end
end

--- Returns the options of a tour that repeats the bad cells, or else all.
---@param options table of the original
---@param cells TourCell[]?
---@return TourOptions
function verdict.replay_options(options, cells)
  local bad = {}
  for _, cell in ipairs(cells or {}) do
    if cell.is_bad then
      table.insert(bad, cell.row .. " " .. cell.fault)
    end
  end
  return { keeps = options.keeps, only = bad[1] and bad or options.only,
    recover = quantity.duration_text(options.recover) }
end

return verdict
