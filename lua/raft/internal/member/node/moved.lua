-- SPDX-License-Identifier: MIT
--
-- moved.lua - assigns new addresses to the members of a stopped cluster.
--
-- Addresses are stored in the log, which only a leader may extend. If a tool
-- appended entries to each directory, the logs could differ at the same index
-- and term. So raft.move writes the new addresses to the file moved.json beside
-- each member's log. After a restart, the members connect to these addresses
-- and elect a leader, which commits the addresses. Each member then removes its
-- file.

local configuration = require "raft.internal.support.member.configuration"
local core = require "raft.core"
local durable = require "raft.internal.support.member.durable"
local input = require "raft.internal.support.input"
local json = require "raft.internal.support.json"
local missing_dir = require "raft.internal.support.member.missing_dir"
local options = require "raft.internal.support.options"

local moved = {}

local FILE = "/moved.json"
local PAUSE_US, ANSWER_US = 100 * 1000, 1000 * 1000

---@alias raft.node.Move { id: integer, address: string, old: string }

---@class raft.move.Options
---@field dir string the directory of a stopped member
---@field addresses string|table<integer, string> the new addresses:
--- "1=host:port,2=host:port"

local MOVE = {
  addresses = { "members", required = true },
  dir = { "path", required = true },
}

--- Sets move.old in each requested address change to the member's current
--- address. Returns a message if a member is unknown or two members would share
--- an address.
---@param moves raft.node.Move[]
---@param members table[] the members of the latest configuration in the log
---@return string? problem
local function complete(moves, members)
  local address_of, id_at = {}, {}
  for _, member in ipairs(members) do
    address_of[member.id] = member.address
  end
  for _, move in ipairs(moves) do
    move.old, address_of[move.id] = address_of[move.id], move.address
    if not move.old then
      return ("its log has no member %.0f"):format(move.id)
    end
  end
  for _, member in ipairs(members) do
    local at = address_of[member.id]
    if id_at[at] then
      return ("members %.0f and %.0f would have the same address, %s"):format(
        id_at[at], member.id, at)
    end
    id_at[at] = member.id
  end
end

--- raft.move: stores new member addresses in the directory of a stopped member.
--- They replace the addresses of any earlier call that the cluster has not
--- committed yet. See docs/membership.md#change-an-address.
---@param opts raft.move.Options
---@return true?
---@return string? message
---@return string? code such as "locked" if the member runs, "invalid" or "io"
---@return table? detail 'missing_dir' is set if the directory does not exist
function moved.move(opts)
  local o = options.check("raft.move", opts, MOVE)
  local found, message, code = core.directory_look { dir = o.dir }
  if not found then
    return missing_dir.failure(o.dir, message, code)
  end
  local _, latest = assert(core.decode(found.configuration))
  local problem = complete(o.addresses, assert(configuration.members(latest)))
  if problem then
    return nil, o.dir .. ": " .. problem, "invalid"
  end
  return durable.replace(o.dir .. FILE, json.encode(o.addresses) .. "\n")
end

--- Stores where a new member listens until its log has an address for it.
---@param dir string
---@param id integer
---@param at string
---@return true?
---@return string? message
---@return string? code
function moved.store_first(dir, id, at)
  return durable.replace(dir .. FILE,
    json.encode { { id = id, address = at, old = at } } .. "\n")
end

--- Returns whether moved.store_first may have stored these moves.
---@param moves raft.node.Move[]
---@return boolean
function moved.is_first(moves)
  return #moves == 1 and moves[1].address == moves[1].old
end

---@param value any
---@return boolean
local function is_list_of_moves(value)
  for _, move in ipairs(type(value) == "table" and value or {}) do
    if type(move) ~= "table" or type(move.id) ~= "number"
       or type(move.address) ~= "string" or type(move.old) ~= "string" then
      return false
    end
  end
  return type(value) == "table" and value[1] ~= nil
end

--- Reads the pending address changes that raft.move stored in a directory.
---@param dir string
---@return raft.node.Move[]? moves nil: there are none, or they are unreadable
---@return string? problem
function moved.read(dir)
  if not core.file_look(dir .. FILE) then
    return nil
  end
  local text, message = input.read(dir .. FILE)
  if not text then
    return nil, message
  end
  local ok, moves = json.decode(text)
  if not ok or not is_list_of_moves(moves) then
    return nil, dir .. FILE .. " is damaged: repeat luaraft move"
  end
  return moves
end

--- Builds the membership change that commits the new addresses. An address is
--- changed only if the configuration still has the old address noted in
--- moved.json. Otherwise a member that was down for a long time could undo
--- later address changes with its outdated file.
---@param moves raft.node.Move[]
---@param status table
---@return table? change parameters of set_members; nil: nothing is left to do
local function change_for(moves, status)
  local change, is_needed = { expected = status.configuration }, false
  for _, member in ipairs(status.members) do
    local at, role = member.address, member.voter and "voters" or "learners"
    for _, move in ipairs(moves) do
      if move.id == member.id and move.old == at and move.address ~= at then
        at, is_needed = move.address, true
      end
    end
    change[role] = change[role] or {}
    table.insert(change[role], { member.id, at })
  end
  return is_needed and change or nil
end

--- Creates a periodic task. While this member is the leader, the task asks it
--- to commit the new addresses. On any member, the task removes moved.json once
--- the addresses are committed. If the member refuses the change because
--- another membership change is in progress, the task retries.
---@param dir string
---@param moves raft.node.Move[]
---@return raft.node.Task
function moved.task(dir, moves)
  local task, due = { pause_us = PAUSE_US }, 0
  function task.step(_, handle)
    local status = core.now() >= due and handle:phase() == "open"
      and handle:status()
    if not status then
      return false
    end
    due = core.now() + PAUSE_US
    local change = change_for(moves, status)
    if change and status.role == "leader" then
      handle:order("set_members", select(2, assert(core.encode { change })),
        ANSWER_US)
    elseif not change and status.commit >= status.configuration
           and status.leader ~= 0 and status.id <= status.used then
      os.remove(dir .. FILE)
      return true
    end
    return false
  end
  return task
end

return moved
