-- SPDX-License-Identifier: MIT
--
-- faults.lua - causes faults in member processes.
--
-- These methods mirror those of the simulator (sim/simulation.lua). They
-- send signals to the processes, or fault commands to the members
-- (core/uv/faults.h). When a member restarts, it is sent the commands for its
-- ongoing faults again. A fault that cannot be injected into real processes
-- ends the run as "not applicable". Links that are cut in one iteration of the
-- event loop get the same timestamp, so that reports show them as one fault.

local not_applicable = require("raft.internal.chaos.process").not_applicable

---@class RealCluster
local RealCluster = {}

local CLIENTS = 0

-- ---- network --------------------------------------------------------------

local function link_key(from, to)
  return ("%d>%d"):format(from, to)
end

-- Applies a link's current state (cut or not) at both ends. While the link is
-- cut, the sender sends nothing, and the receiver ignores what arrives. With
-- network namespaces (self.hosts), the relay drops the packets instead.
local function send_link(self, from, to)
  local is_cut = (self.cuts[link_key(from, to)] or 0) > 0
  if self.hosts then
    self.hosts:cut(from, to, is_cut)
    return
  end
  if from ~= CLIENTS then
    self.members[from]:set_fault("cut " .. to, is_cut and "cut " .. to,
      "mend " .. to)
  end
  if to ~= CLIENTS then
    self.members[to]:set_fault("deafen " .. from, is_cut and "deafen " .. from,
      "hear " .. from)
  end
end

--- Blocks messages in one direction. The id 0 stands for all clients.
---@param from integer
---@param to integer
function RealCluster:cut(from, to)
  local key = link_key(from, to)
  self.cuts[key] = (self.cuts[key] or 0) + 1
  if self.cuts[key] == 1 then
    send_link(self, from, to)
  end
  self.counts.partitions = (self.counts.partitions or 0) + 1
  self.records:note(self.iteration_time, "sim.cut", 0, { from = from, to = to })
end

--- Undoes one call of cluster:cut. A link that was cut twice stays blocked
--- until it is mended twice.
---@param from integer
---@param to integer
function RealCluster:mend(from, to)
  local key = link_key(from, to)
  if (self.cuts[key] or 0) > 0 then
    self.cuts[key] = self.cuts[key] - 1
    if self.cuts[key] == 0 then
      send_link(self, from, to)
    end
    self.records:note(self.iteration_time, "sim.mend", 0,
      { from = from, to = to })
  end
end

--- Delays messages in one direction.
---@param from integer
---@param to integer
---@param us integer extra delay for each message; 0 removes the delay
function RealCluster:slow_link(from, to, us)
  if from == CLIENTS then
    not_applicable("real members cannot delay messages from clients")
  end
  self.members[from]:set_fault("slow " .. to,
    us > 0 and ("slow_link %d %.0f"):format(to, us),
    ("slow_link %d 0"):format(to))
  self.slow_links[link_key(from, to)] = us > 0 and { from, to } or nil
  self.counts.slow_links = self.counts.slow_links + (us > 0 and 1 or 0)
  self.records:note(self.iteration_time, "sim.slow_link", 0,
    { from = from, to = to, by = us })
end

--- Restores all links that were cut or slowed down.
function RealCluster:heal()
  for from = 0, self.member_count do
    for to = 0, self.member_count do
      if (self.cuts[link_key(from, to)] or 0) > 0 then
        self.cuts[link_key(from, to)] = 0
        send_link(self, from, to)
      end
      if self.slow_links[link_key(from, to)] then
        self:slow_link(from, to, 0)
      end
    end
  end
  self.records:note(self.iteration_time, "sim.heal")
end

--- Closes the connections between two members.
---@param from integer
---@param to integer
function RealCluster:reset(from, to)
  self.counts.resets = self.counts.resets + 1
  for _, pair in ipairs { { from, to }, { to, from } } do
    if pair[1] ~= CLIENTS then
      self.members[pair[1]]:send("reset " .. pair[2])
    end
  end
  self.records:note(self:now(), "sim.reset", 0, { from = from, to = to })
end

--- Sets a fault rate or a delay for all messages.
---@param name string see core/fault/net.h; with namespaces also "bandwidth"
---@param value integer 0 switches the fault off
function RealCluster:set(name, value)
  if name == "bandwidth" then
    self.hosts:set(name, value)
    return
  end
  for _, member in ipairs(self.members) do
    member:set_fault("set " .. name, value > 0
      and ("set %s %.0f"):format(name, value), ("set %s 0"):format(name))
  end
end

-- ---- processes ------------------------------------------------------------

-- Adds a trace record saying that a member was killed or crashed, and
-- increments the counter named 'count'. The member's remaining output is read
-- first, so that the new record comes last.
local function ended(self, id, kind, count)
  self.records:read(id)
  self.records:note(self:now(), kind, id)
  self.counts[count] = self.counts[count] + 1
end

---@param ids integer[]
function RealCluster:freeze(ids)
  for _, id in ipairs(ids) do
    self.members[id]:freeze()
  end
end

--- Ends the process of a member.
---@param id integer
function RealCluster:kill(id)
  local member = self.members[id]
  self:note_promises(member)
  -- What a lying disk holds back is in the process, and must outlive it.
  if member.has_lied and member:crash(-1) or member:kill() then
    ended(self, id, "sim.kill", "kills")
  end
end

-- A random number below this bound selects the unsynced sectors that survive a
-- crash.
local BITS = 2 ^ 30

--- Simulates a power failure of a member.
---@param id integer
---@param keeps string? "contents": all written data survives, but unsynced
--- changes to the directory, such as new files and renames, are lost
function RealCluster:crash(id, keeps)
  local bits = keeps == "contents" and -1 or self.generator:number(BITS)
  if self.hosts then
    self.hosts:vanish(id)
  end
  self:note_promises(self.members[id])
  if self.members[id]:crash(bits) then
    ended(self, id, "sim.crash", "crashes")
  end
end

function RealCluster:pause(id)
  if self.members[id]:pause() then
    self.counts.pauses = self.counts.pauses + 1
    self.records:note(self:now(), "sim.pause", id)
  end
end

function RealCluster:resume(id)
  if self.members[id]:resume() then
    self.records:note(self:now(), "sim.resume", id)
  end
end

-- ---- admin requests -------------------------------------------------------

function RealCluster:transfer(leader, to, _, is_brief)
  self.members[leader]:operate("transfer", { to }, is_brief)
end

function RealCluster:refusal(id)
  local member = self.members[id]
  if member.paused then
    return "the leader is paused", "busy"
  elseif member.request_code ~= "timeout" then
    return member.request_message, member.request_code
  end
end

function RealCluster:snapshot(id)
  self.members[id]:operate("snapshot", {})
end

-- ---- clocks ---------------------------------------------------------------

function RealCluster:jump(id, us)
  local member = self.members[id]
  member.wall = (member.wall or 0) + us
  member:send(("jump %.0f"):format(us))
  -- A restart resets the member's clock. So after each start, the member is
  -- sent the sum of all its jumps.
  member:store_fault("jump", member.wall ~= 0
    and ("jump %.0f"):format(member.wall))
  self.counts.jumps = self.counts.jumps + 1
  self.records:note(self:now(), "sim.clock", id,
    { back = us < 0, by = math.abs(us) })
end

function RealCluster:drift(id, ppm)
  self.members[id]:set_fault("drift", ppm ~= 0 and ("drift %.0f"):format(ppm),
    "drift 0")
  self.counts.drifts = self.counts.drifts + (ppm ~= 0 and 1 or 0)
  self.records:note(self:now(), "sim.drift", id,
    { slower = ppm < 0, by = math.abs(ppm) })
end

-- ---- disks ----------------------------------------------------------------

local function note_disk(self, kind, count, id, on)
  self.records:note(self:now(), kind, id, { on = on })
  self.counts[count] = self.counts[count] + (on and 1 or 0)
end

function RealCluster:slow(id, us)
  local was = self.members[id].set_faults.slow
  self.members[id]:set_fault("slow", us > 0 and ("sync %.0f"):format(us),
    "sync 0")
  if us > 0 or was then
    note_disk(self, "sim.disk_slow", "slow_disks", id, us > 0)
  end
end

--- Limits the free space of a disk.
---@param id integer
---@param bytes integer? nil: no limit
function RealCluster:fill(id, bytes)
  local member = self.members[id]
  local was = member.set_faults.left
  local line = bytes and ("left %.0f"):format(bytes)
  if bytes == 0 then
    line = "left 0 1"
  end
  member:set_fault("left", line, "left -1")
  member.faulted = member.faulted or bytes ~= nil
  if bytes or was then
    note_disk(self, "sim.disk_full", "disk_fulls", id, bytes ~= nil)
  end
end

function RealCluster:fail(id, part, nth)
  if part ~= "disk" then
    not_applicable("real members have no " .. part .. " that fails")
  end
  local member = self.members[id]
  member:send(("fail %.0f"):format(nth))
  if nth > 0 then
    member.faulted = true
    self.counts.disk_failures = self.counts.disk_failures + 1
    self.records:note(self:now(), "sim.disk_failed", id)
  end
end

function RealCluster:lie(id, word)
  local lies = word == "on"
  local member = self.members[id]
  member:set_fault("lie", lies and "lie 1", "lie 0")
  member.has_lied = member.has_lied or lies
  self.records:note(self:now(), "sim.lie", id, { on = lies })
end

return RealCluster
