-- SPDX-License-Identifier: MIT
--
-- handlers.lua - counts how the calls of each handler end, and passes on the
-- warnings of the service library (running.warn).
--
-- Whether a handler never succeeds is known only after the last seed, so
-- watcher/warnings.lua concludes that from the counts.

local by_noun = require("raft.machine.legacy.queries").by_noun
local private = require "raft.machine.private"

local handlers = {}

local NOUNS = { "command", "query", "timer" }
local IS_NO_CALL = { defined = true, set = true, gone = true } -- outcomes
local SHOWN_BYTES = 200
local TOPICS_MAX, REASONS_MAX = 4, 8 -- of one handler

-- Returns why callers.allow lets no client call a handler, if that is so.
---@return "no row"|"false"|nil
local function closed_by(watcher, noun, name)
  local read_rows = watcher.library and watcher.library.running.read_rows
  local rows = read_rows and read_rows(watcher.class)
  if not rows or noun == "timer" then
    return nil
  elseif not by_noun(rows, noun)[name] then
    return "no row"
  elseif not by_noun(rows, noun)[name][1] then
    return "false"
  end
end

-- Tells the failures of a handler apart: by their code, or else by their line.
-- A message may quote any argument, and would fill the notes.
local function reason_of(watcher, call, reasons)
  local reason = string.match(call.result, "^refused%(([%w_]+)%)")
    or tostring(watcher.host.origin(call.raised).line)
  local known = reasons[call.handler] or {}
  reasons[call.handler] = known
  if not known[reason] and #known < REASONS_MAX then
    known[#known + 1], known[reason] = reason, true
  end
  return known[reason] and reason
end

local function count(watcher, noun, name, handler, outcome, reason)
  local call = watcher.call
  local file, line = watcher.place_of(handler)
  local record = { kind = "calls", noun = noun, name = name, file = file,
    line = line, outcome = outcome,
    key = noun .. " " .. (name or "") .. " " .. outcome }
  if outcome == "refused" or outcome == "raised" then
    record.key = record.key .. " " .. (reason or "")
    record.text = string.sub(call.result, 1, SHOWN_BYTES)
    record.call = watcher.show(private.command_of(call.value))
  elseif outcome == "defined" then
    record.closed_by = closed_by(watcher, noun, name)
    if noun == "timer" and watcher.library then
      record.is_recurring = (watcher.library.running.is_recurring or {})[name]
    end
  end
  watcher.host.note(record.key, record, IS_NO_CALL[outcome] and 0 or 1)
end

local function outcome_of(call)
  if call.is_refused then
    return "refused"
  elseif not call.ok then
    return "raised"
  elseif call.name and call.value[1] ~= call.name and call.result.ticket then
    return "waits"
  end
  return "ok"
end

local function names_of(watcher, noun)
  local names = {}
  for name in watcher.host.next, by_noun(watcher.class, noun) do
    if type(name) == "string" then
      names[#names + 1] = name
    end
  end
  table.sort(names) -- so that equal runs have equal results
  return names
end

local function declare(watcher)
  for _, noun in ipairs(NOUNS) do
    for _, name in ipairs(names_of(watcher, noun)) do
      local handler = rawget(by_noun(watcher.class, noun), name)
      count(watcher, noun, name, handler, "defined")
    end
  end
end

-- A timer that raises an error has a warning of its own, so it counts too. The
-- library of an earlier version may not list the timers.
local function count_timers(watcher)
  for _, kind in ipairs(watcher.library.running.fired or {}) do
    count(watcher, "timer", kind, watcher.class.timer[kind], "ok")
  end
end

-- A timer that is gone, and has never run, was cancelled.
local function note_timers(watcher, before, after)
  for _, kind in ipairs(names_of(watcher, "timer")) do
    local change = (after[kind] or 0) - (before[kind] or 0)
    if change ~= 0 then
      count(watcher, "timer", kind, watcher.class.timer[kind],
        change > 0 and "set" or "gone")
    end
  end
end

-- Notes the first topics that each handler wakes, for Commands:reading.
local function note_topics(watcher, call)
  local running = watcher.library.running
  for i = 1, math.min(#running.woken, TOPICS_MAX) do
    local key = string.format("woken %d %s", i,
      call.name or running.fired[1] or "")
    watcher.host.note(key, { kind = "woken", key = key,
      topic = running.woken[i], caller = running.caller }, 0)
  end
end

-- Returns how often the library has given each of its warnings.
local function library_counts(watcher)
  local counts = {}
  for i, warning in ipairs(watcher.library.running.warnings) do
    counts[i] = warning.count
  end
  return counts
end

local function pass_on(watcher, counts)
  for i, warning in ipairs(watcher.library.running.warnings) do
    if warning.count ~= counts[i] then
      watcher:warn { kind = warning.subject, text = warning.text }
    end
  end
end

-- The watcher starts late on a member that first replays entries. The warnings
-- of those entries have been noted before.
local function pass_on_init(watcher)
  for _, warning in ipairs(watcher.library.running.warnings) do
    if warning.is_of_init then
      local file, line = watcher.place_of(watcher.class.init)
      if warning.subject == "migrate" then
        file, line = watcher.place_of(
          watcher.library.migrate_of[watcher.class.migrate])
      end
      watcher:warn { kind = warning.subject, text = warning.text, file = file,
        line = line, is_once = true }
    end
  end
end

---@param watcher raft.watcher.Watcher
---@return table check
function handlers.new(watcher)
  local check, reasons, counts, timers = {}, {}, nil, nil
  if watcher.host.is_brief then -- a search sees the other outcomes itself
    return { after = watcher.library and function() count_timers(watcher) end }
  elseif watcher.class then
    declare(watcher)
  end
  if watcher.library then
    pass_on_init(watcher)
    function check.before(instance)
      counts = library_counts(watcher)
      timers = private.count_timers(instance, watcher.host.next)
    end
  end
  function check.after(instance, call)
    if call.kind ~= "tick" then
      count(watcher, call.kind, call.name, call.handler, outcome_of(call),
        call.handler and not call.ok and reason_of(watcher, call, reasons))
    end
    if counts then
      count_timers(watcher)
      note_timers(watcher, timers,
        private.count_timers(instance, watcher.host.next))
      pass_on(watcher, counts)
      if watcher.library.running.has_rules then
        note_topics(watcher, call)
      end
    end
  end
  return check
end

return handlers
