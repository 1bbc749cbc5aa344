-- SPDX-License-Identifier: MIT
--
-- search.lua - finds the leader, or a given member, for an admin request.
--
-- The search tries the given addresses, and the wanted member's own address.
-- Behind a tunnel or a balancer, that address does not answer. A follower then
-- serves as a relay, or the search connects again until the member answers.
-- All its requests are read-only.

local connection = require "raft.internal.member.admin.connection"
local core = require "raft.core"

local search = {}

local PROBE_US = 2 * 1000 * 1000 -- for each answer

--- What a follower must do in order to serve in the leader's place: pass on a
--- request, or also have a current state. nil: no follower may.
---@alias raft.admin.Need "relay"|"state"|nil

--- The result of one search. The caller must close it.
---@class raft.admin.Search
---@field target raft.admin.Target
---@field connection raft.admin.Connection? to the wanted member
---@field relay raft.admin.Connection? instead: to a follower that reaches the
--- leader
---@field other raft.admin.Connection? to the last other member that answered
---@field informant raft.admin.Connection? to the last member that named the
--- wanted one
---@field membership raft.admin.Members? the answer of 'informant'
---@field opened raft.admin.Connection[]
---@field problems string[]
---@field is_denied boolean?
---@field is_silent boolean? some address has neither answered nor refused
local Search = {}
Search.__index = Search

---@param membership raft.admin.Members
---@param id integer
---@return raft.admin.Member?
local function member_of(membership, id)
  for _, member in ipairs(membership.members) do
    if member.id == id then
      return member
    end
  end
end

---@param problem string
function Search:note(problem)
  if problem ~= self.problems[#self.problems] then
    table.insert(self.problems, problem)
  end
end

-- Seen from the operator's host, a member's own address may belong to another
-- cluster.
---@param first raft.admin.Connection
---@param other raft.admin.Connection
---@return boolean
local function differ_in_cluster(first, other)
  local ok, status = first:ask("status", {}, PROBE_US)
  local is_known, known = other:ask("status", {}, PROBE_US)
  return ok and is_known and status.cluster ~= known.cluster or false
end

--- Asks one address for the members.
---@param address string
---@param is_given boolean
---@return string? address of the wanted member, if the answer has it
function Search:probe(address, is_given)
  local conn = connection.new(address, self.target.tls)
  local ends = core.now() + PROBE_US
  table.insert(self.opened, conn)
  local ok, membership, code = conn:ask("members", {}, PROBE_US)
  if not ok then
    self.is_silent = self.is_silent or core.now() >= ends
    self.is_denied = self.is_denied or code == "denied"
    return self:note(code == "timeout" and address .. ": no response"
      or membership)
  elseif not is_given and differ_in_cluster(conn, self.informant) then
    return self:note(address .. " belongs to another cluster")
  end
  conn.id = membership.id
  local wanted_id = self.target.member or membership.leader
  self[membership.id == wanted_id and "connection" or "other"] = conn
  local member = member_of(membership, wanted_id)
  if member then
    self.informant, self.membership = conn, membership
    return member.address
  end
end

--- Connects to a member through those given addresses that may be a balancer's.
---@param target raft.admin.Target with 'to'
---@param membership raft.admin.Members
---@param id integer
---@return raft.admin.Connection?
---@return string? message nil if there is no such address
function search.behind(target, membership, id)
  local is_own, problem = {}, nil
  for _, member in ipairs(membership.members) do
    is_own[member.address] = true
  end
  for _, address in ipairs(target.to) do
    if not is_own[address] then
      local conn
      conn, problem = connection.seek(address, target.tls, id, PROBE_US)
      if conn then
        return conn
      end
    end
  end
  return nil, problem
end

--- Goes on after the wanted member has not answered at its own address.
---@param need raft.admin.Need
function Search:go_around(need)
  local informant, wanted_id =
    self.informant, self.target.member or self.membership.leader
  ---@cast informant -nil
  if not self.target.member then
    -- A change that is passed to a dead leader would have an unknown outcome.
    local ok, membership = informant:ask("forward", { "members", {} }, PROBE_US)
    if not ok or membership.id ~= wanted_id then
      return
    end
    local is_witness = (member_of(membership, informant.id) or {}).witness
    if need == "state" and not is_witness then
      -- This read makes the follower catch up.
      informant:ask("check_read", { false, "follower" }, PROBE_US)
    end
    if need == "relay" or need == "state" and not is_witness then
      self.relay = informant
      return
    end
    self:note(("member %.0f leads, and member %.0f cannot take its place for"
      .. " this request"):format(wanted_id, informant.id))
  end
  local problem
  self.connection, problem = search.behind(self.target, self.membership,
    wanted_id)
  table.insert(self.opened, self.connection)
  if problem then
    self:note(problem)
  end
end

--- Looks once for the leader, or for target.member if that is set.
---@param target raft.admin.Target
---@param need raft.admin.Need
---@return raft.admin.Search
function search.run(target, need)
  local self = setmetatable({ target = target, opened = {}, problems = {} },
    Search)
  local route, queue, seen, is_given = target.route or {}, {}, {}, {}
  for i, address in ipairs(target.to) do
    queue[i], is_given[address] = address, true
  end
  local skipped = need and route.silent
  while queue[1] and not self.connection do
    local address = table.remove(queue, 1)
    if not seen[address] and (is_given[address] or address ~= skipped) then
      seen[address] = true
      local own_address = self:probe(address, is_given[address])
      if own_address then
        table.insert(queue, 1, own_address)
      end
    end
  end
  if self.informant and not self.connection then
    self:go_around(need)
  end
  route.silent = self.relay and (self.is_silent or skipped)
    and self.membership.leader_address
  return self
end

--- Closes all connections of the search, except for 'kept'.
---@param kept raft.admin.Connection?
function Search:close(kept)
  for _, conn in ipairs(self.opened) do
    if conn ~= kept then
      conn:close()
    end
  end
end

--- Says why the wanted member was not found.
---@return nil
---@return string message
---@return string code
function Search:failure()
  local problems = table.concat(self.problems, "; ")
  if not self.other then
    return nil, problems, self.is_denied and "denied" or "unreachable"
  end
  problems = problems ~= "" and ": " .. problems or ""
  if self.target.member then
    return nil, ("no member %.0f answers%s"):format(self.target.member,
      problems), "unreachable"
  end
  return nil, "no leader answers, nothing was changed" .. problems, "not_leader"
end

return search
