-- SPDX-License-Identifier: MIT
--
-- undos.lua - notes the handlers that raft.atomic undoes or cuts off. These
-- notes are no warnings. A dry run lists them (upgrade/checks/undone.lua),
-- and a "runaway" ends lint and a driven run, because each further one takes as
-- long.
--
-- Unlike other checks, this one runs inside the machine's call: an undo leaves
-- nothing to look at afterwards. bindings/machine/atomic/transaction.c calls
-- it.

local Survey = require "raft.internal.member.watcher.checks.survey"

local undos = {}

local RUNAWAY_STEPS = 1000000

local function name_of(watcher)
  local call = watcher.call
  local running = watcher.library and watcher.library.running
  if running and running.is_timer and running.fired[1] then
    return "the timer " .. running.fired[#running.fired]
  elseif call.name then
    return "the " .. call.kind .. " " .. call.name
  end
  return "a " .. call.kind
end

local function note(watcher, kind, raised, words)
  local origin, text = watcher.host.origin(raised), name_of(watcher) .. words
  watcher:warn { kind = kind, file = origin.file, line = origin.line,
    subject = text, text = text }
end

-- Writes to a handler's own new tables are undone too, but changed nothing.
local function survey_undo(watcher, survey, instance, raised)
  local before = survey:take(name_of(watcher), instance)
  if not before then
    return note(watcher, "undone", raised, " may have changed the state, and"
      .. " then failed")
  end
  return function()
    local names = survey:changed(before, instance)
    if names then
      note(watcher, "undone", raised, " changed " .. names .. ", and then"
        .. " failed")
    end
  end
end

---@param watcher raft.watcher.Watcher
---@return table check
function undos.new(watcher)
  local survey, check, instance = Survey.new(watcher), {}, nil
  function check.before(current)
    instance, watcher.raised_as = current, {}
  end
  function check.after()
    instance = nil
  end
  -- 'steps' is 0 unless the handler has exceeded a limit.
  local function undoing(raised, text, steps, has_writes)
    if not instance then
      return nil -- another member watches this entry
    elseif steps > 0 then
      note(watcher, steps > RUNAWAY_STEPS and "runaway" or "cut", raised,
        " was cut off: " .. text)
      return nil
    elseif not rawequal(raised, text) then
      watcher.raised_as[text] = { raised }
    end
    if has_writes and watcher.call.kind ~= "query"
       and not watcher.host.is_brief then
      return survey_undo(watcher, survey, instance, raised)
    end
  end
  debug.getregistry()["raft.undoing"] = undoing
  return check
end

return undos
