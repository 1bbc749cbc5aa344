-- SPDX-License-Identifier: MIT
--
-- queue.lua - raft.services.queue: named queues of jobs.
--
-- A job is either free, or has the timer "offer": it is delayed, or a worker
-- has taken it. So each job is delivered at least once, until it is done.
--
-- Ids can repeat after a restore. A receipt cannot: it also has the time of the
-- job's put, and the times of entries grow strictly.

local service = require "raft.service"
local values = require "raft.service.values"

local Queue = service.new()

local OPTIONS = { delay = true, attempts = true }
local JOB_BYTES = 384 -- of memory with its timer, besides name and value

local function topic_of(name)
  return "queue/" .. service.text(name, "name")
end

local function bytes_of(name, size)
  return JOB_BYTES + 2 * #name + size
end

-- ---- free jobs --------------------------------------------------------------

-- The free jobs of one queue are neighbours in 'free_jobs', the oldest first.
local function place_of(name, id)
  return #name .. " " .. name .. values.sortable(id)
end

local function oldest(self, name)
  local _, id = values.first(self.free_jobs, #name .. " " .. name)
  return id
end

-- The counts only tell how many waiters to call at once. A user's handler that
-- changes 'free_jobs' by itself therefore does no harm.
local function count_free(self, name, change)
  local counts = service.map(self, "free_counts")
  local count = (counts[name] or 0) + change
  counts[name] = count > 0 and count or nil
end

local function set_free(self, name, id, is_free)
  local place = place_of(name, id)
  if is_free ~= (self.free_jobs[place] ~= nil) then
    self.free_jobs[place] = is_free and id or nil
    count_free(self, name, is_free and 1 or -1)
  end
end

service.account(Queue, "jobs", function(self)
  local bytes, counts = 0, service.map(self, "free_counts")
  for name in pairs(counts) do
    counts[name] = nil
  end
  for id, job in pairs(self.jobs) do
    bytes = bytes + bytes_of(job.queue, service.size(job.value))
    if self.free_jobs[place_of(job.queue, id)] then
      count_free(self, job.queue, 1)
    end
  end
  return bytes
end)

-- ---- receipts ---------------------------------------------------------------

local function receipt_of(id, job)
  return job.put and tostring(id) .. "@" .. tostring(job.put)
end

-- Returns the job that an id or a receipt names, and its id.
local function find(self, given)
  local digits = type(given) == "string" and #given <= 40
    and given:match "^(%d+)@%d+$"
  local id = service.whole(values.unquoted(digits or given), "id or receipt")
  local job = self.jobs[id]
  if job and (not digits or receipt_of(id, job) == given) then
    return job, id
  end
end

-- ---- handlers ---------------------------------------------------------------

function Queue:init()
  self.jobs, self.free_jobs = service.compact(), service.compact()
  service.map(self, "free_counts")
end

function Queue.command:put(name, value, options)
  options = service.options(options, OPTIONS)
  local size = service.size(value)
  local job = { queue = service.text(name, "name"), value = value, attempt = 0,
    put = self:time() }
  if options.attempts then
    job.attempts = math.max(1,
      service.whole(values.unquoted(options.attempts), "attempts"))
  end
  values.check_answer(#name + size, "job")
  service.check_room(self, "jobs", bytes_of(name, size))
  local id = self:token "jobs"
  if options.delay then
    self:after(options.delay, "offer", id)
  end
  self.jobs[id] = job
  service.add_bytes(self, "jobs", bytes_of(name, size))
  if not options.delay then
    self.timer.offer(self, id)
  end
  return id
end

function Queue.timer:offer(id)
  local job = self.jobs[id]
  if job.attempts and job.attempt >= job.attempts then
    local old = bytes_of(job.queue, 0)
    job.queue, job.attempts = job.queue .. "/dead", nil
    self.jobs[id] = job
    service.add_bytes(self, "jobs", bytes_of(job.queue, 0) - old)
  end
  set_free(self, job.queue, id, true)
  self:wake(topic_of(job.queue))
end

function Queue.ready:take(name, ttl)
  local topic = topic_of(name)
  service.duration(ttl) -- refuses a mistake before the client waits
  return oldest(self, name) ~= nil, topic,
    service.map(self, "free_counts")[name] or 0
end

function Queue.command:take(name, ttl)
  local id = oldest(self, name)
  self:after(ttl, "offer", id)
  local job = self.jobs[id]
  job.attempt = job.attempt + 1
  self.jobs[id] = job
  set_free(self, name, id, false)
  return { id = id, value = job.value, attempt = job.attempt,
    receipt = receipt_of(id, job) }
end

-- Sets the time after which a taken job is offered again; 0 gives it back.
function Queue.command:extend(receipt, attempt, ttl)
  local job, id = find(self, receipt)
  attempt = values.unquoted(attempt)
  if type(attempt) ~= "number" then
    self:refuse("invalid", 'expected ["extend", receipt, attempt, ttl], with'
      .. " the attempt that take has returned")
  elseif not job or job.attempt ~= attempt
     or self.free_jobs[place_of(job.queue, id)] then
    return false
  end
  self:after(ttl, "offer", id)
  return true
end

function Queue.command:done(receipt)
  local job, id = find(self, receipt)
  if not job then
    return false
  end
  service.add_bytes(self, "jobs", -bytes_of(job.queue, service.size(job.value)))
  self:cancel("offer", id)
  set_free(self, job.queue, id, false)
  self.jobs[id] = nil
  return true
end

function Queue.question:job(receipt)
  local job = find(self, receipt)
  return job and values.with(job, "put", nil)
end

return Queue
