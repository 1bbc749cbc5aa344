-- SPDX-License-Identifier: MIT
--
-- proof.lua - a host that has guessed its address (peers/identity.lua) tries it
-- before it changes the members. Any other address is trusted, since a host
-- behind NAT may not reach itself.

local tables = require "raft.internal.support.tables"

local proof = {}

--- Returns why the guess may be wrong. It must lead to this very directory, and
--- no listed address may: then the others know the host by that one.
---@param job raft.node.Job
---@return string? doubt
function proof.doubt(job)
  local o = job.node.options
  if not o.is_guessed then
    return nil
  end
  local own = job.node.handle:status() or {}
  local listed, failure
  local next_status = job:statuses(tables.append({ o.advertise }, o.peers))
  local at, ok, status = next_status()
  while at do -- Lua 5.1 cannot yield in the iterator of a 'for'
    local is_own = ok and status.incarnation_id == own.incarnation_id
    if at ~= o.advertise then
      listed = is_own and at or listed
    elseif not is_own then
      failure = ok and "another host answers" or status
      job:retry_afresh(at, ok, ok)
    end
    at, ok, status = next_status()
  end
  if listed then
    return ("%s leads to this host, which has guessed the address %s: give it"
      .. " --advertise %s"):format(listed, o.advertise, listed)
  elseif failure then
    return ("give this host --advertise, since it does not reach itself at the"
      .. " guessed address %s: %s"):format(o.advertise, failure)
  end
end

return proof
