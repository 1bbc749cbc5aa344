-- SPDX-License-Identifier: MIT
--
-- verdict.lua - gives each cell of a tour its verdict, and a sentence.

local check_once = require "raft.check.once"
local doubts = require "raft.check.doubts"
local quantity = require "raft.support.quantity"

---@class TourCell
---@field row string a part, or a link such as "worker>store"
---@field fault string such as "kill"
---@field verdict string [its word](docs/reference/chaos.md#tours) in lower case
---@field is_bad boolean whether it fails the run
---@field operation string? the id of the operation that it names
---@field text string? what has happened
---@field from_us integer? when the hold began
---@field at_us integer? the time of the strike
---@field to_us integer? when the fault ended

local verdict = {}

local IS_BAD = { lost = true, repeated = true, erased = true, unwanted = true,
  stalled = true }

-- A link may be unused, and a process may be a standby.
local MAY_MISS = { cut = true, alone = true }

local FAULTS = { stop = "$from got SIGTERM", kill = "$from was killed",
  pause = "one process of $from was paused", crash = "$victim crashed",
  reset = "the connections to $to were reset" }
local MOMENTS = { after = "just after an effect",
  before = "just before an effect", alone = "just before an effect",
  cut = "while $from waited for $to" }

local function finding(word, visit, outcome, id)
  local cell = visit.cell
  local text = (FAULTS[cell.fault] .. " " .. MOMENTS[visit.hold]):gsub(
    "%$(%a+)", { from = cell.from, to = cell.to[1], victim = cell.victim })
  if visit.is_forced then
    text = text .. ", and was killed since it did not exit (option recover)"
  end
  return { verdict = word, visit = visit, operation = id,
    text = text .. "; " .. outcome }
end

-- Returns what is wrong with an operation that was sent in the visit 'sent'. A
-- redelivered job may have its first effect, and its trouble, in a later one.
local function examine(traffic, operation, count, sent, read)
  local id = check_once.id_text(operation.input)
  local text = check_once.mismatch(operation, count)
  local appeared, vanished = traffic.appeared[id], traffic.vanished[id]
  if not text then
    return nil
  elseif count == 0 and appeared ~= nil and traffic.visit and not read.unsettled
  then
    local visit = vanished or traffic.visit
    text = ("the effect of operation %s disappeared"):format(id)
    if visit.cell.fault == "crash" and visit.cell.victim ~= "store" then
      text = text .. " (a mock belongs in the option keeps)"
    end
    return finding("erased", visit, text, id)
  elseif not sent then
    return nil
  elseif count > 1 then
    return finding("repeated", appeared or sent, text, id)
  elseif count == 1 then
    return finding("unwanted", sent, text, id)
  elseif read.unsettled then
    return finding("unknown", sent, text .. " yet (option converge)", id)
  end
  return finding("lost", sent, text, id)
end

-- Returns the first wrong operation of each cell.
local function wrong_operations(tour, read)
  local counts, wrong, at = check_once.counts(read), {}, 0
  for number, operation in tour.cluster.recorded:each() do
    while tour.visits[at + 1] and tour.visits[at + 1].first <= number do
      at = at + 1
    end
    local found = operation.f == "call" and examine(tour.traffic, operation,
      counts[check_once.id_text(operation.input)] or 0, tour.visits[at], read)
    if found then
      local known = wrong[found.visit.cell]
      if not known or IS_BAD[found.verdict] and not IS_BAD[known.verdict] then
        wrong[found.visit.cell] = found
      end
    end
  end
  return wrong
end

-- Effects also happen beside a part that has no share in them. Cuts show that.
local function is_bystander(tour, part)
  local is_idle = false
  for _, visit in ipairs(tour.visits) do
    if visit.cell.from == part and visit.hold == "cut" and visit.at then
      if visit.has_work then
        return false
      end
      is_idle = true
    end
  end
  return is_idle
end

local function judge(tour, cell, wrong, read)
  local visit = cell.visits[#cell.visits]
  if not (visit and visit.ending) then
    return { verdict = "untested" }
  end
  local silence = ("no new operation took effect in %g s"):format(
    visit.limit_us / 1e6)
  if visit.ending == "stalled" then
    local id = check_once.id_text(
      tour.cluster.recorded.operations[visit.probe].input)
    return finding("stalled", visit, ("from operation %s on, %s (option"
      .. " recover), until the parts were restarted"):format(id, silence), id)
  elseif wrong and IS_BAD[wrong.verdict] then
    return wrong
  elseif visit.ending ~= "recovered"
         or not (visit.has_work or MAY_MISS[visit.hold]) then
    local found = finding(visit.has_work and "unknown" or "untested", visit,
      silence .. ", so raise the option recover if the application is slow")
    tour.problem = tour.problem or cell.name .. ": " .. found.text
    return found
  elseif not visit.has_work or is_bystander(tour, cell.from) then
    return { verdict = "untested", visit = visit,
      text = "no operation waited there when the fault struck" }
  elseif not read then
    return { verdict = "unknown", visit = visit }
  end
  return wrong
    or { verdict = read.unsettled and "ok so far" or "ok", visit = visit }
end

--- Adds the cells to the result of a run, and may withdraw its pass.
---@param tour Tour
---@param result SimResult
function verdict.conclude(tour, result)
  local history = tour.cluster.recorded
  local last = history.operations[history:count()]
  local read = last and last.f == "read" and last.output
  local wrong = read and wrong_operations(tour, read) or {}
  local untested = {}
  if tour.is_stuck and result.violation
     and result.violation.name == "liveness" then
    result.violation = nil -- a part that is not ready may still be starting
  end
  result.tour = tour.cells[1] and {}
  for i, cell in ipairs(tour.cells) do
    local found = judge(tour, cell, wrong[cell], read)
    local visit = found.visit or { band = {} }
    result.tour[i] = { row = cell.row, fault = cell.fault, text = found.text,
      verdict = found.verdict, is_bad = IS_BAD[found.verdict] or false,
      operation = found.operation, from_us = visit.band.from, at_us = visit.at,
      to_us = visit.band.to }
    if found.verdict == "stalled" then
      result.violation = result.violation
        or { name = "liveness", text = found.text, time = visit.at }
    elseif found.verdict == "untested" then
      table.insert(untested, cell.name)
    end
  end
  if result.violation then
    result.unknown = nil
  elseif tour.problem or #untested == #tour.cells then
    result.unknown = tour.problem or "no strike of the tour held any work"
  elseif untested[1] then
    doubts.add(result, { name = "untested_cell",
      text = "the tour held no work at " .. table.concat(untested, ", ") })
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
