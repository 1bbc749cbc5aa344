-- SPDX-License-Identifier: MIT
--
-- listening.lua - chooses where a host with the option 'peers' listens.

local address = require "raft.internal.support.address"
local core = require "raft.core"

local listening = {}

local function can_listen(host, port)
  local socket = core.socket_listen(host, tostring(port))
  if socket then
    socket:close()
  end
  return socket ~= nil
end

-- An IPv6 wildcard serves both families, but a kernel may lack IPv6.
local function wildcard(port)
  return ("%s:%d"):format(can_listen("::", 0) and "[::]" or "0.0.0.0", port)
end

-- Debian resolves a host's own name to 127.0.1.1 (Debian Reference 5.1.1).
local function is_hidden(o)
  local host = assert(address.parse(o.advertise)).host
  if address.is_ip(host) or host == "localhost"
     or not core.is_loopback(o.advertise) then
    return false
  end
  for _, at in ipairs(o.peers) do
    if at ~= o.advertise and core.is_loopback(at) then
      return false
    end
  end
  return true
end

--- Returns the address to listen at. Only with TLS is that ever wider than the
--- operator has asked for.
---@param o table the options of raft.node, with 'advertise'
---@return string listen
---@return string? warning
function listening.choose(o)
  local given = assert(address.parse(o.listen or o.advertise))
  if o.listen then
    return given.host == "::" and wildcard(given.port) or o.listen
  elseif not is_hidden(o) then
    return o.advertise
  elseif o.tls and not o.tls_allow_plain -- a proxy may have the port outside
     and can_listen("0.0.0.0", given.port) then
    return wildcard(given.port)
  end
  return o.advertise, ("%s is a loopback address on this host, so its peers"
    .. " cannot connect: correct /etc/hosts, or use --listen")
    :format(o.advertise)
end

return listening
