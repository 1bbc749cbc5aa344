-- SPDX-License-Identifier: MIT
--
-- checked.lua - wraps the raft.unit of a saved spec, and raises an error if the
-- spec is out of date.
--
-- After an edit of the machine, saved calls may be refused before they reach
-- the bug, and the spec would pass without testing anything. So the wrapper
-- reports each call to a script (script.lua), and asks for the verdict
-- (outdated.lua) when the spec finishes, or as soon as the script is out of
-- date.

local Handlers = require "raft.internal.fuzz.generate.handlers"
local Script = require "raft.internal.fuzz.save.script"
local durations = require "raft.internal.fuzz.save.durations"
local outdated = require "raft.internal.fuzz.save.outdated"
local quantity = require "raft.internal.support.quantity"
local stderr = require "raft.internal.support.warnings"
local subject = require "raft.machine.subject"
local tables = require "raft.internal.support.tables"
local timers = require "raft.internal.fuzz.save.timers"
local user_line = require "raft.internal.support.user_code.user_line"

local checked = {}

local OVERTIME = 10 -- a last pause is repeated, as its timer may have grown

---@param unit table from raft.unit
---@return table unit see raft.saved.unit
function checked.wrap(unit)
  local script, is_message, is_lacking, pause = Script.new(), {}, false, nil
  local handlers = Handlers.new((subject.describe(unit.machine)))
  local function call(verb, value, options)
    options = tables.copy(options)
    local step = { verb = verb, may_fail = options.may_fail,
      caller = options.caller, name = verb } -- a spec may use any answer
    options.may_fail, pause = nil, nil
    local ok, answer, code, detail = nil, "an argument is missing", nil, nil
    if is_lacking then
      script:skip(step, answer)
    else
      value = handlers:with_units(value,
        verb == "query" and "query" or "command")
      value, ok, answer, code, detail = durations.send(step, value,
        function(sent) return unit[verb](unit, sent, options) end)
      script:note(handlers, step, value, ok, answer)
    end
    is_lacking = false
    if not ok or answer == false then
      is_message[answer] = true
    end
    if script.outdated then
      user_line.raise((assert(outdated.verdict(script, unit.machine))))
    end
    return ok, answer, code, detail
  end
  local wrapper = {}
  function wrapper.propose(_, ...) return call("propose", ...) end
  function wrapper.query(_, ...) return call("query", ...) end
  function wrapper.state() return Script.with_records(unit:state()) end
  function wrapper.advance(_, duration, options)
    unit:advance(duration)
    local handle = unit.member.handle
    timers.await(script, options and options.fired or {}, function()
      return handle:notes(), handle:view(1), handle:status(1).next_tick_us
    end, function(us) unit:advance(quantity.duration_text(us)) end)
    pause = quantity.duration(duration)
  end
  function wrapper.need(_, value, ...)
    for at = 1, select("#", ...) do
      value = type(value) == "table" and value[(select(at, ...))] or nil
    end
    is_lacking = is_lacking or value == nil or is_message[value]
    return value
  end
  function wrapper.finish()
    if pause then
      unit:advance(quantity.duration_text(OVERTIME * pause))
    end
    local problem, remark = outdated.verdict(script, unit.machine)
    if problem then
      user_line.raise(problem)
    elseif remark then
      stderr.once((user_line.place() or "") .. remark, nil, "remark")
    end
  end
  return setmetatable(wrapper, { __index = function(_, name)
    return function(_, ...) return unit[name](unit, ...) end
  end })
end

return checked
