-- SPDX-License-Identifier: MIT
--
-- handlers.lua - counts how the calls of each handler end, and passes on the
-- warnings of the service library (running.warn).
--
-- Whether a handler never succeeds is known only after the last seed, so
-- testing/warnings.lua concludes that from the counts.

local handlers = {}

local NOUNS = { "command", "question", "timer" }
local SHOWN_BYTES = 200
local TOPICS_MAX = 4 -- of one handler

-- Returns why callers.allow lets no client call a handler, if that is so.
---@return "no row"|"false"|nil
local function closed_by(watcher, noun, name)
  local read_rows = watcher.library and watcher.library.running.read_rows
  local rows = read_rows and read_rows(watcher.class)
  if not rows or noun == "timer" then
    return nil
  elseif not rows[noun][name] then
    return "no row"
  elseif not rows[noun][name][1] then
    return "false"
  end
end

local function count(watcher, noun, name, handler, outcome)
  local call = watcher.call
  local file, line = watcher.place_of(handler)
  local record = { kind = "calls", noun = noun, name = name, file = file,
    line = line, outcome = outcome,
    key = noun .. " " .. (name or "") .. " " .. outcome }
  if outcome == "refused" or outcome == "raised" then
    record.text = string.sub(call.result, 1, SHOWN_BYTES)
    record.call = watcher.show(call.value)
  elseif outcome == "defined" then
    record.closed_by = closed_by(watcher, noun, name)
    if noun == "timer" and watcher.library then
      record.is_recurring = (watcher.library.running.is_recurring or {})[name]
    end
  end
  watcher.host.note(record.key, record, outcome == "defined" and 0 or 1)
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

local function declare(watcher)
  for _, noun in ipairs(NOUNS) do
    local names = {}
    for name in watcher.host.next, watcher.class[noun] do
      if type(name) == "string" then
        names[#names + 1] = name
      end
    end
    table.sort(names) -- so that equal runs have equal results
    for _, name in ipairs(names) do
      count(watcher, noun, name, rawget(watcher.class[noun], name), "defined")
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

---@param watcher raft.watch.Watcher
---@return table check
function handlers.new(watcher)
  local check, counts = {}, nil
  if watcher.class then
    declare(watcher)
  end
  if watcher.library then
    pass_on_init(watcher)
    function check.before()
      counts = library_counts(watcher)
    end
  end
  function check.after(_, call)
    if call.kind ~= "tick" then
      count(watcher, call.kind, call.name, call.handler, outcome_of(call))
    end
    if counts then
      count_timers(watcher)
      pass_on(watcher, counts)
      if watcher.library.running.has_rules then
        note_topics(watcher, call)
      end
    end
  end
  return check
end

return handlers
