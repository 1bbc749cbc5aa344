-- SPDX-License-Identifier: MIT
--
-- services.lua - the workloads lock, jobs and watch.

local User = require "raft.internal.harness.workload.user"
local minority = require "raft.internal.harness.workload.minority"
local options = require "raft.internal.support.options"
local progress = require "raft.internal.harness.workload.progress"
local promises = require "raft.internal.harness.workload.promises"
local quantity = require "raft.internal.support.quantity"

local duration_text = quantity.duration_text

---@class ServiceWorkload: Workload
---@field name "lock"|"jobs"|"watch"
---@field options table the validated options
local Workload = {}
Workload.__index = Workload

local services = { Workload = Workload }

---@class ServiceWorkloadOptions
---@field keys integer? how many locks, queues or keys; default: 2
---@field ttl string? the time to live of a lock or a taken job; default: "1s"
---@field keep integer? how many events the machine keeps; default: 10000
---@field pause string? average pause between two operations; default: "50ms"
---@field timeout string? the timeout of each call, on top of its wait; default:
--- "1s"
---@field churn integer? if it is above 0, clients give up waiting, or die and
--- leave up to 'churn' waiters in the wait queue; default: 0
---@field broken "full"|"stall"|"pause"|"any"? how a minority of the members
--- breaks for the rest of the run: by a full disk, a stalled machine, or a
--- pause
---@field within string? a live client must be [served within this
--- time](docs/reference/nemeses.md#workloads-for-services)

local SCHEMA = {
  broken = { "one_of", words = { "full", "stall", "pause", "any" } },
  churn = { "whole", max = 10000, default = 0 },
  keep = { "whole", min = 1, default = 10000 },
  keys = { "whole", min = 1, max = 1000, default = 2 },
  pause = { "duration", min = 1, default = "50ms" },
  timeout = { "duration", min = 1, default = "1s" },
  ttl = { "duration", min = 1000, default = "1s" },
  within = { "duration", min = 1000 },
}

local MACHINES = { lock = "raft.services.lock", jobs = "raft.services.queue",
  watch = "raft.services.store" }
local READ_WAIT_US = 2 * 1000 * 1000

-- ---- what clients do --------------------------------------------------------

local step, finish = {}, {}

local function renew(user, name, token)
  local ttl = user.options.ttl
  user:call({ "renew", name, { token, ttl } }, "propose",
    { "renew", name, token, duration_text(ttl) })
  if user.progress then
    user.grant.ends = user.cluster:now() + user.progress.lease
  end
end

local function release(user, name, token)
  local ok = user:call({ "release", name, token }, "propose",
    { "release", name, token })
  if ok and user.progress then
    user.grant.ends = math.min(user.grant.ends, user.cluster:now())
  end
end

function step.lock(user)
  local name, ttl = user:any_key(), user.options.ttl
  local ok, token = user:obtain({ "acquire", name, ttl },
    { "acquire", name, user:unique(), duration_text(ttl) },
    { what = "the lock " .. name, key = name }, 2 * ttl)
  if not ok then
    return
  end
  for _ = 1, user.cluster:random(3) - 1 do
    user:pause(ttl / 8)
    renew(user, name, token)
  end
  if user.cluster:random(3) > 1 then
    release(user, name, token)
  end
end

function finish.lock(user)
  for key = 1, user.options.keys do
    local name, ttl = "k" .. key, user.options.ttl
    if not user:await({ "acquire", name, ttl },
      { "acquire", name, "final", duration_text(ttl) }, user:last_wait()) then
      error("workload lock: " .. name .. " never becomes free", 0)
    end
  end
end

local function put(user, name)
  local _, id = user:insist({ what = "an answer to put" }, function()
    local value = user:unique()
    return user:call({ "put", name, value }, "propose", { "put", name, value })
  end)
  if user.progress then
    user.progress:delay_job(name, id, user.cluster:now())
  end
end

local function done(user, name, job)
  if user.progress then
    user.progress:end_job(name, job.id)
  end
  user:call({ "done", name, job.id }, "propose", { "done", job.id })
end

function step.jobs(user)
  local name, ttl, waits = user:any_key(), user.options.ttl, user.progress
  local role = user.cluster:random(2)
  if waits then -- workers then never give up, so some clients must only put
    role = user.number % 3
  end
  if role == 1 then
    return put(user, name)
  end
  local is_finished = user.cluster:random(4) > 1
  local ok, job = user:obtain({ "take", name, ttl },
    { "take", name, duration_text(ttl) },
    { what = "a job of " .. name, key = name,
      there = waits and function() return waits:first_job(name) end }, ttl / 2)
  if ok and is_finished then
    done(user, name, job)
  end
end

function finish.jobs(user)
  local history = user.cluster:history()
  for key = 1, user.options.keys do
    local name, ttl = "k" .. key, user.options.ttl
    repeat
      local is_due = promises.unfinished(history.operations, name)
      local ok, job = user:await({ "take", name, ttl },
        { "take", name, duration_text(ttl) },
        is_due and user:last_wait() or 0)
      if ok then
        done(user, name, job)
      end
    until not ok
  end
end

-- Returns whether the reader should ask again at once.
local function read(user, opts)
  local ok, answer, code = user:call({ "read", "changes", user.position },
    "query", { "events", "changes", user.position }, opts)
  if ok then
    user.position = answer.position
  elseif code == "position_lost" then
    user.position = nil
  end
  return not ok or answer.more
end

local function write(user)
  user:insist({ what = "an answer to set" }, function()
    local key, value = user:any_key(), user:unique()
    return user:call({ "write", key, value }, "propose", { "set", key, value })
  end)
  if user.progress then
    table.insert(user.progress.written, user.cluster:now())
  end
end

-- Waits for the position to change. The Nth event is there at the latest when N
-- writes are acknowledged.
local function follow(user)
  local position, wait = user.position, { what = "a position" }
  if position and user.progress then
    local number = promises.number_of(position) + 1
    local written = user.progress.written
    wait = { what = ("event %d"):format(number),
      there = function() return written[number] or math.huge end }
  end
  user:insist(wait, function()
    read(user, { read = "follower", wait = user:wait_of(READ_WAIT_US) })
    return user.position ~= position
  end)
end

function step.watch(user)
  if user.number % 2 == 1 then
    return write(user)
  end
  local fate = user:fate()
  if fate == "die" then -- leaves its query behind, and keeps its position
    user.client:start("query", { "events", "changes", user.position },
      { read = "follower", wait = user:wait_of(READ_WAIT_US) })
    user:restart()
  elseif fate == "give_up" then
    read(user, { read = "follower", wait = user:wait_of(user.options.ttl / 4) })
  else
    follow(user)
  end
  if user.cluster:random(20) == 1 then
    user:pause(20 * user.options.pause) -- a slow reader
  end
end

function finish.watch(user)
  for _ = 1, 1000 do
    if not read(user) then
      return
    end
  end
  error("workload watch: expected the last event, got no end", 0)
end

-- ---- the workload -----------------------------------------------------------

--- Repeats operations until the duration of the scenario is over.
---@param cluster Cluster
---@param process integer the client's number in the history, from 1
function Workload:client(cluster, process)
  local o = self.options
  local user = User.new(cluster, process, o, o.timeout)
  if o.within then
    user.progress = progress.join(cluster, process, o.within,
      self.name == "watch" and 0 or o.ttl)
  end
  if o.broken then
    minority.start(cluster, o.broken, 10 * o.pause, user.progress)
  end
  while cluster:is_running() do
    step[self.name](user)
    user:pause(o.pause)
  end
end

--- Takes every lock, job or event, after the faults have ended.
---@param cluster Cluster
function Workload:finish(cluster)
  finish[self.name](User.new(cluster, promises.FINAL, self.options,
    10 * 1000 * 1000))
end

---@param history History
---@return boolean? ok nil: the faults left no time to test the option within
---@return string? message
---@return table? detail
function Workload:judge(history)
  local message, culprit = promises[self.name](history.operations, self.options)
  local lack = progress.lack(history)
  if lack and not message then
    return nil, self.name .. ": " .. lack, { verdict = "unknown" }
  end
  return not message, message and self.name .. ": " .. message,
    culprit and { operation = culprit.number }
end

---@param name "lock"|"jobs"|"watch"
---@param opts ServiceWorkloadOptions?
---@return ServiceWorkload
function services.new(name, opts)
  return setmetatable({ name = name, machine = MACHINES[name],
    names_machine = true, -- see traits.lua
    options = options.check("workload." .. name, opts, SCHEMA, 2) }, Workload)
end

return services
