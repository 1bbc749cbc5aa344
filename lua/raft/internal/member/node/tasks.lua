-- SPDX-License-Identifier: MIT
--
-- tasks.lua - work that node:step does after a member has started. One task
-- commits the new member addresses that raft.move stored. The next compares the
-- state machine's source file with the code stored in the log.

local moved = require "raft.internal.member.node.moved"

local tasks = {}

---@class raft.node.Task
---@field pause_us number how long to wait before calling 'step' again
---@field step fun(self: any, handle: raft.core.Node): boolean true: it is done

--- Lists the tasks that node:step must perform once the member has started.
---@param o table the options of raft.node; if o.addresses is nil, it is set to
--- the addresses that raft.move stored
---@return raft.node.Task[]?
---@return string? message
function tasks.list(o)
  local list = {}
  local moves, problem = moved.read(o.dir)
  if o.addresses then
    if moves and moved.is_first(moves) then -- or it would hide a later address
      list[1] = moved.task(o.dir, moves)
    end
  elseif problem then
    return nil, problem
  elseif moves then
    o.addresses, list[1] = {}, moved.task(o.dir, moves)
    for i, move in ipairs(moves) do
      o.addresses[i] = { id = move.id, address = move.address }
    end
  end
  if o.machine and (o.upgrade or o.is_reported) then
    list[#list + 1] = require("raft.internal.member.upgrade.file.drift").new(o)
  end
  return list
end

--- Calls step() of the first pending task, and removes the task when it is
--- done.
---@param list raft.node.Task[]
---@param handle raft.core.Node? nil: the node is closed
function tasks.step(list, handle)
  if list[1] and handle and list[1]:step(handle) then
    table.remove(list, 1)
  end
end

return tasks
