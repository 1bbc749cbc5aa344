-- SPDX-License-Identifier: MIT
--
-- arguments.lua - checks the arguments of the functions that scenarios call.
--
-- Each function returns the validated value, or raises an error that points to
-- the user's code. 'where' is the name of the called function, for the message.

local faults = require "raft.internal.harness.backend.faults"
local messages = require "raft.internal.support.messages"
local options = require "raft.internal.support.options"
local ordered = require "raft.ordered"
local quantity = require "raft.internal.support.quantity"
local tables = require "raft.internal.support.tables"
local user_line = require "raft.internal.support.user_code.user_line"

local arguments = {}

arguments.CLIENTS = 0 -- as an endpoint of a link, 0 means all clients

-- The maximum number of arguments of each method. Methods that take groups of
-- members have no maximum. Methods that take a text have none either, because
-- an argument such as text:gsub(…) expands to two values.
arguments.MOST = { await = 3, await_leader = 1, client = 2, history = 0,
  await_moment = 3, http = 5, ids = 1,
  is_running = 0, leader = 0, members = 0, now = 0, random = 1, settle = 0,
  sleep = 1, sometimes = 2, spares = 0, state = 1, status = 1, wait_until = 2 }

for _, fault in ipairs(faults.rows) do
  if fault.call then
    arguments.MOST[fault.name] = faults.count_arguments(fault)
  end
end

--- Checks the id of a member.
---@param cluster Cluster
---@param where string
---@param id any
---@return integer
function arguments.check_id(cluster, where, id)
  if type(id) ~= "number" or id % 1 ~= 0 or id < 1
     or id > cluster.member_count then
    user_line.raise(("%s: %s"):format(where, select(2, messages.expected(
      ("a member, 1 to %d"):format(cluster.member_count), id))))
  end
  return id
end

-- Returns the processes that an id or a name stands for, if any.
local function find(cluster, target)
  local ids = {}
  for id = 1, cluster.member_count do
    if target == id or target == "store" then
      table.insert(ids, id)
    end
  end
  for id, name in ordered.pairs(cluster.names) do
    if target == id or target == name or target == name:match "^[^-]*" then
      table.insert(ids, id)
    end
  end
  return ids
end

local function add_processes(ids, cluster, where, target)
  local matches = find(cluster, target)
  if not matches[1] then
    local known = { ("a member, 1 to %d"):format(cluster.member_count) }
    for _, name in ordered.pairs(cluster.names) do
      table.insert(known, name)
    end
    user_line.raise(where .. ": " .. select(2,
      messages.expected(table.concat(known, ", or "), target)))
  end
  tables.append(ids, matches)
end

--- Checks an id, a name such as "worker", or a list of these.
---@param cluster Cluster
---@param where string
---@param targets any
---@return integer[] ids
function arguments.check_processes(cluster, where, targets)
  local ids = {}
  if type(targets) ~= "table" or targets[1] == nil then
    add_processes(ids, cluster, where, targets)
    return ids
  end
  for i = 1, messages.length(targets) do
    add_processes(ids, cluster, where, targets[i])
  end
  return ids
end

--- Checks the id of a member, or the id or name of one application process.
---@param cluster Cluster
---@param where string
---@param target any
---@return integer
function arguments.check_process(cluster, where, target)
  local ids = arguments.check_processes(cluster, where, target)
  if ids[2] then
    user_line.raise(("%s: expected one process, got %d"):format(where, #ids))
  end
  return ids[1]
end

--- Checks one end of a link: an id, a name, "clients", or a list of these.
---@param cluster Cluster
---@param where string
---@param side any
---@return integer[] ids 0: all clients
function arguments.check_side(cluster, where, side)
  local list = type(side) == "table" and side or { side }
  local ids = {}
  local length = messages.length(list)
  if length == 0 then
    user_line.raise(where .. ": " .. select(2, messages.expected(
      "a member or a list of members", side)))
  end
  for i = 1, length do
    if list[i] == "clients" then
      table.insert(ids, arguments.CLIENTS)
    else
      add_processes(ids, cluster, where, list[i])
    end
  end
  return ids
end

--- Checks a table of options against a schema, as options.check does.
---@param where string
---@param opts any nil: no options
---@param schema table<string, table>
---@return table options
function arguments.options(where, opts, schema)
  local result, message = options.read(opts, schema)
  if not result then
    user_line.raise(where .. ": " .. message)
  end
  return result --[[@as table]]
end

--- Converts a duration such as "150ms" to microseconds.
---@param where string
---@param name string name of the option
---@param value any may be nil, in which case the result is nil
---@return integer?
function arguments.read_duration(where, name, value)
  if value == nil then
    return nil
  end
  local us, message = quantity.duration(value)
  if not us then
    user_line.raise(("%s: option %s: %s"):format(where, name, message))
  end
  return us
end

--- Validates a Lua pattern for searching events.
---@param where string
---@param pattern any
---@return string
function arguments.check_pattern(where, pattern)
  if type(pattern) ~= "string" then
    user_line.raise(where .. ": "
      .. select(2, messages.expected("a pattern, a string", pattern)))
  end
  return pattern
end

return arguments
