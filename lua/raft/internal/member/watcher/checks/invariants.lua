-- SPDX-License-Identifier: MIT
--
-- invariants.lua - checks the invariants of a machine (service/invariants.lua)
-- after each entry, restore and upgrade. A broken one fails the run.
--
-- An invariant that returns a function is a rule about a step. It also runs
-- before each entry, and that function, its "judge", runs after the entry.

local complaint = require "raft.machine.complaint"
local no_return = require "raft.internal.member.watcher.checks.no_return"
local private = require "raft.machine.private"
local stated = require "raft.machine.invariants"
local Survey = require "raft.internal.member.watcher.checks.survey"

local invariants = {}

local clock, format = os.clock, string.format

-- In a dry run, each invariant has a budget of CPU time, which grows with every
-- entry. An invariant that has overdrawn its budget is skipped.
local FIRST_SECONDS, SECONDS_PER_ENTRY = 1, 0.001

local function tick_of(watcher)
  local fired = private.fired(watcher.library)
  if not fired[1] then
    return "a tick"
  end
  local text = "the timer " .. fired[1].kind
  if fired[1].key then
    text = format("%s(%s)", text, watcher.show(fired[1].key))
  end
  return fired[2] and format("%s and %d more", text, #fired - 1) or text
end

local function moment_of(watcher, call)
  if call.kind == "command" then
    return format("entry %.0f, %s", call.index,
      watcher.show(private.command_of(call.value)))
  elseif call.kind == "tick" then
    return format("entry %.0f, %s", call.index, tick_of(watcher))
  elseif call.kind == "restore" then
    return "a restore"
  end
  return "an upgrade"
end

local function report(watcher, invariant, verb, message, traceback)
  local file, line = watcher.place_of(invariant.check)
  local text = format('%s:%d: "%s" %s after %s: %s', file, line, invariant.name,
    verb, moment_of(watcher, watcher.call), message)
  if invariant.was_skipped then
    text = text .. " (an earlier entry may be the cause: this costly invariant"
      .. " is not checked after each)"
  end
  local key = "invariant " .. invariant.name
  watcher.host.note(key, { kind = "invariant", key = key, text = text,
    index = watcher.call.index, traceback = traceback,
    brief = format('%s:%d: "%s" %s: %s', file, line, invariant.name, verb,
      message) }, 1)
  watcher.host.broken(text)
end

local function collect(ok, ...)
  return ok, select("#", ...), ...
end

-- One that ends with 'if ... then return true end' would always hold.
local function check_style(watcher, invariant, count)
  local style = count == 0 and "nothing" or "true"
  invariant.style = invariant.style or style
  if invariant.style ~= style then
    local file, line = watcher.place_of(invariant.check)
    watcher:warn { kind = "invariant_result", file = file, line = line,
      is_once = true, text = format('the invariant "%s" returns true at times'
        .. " and nothing at others, and both mean that it holds",
        invariant.name) }
  end
end

local function call_plainly(instance, invariant)
  return invariant(instance)
end

-- Returns what a judge learns of an entry: command, ok and answer. A client
-- that is willing to wait sends its command inside "line.try".
local function step_of(watcher)
  local call, null = watcher.call, watcher.host.null
  local command, ok, answer = call.value, call.ok, call.result
  if call.kind == "tick" or command == null
     or watcher.class and type(command) ~= "table" then
    return nil, ok
  elseif call.name and command[1] ~= call.name then
    command = command[2]
    if ok then
      ok, answer = not answer.ticket, answer.result
    end
  end
  if answer == null then
    answer = nil
  end
  return command, ok, answer
end

-- Calls the invariant, or else its judge.
local function check(watcher, invariant, instance, judge)
  local host, running = watcher.host, invariant.running
  local body = invariant.check
  if judge then
    body = function() return judge(step_of(watcher)) end
  end
  local ok, count, first, message = collect(host.xpcall(invariant.call,
    host.handler, instance, body))
  if not ok then
    host.caught(first) -- raises it again if a limit is exceeded
    if first ~= running.NO_TIME
       and not (running.met_index and running.has_met_index(first)) then
      report(watcher, invariant, "is broken", host.error_text(first),
        host.origin(first).traceback)
    end
    return
  elseif type(first) == "function" and not judge then
    invariant.is_of_step = true
    return
  end
  invariant.is_of_step = invariant.is_of_step or false
  local why = complaint.of(watcher.show, host.error_text, count, first, message)
  if why then
    report(watcher, invariant, "is broken", why)
  elseif not judge then -- a judge may return nothing for other commands
    check_style(watcher, invariant, count)
    local _, is_paced = host.pace()
    if count == 0 and not (is_paced or host.is_brief) then
      no_return.examine(watcher, invariant, instance)
    end
  end
end

-- Gets the judge of the coming entry. Nothing fails here, since 'check' sees
-- each state that an entry leaves.
local function prepare(watcher, invariant, instance)
  local host = watcher.host
  local function judge_from(call)
    local ok, result = host.xpcall(call, host.handler, instance,
      invariant.check)
    if not ok then
      host.caught(result)
    elseif type(result) == "function" then
      return result
    end
  end
  if invariant.is_of_step == nil then
    invariant.is_of_step = judge_from(invariant.call) ~= nil
  end
  if invariant.is_of_step then -- a rollback would empty the judge's tables
    invariant.judge = judge_from(call_plainly)
  end
end

-- 'action' is check or prepare.
local function run(action, watcher, invariant, instance, judge)
  local running, survey = invariant.running, invariant.survey
  local before = not watcher.host.is_brief
    and survey:take(invariant, instance)
  local was_reading = running.is_reading
  running.is_reading = true
  watcher.host.checking(invariant.name)
  action(watcher, invariant, instance, judge)
  watcher.host.checking(nil)
  running.is_reading = was_reading
  local names = before and survey:changed(before, instance)
  if names then
    report(watcher, invariant, "changed the state",
      "an invariant may only read " .. names)
  end
  invariant.was_skipped = false
end

local function run_paced(action, watcher, invariant, instance, judge)
  invariant.seconds = invariant.seconds + SECONDS_PER_ENTRY
  if invariant.seconds < 0 and not judge then
    invariant.was_skipped, invariant.is_checked = true, false
    return
  end
  local began = clock()
  run(action, watcher, invariant, instance, judge)
  local took = clock() - began
  invariant.seconds = invariant.seconds - took
  if invariant.seconds < 0 then
    watcher.host.note("costly " .. invariant.name, { kind = "costly",
      text = invariant.name, cpu_us = math.floor(took * 1e6) }, 0)
  end
end

---@param watcher raft.watcher.Watcher
---@param first table the machine's instance
---@return table check
function invariants.new(watcher, first)
  local all, library = stated.of_instance(first)
  if not library then
    return {}
  end
  local running = library.running
  for i, one in ipairs(all) do
    all[i] = { name = one.name, check = one.check, seconds = FIRST_SECONDS,
      survey = Survey.new(watcher), running = running,
      call = library.call_invariant or call_plainly }
  end

  local function prepare_all(instance, call)
    local is_on, is_paced = watcher.host.pace()
    local run_one = is_paced and run_paced or run
    for _, invariant in ipairs(all) do
      invariant.judge = nil
      if is_on and call.kind ~= "query" and invariant.is_of_step ~= false
      then
        run_one(prepare, watcher, invariant, instance)
      end
    end
  end

  local function check_all(instance, call)
    local is_on, is_paced = watcher.host.pace()
    local run_one = is_paced and run_paced or run
    local is_replaced = call.kind == "restore" or call.kind == "upgrade"
    if not is_on or call.kind == "query" then
      return
    elseif is_replaced then
      running.begin()
    end
    -- An invariant may read the whole state, so it does not see one twice.
    local is_unchanged = watcher.host.is_atomic and call.is_refused
      and not running.has_kept
    for _, invariant in ipairs(all) do
      if invariant.judge and not is_replaced then
        run_one(check, watcher, invariant, instance, invariant.judge)
      end
      invariant.judge = nil
      if not (is_unchanged and invariant.is_checked) then
        invariant.is_checked = true
        run_one(check, watcher, invariant, instance)
      end
    end
  end

  return { prepare = prepare_all, after = check_all, replaced = check_all }
end

return invariants
