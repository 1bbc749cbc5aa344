-- SPDX-License-Identifier: MIT
--
-- script.lua - follows one run of saved calls.
--
-- Saved calls must outlive edits of the machine, which may then hand out other
-- ids. So an argument can be a reference to an earlier answer or to the state
-- (references.lua), and the script looks up its value during the run.
--
-- The script also notes whether the calls still reach the situation that once
-- failed. A fix often refuses one call, but further refusals, or a call that no
-- longer fits its handler, suggest that the calls are out of date.

local ordered = require "raft.ordered"
local private = require "raft.machine.private"
local show = require("raft.internal.fuzz.compare.explain").show
local tables = require "raft.internal.support.tables"

--- An argument that is looked up during a run. Its items are a path.
---@class raft.fuzz.Reference
---@field of "answer"|"state"
---@field step string? the call with that answer, or that follows that state
---@field key integer? it means the Nth key of the table at the path
---@field was any the value to use if the path leads nowhere
---@field is_guess boolean? the values may have been equal by chance

---@class raft.fuzz.Script
---@field answers table<string, any> by the name of the step
---@field states table<string, fun(): any> the same for the state before it
---@field calls integer how many have ended
---@field refusals integer how many of those no longer succeed
---@field has_moved boolean? a reference had another value than 'was'
---@field is_guessing boolean? a path has led nowhere
---@field refusal string? about the first call that no longer succeeds
---@field is_early boolean? other calls have followed that call
---@field first { call: any, caller: string? }? that call, if none preceded it
---@field has_lost_answer boolean? a call with a name was refused
---@field outdated string? why the calls prove nothing
local Script = { REFERENCE = {} }
Script.__index = Script

local BUILT_IN = { ["line.try"] = true, ["line.leave"] = true,
  ["line.turn"] = true, ready = true, events = true }
local LUA_TYPES = { text = "string", whole = "number", number = "number",
  boolean = "boolean", object = "table", list = "table", map = "table" }

---@return raft.fuzz.Script
function Script.new()
  return setmetatable({ answers = {}, states = {}, calls = 0, refusals = 0 },
    Script)
end

--- Copies a value, with change(reference) in place of each reference.
---@param value any
---@param change fun(reference: raft.fuzz.Reference): any
---@return any
function Script.map(value, change)
  if getmetatable(value) == Script.REFERENCE then
    return change(value)
  elseif type(value) ~= "table" then
    return value
  end
  local copy = {}
  for key, item in ordered.pairs(value) do
    copy[key] = Script.map(item, change)
  end
  return setmetatable(copy, getmetatable(value))
end

--- Replaces each collection of a state by a table of its records, by their key.
--- If the key has several fields, that table is a list.
---@param state any
---@return any state
function Script.with_records(state)
  for name, field in pairs(type(state) == "table" and state or {}) do
    if private.is_collection(field) then
      local records, names = {}, field.key.fields or {}
      for _, record in ordered.pairs(field.rows) do
        records[#names == 1 and record[names[1]] or #records + 1] = record
      end
      state[name] = records
    end
  end
  return state
end

local function look_up(self, reference, state)
  local value = self.answers[reference.step]
  if reference.of == "state" then
    value = (self.states[reference.step] or state)()
  end
  for _, key in ipairs(reference) do
    if type(value) ~= "table" then
      return nil
    end
    value = value[Script.map(key, function(inner)
      return look_up(self, inner, state)
    end)]
  end
  if reference.key then
    return type(value) == "table" and ordered.keys(value)[reference.key] or nil
  end
  return value
end

--- Returns the value to send for a call.
---@param step { value: any, name: string?, may_fail: boolean? }
---@param state fun(): any gives the state before this call
---@return any value
---@return true? is_skipped a reference has no value
function Script:resolve(step, state)
  local missing
  if step.name then
    self.states[step.name] = state
  end
  local call = Script.map(step.value, function(reference)
    local value = look_up(self, reference, state)
    if value == nil and reference.was == nil then
      missing = (reference.step or "the state") .. " has no value"
      if reference[1] then
        missing = missing .. " at " .. show(reference[#reference])
      end
    elseif value == nil then
      value, self.is_guessing = reference.was, true
    end
    self.has_moved = self.has_moved or value ~= reference.was
    return value
  end)
  if missing then
    self:skip(step, missing)
    return nil, true
  end
  return call
end

-- A range is no part of a shape, since a fix may narrow it.
local function has_shape(schema, value)
  if value == nil or type(value) == "userdata" then
    return schema.is_optional or schema.is_nullable or schema.kind == "any"
  elseif type(value) ~= (LUA_TYPES[schema.kind] or type(value)) then
    return false
  end
  for name, field in pairs(schema.fields or {}) do
    if not has_shape(field, value[name]) then
      return false
    end
  end
  for name in pairs(schema.fields and value or {}) do
    if not schema.fields[name] then
      return false
    end
  end
  return not schema.choices or tables.contains(schema.choices, value)
end

local function is_understood(handlers, step, call)
  local noun = step.verb == "query" and "query" or "command"
  local handler = handlers:find(call, noun)
  if not handler then
    return not handlers[noun][1] or type(call) ~= "table" or BUILT_IN[call[1]]
  elseif step.may_fail or not handler.types then
    return true
  end
  local types = { { kind = "text" } }
  for at, schema in ipairs(handler.types) do
    types[at + 1] = schema
  end
  return has_shape({ fields = types }, call)
end

-- A fix often refuses one call, and the last call may depend on that one. If
-- more are refused, another edit is the likely cause.
local function count(self, step, refusal)
  self.calls, self.is_early = self.calls + 1, self.refusal ~= nil
  if self.refusals > 1 then
    self.outdated = self.outdated or self.refusal
  end
  if refusal and not step.may_fail then
    self.refusal, self.refusals = self.refusal or refusal, self.refusals + 1
  end
end

--- Notes a call that is not sent, because it lacks an argument. If an earlier
--- call was refused, that is expected, so it counts as no second refusal.
---@param step { may_fail: boolean? }
---@param why string
function Script:skip(step, why)
  if not (self.refusal or self.has_lost_answer or step.may_fail) then
    self.outdated = self.outdated or why
  end
  count(self, step, nil)
end

--- Notes how a call has ended.
---@param handlers raft.fuzz.Handlers
---@param step { verb: string, name: string?, may_fail: boolean?,
--- caller: string? }
---@param call any what was sent
---@param ok boolean?
---@param answer any or the error message
function Script:note(handlers, step, call, ok, answer)
  local refusal
  if not ok or answer == false then
    refusal = ("%s is refused: %s"):format(show(call), show(answer))
    self.has_lost_answer = self.has_lost_answer or step.name ~= nil
    if self.calls == 0 and not step.may_fail then
      self.first = { call = call, caller = step.caller }
    end
  elseif step.name then
    self.answers[step.name] = answer
  end
  if not ok and not is_understood(handlers, step, call)
     or self.is_guessing and not (self.refusal or step.may_fail) then
    self.outdated = self.outdated or refusal
  end
  count(self, step, refusal)
end

return Script
