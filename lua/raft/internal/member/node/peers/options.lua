-- SPDX-License-Identifier: MIT
--
-- options.lua - checks the option 'peers', and sets those that it implies.

local address = require "raft.internal.support.address"
local identity = require "raft.internal.member.node.peers.identity"
local listening = require "raft.internal.member.node.peers.listening"
local tables = require "raft.internal.support.tables"

local options = {}

local EXCLUDED = { "create", "join", "id", "witness", "upgrade" }

--- Returns what is wrong with the options.
---@param o table options of raft.node, or flags of luaraft serve
---@param prefix string precedes their names
---@return string? problem
function options.problem(o, prefix)
  if not o.peers then
    if o.drop_after then
      return ("dropping members needs %speers"):format(prefix)
    elseif o.bootstrap == false or o.no_bootstrap then
      return ("forbidding a bootstrap needs %speers"):format(prefix)
    end
    return nil
  elseif #o.peers < 3 or #o.peers >= address.MEMBERS_MAX then
    return ("%speers needs 3 to %d addresses, got %d"):format(prefix,
      address.MEMBERS_MAX - 1, #o.peers)
  elseif o.voters and o.drop_after then
    return ("dropping members excludes %svoters, with which a silent member is"
      .. " replaced instead"):format(prefix)
  end
  for seat, at in ipairs(o.peers) do
    if tables.index(o.peers, at) ~= seat then
      return ("%speers has %s twice"):format(prefix, at)
    elseif address.is_wildcard(at) then
      return ("%speers needs addresses that the others can reach, got %s")
        :format(prefix, at)
    end
  end
  for _, name in ipairs(EXCLUDED) do
    if o[name] then
      return ("%speers excludes %s%s"):format(prefix, prefix, name)
    end
  end
end

--- Sets the options that 'peers' implies.
---@param o table the options of raft.node
---@param logged_address fun(): string? returns this member's address in its log
---@return true?
---@return string? message
---@return string? code
function options.complete(o, logged_address)
  if not o.advertise then
    local listed, is_ambiguous = identity.among_peers(o)
    o.advertise = listed or logged_address()
    if not (o.advertise or is_ambiguous) then
      o.advertise, o.is_guessed = identity.of_further_host(o)
    end
  end
  if not o.advertise then
    return nil, "cannot tell which address is this host's: give it advertise",
      "invalid"
  elseif o.tls then
    local file, cluster = identity.certificate(o.tls,
      assert(address.parse(o.advertise)).host)
    if not file then
      return nil, cluster, "denied"
    elseif o.name ~= "raft" and o.name ~= cluster then
      return nil, ("%s: expected a certificate of cluster %s, got one of"
        .. " cluster %s"):format(file, o.name, cluster), "denied"
    end
    o.tls, o.name = file, cluster
  end
  o.listen, o.listen_warning = listening.choose(o)
  o.join, o.admit, o.accept_any_id = o.peers, true, true
  return true
end

return options
