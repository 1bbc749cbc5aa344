-- SPDX-License-Identifier: MIT
--
-- drop.lua - the option 'drop_after': removes unlisted hosts that have stopped.
-- No host leaves by itself, since a pod cannot tell a restart from its end.

local callbacks = require "raft.internal.member.node.callbacks"
local tables = require "raft.internal.support.tables"

local drop = {}

local DROP_US = 1000 * 1000 -- between two looks for members to drop

--- Returns a member that the leader should remove, if there is one. All peers
--- must vote and answer, so the cluster never shrinks below the list.
---@param o table the options of raft.node
---@param status table
---@return table? member an item of status.members
function drop.choose(o, status)
  local present, candidate = 0, nil
  for _, member in ipairs(status.role == "leader" and status.members or {}) do
    if tables.contains(o.peers, member.address) then
      if member.voter and not member.silent then
        present = present + 1
      end
    elseif (member.voter or member.joining) and member.silent
           and member.heard_age_us >= o.drop_after then
      candidate = candidate or member
    end
  end
  return present == #o.peers and candidate or nil
end

--- Drops members whenever this one leads. It never returns.
---@param job raft.node.Job
function drop.run(job)
  local node, o = job.node, job.node.options
  while true do
    job:sleep(DROP_US)
    local member = drop.choose(o, node.handle:status() or {})
    -- Only this leader has seen the silence, so no other is asked.
    if member and job:set_self(o.advertise, member.id, "none") then
      callbacks.warn(node, "member.dropped", ("member %.0f at %s is silent, and"
        .. " not among the peers"):format(member.id, member.address))
    elseif member then
      job:retry_afresh(o.advertise, nil, true)
    end
  end
end

return drop
