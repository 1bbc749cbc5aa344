-- SPDX-License-Identifier: MIT
--
-- await_served.lua - waits for the members to catch up between two commands of
-- a manual page.
--
--   lua spec/real/await_served.lua LIST
--
-- A person who follows the manual types slowly enough for the members to catch
-- up between commands, but a script has to wait. This program exits when the
-- members of each cluster have applied the same entries. A member that joins by
-- hand only needs to respond. The file LIST has a line "PID serve ARGUMENTS"
-- for each member, in which the argument of --dir must be an absolute path.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"

local NO_PARAMS = "\144"

local function is_listed(status)
  for _, member in ipairs(status.members) do
    if member.id == status.id then
      return true
    end
  end
  return false
end

-- Returns the line of the LIST file for a running member that has not caught
-- up, or nil.
local function lagging()
  local lasts = {}
  for line in io.lines(arg[1]) do
    if not Cluster.has_ended(line:match "^%d+") then
      local status = core.ask(line:match "%-%-dir (%S+)", "status", NO_PARAMS,
        10e6)
      if not status or status.role == "waiting" or status.awaits_vote then
        return line
      elseif is_listed(status) then
        lasts[status.cluster] = lasts[status.cluster] or status.last
        if not Cluster.has_caught_up(status, lasts[status.cluster]) then
          return line
        end
      end
    end
  end
end

local ends = Cluster.now() + Cluster.WAIT
for line in lagging do
  assert(Cluster.now() < ends, "waited 60 s for process " .. line)
  core.poll({}, {}, 10000)
end
