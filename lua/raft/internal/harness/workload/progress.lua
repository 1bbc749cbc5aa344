-- SPDX-License-Identifier: MIT
--
-- progress.lua - checks that the live clients of a workload are served.
--
-- A wait counts only while nothing excuses it. Its clock starts again
--
-- * when a fault ends, because no bound holds without a majority. Members that
--   workload/minority.lua has broken are no excuse;
-- * when a lease ends that may have covered the thing. An outage stretches
--   leases, so that is at least one ttl after the last fault;
-- * when a client is served that may stand ahead in the line. One that asked
--   much later is no excuse, so a client that starves is found too.
--
-- Each client must be served, so the check runs beside the clients: a history
-- shows neither the faults nor which clients are alive.

local active_faults = require "raft.internal.harness.nemesis.active"

---@class ProgressWait
---@field client integer
---@field what string such as "the lock k1"
---@field since number when the client first asked
---@field key string? the line in which it waits
---@field there (fun(): number)? since when the thing has been there; the answer
--- may lie in the future. Default: always

---@class ProgressGrant a lock or job that a client got, or may have got
---@field asked number when its client first asked
---@field at number? when it was answered; nil: the outcome is unknown
---@field ends number until when it may hold up the line

---@class Progress the waits of one run; all times are microseconds
---@field within number the bound
---@field lease number the longest lease, by the clock of the run
---@field calm_since number when the last fault ended; math.huge during a fault
---@field disturbed_at number when a fault method of the cluster was last called
---@field fault_calls integer how often they had been called at 'looked_at'
---@field looked_at number
---@field clients integer the highest number of a client
---@field has_checked boolean? a wait could have exceeded the bound
---@field remarks string[] what a failure should mention
---@field waits table<integer, ProgressWait> by client
---@field grants table<string, ProgressGrant[]> by key, the oldest first
---@field free_at table<string, table<any, number>> open jobs, by key and id
---@field is_done table<any, boolean> by the id of a job
---@field written number[] when each write was acknowledged
local Progress = {}
Progress.__index = Progress

local progress = {}

local DRIFT = 17 / 16 -- a member's clock may be that much slower than the run's
local LOOKS = 8 -- checks within one bound

-- By history. A Progress refers to neither its history nor its cluster, since
-- Lua 5.1 would then never free them.
local runs = setmetatable({}, { __mode = "k" })

-- ---- what clients report ----------------------------------------------------

--- Notes that a client got a lock or a job, or may have got one.
---@param key string
---@param asked number
---@param now number
---@param is_sure boolean
---@return ProgressGrant
function Progress:grant(key, asked, now, is_sure)
  local grants = self.grants[key] or {}
  local grant = { asked = asked, ends = now + self.lease }
  if is_sure then
    grant.at = now
  end
  self.grants[key], grants[#grants + 1] = grants, grant
  return grant
end

--- Notes that a job is not free before 'time'. The answer to its put may come
--- after that to a take or to done.
---@param key string
---@param id any
---@param time number
function Progress:delay_job(key, id, time)
  local free_at = self.free_at[key] or {}
  if not self.is_done[id] then
    self.free_at[key], free_at[id] = free_at, math.max(free_at[id] or 0, time)
  end
end

---@param key string
---@param id any a job that a client has taken, and is about to finish
function Progress:end_job(key, id)
  self.is_done[id], self.free_at[key][id] = true, nil
end

--- Returns since when a queue has had a job that is surely free.
---@param key string
---@return number
function Progress:first_job(key)
  local first = math.huge
  for _, time in pairs(self.free_at[key] or {}) do
    first = math.min(first, time)
  end
  return first
end

-- ---- faults -----------------------------------------------------------------

local function count_fault_calls(cluster)
  local sum = 0
  for _, count in pairs(cluster.counts) do
    sum = sum + count
  end
  return sum
end

-- Only ready-made faults tell when they end. After any other, the majority may
-- be gone for good.
local function look_at_faults(self, cluster)
  local active, calls = active_faults.of(cluster), count_fault_calls(cluster)
  local last = 0
  for _, band in ipairs(active.bands) do
    last = math.max(last, band.to or math.huge)
  end
  if calls > self.fault_calls then
    local is_known = math.max(last, active.acted_at) >= self.looked_at
    self.disturbed_at = math.max(self.disturbed_at,
      is_known and cluster:now() or math.huge)
  end
  self.calm_since = math.max(last, self.disturbed_at)
  self.fault_calls, self.looked_at = calls, cluster:now()
end

--- Causes a lasting fault that the cluster must get over within the bound.
---@param cluster Cluster
---@param inflict fun(): string returns a description
function Progress:allow_fault(cluster, inflict)
  look_at_faults(self, cluster)
  self.remarks[#self.remarks + 1] = inflict()
  self.disturbed_at = math.max(self.disturbed_at, cluster:now())
  self.fault_calls = count_fault_calls(cluster)
end

-- ---- the check --------------------------------------------------------------

-- Returns the time from which nothing excuses a wait.
local function owed_since(self, wait)
  local start = math.max(wait.since, self.calm_since)
  local from, passed_at = math.max(start, self.calm_since + self.lease), nil
  for _, grant in ipairs(self.grants[wait.key] or {}) do
    if grant.asked < start + self.within then
      from, passed_at = math.max(from, grant.ends), nil
    else
      passed_at = passed_at or grant.at
    end
  end
  local there = wait.there and wait.there() or 0
  return math.max(from, math.min(there, passed_at or there))
end

local function fail(self, wait, now, owed)
  local text = ("workload: client %d has waited %.3f s for %s. Expected it"
    .. " within %.3f s, but for %.3f s no fault, lease or earlier client was in"
    .. " its way"):format(wait.client, (now - wait.since) / 1e6, wait.what,
    self.within / 1e6, owed / 1e6)
  if self.remarks[1] then
    text = ("%s (%s)"):format(text, table.concat(self.remarks, ", "))
  end
  error(text, 0)
end

local function check(self, now)
  local worst, longest = nil, self.within
  for client = 1, self.clients do
    local wait = self.waits[client]
    local owed = wait and now - owed_since(self, wait)
    if owed and owed > longest then
      worst, longest = wait, owed
    end
  end
  if worst then
    fail(self, worst, now, longest)
  elseif now - self.calm_since - self.lease > self.within then
    self.has_checked = true
  end
end

local function supervise(self, cluster)
  while cluster:is_running() do
    look_at_faults(self, cluster)
    check(self, cluster:now())
    cluster:sleep(("%.0fus"):format(self.within / LOOKS))
  end
end

--- Returns the waits of a run. The first client starts the check.
---@param cluster Cluster
---@param client integer
---@param within number
---@param ttl number of leases; 0: there are none
---@return Progress
function progress.join(cluster, client, within, ttl)
  local self = runs[cluster:history()]
  if not self then
    self = setmetatable({ within = within, lease = ttl * DRIFT, clients = 0,
      waits = {}, grants = {}, free_at = {}, is_done = {}, written = {},
      remarks = {}, fault_calls = 0, looked_at = cluster:now(),
      disturbed_at = cluster:now() }, Progress)
    runs[cluster:history()] = self
    cluster:spawn(supervise, self, cluster)
  end
  self.clients = math.max(self.clients, client)
  return self
end

--- Says why a run has not tested the bound. A replay has no live clients.
---@param history History
---@return string?
function progress.lack(history)
  local self = runs[history]
  if self and not self.has_checked then
    return ("option within: expected more than %.3f s without a fault, and only"
      .. " faults of raft.nemesis; end them earlier with nemesis.during")
      :format((self.within + self.lease) / 1e6)
  end
end

return progress
