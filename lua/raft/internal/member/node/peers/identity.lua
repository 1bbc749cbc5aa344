-- SPDX-License-Identifier: MIT
--
-- identity.lua - finds a host's own address and certificate, although all hosts
-- have the same options. No name is resolved.

local address = require "raft.internal.support.address"
local core = require "raft.core"
local tables = require "raft.internal.support.tables"

local identity = {}

local is_ip = address.is_ip

local function first_label(host)
  return host:lower():match "^[^.]*"
end

local function is_this_host(host)
  if not is_ip(host) then
    return first_label(host) == first_label(core.posix.gethostname())
  end
  local socket = core.socket_listen(host, "0")
  if socket then
    socket:close()
  end
  return socket ~= nil
end

--- Returns the one peer that is this host, by its name or by an IP address.
---@param o table the options of raft.node
---@return string? address
---@return boolean is_ambiguous several peers could be this host
function identity.among_peers(o)
  if tables.contains(o.peers, o.listen) then
    return o.listen, false
  end
  local listen, matches = o.listen and address.parse(o.listen), {}
  local is_bound = listen and not address.is_wildcard(o.listen)
  for _, at in ipairs(o.peers) do
    local peer = assert(address.parse(at))
    local is_elsewhere = listen and (listen.port ~= peer.port
      or is_bound and is_ip(peer.host) and is_ip(listen.host))
    if not is_elsewhere and is_this_host(peer.host) then
      matches[#matches + 1] = at
    end
  end
  if matches[2] then
    return nil, true
  end
  return matches[1], false
end

--- Returns the address of an unlisted host: the one at which it listens, or
--- else its name in the domain of the first peer.
---@param o table the options of raft.node
---@return string? address
---@return boolean? is_guessed see membership/proof.lua
function identity.of_further_host(o)
  local first = assert(address.parse(o.peers[1]))
  if o.listen and not address.is_wildcard(o.listen) then
    return o.listen
  elseif is_ip(first.host) then
    return nil
  end
  return ("%s%s:%d"):format(first_label(core.posix.gethostname()),
    first.host:match "^[^.]*(.*)",
    o.listen and address.parse(o.listen).port or first.port), true
end

local function is_newer(first, other)
  return first.starts > other.starts
    or first.starts == other.starts and first.expires > other.expires
end

-- A newer certificate of another issuer never wins, because the other hosts may
-- not trust that issuer yet.
local function is_better(candidate, best)
  if candidate.cluster ~= best.cluster then
    return false
  elseif candidate.names_host == best.names_host then
    return candidate.issuer == best.issuer and is_newer(candidate, best)
  end
  return candidate.names_host
    and (candidate.issuer == best.issuer or is_newer(best, candidate))
end

--- Finds a certificate for any id. Of those with the cluster and issuer of the
--- first usable one, it prefers those that name the host, and then the newest.
--- The member warns of a newer one that is left over (core/uv/tls/unused.h).
---@param path string a directory of certificates, or one certificate
---@param host string? this host's name or IP address
---@return string? file
---@return string cluster its name; on failure: the error message
function identity.certificate(path, host)
  local names = core.file_list(path)
  local paths, problem, best = names and {} or { path }, nil, nil
  for _, name in ipairs(names or {}) do
    if name == "tls.crt" or name:find "^member%-%d+%.crt$" then
      paths[#paths + 1] = path .. "/" .. name
    end
  end
  if not paths[1] then
    return nil, path .. ": expected a certificate for any id in a file named"
      .. " tls.crt or member-N.crt, got no such file: see luaraft cert --help"
  end
  table.sort(paths)
  for _, file in ipairs(paths) do
    local cluster, result, issuer, starts, expires, names_host =
      core.cert_look(file, host)
    local found = { file = file, cluster = cluster, issuer = issuer,
      starts = starts, expires = expires, names_host = names_host }
    if not cluster then
      problem = problem or result
    elseif result and (not best or is_better(found, best)) then
      best = found
    end
  end
  if best then
    return best.file, best.cluster
  end
  return nil, problem or path .. ": expected a certificate for any id: use"
    .. " luaraft cert member 1 --any-id, or add the URI urn:luaraft-id:any"
end

return identity
