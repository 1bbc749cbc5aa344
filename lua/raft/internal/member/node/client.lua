-- SPDX-License-Identifier: MIT
--
-- client.lua - the options for a client that begins at one particular member,
-- and may present that member's certificate.

local client = {}

--- Returns options for raft.client. That member is asked first, so it answers
--- the reads that need no leader. The others are listed for when it is down.
---@param status table the member's status
---@param own string? its address; default: the one in its configuration
---@param certificate string? the option 'tls'
---@return raft.client.Options?
---@return string? message
---@return string? code
function client.options(status, own, certificate)
  local wanted = { own, tls = certificate, is_embedded = true,
    own_cluster = status.cluster or "unknown" }
  for _, member in ipairs(status.members) do
    if member.id ~= status.id then
      wanted[#wanted + 1] = member.address
    elseif not own then
      table.insert(wanted, 1, member.address)
    end
  end
  if not wanted[1] then
    return nil, "the member knows no address of its cluster yet", "unreachable"
  end
  return wanted
end

return client
