-- SPDX-License-Identifier: MIT
--
-- leave.lua - node:leave: a member asks the leader to remove it.

local Job = require "raft.internal.member.node.membership.job"
local pending = require "raft.internal.member.node.membership.pending"
local shield = require "raft.internal.client.common.shield"

local leave = {}

-- After any other failure of its request, the member may yet be removed.
local IS_REFUSAL = { busy = true, denied = true, invalid = true,
  not_found = true, not_leader = true }

---@param node raft.Node
---@param timeout_us integer
---@param callback raft.node.OnEnd
function leave.start(node, timeout_us, callback)
  local unanswered = 0
  local function attempt(job, at)
    unanswered = unanswered + 1
    local ok, message, code = job:set_self(at, job.id, "none")
    if IS_REFUSAL[code] then
      unanswered = unanswered - 1
    end
    return ok, message, code
  end
  Job.start(node, function (job)
    if not pending.has_started(node) then
      return nil, "the member is still joining", "busy"
    end
    return job:persist(attempt, timeout_us)
  end, function (ok, message, code)
    if ok or code == "removed" then
      shield.outside(callback, true)
    else
      shield.outside(callback, nil, message,
        unanswered > 0 and "unknown" or code)
    end
  end)
end

return leave
