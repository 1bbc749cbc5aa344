-- SPDX-License-Identifier: MIT
--
-- script.lua - leads any Raft into one situation, step by step.
--
-- A script decides who times out, and what becomes of messages (trap.lua). It
-- does only what a slow machine or a network could do, so no correct Raft
-- breaks a safety rule under it. If a Raft does not do what the script waits
-- for, the script is "missed": it ends there. That alone is no failure, since a
-- correct Raft may avoid a situation. But none may avoid being elected.

local rules = require "raft.lab.rules"
local trap = require "raft.lab.trap"
local user_line = require "raft.internal.support.user_code.user_line"

---@class LabScript
---@field cluster Cluster
---@field handle ProgramHost|raft.core.Sim a host has the methods of both
---@field monitor LabMonitor
---@field sent LabSent[] all messages of the run
---@field traps LabTrap[]
---@field timers table<integer, "free"|"frozen"> members that are not as usual
---@field process Process runs the scenario's function
---@field offered integer how many commands it has made up
---@field missed string? the line that has waited in vain
---@field awaited string? what it has waited for
local Script = {}
Script.__index = Script

local script = {}

-- The script looks at the run every millisecond. So it sees each message while
-- it is in flight, and each sync before it ends.
local DELAY_US = 3000
script.SIM_OPTIONS = { delay_min_us = DELAY_US, delay_max_us = DELAY_US,
  sync_min_us = 2000, sync_max_us = 2000 }

local PATIENCE = "2s" -- three of the longest election timeouts

-- A candidate may count its votes in a later turn, and be deposed before that.
local UNUSED_MAJORITIES_MAX = 2

-- Brings the traps and the members' timers up to date.
local function look(self)
  for _, one in ipairs(self.traps) do
    one:look()
  end
  for id, member in ipairs(self.monitor.members) do
    local mode = self.timers[id]
    local is_held = mode == "frozen" or not mode and member.role ~= "leader"
    if is_held ~= (member.kept.are_timers_held or false) then
      member.kept.are_timers_held = is_held
      self.handle:hold_timers(id, is_held and "on" or "off")
    end
  end
end

-- ---- waiting and judging ----------------------------------------------------

local function miss(self, what)
  self.awaited = what
  self.missed = (user_line.place() or ""):gsub(": $", "")
  self.process:stop()
  self.cluster:sleep "1ms" -- never returns
end

--- Waits until 'condition' returns a true value. At the timeout, the script is
--- missed.
---@param condition fun(): any
---@param timeout string? default: "2s"
---@param what string? continues the words "waited in vain for"
function Script:await(condition, timeout, what)
  if not self.cluster:wait_until(condition, timeout or PATIENCE) then
    miss(self, what or "the condition in that line")
  end
end

--- Returns a member's state as of its latest turn.
---@param id integer
---@return { term: integer, vote: integer?, role: string, commit: integer,
--- base: integer, last: integer }
function Script:member(id)
  local member = self.monitor.members[id]
  return { term = member.term, vote = member.vote, role = member.role,
    commit = member.commit, base = member.base, last = #member.log }
end

--- Waits until a member's log ends with the last entry that the member 'other'
--- has now.
---@param id integer
---@param other integer
---@param timeout string? default: "2s"
function Script:await_log(id, other, timeout)
  local members = self.monitor.members
  local last = #members[other].log
  local entry = members[other].log[last]
  self:await(function()
    return last == 0 or self.monitor.is_same(members[id].log[last], entry)
  end, timeout,
    ("member %d to get entry %d of member %d"):format(id, last, other))
end

--- Fails the run for a rule, unless the Raft has done what every correct one
--- does. Safety rules need no such call: they are checked after each turn.
---@param has_shown any whether it has done so
---@param rule string a name in lua/raft/lab/rules.lua
---@param id integer the member to blame
---@param text string continues the sentence "Member 2 …"
function Script:expect(has_shown, rule, id, text)
  if not rules[rule] then
    user_line.raise("expect: expected the name of a rule, got "
      .. tostring(rule))
  elseif not has_shown then
    local monitor = self.monitor
    monitor.broken = monitor.broken or { rule = rules[rule], member = id,
      time = self.cluster:now(), text = ("Member %d %s."):format(id, text) }
    self.handle:program_violate(monitor.broken.rule.name, monitor.broken.text)
    self.cluster:sleep "1ms" -- never returns
  end
end

-- ---- messages ---------------------------------------------------------------

local function add_trap(self, kind, filter)
  local made = trap.new(self, kind, filter, self.cluster:now() - DELAY_US)
  self.traps[#self.traps + 1] = made
  look(self)
  return made
end

--- Holds messages, those in flight too, until the script delivers them.
---@param filter LabFilter
---@return LabTrap
function Script:hold(filter)
  return add_trap(self, "hold", filter)
end

--- Drops messages, those in flight too. An earlier trap comes first.
---@param filter LabFilter
---@return LabTrap
function Script:drop(filter)
  return add_trap(self, "drop", filter)
end

--- Lists messages, whatever becomes of them.
---@param filter LabFilter
---@return LabTrap
function Script:watch(filter)
  return add_trap(self, "watch", filter)
end

-- ---- timers -----------------------------------------------------------------

--- Lets a member time out by itself. Usually only a leader's timers run.
---@param id integer
function Script:free(id)
  self.timers[id] = "free"
  look(self)
end

--- Makes a member's timers wait even while it leads: it sends no heartbeats.
---@param id integer
function Script:freeze(id)
  self.timers[id] = "frozen"
  look(self)
end

--- Reverts script:free and script:freeze.
---@param id integer
function Script:as_usual(id)
  self.timers[id] = nil
  look(self)
end

-- Runs only the timers of one member, until a condition holds.
local function run_alone(self, id, condition, timeout)
  for other in ipairs(self.monitor.members) do
    self.timers[other] = other == id and "free" or "frozen"
  end
  look(self)
  return self.cluster:wait_until(condition, timeout)
end

-- Returns whether Figure 2 obliges a member to act on its election timeout.
local function must_campaign(self, id)
  local member = self.monitor.members[id]
  for _, voter in ipairs((self.monitor:voters(member.log, #member.log))) do
    if voter == id then
      local status = self.cluster:status(id)
      return member.role ~= "leader" and status.state == "up"
        and not status.paused
    end
  end
  return false
end

-- Some Rafts help no candidate until they have timed out themselves. So if the
-- first attempt fails, the others time out, unheard. Returns whether the
-- condition has come true.
local function campaign(self, id, condition)
  local usual, others = self.timers, self.cluster:others(id)
  self.timers = {}
  if not run_alone(self, id, condition, PATIENCE) then
    local unheard = self:drop { from = others }
    self.timers = { [id] = "frozen" }
    for _, other in ipairs(others) do
      self:free(other)
    end
    self.cluster:sleep "700ms"
    for _, other in ipairs(others) do
      self:freeze(other)
    end
    self.cluster:sleep "10ms" -- a last request for votes may wait for a sync
    unheard:stop()
    local term, sent = self:member(id).term, self:watch { from = id }
    local is_reached = run_alone(self, id, condition, "4s")
    sent:stop()
    if not is_reached then
      local has_tried = sent[1] or self:member(id).term > term
      self:expect(has_tried or not must_campaign(self, id),
        "timeout_starts_election", id,
        "hears from no leader for 4 s, and starts no election")
      return false
    end
  end
  self.timers = usual
  self:as_usual(id)
  return true
end

--- Makes a member start an election. With pre-votes it can do so only if it
--- reaches a majority that would elect it.
---@param id integer
function Script:time_out(id)
  local member = self.monitor.members[id]
  local term = member.term
  local function has_started()
    return member.term > term and member.vote == id
  end
  if not campaign(self, id, has_started) then
    miss(self, ("member %d to start an election"):format(id))
  end
end

--- Makes a member time out until it wins. Its first appends are then still to
--- arrive. An old leader may refuse it, so the other votes must be enough.
---@param id integer
function Script:elect(id)
  local member = self.monitor.members[id]
  local before = member.kept.majorities or 0
  if campaign(self, id, function() return member.role == "leader" end) then
    return
  end
  local unused = (member.kept.majorities or 0) - before
  self:expect(unused <= UNUSED_MAJORITIES_MAX, "majority_wins", id, ("gets the"
    .. " votes of a majority in %d elections, and wins none"):format(unused))
  miss(self, ("member %d to win an election"):format(id))
end

-- ---- clients and power ------------------------------------------------------

--- Proposes a 'command' at one member, and waits until it has arrived.
---@param id integer
---@param command table
---@param timeout string? how long the client waits; default: "200ms"
---@return Call
function Script:request(id, command, timeout)
  local own = self.monitor.members[id].kept
  local before = own.requests
  local call = self.cluster:client(id, { only = true,
    timeout = timeout or "200ms" }):start(
    command[1] == "get" and "query" or "propose", command)
  self:await(function() return own.requests ~= before end, nil,
    ("member %d to receive a request"):format(id))
  return call
end

--- Gives a leader 'count' new commands, one by one, and waits until it has
--- appended them.
---@param id integer
---@param count integer? default: 1
---@return Call last
function Script:offer(id, count)
  local call
  for _ = 1, count or 1 do
    local last = self:member(id).last
    self.offered = self.offered + 1
    call = self:request(id, { "set", "x", self.offered })
    self:await(function() return self:member(id).last > last end, nil,
      ("member %d to append a command"):format(id))
  end
  return call
end

--- Cuts the power of a member. Its disk loses all that is not synced.
---@param id integer
function Script:crash(id)
  self.handle:crash(id, "nothing")
end

-- ---- the module -------------------------------------------------------------

--- Notes what a script needs to know of an event of the run.
---@param event ProgramEvent
---@param memory table of the observer
function script.see(event, memory)
  memory.sent = memory.sent or {}
  if event.kind == "send" then
    local number = #memory.sent + 1
    memory.sent[number] = { number = number, time = event.time,
      from = event.id, to = event.to, message = event.message }
  elseif event.request and event.kind == "turn" then
    local kept = memory.monitor.members[event.id].kept
    kept.requests = (kept.requests or 0) + 1
  end
end

--- Runs a script. Afterwards the result's memory.missed has the line that has
--- waited in vain, if any, and memory.awaited says for what.
---@param cluster Cluster
---@param fn fun(script: LabScript, cluster: Cluster)
function script.run(cluster, fn)
  local handle = cluster.handle --[[@as ProgramHost]]
  local memory = handle:observer_memory()
  local self = setmetatable({ cluster = cluster, handle = handle,
    monitor = memory.monitor, sent = memory.sent, traps = {}, timers = {},
    offered = 0 }, Script)
  self.process = cluster:spawn(fn, self, cluster)
  while not self.process:is_done() do
    look(self)
    cluster:sleep "1ms"
  end
  memory.missed, memory.awaited = self.missed, self.awaited
  -- A leader gets the time for a heartbeat, before overdue timers depose it.
  self.traps, self.timers = {}, {}
  look(self)
  cluster:heal_all()
  cluster:sleep "60ms"
end

return script
