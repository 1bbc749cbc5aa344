-- SPDX-License-Identifier: MIT
--
-- election.lua - raft.services.election: elects one of several clients.
--
-- An election is a lock whose owner says where the leader is, and whose token
-- numbers the leader's term.

local Lock = require "raft.services.lock"
local bypasses = require "raft.services.bypasses"
local dispatch = require "raft.service.dispatch"
local forms = require "raft.service.forms"
local judges = require "raft.services.lock.judges"
local service = require "raft.service"
local standard = require "raft.services.standard"

local Election = service.new(Lock)

local function lock_of(name)
  return "election/" .. service.text(name, "name")
end

function Election.ready:campaign(name, owner, ttl)
  return Lock.ready.acquire(self, lock_of(name), owner, ttl)
end

function Election.command:campaign(name, owner, ttl)
  return Lock.command.acquire(self, lock_of(name), owner, ttl)
end

function Election.command:reaffirm(name, token, ttl)
  return Lock.command.renew(self, lock_of(name), token, ttl)
end

function Election.command:resign(name, token)
  return Lock.command.release(self, lock_of(name), token)
end

function Election.query:leader(name, known)
  return Lock.query.holder(self, lock_of(name), known)
end

forms.declare(Election.command, {
  campaign = { "name", "owner?", "ttl" },
  reaffirm = { "name", "token|null", "ttl" },
  resign = { "name", "token|null" },
})
forms.declare(Election.query, { leader = { "name", "known?" } })

local function is_of_election(call)
  return type(call[2]) == "string" and call[2]:find "^election/" ~= nil
end

bypasses.add(Election, "campaign", { "acquire", "acquire_slot" },
  is_of_election)
bypasses.add(Election, "reaffirm", { "renew" }, is_of_election)
bypasses.add(Election, "resign", { "release" }, is_of_election)
bypasses.add(Election, "leader", { "holder" }, is_of_election)
bypasses.add(Election, "leader", { "locks" })

local as_leader = judges.of_holder "election/"
standard.finish(Election, "campaign",
  { reaffirm = as_leader, resign = as_leader, leader = as_leader })
dispatch.note_built_in(Election)

return Election
