-- SPDX-License-Identifier: MIT
--
-- model.lua - a client that has a queue and its dead jobs to itself, and so
-- knows every answer. It keeps the jobs in a list, and raises an error at the
-- first answer that differs. Timers fire only when it gives a job back.

local null = require("raft").null
local json = require "raft.internal.support.json"

local Model = {}
Model.__index = Model

--- A service in which a purge takes one entry for each job, and in which no
-- wrong count mends itself.
Model.SOURCE = [[
  local jobs = require "raft.services.queue.jobs"
  jobs.SWEPT_MAX, jobs.maybe_recount = 1, function() end
  require("raft.services.queue.queues").OPEN_MAX = 1
  S = service.new((require "raft.services.queue"))
]]

local STATES = { "free", "taken", "delayed" }

--- 'link' has run(command) and ask(question), which return a result, or nil and
--- a code; random(n); and pause(), which lets timers fire.
function Model.new(link, name)
  return setmetatable({ link = link, name = name, dead = name .. "/dead",
    jobs = {}, gone = {}, values = 0 }, Model)
end

local function expect(what, wanted, got)
  wanted, got = json.encode { wanted }, json.encode { got }
  if wanted ~= got then
    error(("%s: expected %s, got %s"):format(what, wanted, got), 0)
  end
end

function Model:pick(list)
  return list[1] and list[self.link.random(#list)]
end

function Model:any_queue()
  return self:pick { self.name, self.name, self.dead }
end

function Model:select(name, state)
  local list = {}
  for _, job in ipairs(self.jobs) do
    if job.queue == name and job.state == (state or job.state) then
      list[#list + 1] = job
    end
  end
  return list
end

function Model:remove(job)
  for i, other in ipairs(self.jobs) do
    if other == job then
      self.gone[#self.gone + 1] = table.remove(self.jobs, i)
    end
  end
end

-- ---- steps ------------------------------------------------------------------

local act = {}

function act.put(self)
  local link, values = self.link, {}
  local options = { attempts = link.random(2),
    delay = ({ "1d" })[link.random(4)] }
  for i = 1, link.random(4) do
    values[i], self.values = self.values + 1, self.values + 1
  end
  local ids, code
  if #values == 1 then
    ids, code = link.run { "put", self.name, values[1], options }
    ids = ids and { ids }
  else
    ids, code = link.run { "put_many", self.name, values, options }
  end
  if #self:select(self.name) + #values > (self.max or math.huge) then
    return expect("put", #values > self.max and "too_large" or "not_ready",
      code)
  end
  expect("put", #values, code or #ids)
  for i, id in ipairs(ids) do
    table.insert(self.jobs, { id = id, queue = self.name, value = values[i],
      state = options.delay and "delayed" or "free", attempt = 0,
      allowed = options.attempts, left = options.attempts })
  end
end

function act.take(self)
  local name, count = self:any_queue(), self.link.random(3)
  local free = self:select(name, "free")
  local taken, code
  if count == 1 then
    taken, code = self.link.run { "take", name, "1d" }
    taken = taken and { taken }
  else
    taken, code = self.link.run { "take_many", name, "1d", count }
  end
  expect("take", free[1] and math.min(count, #free) or "not_ready",
    code or #taken)
  for i, got in ipairs(taken or {}) do
    local job = free[i]
    job.state, job.attempt, job.left = "taken", job.attempt + 1, job.left - 1
    expect("take", { job.id, job.value, job.attempt },
      { got.id, got.value, got.attempt })
  end
end

function act.done(self)
  local job, gone = self:pick(self.jobs), self.gone[#self.gone]
  if job and gone then
    expect("done", { false, true, false },
      self.link.run { "done_many", { gone.id, job.id, job.id } })
  elseif job then
    expect("done", true, self.link.run { "done", job.id })
  end
  self:remove(job)
end

local function await_free(self, job)
  for _ = 1, 200 do
    self.link.pause()
    local page = self.link.ask { "jobs", job.queue,
      { state = "free", after = job.id - 1, limit = 1 } }
    if page.jobs[1] and page.jobs[1].id == job.id then
      return
    end
  end
  error("expected a job that was given back in " .. job.queue, 0)
end

function act.give_back(self)
  local job = self:pick(self:select(self:any_queue(),
    self:pick { "taken", "taken", "delayed" }))
  if job then
    expect("extend", true, self.link.run { "extend", job.id, job.attempt, 0 })
    job.state = "free"
    if job.left <= 0 then
      job.queue = self.dead
    end
    await_free(self, job)
  end
end

function act.purge(self)
  local name = self:any_queue()
  local purged = self:select(name)
  expect("purge", #purged, self.link.run { "purge", name })
  for _, job in ipairs(purged) do
    self:remove(job)
  end
end

function act.revive(self)
  local free, limit = self:select(self.dead, "free"), self.link.random(3)
  local answer, code = self.link.run { "revive", self.name, { limit = limit } }
  if code == "not_ready" then
    return -- a purge is under way
  end
  expect("revive", { count = math.min(limit, #free),
    after = free[limit + 1] and free[limit].id }, answer)
  for i = 1, answer.count do
    free[i].queue, free[i].left = self.name, free[i].allowed
  end
end

function act.limit(self)
  self.max = ({ 3, 8 })[self.link.random(4)]
  expect("set_max_length", #self:select(self.name),
    self.link.run { "set_max_length", self.name, self.max or null })
end

-- ---- what the questions must answer -----------------------------------------

function Model:counts(name)
  local counts = { dead = #self:select(name .. "/dead"),
    max_length = name == self.name and self.max or nil }
  for _, state in ipairs(STATES) do
    counts[state] = #self:select(name, state)
  end
  return counts
end

function act.list_jobs(self)
  local name, state = self:any_queue(), STATES[self.link.random(5)]
  local wanted, got, after = {}, {}, nil
  for i, job in ipairs(self:select(name, state)) do
    wanted[i] = { job.id, job.state, job.value, job.attempt }
  end
  repeat
    local page = self.link.ask { "jobs", name,
      { state = state, after = after, limit = 3 } }
    for _, job in ipairs(page.jobs) do
      got[#got + 1] = { job.id, job.state, job.value, job.attempt }
    end
    after = page.after
  until not after
  expect("jobs", wanted, got)
end

function act.list_queues(self)
  local wanted = {}
  for _, name in ipairs { self.name, self.dead } do
    local counts = self:counts(name)
    if self:select(name)[1] or counts.max_length then
      wanted[#wanted + 1], counts.name = counts, name
    end
  end
  expect("queues", { queues = wanted }, self.link.ask { "queues", self.name })
end

local STEPS = { "put", "put", "put", "take", "take", "take", "give_back",
  "give_back", "give_back", "give_back", "done", "purge", "revive", "limit",
  "list_jobs", "list_queues" }

--- Takes a random step, and compares the counts.
function Model:step()
  act[self:pick(STEPS)](self)
  expect("counts", self:counts(self.name),
    self.link.ask { "counts", self.name })
end

return Model
