-- SPDX-License-Identifier: MIT
--
-- client.lua - the options for a client that begins at one particular member,
-- and may present that member's certificate.

local client = {}

--- Returns options for raft.client. That member is asked first, so it answers
--- the reads that need no leader. The others are listed for when it is down.
---@param status table the member's status
---@param address string? its address; default: the one in its configuration
---@param certificate string? the option 'tls'
---@return raft.client.Options?
---@return string? message
---@return string? code
function client.options(status, address, certificate)
  local client_options = { address, tls = certificate, is_embedded = true,
    own_cluster = status.cluster or "unknown" }
  for _, member in ipairs(status.members) do
    if member.id ~= status.id then
      client_options[#client_options + 1] = member.address
    elseif not address then
      table.insert(client_options, 1, member.address)
    end
  end
  if not client_options[1] then
    return nil, "the member knows no address of its cluster yet", "unreachable"
  end
  return client_options
end

return client
