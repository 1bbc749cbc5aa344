-- SPDX-License-Identifier: MIT
--
-- start.lua - starts a node's member: in its directory, in a new cluster, by
-- joining a cluster, or as its peers require.

local address = require "raft.internal.support.address"
local callbacks = require "raft.internal.member.node.callbacks"
local core = require "raft.core"
local join = require "raft.internal.member.node.membership.join"
local opening = require "raft.internal.member.node.opening"
local peers_options = require "raft.internal.member.node.peers.options"
local pending = require "raft.internal.member.node.membership.pending"
local tls = require "raft.internal.support.member.tls"

local start = {}

local NO_ARGUMENTS = "\144" -- an empty array in MessagePack
local WITNESS_BYTES = 4 * 1024 * 1024
local PROBE_US = 2 * 1000 * 1000

--- Returns what is wrong with the options for new members and witnesses.
---@param o table options of raft.node, or flags of luaraft serve
---@param prefix string precedes their names
---@return string? problem
function start.problem(o, prefix)
  local is_new = o.create or o.join and join.is_empty(o.dir)
  local own_address = o.advertise or o.listen
  local problem = peers_options.problem(o, prefix)
  if problem then
    return problem
  elseif o.accept_any_id and not o.tls then
    return ("accepting a certificate for any id needs %stls"):format(prefix)
  elseif o.witness and o.machine then
    return ("%switness runs no machine: leave out %s"):format(prefix, o.machine)
  elseif o.witness and o.create then
    return ("a witness cannot serve alone: give %screate to a server")
      :format(prefix)
  elseif o.hold_features and o.create then
    return ("a new cluster cannot hold features: use %screate without that")
      :format(prefix)
  elseif o.advertise and address.is_wildcard(o.advertise) then
    return ("%sadvertise needs an address that the others can reach, got %s")
      :format(prefix, o.advertise)
  elseif is_new and (not own_address or own_address:find "^0%.0%.0%.0:"
                 or own_address:find "^%[[0:]+%]") then
    return ("a new member needs %slisten, with an address that the others can"
      .. " reach, or %sadvertise"):format(prefix, prefix)
  elseif o.voters and not (o.admit or o.peers) then
    return ("%svoters needs %sadmit"):format(prefix, prefix)
  elseif o.replace_after and not o.voters then
    return ("replacing a silent voter needs %svoters"):format(prefix)
  elseif o.swap_after and not o.voters then
    return ("swapping a voter and a spare needs %svoters"):format(prefix)
  elseif is_new and o.tls and not (o.id or o.create) then
    return ("a joiner with TLS needs %sid, as in its certificate")
      :format(prefix)
  end
end

-- Unusual wildcards are not refused, because a cluster on one host works with
-- them.
local function maybe_warn_of_wildcard(node)
  local listen = node.options.listen
  if address.is_wildcard(listen) and not node.options.advertise then
    callbacks.warn(node, "member.wildcard", ("listen: %s is a wildcard address,"
      .. " so other hosts cannot reach this member"):format(listen))
  end
end

-- Returns whether anything listens at an address, and the error if it gives no
-- answer. A joiner listens for a moment to test its port, so this asks twice.
local function probe(at, credentials)
  local message, code
  for _ = 1, 2 do
    message, code = select(2,
      core.ask(at, "status", NO_ARGUMENTS, PROBE_US, credentials))
    if code == nil or code == "unreachable" then
      break
    end
  end
  return code ~= "unreachable", message
end

local function create(node)
  local o, id = node.options, node.options.id or 1
  if not join.is_empty(o.dir) then
    return nil, o.dir .. ": expected an empty directory: create is only for the"
      .. " first start of a cluster's first member", "not_empty"
  end
  for _, at in ipairs(o.join or {}) do
    local is_used, message = probe(at, tls.of_member(o.tls, id))
    if is_used then
      return nil, ("a cluster may exist at %s (%s): start without create to"
        .. " join it"):format(at, message or "it answers"), "exists"
    end
  end
  local ok, message, code = core.node_init { dir = o.dir, id = id,
    name = o.name, members = { { id = id, address = o.advertise or o.listen } },
    limits = o.limits, salted = true }
  if not ok then
    return nil, message, code
  end
  ok, message, code = opening.open(node)
  if ok then
    maybe_warn_of_wildcard(node)
    return node
  elseif code ~= "locked" then
    -- The member has served nobody, and its log would refuse the next attempt.
    for _, name in ipairs(core.file_list(o.dir) or {}) do
      if name:find "^log%-" then
        os.remove(o.dir .. "/" .. name)
      end
    end
  end
  return nil, message, code
end

local function finish_join(job)
  if not pending.has_started(job.node) then
    local ok, message, code = join.make_log(job)
    if ok then
      ok, message, code = opening.open(job.node)
    end
    if not ok then
      return nil, message, code
    end
  end
  return join.become_voter(job)
end

local function maybe_resume_join(node, ...)
  if not node then
    return nil, ...
  end
  local o = node.options
  -- A leader without the option 'voters' promotes only a spare that asks.
  if (o.join or o.voters and join.is_spare(node))
     and join.is_unfinished(node) then
    opening.start_job(node, finish_join)
  elseif o.advertise or o.replace_after or o.swap_after then
    opening.start_job(node, join.announce)
  end
  return node, ...
end

--- Gives a node its handle. Returns the results of raft.node.
---@param node raft.Node
---@return raft.Node?
---@return any ...
function start.run(node)
  local o = node.options
  if o.peers then
    return require("raft.internal.member.node.peers").start(node)
  end
  node.tls = o.tls and opening.absolute(o.tls)
  o.listen = o.listen or o.advertise
  if o.witness then
    o.limits = o.limits or {}
    o.limits.cached_bytes = o.limits.cached_bytes or WITNESS_BYTES
    -- A start reads whole segments into memory.
    o.limits.segment_bytes = o.limits.segment_bytes or WITNESS_BYTES
  end
  if o.create then
    return create(node)
  elseif o.join and join.is_empty(o.dir) then
    local ok, message, code = join.prepare(o)
    if not ok then
      return nil, message, code
    end
    node.handle = pending.new(o.listen)
    maybe_warn_of_wildcard(node)
    return opening.start_job(node, finish_join)
  elseif o.advertise then
    local ok, message, code = opening.check_original(o)
    if not ok then
      return nil, message, code
    end
  end
  return maybe_resume_join(opening.open(node))
end

return start
