-- SPDX-License-Identifier: MIT
--
-- traffic.lua - sends the operations of a tour, and watches their effects.
--
-- The workload's own clients do not run. So the application is idle between
-- two attempts, and each operation belongs to one attempt.

local check_once = require "raft.internal.checker.once"
local cycle = require "raft.internal.harness.nemesis.cycle"
local history = require "raft.history"

---@class Traffic
---@field cluster Cluster
---@field workload OnceWorkload
---@field reader Client
---@field senders table[] each has a client, and at most one call in flight
---@field attempt Attempt? the current one
---@field appeared table<string, Attempt|false> when each id first had an effect
---@field vanished table<string, Attempt> when its effect disappeared
---@field done integer the number of ids in 'appeared'
---@field pending number the unfinished jobs at the last read
---@field latest TourRead? the last read that has succeeded
---@field at_rest TourRead? that one, when the application was last idle
---@field latency_us integer from a call to its effect, without faults
local Traffic = {}
Traffic.__index = Traffic

---@class TourRead: EffectsRead
---@field sent integer how many operations were sent before it

local traffic = {}

local SENDERS_MAX = 60 -- as for the option 'concurrency'
local PACE_US, POLL_US = 300 * 1000, 30 * 1000

-- After its last effect, a worker needs a moment until it waits for a job. An
-- earlier cut would stop it before it has one.
local IDLE_US = 500 * 1000

---@param cluster Cluster
---@param workload OnceWorkload
---@return Traffic
function traffic.new(cluster, workload)
  return setmetatable({ cluster = cluster, workload = workload, senders = {},
    reader = workload:new_client(cluster), appeared = {}, vanished = {},
    done = 0, pending = 0, latency_us = 0 }, Traffic)
end

local function free_sender(self)
  for number = 1, SENDERS_MAX do
    self.senders[number] = self.senders[number]
      or { process = number, client = self.workload:new_client(self.cluster) }
    if not self.senders[number].call then
      return self.senders[number]
    end
  end
end

--- Starts operations, and does not wait for their answers.
---@param count integer
function Traffic:send(count)
  for _ = 1, count do
    local sender = free_sender(self)
    if sender then
      sender.call = self.cluster:spawn(function()
        if self.workload:send(self.cluster, sender.client, sender.process)
           == nil then
          sender.process = history.next_process(sender.process)
        end
        sender.call = nil
      end)
    end
    self.cluster:sleep "10ms"
  end
end

--- Lists the calls in flight.
---@return Process[]
function Traffic:calls()
  local list = {}
  for _, sender in ipairs(self.senders) do
    if sender.call then
      table.insert(list, sender.call)
    end
  end
  return list
end

--- Reads the effects.
---@return boolean is_read
function Traffic:look()
  local sent = self.cluster:history():count()
  local effects, pending = self.workload:read_effects(self.reader, self.cluster)
  if not pending then
    return false
  end
  local counts = check_once.counts(effects)
  for id in pairs(counts) do
    if self.appeared[id] == nil then
      self.appeared[id], self.done = self.attempt or false, self.done + 1
    end
    self.vanished[id] = nil
  end
  for id in pairs(self.appeared) do
    if not counts[id] then
      self.vanished[id] = self.vanished[id] or self.attempt
    end
  end
  self.pending = pending
  self.latest = { ids = effects.ids, sent = sent,
    unsettled = "the tour goes on" }
  return true
end

--- Makes an attempt the current one, just before its fault. It gets the blame
--- for the operations that were sent for it, even if they have taken effect.
---@param attempt Attempt
function Traffic:blame(attempt)
  local operations = self.cluster:history().operations
  self.attempt = attempt
  for number = attempt.first, #operations do
    local id = check_once.id_text(operations[number].input)
    if self.appeared[id] ~= nil then
      self.appeared[id] = attempt
    end
  end
end

--- Counts the operations from a number on, by what the reads have shown.
---@param first integer
---@return integer with_effect
---@return integer without
function Traffic:count_from(first)
  local operations, count = self.cluster:history().operations, 0
  for number = first, #operations do
    if self.appeared[check_once.id_text(operations[number].input)] ~= nil then
      count = count + 1
    end
  end
  return count, #operations - first + 1 - count
end

--- Sends operations until a condition holds. It slows down, so that little work
--- piles up in an application that is still starting.
---@param limit_us number
---@param condition fun(): any
---@param spares_queue boolean? send less while jobs are unfinished
---@return boolean is_in_time
function Traffic:send_until(limit_us, condition, spares_queue)
  local cluster = self.cluster
  local began, due = cluster:now(), 0
  repeat
    if cluster:now() >= due then
      self:send(1)
      due = cluster:now() + PACE_US + (cluster:now() - began) / 4
        + (spares_queue and self.pending > 0 and 3 * PACE_US or 0)
    end
    cycle.sleep(cluster, POLL_US + (cluster:now() - began) / 100)
    if condition() then
      return true
    end
  until cluster:now() - began > limit_us
  return false
end

--- Sends operations until a new one has an effect. While older operations take
--- effect, the time limit begins again.
---@param limit_us number
---@return boolean is_in_time
function Traffic:await_flow(limit_us)
  local first = self.cluster:history():count() + 1
  repeat
    self:look()
    local done = self:count_from(1)
    if self:send_until(limit_us, function()
      return self:look() and self:count_from(first) > 0
    end, true) then
      return true
    end
  until self:count_from(1) == done
  return false
end

--- Waits until the application is idle. It does not wait long for unfinished
--- jobs, since their redelivery may take minutes.
---@param is_brief boolean? within a cell, where the blame is the same
function Traffic:drain(is_brief)
  local cluster, done, since = self.cluster, nil, 0
  repeat
    cluster:sleep "100ms"
    local wait_us = is_brief and 0 or IDLE_US
    if not self:look() or self.pending ~= 0 or self:calls()[1] then
      wait_us = is_brief and POLL_US
        or self.workload.options.quiet + 2 * self.latency_us
    end
    if self:count_from(1) ~= done then
      done, since = self:count_from(1), cluster:now()
    end
  until cluster:now() - since >= wait_us
  self.at_rest = self.latest
end

return traffic
