-- SPDX-License-Identifier: MIT
--
-- active.lua - a registry of the current and past faults of a cluster.
--
-- A process, a disk or a clock is affected by at most one fault at a time, so
-- that ending one fault never ends another. All nemeses of a cluster share one
-- registry. The registry also tracks lost disks, so that fewer than half of the
-- members lose a disk in a run, and it holds the membership that the nemesis
-- wants the cluster to have (nemesis/members.lua).

local tables = require "raft.internal.support.tables"
local user_line = require "raft.internal.support.user_code.user_line"
local messages = require "raft.internal.support.messages"
local nemesis_targets = require "raft.internal.harness.nemesis.targets"
local ordered = require "raft.ordered"

---@class ActiveFaults the fault registry of one cluster
---@field began integer when fault injection began, in microseconds
---@field held table<string, table|true> the resources that currently have a
--- fault, with its options; "disk:2" is the disk of member 2
---@field obstacles table<any, true> the holders that is_held has met
---@field claims table<table, table> by fault, see nemesis/parallel.lua
---@field struck table<table, boolean> by fault; false: it has only tried
---@field drawn table<Nemesis, true> the parts that a mix has chosen
---@field lost table<integer, boolean> members that have lost their disks
---@field lost_count integer
---@field has_changed boolean whether a fault has changed the membership
---@field taken table<any, integer> counts of faults that are limited per run,
--- see ActiveFaults:take
---@field triggers Trigger[] see nemesis/trigger.lua
---@field customs table<string, table[]> the options of custom faults, by name
---@field strikes_wanted integer? the scenario's option 'strikes'
---@field bands table[] the time spans of faults
---@field acted_at integer when a ready-made fault last acted on the cluster,
--- even if that changed nothing and so has no time span
---@field has_unnamed boolean? a schedule has had a fault without a time span
---@field is_misused boolean? a fault has named a process that does not exist
---@field healed integer? when the end of the workload ended all faults
local ActiveFaults = {}
ActiveFaults.__index = ActiveFaults

local active_faults = {}

-- Maps each cluster to its fault registry. The keys are weak, so that this
-- table does not keep a cluster alive.
local registers = setmetatable({}, { __mode = "k" })

local function refuse(where, what, value)
  user_line.raise(where .. ": " .. select(2, messages.expected(what, value)))
end

--- Returns the fault registry of a cluster and creates it if necessary.
---@param cluster Cluster
---@return ActiveFaults
function active_faults.of(cluster)
  if type(cluster) ~= "table" then
    refuse("nemesis", "a cluster", cluster)
  end
  local active = registers[cluster]
  if not active then
    active = setmetatable({ began = cluster:now(), held = {}, lost = {},
                            lost_count = 0, has_changed = false, plan = false,
                            bands = {}, taken = {}, triggers = {},
                            obstacles = {}, claims = {}, struck = {},
                            drawn = {}, customs = {}, acted_at = 0 },
      ActiveFaults)
    registers[cluster] = active
  end
  return active
end

-- ---- parts that are broken -------------------------------------------------

local function key_of(what, id)
  return what .. ":" .. tostring(id)
end

--- Returns whether a member's resource, such as its disk, currently has a
--- fault.
---@param what string "process", "disk", "clock", "link", "vote" or "network"
---@param id integer|string the member; for "network": the name of the affected
--- fault rate or delay, such as "loss"
---@return boolean
function ActiveFaults:is_held(what, id)
  local holder = self.held[key_of(what, id)]
  if holder then
    self.obstacles[holder] = true
  end
  return holder ~= nil
end

--- Marks a member's resource as having a fault.
---@param what string
---@param id integer|string
---@param holder table? the options of the fault
function ActiveFaults:hold(what, id, holder)
  self.held[key_of(what, id)] = holder or true
end

--- Marks a member's resource as working again.
---@param what string
---@param id integer|string
function ActiveFaults:release(what, id)
  self.held[key_of(what, id)] = nil
end

-- ---- targets ---------------------------------------------------------------

--- Raises an error if a fault has an unknown name. That is a mistake in the
--- scenario, and says nothing about the cluster.
---@param cluster Cluster
---@param o table the options of the fault
function ActiveFaults:check_names(cluster, o)
  self.is_misused = true -- remains if cluster:ids raises
  for _, option in ipairs { "target", "from", "to" } do
    if nemesis_targets.is_named(o[option]) then
      cluster:ids(o[option])
    end
  end
  self.is_misused = nil
end

--- Chooses a member for a fault.
---@param cluster Cluster
---@param target Targets "leader", "follower", "random", ids or names,
---  or "any": the leader half of the time, and otherwise a random member
---@param what string the part that will be broken: "process", "disk", "clock"
---@return integer? id nil if no member matches 'target', or if every match
--- already has a fault in that part or has lost its disk
function ActiveFaults:pick(cluster, target, what)
  local function is_free(id)
    return not self.lost[id] and not self:is_held(what, id)
      and cluster.handle:takes_part(id)
  end
  -- cluster:leader() would wait for a service's election, and delay the fault.
  local leader = cluster.handle:knows_leader() and cluster.handle:leader()
  local count, roles = #cluster:members(), cluster.handle:shard_roles()
  if type(target) == "number" then
    if target > count and not (cluster.handle:app_names() or {})[target] then
      refuse("nemesis: option target", ("a member, 1 to %d"):format(count),
        target)
    end
    return is_free(target) and target or nil
  elseif target == "leader" or target == "any" and cluster:random(2) == 1 then
    if leader and roles then
      target = "leader"
    elseif leader or target == "leader" then
      return leader and is_free(leader) and leader or nil
    end
  end
  local candidates, free = cluster:members(), {}
  if nemesis_targets.is_named(target) then
    candidates = cluster:ids(target)
  end
  for _, id in ipairs(candidates) do
    local fits = not (target == "follower" and id == leader)
    if roles then
      fits = self:matches(cluster, target, id)
    end
    if fits and is_free(id) then
      free[#free + 1] = id
    end
  end
  if not free[1] then
    return nil
  end
  self.obstacles = {} -- the other candidates are not in the way
  return free[cluster:random(#free)]
end

--- Returns whether the option 'target' of a fault includes a process now.
---@param cluster Cluster
---@param target any as for ActiveFaults:pick
---@param id integer
---@return boolean
function ActiveFaults.matches(_, cluster, target, id)
  local roles = cluster.handle:shard_roles()
  if roles and (target == "leader" or target == "follower") then
    return roles[id] == target
  elseif target == "leader" then
    return id == cluster.handle:leader()
  elseif target == "follower" then
    return id <= cluster.member_count and id ~= cluster.handle:leader()
  elseif nemesis_targets.is_named(target) then
    return tables.contains(cluster:ids(target), id)
  end
  return target == "any" or target == "random" or target == id
end

-- ---- members that have lost data -------------------------------------------

--- Returns whether this member may lose its disk: a majority of the members
--- must keep their disks. Spares (processes outside the initial configuration)
--- do not count, because they have no vote. After a membership change the
--- answer is always false, because the set of voters is uncertain.
---@param cluster Cluster
---@param id integer
---@return boolean
function ActiveFaults:may_lose(cluster, id)
  return not self.lost[id] and not self.has_changed
    and (self.lost_count + 1) * 2 < #cluster:members() - #cluster:spares()
end

--- Records that a member has lost its disk.
---@param id integer
function ActiveFaults:lose(id)
  self.lost[id] = true
  self.lost_count = self.lost_count + 1
end

--- Records that a member's original disk was restored.
---@param id integer
function ActiveFaults:regain(id)
  self.lost[id] = nil
  self.lost_count = self.lost_count - 1
end

-- ---- limits ----------------------------------------------------------------

--- Increments the counter named by 'what', and returns whether the count is
--- still at most 'most'. This limits how often a fault occurs in a run.
---@param what any
---@param most integer how many times the fault may occur in a run
---@return boolean is_allowed
function ActiveFaults:take(what, most)
  local taken = self.taken[what] or 0
  self.taken[what] = taken + 1
  return taken < most
end

--- Undoes a successful call of 'take', because the fault did not happen.
---@param what any
function ActiveFaults:give_back(what)
  self.taken[what] = self.taken[what] - 1
end

-- ---- time spans of faults --------------------------------------------------

--- Records that a ready-made fault has just acted on the cluster.
---@param cluster Cluster
function ActiveFaults:note_action(cluster)
  self.acted_at = cluster:now()
end

--- Records the start of a fault.
---@param cluster Cluster
---@param name string
---@param targets integer[] members
---@return table band the time span of the fault; the caller sets band.to when
--- the fault ends
function ActiveFaults:open(cluster, name, targets)
  local band = { name = name, targets = targets, from = cluster:now() }
  self.bands[#self.bands + 1] = band
  return band
end

--- Records the far end of a link that a fault hits, if one end is an app.
---@param cluster Cluster
---@param band table from ActiveFaults:open
---@param link Ends[] both ends
function active_faults.note_link(cluster, band, link)
  local target = band.targets and band.targets[1]
  if type(target) ~= "number" or not next(cluster.names) then
    return
  end
  for _, side in ipairs(link) do
    local has_ids, ids = pcall(cluster.ids, cluster, side) -- not "clients"
    for _, id in ipairs(has_ids and ids or {}) do
      if id ~= target and (cluster.names[id] or cluster.names[target]) then
        band.peers = band.peers or {}
        band.peers[id] = true
      end
    end
  end
end

--- Lists all faults in the order in which they began. Each has a 'name', the
--- ids of its 'targets', and its start and end ('from', 'to') in microseconds.
---@param now integer the end time to report for faults that are still active
---@return table[]
function ActiveFaults:bands_until(now)
  local list = {}
  for i, band in ipairs(self.bands) do
    local to = band.to or now
    if self.healed and band.from <= self.healed then
      to = math.min(to, self.healed)
    end
    list[i] = { name = band.name, targets = band.targets, from = band.from,
                to = to, peers = band.peers and ordered.keys(band.peers) }
  end
  return list
end

--- Counts the injected faults by name: { { name = "kill", count = 3 }, … }.
---@return table[]
function ActiveFaults:counts()
  local list, of = {}, {}
  for _, band in ipairs(self.bands) do
    local row = of[band.name]
    if not row then
      row = { name = band.name, count = 0 }
      of[band.name], list[#list + 1] = row, row
    end
    row.count = row.count + 1
  end
  table.sort(list, function (a, b)
    return a.name < b.name
  end)
  return list
end

return active_faults
