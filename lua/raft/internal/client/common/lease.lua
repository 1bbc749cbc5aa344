-- SPDX-License-Identifier: MIT
--
-- lease.lua - client:lease: a lease of a service that renews itself.
--
-- raft.plain and scenarios run this code too, so it gets time and requests only
-- from tasks.

local messages = require("raft.internal.support.messages")
local options = require("raft.internal.support.options")
local quantity = require("raft.internal.support.quantity")
local renewal = require("raft.internal.client.common.renewal")

---@class raft.Lease: raft.client.Held
---@field id string the lease's id in the service
local Lease = {}
Lease.__index = Lease

local lease = {}

local TERMS = {}

function TERMS.renew(self)
  return { "lease.renew", self.id }
end

function TERMS.watch(self)
  return { "lease.lives", self.id }
end

function TERMS.is_kept(_, answer)
  return answer == true
end

---@class raft.client.LeaseOptions
---@field ttl string? how long the keys outlast the last renewal; default "10s"
---@field timeout string? the timeout of each request; default: the client's

local LEASE = {
  timeout = { "duration", min = 1 },
  ttl = { "duration", min = 1000, default = "10s" },
}

--- Returns how long the lease surely still lives, in seconds.
---@return number seconds
function Lease:left()
  return renewal.left(self)
end

--- Returns whether the lease surely lives. Once false, it stays false.
---@return boolean
function Lease:held()
  return renewal.is_held(self)
end

--- Sets a key that ends with the lease.
---@param key string a key of the store
---@param value any its new value, which cannot be nil
---@return true? ok
---@return any revision the key's new revision; on failure: the error message
---@return string? code "lease_ended": the key was not set
---@return table? detail
function Lease:set(key, value, ...)
  if type(key) ~= "string" then
    error("lease:set: " .. select(2, messages.expected("a key", key)), 2)
  elseif value == nil then
    error("lease:set: expected a value, got nil", 2)
  elseif (...) ~= nil then
    error("lease:set: expected no options; for a condition, use transact", 2)
  end
  return self.tasks.run(self.client, function(task)
    local ok, result, code, detail = task:send("propose",
      { "set", key, value, { lease = self.id } }, self.timeout)
    if ok then
      return true, result
    elseif code == "lease_ended" then
      renewal.lose(self)
    end
    return nil, result, code, detail
  end)
end

--- Renews the lease once, for a program in which it cannot renew itself.
---@return true? ok
---@return any held whether the lease still lives; on failure: the error message
---@return string? code
---@return table? detail
function Lease:renew()
  return renewal.renew_once(self)
end

--- Renews the lease until it is lost or revoked, or the client is closed.
function Lease:wait()
  self.renewal:wait()
end

--- Stops renewing the lease, and ends it with all its keys.
---@return any ok nil: the cluster was not told, so the lease expires
---@return any has_lived whether the lease still lived; on failure: the error
--- message
---@return string? code
function Lease:revoke()
  return renewal.give_back(self, { "lease.revoke", self.id })
end

Lease.__close = Lease.revoke

-- A lease that arrives nearly spent has no keys yet, so it is left to expire.
local function obtain(self, task)
  for _ = 1, renewal.LATE_MAX do
    local sent = task:now()
    local ok, id, code, detail = task:send("propose",
      { "lease.grant", quantity.duration_text(self.ttl) }, self.timeout)
    if code == "apply_failed" or ok and type(id) ~= "string" then
      return nil, "expected a service that has leases: the store, or one that"
        .. " calls leases.define; luaraft upgrade renews an old store",
        "unsupported"
    elseif not ok then
      return nil, id, code, detail
    end
    self.id, self.ends = id, renewal.end_of(self, sent)
    if renewal.is_fresh(self, task, self.ends) then
      return true
    end
  end
  return nil, renewal.TOO_SLOW, "timeout"
end

--- Checks the options of client:lease, gets a lease, and starts to renew it.
---@param client any
---@param opts raft.client.LeaseOptions?
---@param tasks raft.client.Tasks
---@return raft.Lease?
---@return string? message
---@return string? code
function lease.grant(client, opts, tasks)
  local o = options.check("client:lease", opts, LEASE, 2)
  local self = setmetatable({ client = client, tasks = tasks, terms = TERMS,
    ttl = o.ttl, timeout = o.timeout, ends = 0 }, Lease)
  local ok, message, code = tasks.run(client, function(task)
    return obtain(self, task)
  end)
  if not ok then
    return nil, message, code
  end
  renewal.start(self)
  return self
end

return lease
