-- SPDX-License-Identifier: MIT
--
-- renewal.lua - renews what a client holds for a time: a lock, a lease or a
-- job.
--
-- The cluster keeps it for its ttl after the command was sent. So the holder
-- counts from the time of sending, on its own monotonic clock.
--
-- raft.plain and scenarios run this code too, so it gets time and requests only
-- from tasks.

local line = require("raft.internal.client.common.wait_queue")

---@class raft.client.Held
---@field client any
---@field tasks raft.client.Tasks
---@field terms raft.client.Terms
---@field ttl integer microseconds
---@field ends number monotonic time up to which it is surely held
---@field timeout integer? of each request
---@field renewal raft.Call

--- The requests of one service.
---@class raft.client.Terms
---@field renew fun(held: any): table a command that answers whether it is held
---@field watch (fun(held: any): table)? a query that waits while it is held
---@field is_kept (fun(held: any, answer: any): boolean)? reads that answer

local renewal = {
  LATE_MAX = 5, -- how many leases may arrive nearly spent until a call gives up
  TOO_SLOW = "the cluster answers too slowly for a lease of this ttl",
}

-- The part of a lease that the holder relies on: clocks differ in speed.
local TRUSTED = 0.99
-- So many locks and leases of a client keep a query waiting at the leader. The
-- others need no place there, and notice their loss at their next renewal.
local WATCHED_MAX = 512

--- Returns how long it is still surely held, in seconds.
---@param held raft.client.Held
---@return number
function renewal.left(held)
  return math.max(0, held.ends - held.tasks.now(held.client)) / 1e6
end

--- Returns whether it is surely held. Once false, it stays false.
---@param held raft.client.Held
---@return boolean
function renewal.is_held(held)
  return held.tasks.now(held.client) < held.ends
end

--- Returns the time up to which the holder may rely on a lease.
---@param held raft.client.Held
---@param sent number when the command that got the lease was sent
---@return number
function renewal.end_of(held, sent)
  return sent + held.ttl * TRUSTED
end

--- Returns whether enough is left of a new lease to hand it to the program.
---@param held raft.client.Held
---@param task raft.client.Steps
---@param ends number
---@return boolean
function renewal.is_fresh(held, task, ends)
  return ends - task:now() >= held.ttl / 3
end

--- Asks for a new lease. Returns true and its end, or true and false if the old
-- one is lost, or the results of a failure.
---@param held raft.client.Held
---@param task raft.client.Steps
---@param timeout integer?
---@return true? ok, any ends, string? code, table? detail
function renewal.ask(held, task, timeout)
  local sent = task:now()
  local ok, answer, code, detail = task:send("propose", held.terms.renew(held),
    timeout, nil, "urgent", nil, true) -- it may pass earlier commands
  if ok then
    return true, answer and renewal.end_of(held, sent)
  end
  return nil, answer, code, detail
end

--- Gets a lock or a job. Returns true once it has a third of its lease left, or
-- the results of a failure. A lease that arrives with less, as after an outage,
-- is renewed before the program sees it. If it has expired, this waits again.
---@param held raft.client.Held
---@param task raft.client.Steps
---@param o { wait: integer, timeout: integer? }
---@param propose fun(wait: number): ... has the results of steps.propose
---@return true? ok, string? message, string? code, table? detail
function renewal.obtain(held, task, o, propose)
  local ends, late = task:now() + o.wait, 0
  local lease_end
  while late < renewal.LATE_MAX do
    local ok, answer, more, detail
    if lease_end then
      ok, answer, more, detail = renewal.ask(held, task, o.timeout)
      if ok then
        lease_end = answer
      elseif task:now() >= ends or not line.may_try_again(more, detail, true)
      then
        return nil, answer, more, detail
      else
        task:sleep(line.PAUSE_US)
      end
    else
      ok, answer, more, detail = propose(math.max(0, ends - task:now()))
      if not ok then
        return nil, answer, more, detail
      end
      lease_end = renewal.end_of(held, task:now() - more.age_us)
    end
    if ok and lease_end then
      if renewal.is_fresh(held, task, lease_end) then
        held.ends = lease_end
        return true
      end
      late = late + 1
    end
  end
  return nil, renewal.TOO_SLOW, "timeout"
end

-- Waits for 'idle' microseconds, or until another client has ended the lease.
-- Returns nil if a request has failed, and else whether it is held.
local function rest(held, task, idle)
  local client = task.client
  if not held.terms.watch or client.watched_locks >= WATCHED_MAX then
    task:sleep(idle)
    return true
  end
  client.watched_locks = client.watched_locks + 1
  local ok, answer = task:send("query", held.terms.watch(held), "linear",
    math.ceil(held.ttl / 12), nil, nil, idle)
  client.watched_locks = client.watched_locks - 1
  return ok and held.terms.is_kept(held, answer)
end

--- Renews after each third of the lease, until it is lost or given back.
---@param held raft.client.Held
---@param task raft.client.Steps
function renewal.keep(held, task)
  local third = math.ceil(held.ttl / 3)
  -- A scenario pauses its workers for longer than this.
  task.client.longest_ttl = math.max(task.client.longest_ttl or 0, held.ttl)
  while renewal.is_held(held) and not task:is_over() do
    local idle = held.ends - 2 * third - task:now()
    local ok, ends
    if idle >= 1 then
      ok = rest(held, task, idle)
      if ok == false then
        held.ends = 0
      end
    else
      ok, ends = renewal.ask(held, task, third)
      if ok and renewal.is_held(held) then
        held.ends = ends or 0
      end
    end
    if ok == nil and not task:is_over() then
      task:sleep(math.min(line.PAUSE_US, third / 4))
    end
  end
end

--- Starts to renew it in the background.
---@param held raft.client.Held
function renewal.start(held)
  held.renewal = held.tasks.start(held.client, nil, function(task)
    renewal.keep(held, task)
    return true
  end)
end

--- Stops renewing it, and makes it count as lost.
---@param held raft.client.Held
function renewal.lose(held)
  held.ends = 0
  held.renewal:cancel()
end

--- Renews it now. Returns true and whether it is held, or the results of a
-- failure.
---@param held raft.client.Held
---@return true? ok, any is_held, string? code, table? detail
function renewal.renew_once(held)
  if not renewal.is_held(held) then
    return true, false
  end
  return held.tasks.run(held.client, function(task)
    local ok, ends, code, detail = renewal.ask(held, task, held.timeout)
    if not ok then
      return nil, ends, code, detail
    elseif ends and renewal.is_held(held) then
      held.ends = ends
    else
      renewal.lose(held)
    end
    return true, renewal.is_held(held)
  end)
end

--- Stops renewing it, and returns the results of the command that ends it.
---@param held raft.client.Held
---@param command table
---@return any ok, any result, string? code
function renewal.give_back(held, command)
  renewal.lose(held)
  return held.tasks.run(held.client, function(task)
    return task:send("propose", command, held.timeout, nil, "urgent")
  end)
end

return renewal
