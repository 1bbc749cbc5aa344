-- SPDX-License-Identifier: MIT
--
-- user.lua - one client of the workloads lock, jobs and watch.
--
-- Each call is one operation of the history, with the machine's result as its
-- output, so that workload/promises.lua can also judge a replay.

local history = require "raft.history"
local wait_queue = require "raft.internal.client.common.wait_queue"
local refusal = require "raft.internal.support.refusal"

---@class ServiceUser a client and its name in the history
---@field cluster Cluster
---@field client Client
---@field number integer|string its first name, which it keeps in messages
---@field process integer|string
---@field position string? of a reader
---@field options table
---@field progress Progress? nil: its waits have no bound
---@field grant ProgressGrant? the latest lock or job that it may have got
local User = {}
User.__index = User

local CLAIM_US = 1000 * 1000 -- what a dead waiter costs by default
local FOR_EVER_US = 2 ^ 50
local CHURN_ODDS = 8 -- one wait in so many ends in death, and one is given up

local function text_of(us)
  return ("%.0fus"):format(us)
end

---@param cluster Cluster
---@param process integer|string
---@param options table those of the workload
---@param timeout number of each call, in microseconds
---@return ServiceUser
function User.new(cluster, process, options, timeout)
  return setmetatable({ cluster = cluster, number = process, process = process,
    count = 0, options = options, position = "0-0",
    client = cluster:client { timeout = text_of(timeout) } }, User)
end

--- Makes and records a call. 'op' has the operation's name, key and input.
function User:call(op, verb, value, options)
  local cluster, record = self.cluster, self.cluster:history()
  local number = record:invoke(self.process, op[1], op[2], op[3], cluster:now())
  local ok, result, code, detail = self.client:try(verb, value, options)
  if ok then
    record:ok(number, result, cluster:now())
  elseif code == "apply_failed"
     or detail and detail.refused and code ~= "position_lost" then
    error(("workload: expected an answer to %s, got an error of the machine:"
      .. " %s"):format(op[1], tostring(result)), 0)
  elseif verb == "query" or refusal.is_certain(code) then
    record:fail(number, cluster:now(), code)
  elseif type(self.process) == "string" then
    error(("workload: expected an answer to %s at the end, got %s")
      :format(op[1], code), 0)
  else
    record:info(number, cluster:now(), code)
    self.process = history.next_process(self.process --[[@as integer]])
  end
  return ok, result, code, detail
end

--- Returns the option wait for a query. A client notices a silent member only
--- after this wait and its timeout, so both must fit into the bound.
---@param us number how long the client would like to wait
---@return string
function User:wait_of(us)
  if self.progress then
    us = math.min(us, self.options.timeout)
  end
  return text_of(us)
end

-- Proposes "line.try" for a client that first asked at the time 'asked'.
local function attempt(self, op, value, asked)
  local ok, answer, code, detail = self:call(op, "propose", value)
  local is_granted = ok and type(answer) == "table" and answer.result ~= nil
  if self.progress and (is_granted or not ok and not refusal.is_certain(code))
  then
    local now = self.cluster:now()
    self.grant = self.progress:grant(op[2], asked, now, is_granted == true)
    if is_granted and op[1] == "take" then
      self.progress:delay_job(op[2], answer.result.id, self.grant.ends)
      self.grant.ends = now -- the next job need not wait for this one
    end
  end
  return ok, answer, code, detail
end

--- Proposes a command that waits in line. Only its attempts are recorded.
function User:await(op, command, wait_us, asked)
  asked = asked or self.cluster:now()
  return wait_queue.propose({
    now = function() return self.cluster:now() end,
    sleep = function(us) self.cluster:sleep(text_of(us)) end,
    propose = function(value, is_attempt)
      if is_attempt then
        return attempt(self, op, value, asked)
      end
      return self.client:try("propose", value)
    end,
    query = function(value, us)
      return self.client:try("query", value, { wait = self:wait_of(us) })
    end,
  }, command, wait_us)
end

--- Calls try(since) once. If waits have a bound, repeats it until its first
--- result is true.
---@param wait table the fields 'what', 'key' and 'there' of a ProgressWait
---@param try fun(since: number): any, any
---@return any ok, any result
function User:insist(wait, try)
  wait.client, wait.since = self.number, self.cluster:now()
  if not self.progress then
    return try(wait.since)
  end
  self.progress.waits[self.number] = wait
  local ok, result = try(wait.since)
  while not ok do
    self.cluster:sleep "1ms"
    ok, result = try(wait.since)
  end
  self.progress.waits[self.number] = nil
  return ok, result
end

--- Decides how the next wait goes.
---@return "die"|"give_up"|nil
function User:fate()
  if self.options.churn > 0 and type(self.number) == "number" then
    return ({ "die", "give_up" })[self.cluster:random(CHURN_ODDS)]
  end
end

--- Stays away for a while, and comes back under a new name.
function User:restart()
  self:pause(self.options.ttl)
  self.process = history.next_process(self.process --[[@as integer]])
end

--- Gets a lock or a job, unless the client dies or gives up first. One that
--- dies takes several waiters with it, as a process with many workers would.
---@param op table as for User:call
---@param command table
---@param wait table as for User:insist
---@param wait_us number how long it waits if waits have no bound
---@return any ok, any result
function User:obtain(op, command, wait, wait_us)
  local fate = self:fate()
  if fate == "die" then
    for _ = 1, self.cluster:random(self.options.churn) do
      attempt(self, op, { "line.try", command }, self.cluster:now())
    end
    return self:restart()
  elseif fate == "give_up" then
    return self:await(op, command, self.options.ttl / 4)
  end
  return self:insist(wait, function(since)
    return self:await(op, command, self.progress and FOR_EVER_US or wait_us,
      since)
  end)
end

---@param average number microseconds
function User:pause(average)
  self.cluster:sleep { "1us", text_of(2 * average) }
end

---@return string
function User:any_key()
  return ("k%d"):format(self.cluster:random(self.options.keys))
end

--- Returns a value that no other operation uses.
---@return string
function User:unique()
  self.count = self.count + 1
  return ("%s-%d"):format(self.process, self.count)
end

--- Returns a wait that outlasts the leases and places of stopped clients.
---@return number microseconds
function User:last_wait()
  return 64 * (self.options.ttl + CLAIM_US)
end

return User
