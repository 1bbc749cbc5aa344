-- SPDX-License-Identifier: MIT
--
-- lock.lua - client:lock: a lock of raft.services.lock that renews itself.
--
-- Scenarios run this code too, so it gets time and requests only from tasks.

local messages = require("raft.internal.support.messages")
local options = require("raft.internal.support.options")
local quantity = require("raft.internal.support.quantity")
local real_tasks = require("raft.internal.client.common.task")
local renewal = require("raft.internal.client.common.renewal")
local shield = require("raft.internal.client.common.shield")
local steps = require("raft.internal.client.common.steps")

---@class raft.Lock: raft.client.Held
---@field name string the lock's name
---@field token integer the fencing token, which is above those of all earlier
--- holders
---@field verbs table<string, string> the names of the service's handlers
local Lock = {}
Lock.__index = Lock

local lock = {}

local VERBS = {
  [false] = { acquire = "acquire", renew = "renew", release = "release",
    holder = "holder" },
  [true] = { acquire = "campaign", renew = "reaffirm", release = "resign",
    holder = "leader" },
}

local TERMS = {}

function TERMS.renew(self)
  return { self.verbs.renew, self.name, self.token,
    quantity.duration_text(self.ttl) }
end

function TERMS.watch(self)
  return { self.verbs.holder, self.name, self.token }
end

function TERMS.is_kept(self, holder)
  return type(holder) ~= "table" or holder.token == self.token
end

---@class raft.client.LockOptions
---@field ttl string? how long the lock outlasts its holder; default "10s"
---@field wait string? how long to wait for the lock; default "3650d"
---@field owner string? what others see as the holder; default ""
---@field count integer? how many may hold the lock at once, as a semaphore;
--- default 1
---@field election boolean? campaigns in raft.services.election instead. An
--- election has no 'count'; default false
---@field timeout string? the timeout of each request; default: the client's

local LOCK = {
  count = { "whole", min = 1, default = 1 },
  election = { "boolean", default = false },
  owner = { "string", default = "" },
  timeout = { "duration", min = 1 },
  ttl = { "duration", min = 1000, default = "10s" },
  wait = { "duration", default = "3650d" },
}

--- Returns how long the lock is still surely held, in seconds.
---@return number seconds
function Lock:left()
  return renewal.left(self)
end

--- Returns whether the lock is surely held. Once false, it stays false.
---@return boolean
function Lock:held()
  return renewal.is_held(self)
end

--- Stops renewing the lock, and gives it back.
---@return any ok nil: the cluster was not told, so the lock expires
---@return any was_held whether it was still held; on failure: the error message
---@return string? code
function Lock:release()
  return renewal.give_back(self, { self.verbs.release, self.name, self.token })
end

Lock.__close = Lock.release

-- A count has a command of its own, since an earlier library would ignore a
-- further argument.
---@return true? ok, any token, any more, table? detail
local function propose(self, task, o, wait)
  local command = { self.verbs.acquire, self.name, o.owner,
    quantity.duration_text(o.ttl) }
  if o.count > 1 then
    command[1], command[5] = "acquire_slot", o.count
  end
  local ok, answer, more, detail = steps.propose(task, command,
    { is_lock = true, wait = wait, timeout = o.timeout })
  if o.count > 1 and more == "apply_failed" then
    return nil, "expected a service whose locks have a count; luaraft upgrade"
      .. " gives a service the installed library", "unsupported"
  elseif ok then
    self.token = answer
  end
  return ok, answer, more, detail
end

--- Starts to acquire a lock. On success, the call's result is the token, and
-- on_held gets the lock.
---@param client raft.Client
---@param name string
---@param opts raft.client.LockOptions?
---@param on_held fun(lock: raft.Lock)
---@param tasks raft.client.Tasks? default: those of raft.client
---@param is_lazy boolean? the caller starts the renewal
---@return raft.Call
function lock.start(client, name, opts, on_held, tasks, is_lazy)
  tasks = tasks or real_tasks
  if type(name) ~= "string" then
    error("client:lock: " .. select(2, messages.expected("a name", name)), 3)
  end
  local o = options.check("client:lock", opts, LOCK, 2)
  if o.election and o.count > 1 then
    error("client:lock: expected no count for an election, got " .. o.count, 3)
  end
  local self = setmetatable({ client = client, tasks = tasks, name = name,
    verbs = VERBS[o.election], terms = TERMS, ttl = o.ttl, ends = 0 }, Lock)
  return tasks.start(client, function(ok)
    if ok then
      if not is_lazy then
        renewal.start(self)
      end
      on_held(self)
    end
  end, function(task)
    local ok, message, code, detail = renewal.obtain(self, task, o,
      function(wait)
        return propose(self, task, o, wait)
      end)
    if not ok then
      return nil, message, code, detail
    end
    return true, self.token
  end)
end

--- Waits for a lock of raft.services.lock. The lock then renews itself, but
--- only while the client's loop runs. See docs/services/lock.md#hold-a-lock.
---@param client raft.Client
---@param name string the lock's name
---@param opts raft.client.LockOptions?
---@return raft.Lock? lock
---@return string? message
---@return string? code "not_ready": the wait has ended
function lock.acquire(client, name, opts)
  real_tasks.check_client(client, "lock")
  -- If the host can drop this caller, a lock that it never gets must expire.
  local is_lazy = client.scheduler and client.scheduler:can_wait()
    or shield.is_needed(client)
  local held
  local ok, message, code = lock.start(client, name, opts, function(new_lock)
    held = new_lock
  end, nil, is_lazy):wait()
  if not ok then
    return nil, message, code
  elseif is_lazy then
    renewal.start(held)
  end
  return held
end

return lock
