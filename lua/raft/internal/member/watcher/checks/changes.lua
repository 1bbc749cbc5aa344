-- SPDX-License-Identifier: MIT
--
-- changes.lua - warns of a command that changes the state and then fails, and
-- of a query that changes the state. Without rollback the change stays,
-- although the client of such a command believes that nothing has happened.

local Survey = require "raft.internal.member.watcher.checks.survey"
local private = require "raft.machine.private"

local changes = {}

local format = string.format

-- A machine with files stores the index of a failed command too. The fields of
-- a plain machine may hold a cache for its queries.
local function is_checked(watcher, call)
  if watcher.host.has_files or not call.handler then
    return false
  end
  return call.kind == "command" or call.kind == "query" and call.name ~= nil
end

local function has_waiters(instance, call)
  return call.name ~= nil
    and (private.has_waiters(instance) or call.value[1] ~= call.name)
end

local function warn_of_command(watcher, call, names)
  local origin = watcher.host.origin(call.raised)
  watcher:warn { kind = "changed", file = origin.file, line = origin.line,
    traceback = origin.traceback, subject = call.name,
    text = format("%s changed %s and then %s; the change stays%s",
      call.name and "the command " .. call.name or "a command", names,
      call.is_refused and "refused" or "raised an error",
      watcher.host.is_sandboxed and " without rollback" or "") }
end

local function warn_of_query(watcher, call, names)
  local culprit, handler = "the query " .. call.name, call.handler
  local guarded = call.name == "ready" and call.value[2]
  if type(guarded) == "table" and watcher.class.ready[guarded[1] or false] then
    culprit, handler = "the guard of " .. guarded[1],
      watcher.class.ready[guarded[1]]
  end
  local file, line = watcher.place_of(handler)
  watcher:warn { kind = "writes", file = file, line = line,
    text = format("%s changed %s, on one member only", culprit, names) }
end

---@param watcher raft.watcher.Watcher
---@return table check
function changes.new(watcher)
  local survey, check, before = Survey.new(watcher), {}, nil
  function check.before(instance, call)
    if is_checked(watcher, call) then
      before = survey:take(call.handler, instance, has_waiters(instance, call))
    end
  end
  function check.after(instance, call)
    local is_meant = watcher.library and watcher.library.running.has_kept
    if before and (call.kind == "query" or not (call.ok or is_meant)) then
      local names = survey:changed(before, instance)
      if names and call.kind == "query" then
        warn_of_query(watcher, call, names)
      elseif names then
        warn_of_command(watcher, call, names)
      end
    end
    before = nil
  end
  return check
end

return changes
