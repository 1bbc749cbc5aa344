-- SPDX-License-Identifier: MIT
--
-- schemas.lua - notes the lines that have written a record, and those whose
-- write a schema has refused for a value that no client has sent.
--
-- A schema may refuse a computed value on purpose, such as a negative balance.
-- So only a line that has written in no run is a mistake, and
-- watcher/warnings.lua concludes that from the notes of all runs.

local schemas = {}

local find, format = string.find, string.format
local registry = debug.getregistry()

-- These stand for kinds of values, in the set of what was sent.
local NULL, LIST, OBJECT, DURATION = {}, {}, {}, {}

-- Adds the scalars and field names within a value, and the kinds of its tables.
local function add_sent(host, sent, value)
  if rawequal(value, host.null) then
    sent[NULL] = true
  elseif type(value) == "table" then
    sent[rawget(value, 1) == nil and OBJECT or LIST] = true
    for key, inner in host.next, value do
      if type(key) == "string" then
        sent[key] = true
      end
      add_sent(host, sent, inner)
    end
  elseif rawequal(value, value) then -- NaN is no key
    sent[value] = true
    if type(value) == "string" and find(value, "^%d[%d.]* ?%a+$") then
      sent[DURATION] = true -- a declared handler gets it as a number
    end
  end
end

local function sent_with(host, call)
  local list, sent = call.value, {}
  if list[1] ~= call.name then -- inside "line.try"
    list = list[2]
  end
  for at = 2, #list do
    add_sent(host, sent, list[at])
  end
  -- The name stands for 'self'. Lua 5.1 does not tell how many are missing.
  if #list < (debug.getinfo(call.handler, "u").nparams or math.huge) then
    sent[NULL] = true
  end
  return sent
end

-- A handler may get copies of its arguments, so tables count by their contents.
local function is_sent(host, sent, value, seen)
  if value == nil or rawequal(value, host.null) then
    return sent[NULL] or sent[OBJECT] -- which may lack a field
  elseif type(value) == "number" then
    return sent[value] or sent[DURATION] or value ~= value
  elseif type(value) ~= "table" then
    return sent[value]
  elseif not seen[value] then
    seen[value] = true
    for _, inner in host.next, value do
      if not is_sent(host, sent, inner, seen) then
        return false
      end
    end
  end
  return sent[LIST] or sent[OBJECT]
end

-- A timer has no client. A command without a handler has unknown arguments.
local function is_authors(host, call, misfit)
  return call.kind == "tick"
    or call.name and not is_sent(host, sent_with(host, call), misfit.value, {})
end

local function note_misfit(watcher, call, misfit)
  local origin = watcher.host.origin("refused(invalid): " .. misfit.text)
  local file, line = origin.file, origin.line
  if not origin.thrower then -- later errors have replaced this one's origin
    return
  elseif not file and call.name then -- a tail call has hidden the line
    file, line = watcher.place_of(call.handler)
  end
  if file and is_authors(watcher.host, call, misfit) then
    watcher:warn { kind = "schema", file = file, line = line,
      traceback = origin.traceback,
      text = "the schema has refused this write each time: " .. misfit.text }
  end
end

local function note_writer(watcher, call, place)
  if place == "" and call.name then
    place = format("%s:%d", watcher.place_of(call.handler))
  end
  local key = "written " .. place
  watcher.host.note(key, { kind = "written", key = key }, 0)
end

---@param watcher raft.watcher.Watcher
---@return table check
function schemas.new(watcher)
  local running = watcher.library and watcher.library.running
  if not (running and running.has_schemas) then
    return {}
  end
  local check = {}
  function check.before(_, call)
    if call.kind ~= "query" then
      running.misfit, registry["raft.writers"] = {}, {}
    end
  end
  function check.after(_, call)
    local misfit, writers = running.misfit, registry["raft.writers"]
    running.misfit, running.blamed, registry["raft.writers"] = nil, nil, nil
    if not misfit then
      return
    elseif misfit.text then
      note_misfit(watcher, call, misfit)
    end
    local places = {}
    for place in watcher.host.next, writers do
      places[#places + 1] = place
    end
    table.sort(places) -- so that equal runs have equal results
    for _, place in ipairs(places) do
      note_writer(watcher, call, place)
    end
  end
  return check
end

return schemas
