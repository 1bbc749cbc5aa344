-- SPDX-License-Identifier: MIT
--
-- references.lua - finds the arguments from earlier answers, such as ids.
-- They must follow those answers when steps are dropped or the machine changes.

local ordered = require "raft.ordered"

local references = {}

local SMALL = 1000 -- smaller numbers are often equal by chance

---@class raft.testing.Played: raft.testing.Step
---@field answer any of a command that has succeeded
---@field entries integer the length of the runner's log after this step

---@alias raft.testing.Follow fun(from: integer, field: string?): any

-- Copies a value, with change(leaf, key) in place of each text and number.
local function map(value, key, change)
  if type(value) == "string" or type(value) == "number" then
    return change(value, key)
  elseif type(value) ~= "table" then
    return value
  end
  local copy = {}
  for inner, item in ordered.pairs(value) do
    copy[inner] = map(item, inner, change)
  end
  return setmetatable(copy, getmetatable(value))
end

-- 'key' is a field of an argument, or a position in the call.
local function is_likely(handlers, step, key, origin)
  local handler = handlers:find(step.value,
    step.verb == "query" and "question" or "command")
  if handler and type(key) == "number" then
    local declared = handler.types and handler.types[key - 1]
    if declared and declared.from then
      return declared.from == origin.name
    end
    key = handler.parameters[key - 1]
  end
  if key == (origin.field or "id") then
    return true
  elseif handler and (handler.types or handler.name == origin.name) then
    return false
  end
  return not origin.field or origin.field == "id"
end

--- Returns a function that copies the value of the step at a position. An
--- argument from an earlier answer becomes follow(from, field), unless nil.
---@param steps raft.testing.Played[]
---@param handlers raft.lint.Handlers
---@return fun(at: integer, follow: raft.testing.Follow): any
function references.of(steps, handlers)
  local origins = {} -- by value, the latest first
  for at, step in ipairs(steps) do
    local sent = {} -- an answer that repeats an argument is not its origin
    map(step.value, 0, function(leaf, key)
      sent[type(leaf) == "string" and leaf or key] = true
    end)
    local function add(leaf, field)
      if leaf ~= nil and leaf == leaf and not (sent[field]
         or type(leaf) == "string" and sent[leaf]) then
        origins[leaf] = origins[leaf] or {}
        table.insert(origins[leaf], 1, { at = at, field = field,
          name = (handlers:find(step.value) or {}).name })
      end
    end
    if type(step.answer) == "table" then
      for field, leaf in ordered.pairs(step.answer) do
        add(leaf, field)
      end
    else
      add(step.answer)
    end
  end
  return function(at, follow)
    local step = steps[at]
    if step.verb == "advance" then
      return step.value
    end
    return map(step.value, 0, function(leaf, key)
      for _, origin in ipairs(origins[leaf] or {}) do
        if origin.at < at and (type(leaf) == "string" or leaf > SMALL
           or is_likely(handlers, step, key, origin)) then
          return follow(origin.at, origin.field) or leaf
        end
      end
      return leaf
    end)
  end
end

return references
