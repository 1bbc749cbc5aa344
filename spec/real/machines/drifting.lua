-- SPDX-License-Identifier: MIT
--
-- A spec can corrupt this machine's state on one member with the query "drift".
-- Only the command "value" reveals the corruption. Restoring a snapshot drops
-- the field 'deleted', which the command "delete" sets.

require "raft.no_rollback" -- or the query would leave no trace

local Drifting = {}
Drifting.__index = Drifting

function Drifting.new()
  return setmetatable({ state = { count = 0, drift = 0 } }, Drifting)
end

function Drifting:apply(command)
  self.state.count = self.state.count + 1
  self.state.deleted = self.state.deleted or command == "delete" or nil
  return command == "value" and self.state.drift or nil
end

function Drifting:query(question)
  if question == "drift" then
    self.state.drift = self.state.drift + 1
  end
  return self.state.drift
end

function Drifting:snapshot()
  return self.state
end

function Drifting:restore(state)
  self.state, state.deleted = state, nil
end

return Drifting
