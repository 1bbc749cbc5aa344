-- SPDX-License-Identifier: MIT
--
-- relay.lua - decides to whom the holder passes a signal on.
--
-- One signal may arrive three times: at the front, at the holder, and at a
-- probe. The probe is a sibling of the command in a process group of its
-- own. So it gets only what is sent to every process, as when systemd stops a
-- unit. Then the command has the signal already.

local core = require "raft.core"
local process_tree = require "raft.internal.cli.client.lock.process_tree"
local signal_probe = require "raft.internal.cli.client.lock.signal_probe"

local posix = core.posix

---@class raft.cli.lock.Arrival
---@field time number
---@field front string? the word of the front's message
---@field holder true?
---@field probe true?

---@class raft.cli.lock.Relay
---@field probe raft.cli.lock.SignalProbe?
---@field arrivals table<integer, raft.cli.lock.Arrival> by signal
---@field next_look number
local Relay = {}
Relay.__index = Relay

local SPREAD_US = 100 * 1000 -- for a sender to reach all processes
local FRONT_US = 1000 * 1000 -- for the front to report what all others have got

---@param job raft.cli.lock.Job
---@return raft.cli.lock.Relay
function Relay.new(job)
  local self = setmetatable({ arrivals = {}, next_look = 0 }, Relay)
  if job.is_listed then
    self.probe = signal_probe.new(job.caught, true)
  end
  return self
end

---@param number integer a signal
---@return raft.cli.lock.Arrival
function Relay:arrival(number)
  self.arrivals[number] = self.arrivals[number] or { time = core.now() }
  return self.arrivals[number]
end

-- A command may leave the unit, as under systemd-run --scope.
---@param members raft.cli.lock.ProcessTree
local function is_in_unit(members)
  return members.code ~= nil
    or process_tree.read(members.pid, "cgroup")
      == process_tree.read("self", "cgroup")
end

--- Returns the signals that are due, each with who has it already: "all", or a
--- word of link.lua.
---@param members raft.cli.lock.ProcessTree
---@return table<integer, string>
function Relay:take(members)
  local now, due = core.now(), {}
  if self.probe and (next(self.arrivals) or now >= self.next_look) then
    self.next_look = now + SPREAD_US
    for number in pairs(self.probe:take()) do
      self:arrival(number).probe = true
    end
  end
  for number in posix.take_signal do
    self:arrival(number).holder = true
  end
  for number, at in pairs(self.arrivals) do
    if at.holder and at.probe and is_in_unit(members) then
      if at.front or now >= at.time + FRONT_US then
        due[number], self.arrivals[number] = "all", nil
      end
    elseif now >= at.time + SPREAD_US then
      self.arrivals[number] = nil
      if at.front or at.holder then
        due[number] = at.front or "signal"
      end
    end
  end
  return due
end

--- Ends the probe, which would count as a process that the command has left.
---@param members raft.cli.lock.ProcessTree
function Relay:end_probe(members)
  if self.probe then
    local pid = self.probe:close()
    while pid and members:reap() and posix.kill(pid, 0) do
      core.poll({}, {}, 1000)
    end
    self.probe = nil
  end
end

return Relay
