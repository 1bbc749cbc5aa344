-- SPDX-License-Identifier: MIT
--
-- arguments.lua - checks the arguments of raft.unit and of its methods.
--
-- Each function raises an error at the test's line. 'where' begins the message.

local core = require "raft.core"
local date = require "raft.internal.harness.unit.date"
local messages = require "raft.internal.support.messages"
local scenario_arguments = require "raft.internal.harness.scenario.arguments"
local subject = require "raft.machine.subject"
local user_line = require "raft.internal.support.user_code.user_line"

local arguments = {}

local NAME_BYTES = 63 -- as in a certificate

local function refuse(where, expected, value)
  user_line.raise(where .. ": "
    .. select(2, messages.expected(expected, value)))
end

arguments.options = scenario_arguments.options

---@param where string
---@param name string
---@return string name
function arguments.caller(where, name)
  if #name > NAME_BYTES or name:find "%c" then
    refuse(where .. ": option caller",
      ("a name of at most %d bytes"):format(NAME_BYTES), name)
  end
  return name
end

--- Checks that a value can be sent.
---@param where string
---@param value any
function arguments.value(where, value)
  local ok, message = core.encode(value)
  if not ok then
    user_line.raise(where .. ": " .. message)
  end
end

---@param where string
---@param value any
---@return integer microseconds since 1970
function arguments.time(where, value)
  local time, message = date.read(value)
  if not time then
    user_line.raise(where .. ": option time: " .. message)
  end
  return time --[[@as integer]]
end

---@param where string
---@param name any
---@param dir string? is searched first
---@return string path or the name of one of luaraft's modules
function arguments.machine(where, name, dir)
  if type(name) ~= "string" then
    refuse(where, "a Lua file or the name of a module", name)
  end
  local path, message = subject.find(name, dir)
  if not path then
    user_line.raise(where .. ": " .. message)
  end
  return path --[[@as string]]
end

return arguments
