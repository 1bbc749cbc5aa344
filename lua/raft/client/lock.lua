-- SPDX-License-Identifier: MIT
--
-- lock.lua - client:lock: a lock of raft.services.lock that renews itself.
--
-- The cluster keeps a lease for its ttl after the command was sent. So the
-- holder counts from the time of sending, on its own monotonic clock.
--
-- Scenarios run this code too, so it gets time and requests only from tasks.

local line = require("raft.client.line")
local messages = require("raft.support.messages")
local options = require("raft.support.options")
local real_tasks = require("raft.client.task")
local steps = require("raft.client.steps")

---@class raft.Lock
---@field name string
---@field token integer the fencing token
---@field client raft.Client
---@field tasks raft.client.Tasks
---@field verbs table<string, string> the names of the service's handlers
---@field ttl integer microseconds
---@field ends number monotonic time up to which the lock is surely held
---@field renewal raft.Call
local Lock = {}
Lock.__index = Lock

local lock = {}

-- The part of a lease that the holder relies on: clocks differ in speed.
local TRUSTED = 0.99
-- So many locks of a client keep a query waiting at the leader. The others need
-- no place there, and notice a new holder at their next renewal.
local WATCHED_MAX = 512
-- How many leases may arrive nearly spent before a call gives up.
local LATE_MAX = 5

local VERBS = {
  [false] = { acquire = "acquire", renew = "renew", release = "release",
    holder = "holder" },
  [true] = { acquire = "campaign", renew = "reaffirm", release = "resign",
    holder = "leader" },
}

---@class raft.client.LockOptions
---@field ttl string? how long the lock outlasts its holder; default "10s"
---@field wait string? how long to wait for the lock; default: without end
---@field owner string? what others see as the holder
---@field election boolean? true: campaigns in raft.services.election
---@field timeout string? of each request

local LOCK = {
  election = { "boolean", default = false },
  owner = { "string", default = "" },
  timeout = { "duration", min = 1 },
  ttl = { "duration", min = 1000, default = "10s" },
  wait = { "duration", default = "3650d" },
}

--- Returns how long the lock is still surely held, in seconds.
---@return number
function Lock:left()
  return math.max(0, self.ends - self.tasks.now(self.client)) / 1e6
end

--- Returns whether the lock is surely held. Once false, it stays false.
---@return boolean
function Lock:held()
  return self.tasks.now(self.client) < self.ends
end

--- Stops renewing the lock, and gives it back.
---@return any ok nil: the cluster was not told, so the lock expires
---@return any was_held on failure: the error message
---@return string? code
function Lock:release()
  self.ends = 0
  self.renewal:cancel()
  return self.tasks.run(self.client, function(task)
    return task:send("propose", { self.verbs.release, self.name, self.token },
      nil, nil, "urgent")
  end)
end

Lock.__close = Lock.release

-- Waits for 'idle' microseconds, or until someone has released the lock by its
-- token. Returns nil if a request has failed, and else whether it is held.
local function rest(self, task, idle)
  local client = task.client
  if client.watched_locks >= WATCHED_MAX then
    task:sleep(idle)
    return true
  end
  client.watched_locks = client.watched_locks + 1
  local ok, holder = task:send("query", { self.verbs.holder, self.name,
    self.token }, "linear", math.ceil(self.ttl / 12), nil, nil, idle)
  client.watched_locks = client.watched_locks - 1
  return ok and (type(holder) ~= "table" or holder.token == self.token)
end

-- Asks for a new lease. Returns true and its end, or true and false if the
-- token has lost the lock, or the results of a failure.
local function renew(self, task, timeout)
  local sent = task:now()
  local ok, answer, code, detail = task:send("propose", { self.verbs.renew,
    self.name, self.token, self.ttl }, timeout, nil, "urgent")
  if ok then
    return true, answer and sent + self.ttl * TRUSTED
  end
  return nil, answer, code, detail
end

-- Renews after each third of the lease, until the lock is lost or released.
local function keep(self, task)
  local third = math.ceil(self.ttl / 3)
  while self:held() and not task:is_over() do
    local idle = self.ends - 2 * third - task:now()
    local ok, ends
    if idle >= 1 then
      ok = rest(self, task, idle)
      if ok == false then
        self.ends = 0
      end
    else
      ok, ends = renew(self, task, third)
      if ok and self:held() then
        self.ends = ends or 0
      end
    end
    if ok == nil and not task:is_over() then
      task:sleep(math.min(line.PAUSE_US, third / 4))
    end
  end
end

-- Returns true once the lock has a third of its lease left, or the results of a
-- failure. A lease that arrives with less, as after an outage, is renewed
-- before the program sees it. If it has expired, the call waits again.
local function obtain(self, task, o)
  local command = { self.verbs.acquire, self.name, o.owner, o.ttl }
  local ends, late = task:now() + o.wait, 0
  local lease_end
  while late < LATE_MAX do
    local ok, answer, more, detail
    if lease_end then
      ok, answer, more, detail = renew(self, task, o.timeout)
      if ok then
        lease_end = answer
      elseif task:now() >= ends or not line.may_try_again(more, detail, true)
      then
        return nil, answer, more, detail
      else
        task:sleep(line.PAUSE_US)
      end
    else
      ok, answer, more, detail = steps.propose(task, command, { is_lock = true,
        wait = math.max(0, ends - task:now()), timeout = o.timeout })
      if not ok then
        return nil, answer, more, detail
      end
      self.token = answer
      lease_end = task:now() - more.age_us + self.ttl * TRUSTED
    end
    if ok and lease_end then
      if lease_end - task:now() >= self.ttl / 3 then
        self.ends = lease_end
        return true
      end
      late = late + 1
    end
  end
  return nil, "the cluster answers too slowly for a lease of this ttl",
    "timeout"
end

--- Starts to acquire a lock. On success, the call's result is the token, and
-- on_held gets the lock.
---@param client raft.Client
---@param name string
---@param given raft.client.LockOptions?
---@param on_held fun(lock: raft.Lock)
---@param tasks raft.client.Tasks? default: those of raft.client
---@return raft.Call
function lock.start(client, name, given, on_held, tasks)
  tasks = tasks or real_tasks
  if type(name) ~= "string" then
    error("client:lock: " .. select(2, messages.expected("a name", name)), 3)
  end
  local o = options.check("client:lock", given, LOCK, 2)
  local self = setmetatable({ client = client, tasks = tasks, name = name,
    verbs = VERBS[o.election], ttl = o.ttl, ends = 0 }, Lock)
  return tasks.start(client, function(ok)
    if ok then
      self.renewal = tasks.start(client, nil, function(task)
        return keep(self, task)
      end)
      on_held(self)
    end
  end, function(task)
    local ok, message, code, detail = obtain(self, task, o)
    if not ok then
      return nil, message, code, detail
    end
    return true, self.token
  end)
end

--- Waits for a lock, which then renews itself while the client's loop runs.
---@param client raft.Client
---@param name string
---@param given raft.client.LockOptions?
---@return raft.Lock?
---@return string? message
---@return string? code "not_ready": the wait has ended
function lock.acquire(client, name, given)
  real_tasks.check_client(client, "lock")
  local held
  local ok, message, code = lock.start(client, name, given, function(made)
    held = made
  end):wait()
  if not ok then
    return nil, message, code
  end
  return held
end

return lock
