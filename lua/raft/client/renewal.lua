-- SPDX-License-Identifier: MIT
--
-- renewal.lua - renews what a client holds for a time: a lock or a lease.
--
-- The cluster keeps it for its ttl after the command was sent. So the holder
-- counts from the time of sending, on its own monotonic clock.
--
-- raft.plain and scenarios run this code too, so it gets time and requests only
-- from tasks.

local line = require("raft.client.line")

---@class raft.client.Held
---@field client any
---@field tasks raft.client.Tasks
---@field terms raft.client.Terms
---@field ttl integer microseconds
---@field ends number monotonic time up to which it is surely held

--- The requests of one service.
---@class raft.client.Terms
---@field renew fun(held: any): table a command that answers whether it is held
---@field watch fun(held: any): table a question that waits while it is held
---@field is_kept fun(held: any, answer: any): boolean reads that answer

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

-- Waits for 'idle' microseconds, or until another client has ended the lease.
-- Returns nil if a request has failed, and else whether it is held.
local function rest(held, task, idle)
  local client = task.client
  if client.watched_locks >= WATCHED_MAX then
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

return renewal
