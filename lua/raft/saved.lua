-- SPDX-License-Identifier: MIT
--
-- saved.lua - raft.saved: what the files of saved failures call.

local Handlers = require "raft.testing.calls.handlers"
local Script = require "raft.testing.saved.script"
local outdated = require "raft.testing.saved.outdated"
local quantity = require "raft.support.quantity"
local stderr = require "raft.support.warnings"
local subject = require "raft.testing.subject"
local tables = require "raft.support.tables"
local user_line = require "raft.support.user_code.user_line"

local saved = {}

local OVERTIME = 10 -- a last pause is repeated, as its timer may have grown

local function reference_to(of, path)
  if type(path) ~= "table" or of == "answer" and type(path[1]) ~= "string" then
    user_line.raise(('raft.saved.%s: expected a list such as { "order", "id" }')
      :format(of))
  end
  local reference = tables.copy(path)
  reference.of = of
  reference.step = of == "answer" and table.remove(reference, 1) or path.before
  return setmetatable(reference, Script.REFERENCE)
end

--- Stands for the answer of an earlier step, or for a part of that answer.
---@param path any[] the name of the step, and then keys
---@return table reference
function saved.answer(path)
  return (reference_to("answer", path))
end

--- Stands for [a value in the state](docs/reference/saved.md#references).
---@param path any[] keys, which may be references
---@return table reference
function saved.state(path)
  return (reference_to("state", path))
end

--- Wraps a unit, so that a [saved spec](docs/reference/saved.md#specs) raises
--- an error if it is out of date.
---@param unit table from raft.unit
---@return table unit also has the methods need(value, KEY...)
--- and finish()
function saved.unit(unit)
  local script, is_message, is_lacking, pause = Script.new(), {}, false, nil
  local handlers = Handlers.new((subject.describe(unit.machine)))
  local function call(verb, value, given)
    given = tables.copy(given)
    local step = { verb = verb, may_fail = given.may_fail,
      caller = given.caller, name = verb } -- a spec may use any answer
    given.may_fail, pause = nil, nil
    local ok, answer, code, detail = nil, "an argument is missing", nil, nil
    if is_lacking then
      script:skip(step, answer)
    else
      ok, answer, code, detail = unit[verb](unit, value, given)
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
  function wrapper.advance(_, duration)
    unit:advance(duration)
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

return saved
