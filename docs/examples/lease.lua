-- SPDX-License-Identifier: MIT
--
-- One lease that expires, written without raft.service.
require "raft.ticks"

local Lease = {}
Lease.__index = Lease

function Lease.new() return setmetatable({ lease = {} }, Lease) end

-- { "acquire", owner, microseconds } takes or renews the lease.
function Lease:apply(command, entry)
  local owner, ttl = command[2], command[3]
  assert(type(owner) == "string" and type(ttl) == "number" and ttl > 0
    and command[1] == "acquire" and command[4] == nil,
    'expected { "acquire", owner, microseconds }')
  if (self.lease.owner or owner) ~= owner then return false end
  self.lease = { owner = owner, left = ttl, is_new = true }
  entry.wake "owner"
  return true
end

function Lease:next_tick()
  return self.lease.is_new and 0 or self.lease.left
end

function Lease:on_tick(entry)
  local lease = self.lease
  if lease.is_new then -- 'elapsed' includes time before the command
    lease.is_new = nil
  elseif lease.left then
    lease.left = lease.left - entry.elapsed
    if lease.left <= 0 then
      self.lease = {}
      entry.wake "owner"
    end
  end
end

-- { "owner", known } answers the owner or false, and waits while it is 'known'.
function Lease:query(request, view)
  local owner = self.lease.owner or false
  if owner == request[2] then view.wait "owner" end
  return owner
end

function Lease:snapshot() return self.lease end
function Lease:restore(image) self.lease = image end

function Lease.commands(random) -- for tests
  return { "acquire", random(2) == 1 and "ann" or "bob", random(1000000) }
end

return Lease
