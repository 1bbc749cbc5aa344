-- SPDX-License-Identifier: MIT
--
-- user.lua - lets the checker use models that a user writes in Lua.
--
-- A model is a table, which the user passes directly or returns from a file:
--
--   return {
--     init = function () return { a = 10, b = 0 } end,
--     step = function (state, input, output)
--       if input.f == "read" then
--         return output.value.a == state.a and output.value.b == state.b,
--           state
--       end
--       …
--     end,
--     key = function (input) return input.key end,
--     looks = { read = true },
--   }
--
-- 'init' returns the initial state. 'step' returns whether an operation is
-- legal in a state, and the state after it. Each call of 'step' gets a new copy
-- of the state, which it may change and return.
--
-- 'input' holds the operation's name ('f'), 'key' and argument ('value').
-- output.value is the result that the client saw. If the outcome is unknown,
-- 'output' is nil, and 'step' returns the state as if the operation had taken
-- effect.
--
-- The optional function 'key' splits the history: operations with different
-- keys are checked independently. The optional set 'looks' names the operations
-- that never change the state.

local user_line = require "raft.internal.support.user_code.user_line"
local core = require "raft.core"
local options = require "raft.internal.support.options"
local limits = require "raft.internal.support.user_code.limits"
local messages = require "raft.internal.support.messages"
local source_file = require "raft.internal.support.user_code.source"

local check_user = {}

local SCHEMA = {
  init = { "function", required = true },
  step = { "function", required = true },
  key = { "function" },
  looks = { "table", default = {} },
  name = { "string", default = "user-defined" },
}

-- Encodes a value of the user's model. If that fails, the error points to the
-- definition of 'fn', the function that returned the value.
local function encode(what, value, fn)
  local ok, bytes = core.encode(value)
  if not ok then
    error(user_line.function_place(fn) .. what .. ": " .. tostring(bytes), 0)
  end
  return bytes
end

local function decode(bytes)
  local _, value = core.decode(bytes)
  return value
end

local function input_of(operation)
  return { f = operation.f, key = operation.key, value = operation.input }
end

-- Replaces nil by core.null, because a list cannot hold nil.
local function or_null(value)
  if value == nil then
    return core.null
  end
  return value
end

-- Gives each different byte string a number, from 0, so that equal states have
-- the same number. 'list' holds the strings seen so far, and 'of' maps each to
-- its number.
local function numbered(list, of, bytes)
  local number = of[bytes]
  if not number then
    number = #list
    list[number + 1], of[bytes] = bytes, number
  end
  return number
end

--- Makes a model from a user's table.
---@param definition table
---@return table? model
---@return string? message
function check_user.model(definition)
  local o, problem = options.read(definition, SCHEMA)
  if not o then
    return nil, "model: " .. problem
  end
  local states, state_of, classes, class_of = {}, {}, {}, {}
  local model = { name = o.name, keyed = o.key ~= nil }
  function model.key(operation)
    return o.key(input_of(operation))
  end
  local function word(operation)
    local returned = operation.outcome == "ok"
    if o.looks[operation.f] and not returned then
      return
    end
    local class = numbered(classes, class_of, encode("operation", {
      operation.f, or_null(operation.key), or_null(operation.input),
      returned, or_null(operation.output),
    }))
    local looks = o.looks[operation.f]
    if type(looks) == "function" then
      looks = looks(operation)
    end
    return looks and "look" or "step", class
  end
  function model.word()
    return word
  end
  function model.initial(value)
    if value ~= nil then
      return numbered(states, state_of, encode("initial", value))
    end
    return numbered(states, state_of, encode("init", o.init(), o.init))
  end
  function model.ask(state, operation)
    local output
    if operation.outcome == "ok" then
      output = { value = operation.output }
    end
    local may, next = o.step(decode(states[state + 1]), input_of(operation),
      output)
    if not may then
      return nil
    end
    return numbered(states, state_of, encode("step", next, o.step))
  end
  function model.shown(state)
    return decode(states[state + 1])
  end
  return model
end

--- Loads a model from a Lua file.
---@param path string
---@return table? model
---@return string? message
function check_user.load(path)
  local chunk, message = source_file.compile(path)
  if not chunk then
    return nil, message
  end
  local ok, definition = pcall(chunk)
  if not ok then
    local text = limits.text(definition, limits.LIMITS.search)
    return nil, text:find "^[^\n]-:%d+: " and text or path .. ": " .. text
  elseif type(definition) ~= "table" then
    return nil, path .. ": expected a table with init and step, got "
      .. messages.describe(definition)
  end
  local model, problem = check_user.model(definition)
  return model, problem and path .. ": " .. problem
end

return check_user
