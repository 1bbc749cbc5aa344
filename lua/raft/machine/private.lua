-- SPDX-License-Identifier: MIT
--
-- private.lua - what tools may know of the field in which the service library
-- keeps its own state (service/state.lua). A stored version runs its own text
-- of the library, so all of this must hold for every earlier text too.
--
-- It also runs in a machine's Lua state, so it calls no metamethod.

local ordered = require "raft.ordered"

local private = {}

local rawget, type = rawget, type

private.FIELD = "_service"
private.LEASES = "store.leases" -- the map of the living leases, by id

--- Returns the library's part of a state, or nil if it is not a service's.
---@param state any
---@return table?
function private.of(state)
  local own = type(state) == "table" and rawget(state, private.FIELD)
  if type(own) == "table" and type(rawget(own, "timers")) == "table"
     and type(rawget(own, "lines")) == "table" then
    return own
  end
  return nil
end

--- Returns whether a decoded value is a collection (records/store.lua).
---@param value any
---@return boolean
function private.is_collection(value)
  return type(value) == "table" and type(rawget(value, "last_tag")) == "number"
    and type(rawget(value, "rows")) == "table"
    and type(rawget(value, "key")) == "table"
    and type(rawget(value, "indexes")) == "table"
end

--- Returns the user's command in a call. A client that is willing to wait sends
--- its command inside "line.try".
---@param call any
---@return any command
function private.command_of(call)
  if type(call) == "table" and rawget(call, 1) == "line.try"
     and type(rawget(call, 2)) == "table" then
    return rawget(call, 2)
  end
  return call
end

--- Returns whether any command waits in a line.
---@param instance table a service
---@return boolean
function private.has_waiters(instance)
  return instance[private.FIELD].lines.count > 0
end

--- Returns the timers that the last entry has run. An earlier library does not
--- tell their keys.
---@param library table? the field "service.library" of a service
---@return { kind: string, key: any }[] timers without a key, it is false or nil
function private.fired(library)
  local running, timers = library and library.running or {}, {}
  for i, kind in ipairs(running.fired or {}) do
    timers[i] = { kind = kind, key = (running.fired_keys or {})[i] }
  end
  return timers
end

--- Returns how many timers of each kind are set.
---@param instance table a service
---@param next function Lua's own
---@return table<string, integer>
function private.count_timers(instance, next)
  local own, counts = private.of(instance), {}
  for kind, count in next, own and own.timers.kinds or {} do
    counts[kind] = count
  end
  return counts
end

--- Returns all timers of a decoded state by their places. Those that have not
--- started get a place of the clock "n" (service/timers.lua).
---@param timers raft.service.Timers
---@return table<string, table> due timers.due, to which it has added them
function private.place_timers(timers)
  local due = timers.due or {}
  for _, timer in next, timers.unstarted or {} do
    due[string.format("n%032.0f", timer[4])] = { timer[1], timer[2], timer[3] }
  end
  return due
end

--- Returns the time from the last tick until the next timer of a kind is due.
---@param state any a decoded one
---@param kind string
---@return integer? microseconds nil: no such timer is set
function private.time_left(state, kind)
  local own, least = private.of(state), nil
  if not own then
    return nil
  end
  for place, timer in next, private.place_timers(own.timers) do
    local clock = place:sub(1, 1) -- see service/timers.lua
    local now = clock == "s" and own.timers.steady or own.timers.wall
    if timer[1] == kind and clock ~= "f" then
      local left = clock == "n" and timer[3] or tonumber(place:sub(2, 17)) - now
      least = math.min(least or left, left)
    end
  end
  return least
end

--- Returns the path to a field of raft.service.Timers.
---@param name string
---@return raft.state.Step[]
function private.timers_path(name)
  return { { private.FIELD }, { "timers" }, { name } }
end

--- Removes from a decoded state what the library changes at any upgrade: that
--- may start a task for the computed indexes, gives each mirror an epoch, and
--- counts the accounts anew.
---@param state any
---@return boolean has_changes the state had any of that
function private.hide_upgrade(state)
  local own, has_changes = private.of(state), false
  if own then
    has_changes = own.mirrors ~= nil
    own.timers = private.place_timers(own.timers)
    own.rebuilds, own.mirrors = nil, nil
    for name, bytes in next, own.accounts or {} do
      if bytes == 0 then -- a new count leaves the accounts without data out
        own.accounts[name], has_changes = nil, true
      end
    end
    for place, timer in next, own.timers do
      if timer[1] == "records.index" then
        own.timers[place], has_changes = nil, true
      end
    end
  end
  return has_changes
end

--- Adds to 'parts' what handlers change through the library, by the names that
--- warnings use. Waiters have timers too, so while there are any, the other
--- timers can only be counted.
---@param parts table<string, any>
---@param own table the library's part of the state
---@param watcher raft.watcher.Watcher
---@param has_waiters boolean?
function private.add_parts(parts, own, watcher, has_waiters)
  local host, library = watcher.host, watcher.library
  parts["the events"] = own.topics
  for name, map in host.next, own.maps or {} do
    if ordered.next(map) ~= nil then -- reading a map can make an empty one
      parts["the map " .. name] = map
    end
  end
  if not has_waiters then
    parts["the timers"] = { own.timers.due, own.timers.unstarted }
  elseif library then
    local counts = {}
    for kind, count in host.next, own.timers.kinds do
      if kind ~= library.OWN_TIMERS then
        counts[kind] = count
      end
    end
    parts["the timers"] = counts
  end
end
return private
