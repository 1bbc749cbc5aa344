-- SPDX-License-Identifier: MIT
--
-- admin.lua - the part of raft.services.queue for operators: counts, lists,
-- purges, dead jobs and maximum lengths. No answer has more than a page of
-- jobs.

local attempts = require "raft.service.attempts"
local forms = require "raft.service.forms"
local jobs = require "raft.services.queue.jobs"
local primitives = require "raft.service.primitives"
local queues = require "raft.services.queue.queues"
local service = require "raft.service"
local standard = require "raft.services.standard"
local values = require "raft.service.values"

local Admin = service.new()

local PAGE, PAGE_BYTES = 1000, 256 * 1024
local PURGED_MAX = 10000 -- jobs that one purge removes, unless it takes all
local ROW_BYTES = 128 -- of a listed job or queue, besides its value or name
local SWEEP = "queue.sweep"

local LIST_OPTIONS = { state = true, after = true, limit = true }
local REVIVE_OPTIONS = { job = true, after = true, limit = true }

-- Returns the options of a page. Shells send "" for a missing cursor.
local function read_page(self, given, known)
  local page = service.options(given, known)
  if page.after == nil or page.after == "" then
    page.after = 0
  end
  page.after = service.whole(values.unquoted(page.after), "id in after")
  page.limit = service.whole(values.unquoted(page.limit or PAGE), "limit")
  if page.limit == 0 then
    self:refuse("invalid", "expected a limit of 1 or more, got 0")
  end
  page.limit = math.min(page.limit, PAGE)
  return page
end

-- ---- queues -----------------------------------------------------------------

local function counts_of(self, name)
  local queue = queues.get(self, name)
  return { free = queue.free, taken = queue.taken, delayed = queue.delayed,
    dead = queues.length(queues.get(self, name .. queues.DEAD)),
    max_length = queue.max_length or nil }
end

function Admin.query:counts(name)
  return counts_of(self, service.text(name, "name"))
end

function Admin.query:queues(prefix, after)
  prefix = service.text(prefix or "", "prefix")
  after = service.text(after or "", "name in after")
  local list, bytes, name = {}, 0, queues.next(self, prefix, false)
  if name and after ~= "" and name <= after then
    name = queues.next(self, after, true)
  end
  while name and name:sub(1, #prefix) == prefix do
    if #list == PAGE or bytes > PAGE_BYTES then
      return { queues = list, after = list[#list].name }
    elseif #name <= PAGE_BYTES then -- else the answer may not hold it twice
      list[#list + 1] = counts_of(self, name)
      list[#list].name, bytes = name, bytes + ROW_BYTES + #name
    end
    name = queues.next(self, name, true)
  end
  return { queues = list }
end

function Admin.command:set_max_length(name, length)
  if length ~= nil then
    length = service.whole(values.unquoted(length), "length")
  end
  queues.set_max_length(self, service.text(name, "name"), length)
  return queues.length(queues.get(self, name))
end

-- ---- listing jobs -----------------------------------------------------------

local function read_states(self, given)
  if given == nil then
    return queues.STATES
  elseif given ~= "free" and given ~= "taken" and given ~= "delayed" then
    self:refuse("invalid", 'expected "free", "taken" or "delayed" as the state;'
      .. " dead jobs are in the queue QUEUE/dead")
  end
  return { given }
end

local function next_job(self, states, queue, after)
  local least, its_state
  for _, state in ipairs(states) do
    local id = jobs.oldest(self, state, queue, after)
    if id and (not least or id < least) then
      least, its_state = id, state
    end
  end
  return least, its_state
end

-- Returns a job as it is listed, and the bytes that were read for it.
local function row_of(id, job, state)
  local row = { id = id, receipt = jobs.receipt_of(id, job.put),
    state = state, attempt = job.attempt, attempts = job.attempts,
    bytes = service.size(job.value) }
  if row.bytes <= PAGE_BYTES then
    row.value = job.value
  end
  return row, row.bytes + #job.queue
end

function Admin.query:jobs(name, options)
  local page = read_page(self, options, LIST_OPTIONS)
  local states, list, bytes = read_states(self, page.state), {}, 0
  local queue = queues.get(self, service.text(name, "name"))
  local id, state = next_job(self, states, queue, page.after)
  while id and #list < page.limit and bytes <= PAGE_BYTES do
    local job, size = self.jobs[id], 0
    if job then -- a user's handler may have deleted it
      list[#list + 1], size = row_of(id, job, state)
    end
    page.after, bytes = id, bytes + ROW_BYTES + size
    id, state = next_job(self, states, queue, id)
  end
  return { jobs = list, after = id and page.after }
end

-- ---- purging ----------------------------------------------------------------

-- Only a whole queue can be hidden at once and swept later, since jobs change
-- their state. So a selection is removed in this entry, or not at all.
local function purge_some(self, queue, states, options)
  local after, ids = read_page(self, options, LIST_OPTIONS).after, {}
  local limit, bytes = values.unquoted(options.limit), 0
  local id = next_job(self, states, queue, after)
  while id and #ids ~= limit do
    if #ids == PURGED_MAX then
      self:refuse("too_large", "expected to select at most " .. PURGED_MAX
        .. " jobs; give the option limit, and repeat purge until it answers 0")
    end
    ids[#ids + 1], bytes = id, bytes + jobs.size_of(self, id)
    id = next_job(self, states, queue, id)
  end
  standard.check_read(bytes, "jobs")
  for _, selected in ipairs(ids) do
    if primitives.fields(self.jobs, selected, "queue") == queue.name then
      jobs.remove(self, queue, selected)
    else -- a user's handler has deleted or moved it
      jobs.leave(self, queue, selected)
    end
  end
  return #ids
end

-- A user's handler or guard may have its own use for this argument.
local function selection_of(given)
  if type(given) ~= "table" then
    return {}
  end
  return service.options({ state = given.state, after = given.after,
    limit = given.limit }, LIST_OPTIONS)
end

function Admin.command:purge(name, options)
  service.text(name, "name")
  options = selection_of(options)
  local states = read_states(self, options.state)
  jobs.maybe_recount(self)
  local queue = queues.get(self, name)
  local count, was_sweeping = queues.length(queue), queues.unswept(self)
  if options.after or options.limit
     or options.state and queue[options.state] < count then
    return purge_some(self, queue, states, options)
  end
  jobs.purge(self, queue)
  jobs.sweep(self, queue, jobs.SWEPT_MAX)
  if not queues.unswept(self) then
    self:cancel(SWEEP)
  elseif not was_sweeping then
    standard.after(self, 0, SWEEP)
  end
  return count
end

local function sweep_page(self, count)
  jobs.sweep(self, queues.get(self, assert(queues.unswept(self))), count)
  if queues.unswept(self) then
    self:after(0, SWEEP)
  end
end

-- All purges share one timer, so that a tick removes only one page.
Admin.timer[SWEEP] = function(self)
  standard.fit_page(self, sweep_page, jobs.SWEPT_MAX)
end
attempts.own[Admin.timer[SWEEP]] = true

-- ---- dead jobs --------------------------------------------------------------

-- The attempts are not counted from 0 again: a worker with an earlier attempt
-- could then extend a later one. The library of commit c24d013f has not stored
-- how many were allowed, but a job has died of using them all.
local function revive(self, id, job, name)
  if job.attempt > 0 and not job.attempts then
    job.allowed = job.allowed or job.attempt
    job.attempts = job.attempt + job.allowed
  end
  jobs.move(self, id, job, name)
end

local function revive_one(self, name, receipt)
  local id = jobs.find(self, receipt)
  local dead = queues.get(self, name .. queues.DEAD)
  if not (id and jobs.is_free(self, dead, id)) then
    return { count = 0 }
  end
  revive(self, id, self.jobs[id], name)
  return { count = 1 }
end

-- A purge would also remove the older jobs that come back.
function Admin.ready:revive(name, options)
  read_page(self, options, REVIVE_OPTIONS)
  return not queues.get(self, service.text(name, "name")).purged,
    queues.room_topic(name)
end

function Admin.command:revive(name, options)
  local page = read_page(self, options, REVIVE_OPTIONS)
  if queues.get(self, service.text(name, "name")).purged then
    self:refuse("not_ready", "revive would have to wait") -- without the guard
  elseif page.job ~= nil then
    return revive_one(self, name, page.job)
  end
  local count, bytes, dead = 0, 0, queues.get(self, name .. queues.DEAD)
  local id = jobs.oldest(self, "free", dead, page.after)
  while id and count < page.limit and bytes <= 4 * PAGE_BYTES do
    local job = self.jobs[id]
    revive(self, id, job, name)
    page.after, count = id, count + 1
    bytes = bytes + jobs.bytes_of(name, service.size(job.value))
    id = jobs.oldest(self, "free", dead, id)
  end
  return { count = count, after = id and page.after }
end

service.default(Admin.query, "counts", "queues", "jobs")
service.default(Admin.command, "set_max_length", "purge", "revive")
service.default(Admin.ready, "revive")
service.default(Admin.timer, SWEEP)

forms.declare(Admin.command, {
  set_max_length = { "queue", "length|null" },
  purge = { "queue", "options?", options = LIST_OPTIONS },
  revive = { "queue", "options?", options = REVIVE_OPTIONS },
})
forms.declare(Admin.query, {
  counts = { "queue" },
  queues = { "prefix?", "after?" },
  jobs = { "queue", "options?", options = LIST_OPTIONS },
})

return Admin
