-- SPDX-License-Identifier: MIT
-- A lock with expiry, fencing tokens, and waiters in order of arrival.
local args = require "raft.arguments"
local Locks = require("raft.service").new()

local NAME = args.string { min = 1, examples = { "a", "b" } }
local TOKEN = args.integer { from = "acquire" }
local TTL = args.duration { min = "10ms", examples = { "100ms", "1s" } }

function Locks:init() self.held = {} end

function Locks.ready:acquire(name) return not self.held[name], name end

args.command(Locks, "acquire", { name = NAME }, { owner = NAME }, { ttl = TTL })
function Locks.command:acquire(name, owner, ttl)
  self:after(ttl, "free", name)
  self.held[name] = { owner = owner, token = self:token() }
  return self.held[name].token
end

args.command(Locks, "renew", { name = NAME }, { token = TOKEN }, { ttl = TTL })
function Locks.command:renew(name, token, ttl)
  if not self.held[name] or self.held[name].token ~= token then return false end
  self:after(ttl, "free", name)
  return true
end

args.command(Locks, "release", { name = NAME }, { token = TOKEN })
function Locks.command:release(name, token)
  if not self.command.renew(self, name, token, 0) then return false end
  self.timer.free(self, name); return true
end

function Locks.timer:free(name) self.held[name] = nil; self:wake(name) end

function Locks.query:holder(name, known)
  local lock = self.held[name] or { token = 0 }
  if lock.token == known and known ~= 0 then self:wait(name) end
  return lock
end

return Locks
