-- SPDX-License-Identifier: MIT
--
-- program.lua - raft.program: ready-made checks for a user's own Raft.
--
--   return raft.scenario { program = "my_raft.lua",
--     invariants = raft.program.raft, settled = raft.program.converged, … }
--
-- A program is a user's protocol that runs in the simulator in place of the
-- engine (docs/reference/programs.md). The directory program/ has the code that
-- runs it; begin with host.lua.

local log = require "raft.internal.harness.program.log"

---@class raft.program
local program = {}

--- The five properties of Figure 3 of the Raft paper, as invariants.
program.raft = require "raft.internal.harness.program.properties"

-- Returns how a follower differs from its leader, or nil.
local function lag_of(state, leader)
  local last = log.last(leader)
  if state.term ~= leader.term then
    return ("is in term %s, the leader in term %s"):format(
      tostring(state.term), tostring(leader.term))
  elseif log.last(state) < last or last > log.base(state)
         and last > log.base(leader)
         and log.entry(state, last).term ~= log.entry(leader, last).term then
    return ("lacks entry %d of the leader's log"):format(last)
  elseif (state.commit or 0) < (leader.commit or 0) then
    return ("has commit = %d, the leader %d"):format(state.commit or 0,
      leader.commit)
  end
end

--- For the option 'settled': whether there is one leader, and all its voters
--- have its term, its log and its commit index.
---@param states table<integer, RaftState> the state of each member
---@return boolean is_converged whether they agree
---@return string? reason why they do not
function program.converged(states)
  local leader
  for id, state in ipairs(states) do
    if state.role == "leader" and leader then
      return false, ("members %d and %d both lead"):format(leader, id)
    end
    leader = state.role == "leader" and id or leader
  end
  if not leader then
    return false, "there is no leader"
  end
  local voters = states[leader].voters
  for i = 1, #(voters or states) do
    local id = voters and voters[i] or i
    local lag = lag_of(states[id], states[leader])
    if lag then
      return false, ("member %d %s"):format(id, lag)
    end
  end
  return true
end

return program
