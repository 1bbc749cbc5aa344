-- SPDX-License-Identifier: MIT
--
-- service.lua - raft.service: makes a machine of named commands, questions and
-- timers. See docs/services.md.
--
--   local Counter = require("raft.service").new()
--   function Counter:init() self.count = 0 end
--   function Counter.command:add(by) self.count = self.count + by end
--   function Counter.question:count() return self.count end
--   return Counter
--
-- The library runs in the sandbox, and each machine version stores its text.
-- Its state is the field '_service' of the instance. An upgrade passes that
-- field to a newer library, which must therefore accept every earlier layout.

require "raft.semantics_3"

local Service = require "raft.service.methods"
local dispatch = require "raft.service.dispatch"
local lines = require "raft.service.lines"
local null = require("raft").null
local ordered = require "raft.ordered"
local timers = require "raft.service.timers"
local topics = require "raft.service.topics"
local values = require "raft.service.values"

local service = {
  duration = values.duration, text = values.text, whole = values.whole,
  options = values.options, size = values.size, check_event = topics.check,
}

local HANDLERS = { "command", "question", "ready", "timer" }
-- The fields of a part that a combination does not take over.
local OWN = { command = true, question = true, ready = true, timer = true,
  new = true, init = true, commands = true, migrate = true, version = true,
  __index = true, _guarded = true, _parts = true }

local Machine = { apply = dispatch.apply, query = dispatch.query,
  on_tick = dispatch.on_tick }

function Machine:next_tick()
  return timers.next_tick(self._service.timers)
end

function Machine:snapshot()
  return self
end

-- After an upgrade, compact maps may arrive as plain tables.
local function like(fresh, value)
  if fresh == null or value == null then
    return value
  elseif type(fresh) == "userdata" and type(value) == "table" then
    return ordered.compact(value)
  elseif type(fresh) == "table" and type(value) == "table" then
    for key, inner in pairs(fresh) do
      value[key] = like(inner, value[key])
    end
  end
  return value
end

-- A field that only the new version's init makes keeps its first value.
function Machine:restore(image)
  local fresh = self._service
  if type(image) ~= "table" or type(image._service) ~= "table" then
    error("expected the state of a service; define migrate to convert that of"
      .. " another machine", 0)
  end
  for _, name in ipairs(ordered.keys(self)) do
    if image[name] == nil
       and (image._service.fields[name] or not fresh.fields[name]) then
      self[name] = nil
    end
  end
  for name, value in pairs(image) do
    self[name] = like(rawget(self, name), value)
  end
  self._service.fields, self._service.limits = fresh.fields, fresh.limits
  lines.update(self._service.lines)
  for _, kind in ipairs(timers.kinds(self._service.timers)) do
    if not self.timer[kind] then
      error("timers of the kind " .. kind .. " are set, but have no handler", 0)
    end
  end
end

local function limits_of(options)
  options = type(options) == "table" and options or {}
  local keep = values.options(options.keep, { events = true, bytes = true })
  return {
    claim = values.duration(options.claim or "1s"),
    timers = values.whole(options.timers or 2000000, "option timers"),
    waiters = values.whole(options.waiters or 100000, "option waiters"),
    keep = { events = values.whole(keep.events or 10000, "option events"),
      bytes = values.whole(keep.bytes or 16 * 1024 * 1024, "option bytes") },
  }
end

-- Runs a part's init, and adds the fields that it makes to the instance.
local function init(self, part, options)
  local made = setmetatable({}, { __index = self })
  part.init(made, options)
  for name, value in pairs(made) do
    if self[name] ~= nil then
      error("init: the name " .. tostring(name) .. " belongs to a method or to"
        .. " another part", 0)
    end
    self[name], self._service.fields[name] = value, true
  end
end

-- A handler that is defined after service.new must not replace an earlier one.
local function check_handlers(class, part)
  for _, noun in ipairs(HANDLERS) do
    for name, handler in pairs(part[noun] or {}) do
      if class[noun][name] ~= handler then
        error(noun .. "." .. name .. ": two parts have this name", 0)
      end
    end
  end
end

local function new_instance(class, options)
  local self = setmetatable({ _service = { timers = timers.new(),
    topics = topics.new(), lines = lines.new(), tokens = {}, fields = {},
    limits = limits_of(options) } }, class)
  dispatch.begin()
  check_handlers(class, dispatch)
  for _, part in ipairs(class._parts) do
    check_handlers(class, part)
    if part.init then
      init(self, part, options)
    end
  end
  class._guarded = ordered.keys(class.ready)
  for _, name in ipairs(class._guarded) do
    if not class.command[name] then
      error("ready." .. name .. ": expected a command with this name", 0)
    end
  end
  return self
end

local function merge(into, from, prefix, skipped)
  for name, value in pairs(from) do
    if not skipped[name] then
      if into[name] ~= nil and into[name] ~= value then
        error(prefix .. name .. ": two parts have this name", 0)
      end
      into[name] = value
    end
  end
end

--- Makes a service. It has the handlers, methods and state of all its parts.
---@param ... raft.Service parts
---@return any service a raft.Service, to which the caller adds handlers
function service.new(...)
  local class, parts, is_part = {}, {}, {}
  merge(class, Service, "", OWN)
  merge(class, Machine, "", OWN)
  for _, noun in ipairs(HANDLERS) do
    class[noun] = {}
    merge(class[noun], dispatch[noun] or {}, "", {})
  end
  for i = 1, select("#", ...) do
    local given = select(i, ...)
    if type(given) ~= "table" or not given._parts then
      error("service.new: expected services, got " .. type(given), 0)
    end
    merge(class, given, "", OWN)
    for _, noun in ipairs(HANDLERS) do
      merge(class[noun], given[noun], noun .. ".", {})
    end
    for _, part in ipairs(given._parts) do
      parts[#parts + 1], is_part[part] = not is_part[part] and part or nil, true
    end
  end
  class.__index, class._parts, parts[#parts + 1] = class, parts, class
  function class.new(options)
    return new_instance(class, options)
  end
  return class
end

--- Returns a compact map, for a field with very many keys.
---@param contents table?
---@return table
function service.compact(contents)
  return ordered.compact(contents or {})
end

return service
