-- SPDX-License-Identifier: MIT
--
-- asking.lua - a member compares its list of peers with its configuration, and
-- asks the listed hosts that are not in it. An empty host takes the request as
-- a greeting, so it does not bootstrap, and may join (bootstrap.lua).
--
-- Rule: an answer changes only the status and the log output of this member.
-- Rule: nothing is sent to a host of the configuration, which Raft greets.
-- Rule: each host has a job of its own, so a silent one delays no other.
-- Rule: a refusal delays nothing, because the host may restart with the right
--       certificates at any time, and would then bootstrap.

local Job = require "raft.internal.member.node.membership.job"
local callbacks = require "raft.internal.member.node.callbacks"
local core = require "raft.core"
local tables = require "raft.internal.support.tables"

local ASK_US = 500 * 1000 -- well below quiet_us of bootstrap.lua
local LOOK_US = 1000 * 1000 -- between two looks at the configuration
local POLL_US = 25 * 1000 -- a silent host is awaited all the time
local SHOW_US = 2 * 1000 * 1000

---@class raft.node.peers.Asking
---@field node raft.Node
---@field jobs table<string, raft.node.Job> by the address that each one asks
---@field is_foreign table<string, boolean> it has answered from another cluster
---@field look_at number
---@field cluster string? this member's
---@field mismatch_since number?
---@field shown string the params of the latest request 'show'
local Asking = {}
Asking.__index = Asking

local function encode(other_cluster, mismatch, mismatch_us)
  return (select(2, assert(core.encode { other_cluster or false,
    mismatch or false, mismatch_us or false })))
end

---@param node raft.Node one whose member runs
---@return raft.node.peers.Asking
function Asking.new(node)
  return setmetatable({ node = node, jobs = {}, is_foreign = {}, look_at = 0,
    shown = encode() }, Asking)
end

--- Returns why this host would not take its member's place if it lost its disk.
--- It would have to find a cluster of its name at another listed address, and
--- then the old member at its own. Fewer than three voters replace no disk.
---@param o table the options of raft.node
---@param status table
---@return string? mismatch
function Asking.mismatch(o, status)
  local own_entry, has_listed, voters = nil, false, 0
  for _, member in ipairs(status.members) do
    if member.id == status.id then
      own_entry = member.address
    elseif tables.contains(o.peers, member.address) then
      has_listed = true
    end
    if member.voter then
      voters = voters + 1
    end
  end
  if status.cluster_name ~= o.name then
    return ("this host expects the cluster %s, but its member is in %s: give it"
      .. " --name %s"):format(o.name, status.cluster_name, status.cluster_name)
  elseif own_entry and own_entry ~= o.advertise then
    return ("this host is %s, but its member has the address %s")
      :format(o.advertise, own_entry)
  elseif own_entry and voters >= 3 and not has_listed then
    return "no other member has an address of --peers"
  end
end

local function ask_forever(self, job, at)
  local own, logged, was_denied = self.node.options.advertise, nil, false
  while true do
    local ok, status, code = job:ask(at, "greet", { own })
    self.is_foreign[at] = ok and status.role ~= "waiting"
      and status.cluster ~= self.cluster
    if self.is_foreign[at] and status.cluster ~= logged then
      logged = status.cluster
      callbacks.warn(self.node, "member.other_cluster", ("the listed host %s is"
        .. " in cluster %s, but this member in %s"):format(at, logged,
        self.cluster))
    elseif code == "denied" and not was_denied then
      callbacks.warn(self.node, "member.cannot_ask",
        ("cannot ask the listed host %s: %s"):format(at, status))
    end
    was_denied = not ok and (was_denied or code == "denied")
    job:retry_afresh(at, ok, code == "denied")
    job:sleep(ASK_US)
  end
end

local function choose_hosts(self, status)
  local o = self.node.options
  local is_known = { [o.advertise] = true }
  for _, member in ipairs(status.members) do
    is_known[member.address] = true
  end
  for _, at in ipairs(o.peers) do
    if is_known[at] and self.jobs[at] then
      self.jobs[at]:close()
      self.jobs[at], self.is_foreign[at] = nil, nil
    elseif not is_known[at] and not self.jobs[at] then
      self.jobs[at] = Job.new(self.node, function (job)
        job.poll_us = POLL_US
        ask_forever(self, job, at)
      end)
    end
  end
end

local function show(self, status)
  local o, foreign = self.node.options, nil
  for _, at in ipairs(o.peers) do
    if self.is_foreign[at] then
      foreign = foreign or at
    end
  end
  local mismatch, now = Asking.mismatch(o, status), core.now()
  self.mismatch_since = mismatch and (self.mismatch_since or now)
  local params = encode(foreign, mismatch,
    mismatch and math.floor(now - self.mismatch_since))
  if params ~= self.shown
     and self.node.handle:order("show", params, SHOW_US) then
    self.shown = params
  end
end

--- Returns when Asking:step has work.
---@return number
function Asking:due()
  local due = self.look_at
  for _, job in pairs(self.jobs) do
    due = math.min(due, job.due)
  end
  return due
end

function Asking:step()
  if core.now() >= self.look_at then
    self.look_at = core.now() + LOOK_US
    local status = self.node.handle:status()
    if status then
      self.cluster = status.cluster
      choose_hosts(self, status)
      show(self, status)
    end
  end
  for _, job in pairs(self.jobs) do
    job:step()
  end
end

function Asking:close()
  for _, job in pairs(self.jobs) do
    job:close()
  end
end

return Asking
