-- SPDX-License-Identifier: MIT
--
-- job.lua - client:take: a job of raft.services.queue that renews itself.
--
-- raft.plain and scenarios run this code too, so it gets time and requests only
-- from tasks.

local messages = require("raft.internal.support.messages")
local options = require("raft.internal.support.options")
local quantity = require("raft.internal.support.quantity")
local renewal = require("raft.internal.client.common.renewal")
local steps = require("raft.internal.client.common.steps")

---@class raft.Job: raft.client.Held
---@field id integer the job's id
---@field value any what the producer has put
---@field attempt integer how often the job was taken, including this time
---@field receipt string|integer
---@field is_finished boolean? the program has called 'done' or 'release'
local Job = {}
Job.__index = Job

local job = {}

local function extend(self, us)
  return { "extend", self.receipt, self.attempt, quantity.duration_text(us) }
end

local TERMS = {}

function TERMS.renew(self)
  return extend(self, self.ttl)
end

---@class raft.client.TakeOptions
---@field ttl string? how long the job stays taken after its last renewal;
--- default "30s"
---@field wait string? how long to wait for a job; default "3650d"
---@field timeout string? the timeout of each request; default: the client's

local TAKE = {
  timeout = { "duration", min = 1 },
  ttl = { "duration", min = 1000, default = "30s" },
  wait = { "duration", default = "3650d" },
}

local RELEASE = { delay = { "duration", default = "0s" } }

local function finish(self, command)
  self.is_finished = true
  return renewal.give_back(self, command)
end

--- Returns how long this worker surely still has the job, in seconds.
---@return number seconds
function Job:left()
  return renewal.left(self)
end

--- Returns whether this worker surely has the job. Once false, it stays false.
---@return boolean
function Job:held()
  return renewal.is_held(self)
end

--- Stops renewing the job, and deletes it, even if another worker has it now.
---@return any ok nil: the job may be delivered again
---@return any has_existed whether the job still existed; on failure: the error
--- message
---@return string? code
function Job:done()
  return finish(self, { "done", self.receipt })
end

--- Stops renewing the job, and gives it back to its queue.
---@param delay string? how long until it is offered again; default "0s"
---@return any ok nil: the cluster was not told, so the ttl applies
---@return any was_held whether it was still held; on failure: the error message
---@return string? code
function Job:release(delay)
  local o = options.check("job:release", { delay = delay }, RELEASE)
  return finish(self, extend(self, o.delay))
end

--- Renews the job once, for a program in which it cannot renew itself.
---@return true? ok
---@return any held whether it is still held; on failure: the error message
---@return string? code
---@return table? detail
function Job:renew()
  return renewal.renew_once(self)
end

--- Renews the job until it is lost, done or released, or the client is closed.
function Job:wait()
  self.renewal:wait()
end

-- Leaving a block does not show that the work was done.
local function close(self)
  if not self.is_finished then
    self:release()
  end
end

Job.__close = close

-- A take whose outcome is unknown is repeated, like that of a lock. At worst it
-- has cost another job one attempt, and that job is offered again.
local function propose(self, task, queue, wait)
  local ok, taken, more, detail = steps.propose(task,
    { "take", queue, quantity.duration_text(self.ttl) },
    { is_lock = true, wait = wait, timeout = self.timeout })
  if not ok then
    return nil, taken, more, detail
  elseif type(taken) ~= "table" or not (taken.id and taken.attempt) then
    return nil, "expected a service whose take returns a job of"
      .. " raft.services.queue", "unsupported"
  end
  self.id, self.value, self.attempt = taken.id, taken.value, taken.attempt
  self.receipt = taken.receipt or taken.id -- an earlier library has no receipts
  return true, taken, more
end

--- Checks the arguments of client:take, gets a job, and starts to renew it.
---@param client any
---@param queue string
---@param opts raft.client.TakeOptions?
---@param tasks raft.client.Tasks
---@param run function? runs the wait for the job; default: tasks.run
---@return raft.Job?
---@return string? message
---@return string? code
function job.take(client, queue, opts, tasks, run)
  if type(queue) ~= "string" then
    error("client:take: " .. select(2, messages.expected("a queue", queue)), 3)
  end
  local o = options.check("client:take", opts, TAKE, 2)
  local self = setmetatable({ client = client, tasks = tasks, terms = TERMS,
    ttl = o.ttl, timeout = o.timeout, ends = 0 }, Job)
  local ok, message, code = (run or tasks.run)(client, function(task)
    return renewal.obtain(self, task, o, function(wait)
      return propose(self, task, queue, wait)
    end)
  end)
  if not ok then
    return nil, message, code
  end
  renewal.start(self)
  return self
end

return job
