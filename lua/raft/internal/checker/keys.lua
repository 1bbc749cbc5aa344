-- SPDX-License-Identifier: MIT
--
-- keys.lua - decides all parts of a history, each by the method that suits it.

local check_counterexample = require "raft.internal.checker.counterexample"
local check_parts = require "raft.internal.checker.parts"
local check_queue = require "raft.internal.checker.queue"
local check_search = require "raft.internal.checker.search"
local check_set = require "raft.internal.checker.set"
local conflict = require "raft.internal.checker.conflict"
local models = require "raft.internal.checker.models"
local unique = require "raft.internal.checker.unique"

local keys = {}

local FIRST_STATES = 10000 -- state limit of each key's first, short search

-- Adds the search result of one part of the history (normally one key) to the
-- overall result.
local function add(total, part, outcome)
  total.states = total.states + outcome.states
  total.peak_bytes = math.max(total.peak_bytes, outcome.peak_bytes)
  if outcome.verdict == "not" then
    total.verdict, total.reason, total.key = "not", nil, part:key()
    total.part, total.furthest = part, outcome.furthest
    total.counterexample = outcome.counterexample
  elseif outcome.verdict == "unknown" then
    total.verdict, total.reason = "unknown", outcome.reason
    total.key = part:key()
  end
end

-- Makes the verdict unknown if a limit that all parts share is reached.
local function has_run_out(total, part, setting)
  local clock = setting.limits.clock
  if clock and os.clock() > clock then
    total.reason = "time"
  elseif total.states >= setting.budget.all then
    total.reason = "states"
  else
    return false
  end
  total.verdict, total.key = "unknown", part:key()
  return true
end

local REGISTERS = { [models.register] = true, [models["cas-register"]] = true,
  [models.kv] = true }
local EVENT_STATES = 5 -- a search that needs more for each event is hard
local CROWD = 16 -- so is one with more concurrent operations, on average

local function is_crowded(part)
  local count, calls, sum = part:events(1), {}, 0
  for moment, event in ipairs(part:list(1, count)) do
    if event > 0 then
      calls[event] = moment
    else
      sum = sum + moment - calls[-event]
    end
  end
  return sum > CROWD * count
end

-- The search is faster than unique.lua if a part is merely long, and explains
-- a failure better. Returns nil if neither has a quick verdict.
local function solve_register(part, model, setting)
  local limits, states = setting.limits, setting.limits.states
  local outcome = { states = 0, peak_bytes = 0 }
  if part.parts.is_united or not unique.fits(part, setting) then
    return nil
  elseif not is_crowded(part) then
    limits.states = math.min(states,
      2 * FIRST_STATES + EVENT_STATES * part:events(1))
    outcome = check_search.solve(part, model, setting, true)
    limits.states = states
    if outcome.reason ~= "states" then
      return outcome
    end
  end
  local verdict, positions = unique.decide(part, setting)
  if not verdict then
    return nil
  end
  return { verdict = verdict, states = outcome.states,
    peak_bytes = outcome.peak_bytes,
    counterexample = positions and conflict.ordered(part, positions, setting) }
end

local SLICE_EVENT_BYTES = 1024 -- generous, for the Lua tables of a Slice

-- Each timed-out enqueue multiplies the states of a queue. So a queue is first
-- searched without those that nobody has read.
local function solve_hard(part, model, setting)
  local slice = model == models.queue
    and part:events(1) * SLICE_EVENT_BYTES < setting.limits.bytes
    and part:without_unread()
  local first = slice and check_search.solve(slice, model, setting)
  if first and first.verdict == "linearizable" then
    return first
  end
  local whole = check_search.solve(part, model, setting, true)
  whole.states = whole.states + (first and first.states or 0)
  return whole
end

---@class Suspect where another order of the same history has failed
---@field index integer? of the part
---@field elements table<string, true>? of a queue: those of the counterexample,
--- or the one that could not be dequeued and the first few that the queue held

local HEAD, ELEMENT_BYTES = 4, 4

local function note_suspect(suspect, part, furthest)
  suspect.index = part.index
  if part.parts.model == models.queue and not part.parts.is_united
     and furthest and furthest.blocked then
    local state = furthest.order[1]
      and check_search.state(furthest, models.queue, #furthest.order) or ""
    suspect.elements = { [part:entry(furthest.blocked).first] = true }
    for at = 1, math.min(#state, HEAD * ELEMENT_BYTES), ELEMENT_BYTES do
      suspect.elements[state:sub(at, at + ELEMENT_BYTES - 1)] = true
    end
  end
end

-- A valid order of a queue stays valid without all operations on some elements.
-- So a failure of the suspect elements alone is a failure of the part.
local function refute_queue(part, setting)
  local suspect, positions, count = setting.suspect, {}, part:events(1)
  if part.index ~= suspect.index or not suspect.elements
     or setting.initial ~= ""
     or count * SLICE_EVENT_BYTES > setting.limits.bytes then
    return nil
  end
  for _, event in ipairs(part:list(1, count)) do
    local entry = event > 0 and part:entry(event)
    if entry
       and (suspect.elements[entry.first] or entry.action == "take_any") then
      table.insert(positions, event)
    end
  end
  local outcome = check_search.solve(part:only(positions), models.queue,
    setting)
  if outcome.verdict == "not" then
    return conflict.ordered(part, positions, setting)
  end
end

-- Returns nil if the queue needs a search.
local function solve_queue(part, setting)
  local verdict, counterexample, elements = check_queue.decide(part, setting)
  setting.suspect.elements = elements or setting.suspect.elements
  return verdict and { verdict = verdict, counterexample = counterexample,
    states = 0, peak_bytes = 0 }
end

-- Searches all parts of the history (normally one part per key). Every part
-- first gets a short search, so that a difficult part does not delay finding an
-- obvious violation in another part. The searches begin at the suspect part.
local function search_all(parts, model, setting)
  local total = { verdict = "linearizable", states = 0, peak_bytes = 0 }
  local limits, hard = setting.limits, {}
  local states, left = limits.states, setting.budget.hard
  local start = setting.suspect.index or 1
  limits.states = math.min(states, FIRST_STATES)
  for i = 1, parts.count do
    local part = parts:part((start + i - 2) % parts.count + 1)
    setting.report(i, parts.count)
    if has_run_out(total, part, setting) then
      return total
    end
    local outcome = model == models.queue and not parts.is_united
      and solve_queue(part, setting)
      or check_search.solve(part, model, setting, true)
    local proof = outcome.reason == "states" and refute_queue(part, setting)
    if proof then
      add(total, part, { verdict = "not", counterexample = proof,
        states = outcome.states, peak_bytes = outcome.peak_bytes })
    elseif outcome.reason == "states" and states > FIRST_STATES then
      total.states = total.states + outcome.states
      hard[#hard + 1] = part
    else
      add(total, part, outcome)
    end
    if total.verdict == "not" then
      return total
    end
  end
  limits.states = states
  for _, part in ipairs(hard) do
    if total.verdict == "not" or has_run_out(total, part, setting) then
      break
    end
    local outcome = REGISTERS[model] and solve_register(part, model, setting)
    if not outcome then
      limits.states = math.min(states, math.max(1, left))
      outcome = solve_hard(part, model, setting)
      limits.states, left = states, left - outcome.states
    end
    add(total, part, outcome)
  end
  return total
end

-- A set with at most this many events is also searched, for the longest order
-- that its counterexample shows.
local SMALL_SET_EVENTS = 400

local function explain_set(part, positions, setting)
  local limits = setting.limits
  limits.states = math.min(limits.states, FIRST_STATES)
  local furthest = part:events(1) <= SMALL_SET_EVENTS
    and check_search.solve(part, models.set, setting, true).furthest
  local made = furthest
    and check_counterexample.make(part, models.set, setting, furthest)
  if furthest then
    furthest.search:close()
  end
  return made or conflict.unordered(part, positions)
end

-- Like search_all, for the model "set", which needs no search.
local function decide_sets(parts, setting, wants_counterexample)
  local total = { verdict = "linearizable", states = 0, peak_bytes = 0 }
  for i = 1, parts.count do
    local part = parts:part(i)
    setting.report(i, parts.count)
    if has_run_out(total, part, setting) then
      return total
    end
    local positions, elements = check_set.decide(part, setting)
    if positions and elements then
      total.verdict, total.key = "not", part:key()
      if wants_counterexample then
        local made = explain_set(part, positions, setting)
        made.lost, made.unexpected = elements.lost, elements.unexpected
        total.counterexample = made
      end
      return total
    end
  end
  return total
end

-- With a coarse clock, each key may have an order although the processes' own
-- orders close a cycle across keys.
local function decide_across(total, parts, setting)
  local united = assert(check_parts.divide(parts.history, parts.model, true,
    function () return true end))
  local verdict, positions = unique.decide(united:part(1), setting)
  if verdict then
    total.verdict, total.is_coarse = verdict, nil
    total.counterexample = positions
      and conflict.unordered(united:part(1), positions)
  end
  united:close()
end

--- Decides whether all parts are linearizable.
---@param parts Parts
---@param setting table see solve in checker/search.lua. Its 'budget' limits
--- the states of 'all' searches together, and those of the 'hard' ones. A
--- failure is noted in its 'suspect', for the check of the next order.
---@param wants_counterexample boolean
---@return CheckResult
function keys.decide(parts, setting, wants_counterexample)
  local h, model = parts.history, parts.model
  local total = model == models.set and not parts.is_united
    and decide_sets(parts, setting, wants_counterexample)
    or search_all(parts, model, setting)
  if total.part then
    note_suspect(setting.suspect, total.part, total.furthest)
  end
  if total.furthest and wants_counterexample then
    total.counterexample = check_counterexample.make(total.part, model,
      setting, total.furthest)
  end
  if total.furthest then
    total.furthest.search:close()
  end
  if total.verdict == "linearizable" and h.is_coarse and parts.count > 0 then
    local has_keys = parts.count > 1 or parts.is_united
    total.is_coarse = has_keys or nil
    if has_keys and REGISTERS[model] then
      decide_across(total, parts, setting)
    end
  end
  if not wants_counterexample then
    total.counterexample = nil
  end
  total.part, total.furthest = nil, nil
  return total
end

return keys
