-- SPDX-License-Identifier: MIT
--
-- model.lua - enumerates the states of hosts that run node/peers/bootstrap.lua.
--
-- Hearing a peer and ending the round are separate steps, so an answer may be
-- late without limit. A round may end at any time, which covers silence and
-- partitions. Hosts crash without limit. No time passes. Raft is assumed: a
-- cluster commits if most of its voters have their logs, and then gives a
-- joiner an unused id.
--
-- A member of an older cluster may run on an unlisted host, the greeter. Its
-- greetings may arrive at any time, or never, and never delay a bootstrap here.
--
-- A twin has the address of a peer, but neither questions nor greetings reach
-- it. Every other host is greeted as soon as a cluster exists.
--
--   "two"      logs of two clusters exist at once, apart from the greeter's
--   "amnesia"  a second directory gets a seat that an earlier one had
--   "stuck"    a minority of the disks was lost, but no steps without faults
--              make every host a voter

local tables = require "raft.internal.support.tables"

local model = {}

local copy, deep_copy = tables.copy, tables.deep_copy
local DRAWN = 1000 -- numbers from here on are random, so only equality counts
local GREETER = 4 -- the host, in a case with 'greeted'
local TWIN = 4 -- likewise, with 'twin'

-- A world has 'hosts', 'clusters' and the number of 'wipes' that are left. A
-- host has 'offers' and 'log' on its disk, and 'state' and 'join' in memory. A
-- cluster's id is its offer, negated. It has 'voters' and 'taken' by host. The
-- id in a log is "seat" or "new".

local function cluster_of(offer)
  return -offer
end

local function find_cluster(world, offer)
  for i, cluster in ipairs(world.clusters) do
    if cluster.offer == offer then
      return cluster, i
    end
  end
end

local function with_host(world, h, host)
  local after = copy(world, { hosts = copy(world.hosts) })
  after.hosts[h] = host
  return after
end

local function with_cluster(world, offer, field, h, value)
  local cluster, i = find_cluster(world, offer)
  local after = copy(world, { clusters = copy(world.clusters) })
  after.clusters[i] = deep_copy(cluster)
  after.clusters[i][field][h] = value
  return after
end

local function is_voter(world, h)
  local log = world.hosts[h].log
  return log and find_cluster(world, log.offer).voters[h] == log.id
end

local function can_commit(world, offer)
  local voters, present = 0, 0
  for h in pairs(find_cluster(world, offer).voters) do
    voters = voters + 1
    if is_voter(world, h) and world.hosts[h].log.offer == offer then
      present = present + 1
    end
  end
  return 2 * present > voters
end

-- ---- steps -----------------------------------------------------------------

local Search = {}
Search.__index = Search

function Search:status_of(world, h)
  local host, fixed = world.hosts[h], self.fixed[h]
  if host.log then -- a member may name a leader that can no longer commit
    local is_lost = self.case.is_leaderless and h == self.case.restored
    return { role = "follower", id = 1, leader = is_lost and 0 or 1,
      cluster_name = "raft",
      cluster = cluster_of(host.log.offer),
      members = { { id = 1, address = fixed.address } } }
  end
  return { role = "waiting", id = 0, members = {}, cluster_name = "raft",
    greetings_dropped = 0, founding = self.bootstrap.shown(fixed, host.state) }
end

function Search:booted(offers)
  return { offers = offers, state = self.bootstrap.new(copy(offers), 0) }
end

local function seated(world, h, seat, offer)
  if find_cluster(world, offer).taken[seat] then
    return "amnesia"
  end
  return with_host(with_cluster(world, offer, "taken", seat, true), h,
    { log = { offer = offer, id = "seat" } })
end

function Search:is_twin(h)
  return self.case.twin ~= nil and h == TWIN
end

function Search:decide(world, h)
  local host = deep_copy(world.hosts[h])
  self.drawn = self.drawn + 1
  local fixed = self.fixed[h]
  if fixed.seat then -- its own answer is the same throughout the round
    self.bootstrap.hear(fixed, host.state, fixed.seat, self:status_of(world, h))
  end
  host.state.is_greeted = not self:is_twin(h)
  local action, argument = self.bootstrap.decide(fixed, host.state, 0,
    self.drawn)
  host.state.is_greeted = nil
  if action == "create" then
    local cluster = { offer = argument, voters = {}, taken = {} }
    for seat in ipairs(self.peers) do
      cluster.voters[seat] = "seat"
    end
    world = copy(world, { clusters = copy(world.clusters) })
    table.insert(world.clusters, cluster)
  end
  if action == "create" or action == "seat" then
    return seated(world, h, fixed.seat, argument), action
  elseif action == "store" and not self.case.is_volatile then
    host.offers = copy(host.state.offers)
  elseif action == "join" and not self:is_twin(h) then -- see join.lua, evict
    host.join = { offer = -argument }
  end
  return with_host(world, h, host), action or "ends a round"
end

local function join_steps(world, h, step)
  local host = world.hosts[h]
  local offer = host.join.offer
  if host.join.has_id then
    step(with_host(world, h, { log = { offer = offer, id = "new" } }), "joins")
    return
  end
  step(with_host(world, h, { offers = host.offers, state = host.state }),
    "gives up")
  if can_commit(world, offer) and find_cluster(world, offer).voters[h] then
    step(with_cluster(world, offer, "voters", h, nil), "evicts")
  elseif can_commit(world, offer) then
    step(with_host(world, h, copy(host,
      { join = { offer = offer, has_id = true } })), "gets an id")
  end
end

-- Adds the step in which 'change' gets the state of host h, if it changes that.
local function maybe_step(world, h, step, text, change)
  local host = world.hosts[h]
  local state = deep_copy(host.state)
  change(state)
  if not tables.equal(state, host.state) then
    step(with_host(world, h, copy(host, { state = state })), text)
  end
end

-- A host looks for greetings before it asks. The greeter's answer is constant,
-- so it may as well come last in a round.
function Search:greeter_steps(world, status, h, step)
  local fixed, host = self.fixed[h], world.hosts[h]
  if host.state.greeter then
    local state = deep_copy(host.state)
    self.bootstrap.hear_greeter(fixed, state, status)
    local after, action = self:decide(
      with_host(world, h, copy(host, { state = state })), h)
    step(after, "hears the greeter, " .. action)
  elseif not next(host.state.round.marks) then
    maybe_step(world, h, step, "is greeted", function (state)
      self.bootstrap.greeted(fixed, state, self.fixed[GREETER].address)
      state.is_greeted = nil
    end)
  end
end

function Search:steps(world, statuses, h, step)
  local host = world.hosts[h]
  if host.log then
    if not is_voter(world, h) and can_commit(world, host.log.offer) then
      step(with_cluster(world, host.log.offer, "voters", h, host.log.id),
        "is promoted")
    end
  elseif host.join then
    join_steps(world, h, step)
  else
    for seat in ipairs(self.peers) do
      for other, status in ipairs(statuses) do
        if other == seat and seat ~= self.fixed[h].seat
           or other ~= seat and self.case.has_stale_names then
          maybe_step(world, h, step, "hears " .. other, function (state)
            self.bootstrap.hear(self.fixed[h], state, seat, status)
          end)
        end
      end
    end
    if self.case.greeted == h then
      self:greeter_steps(world, statuses[GREETER], h, step)
    end
    step(self:decide(world, h))
  end
end

function Search:faults(world, h, step)
  local host = world.hosts[h]
  if not host.log and not self.case.never_crashes then
    step(with_host(world, h, self:booted(host.offers)), "CRASHES")
  end
  local is_greeter = self.case.greeted and h == GREETER
  if world.wipes > 0 and (host.log or host.offers[1]) and not is_greeter then
    local after = with_host(world, h, self:booted {})
    after.wipes = world.wipes - 1
    step(after, "IS WIPED")
  end
end

-- ---- equal states ----------------------------------------------------------

-- Forgets the clusters and the stored offers that can never count again.
local function tidy(world)
  local is_live = { [(world.hosts[1].state or {}).offer or 0] = true }
  for _, host in ipairs(world.hosts) do
    local round = host.state and host.state.round or {}
    is_live[(host.log or host.join or {}).offer or 0] = true
    is_live[round.stored or 0], is_live[-(round.cluster or 0)] = true, true
  end
  local function live(list)
    local kept = {}
    for _, item in ipairs(list) do
      if is_live[type(item) == "table" and item.offer or item] then
        kept[#kept + 1] = item
      end
    end
    return #kept < #list and kept or list
  end
  local after = { wipes = world.wipes, clusters = live(world.clusters),
    hosts = copy(world.hosts) }
  for h, host in ipairs(world.hosts) do
    if host.state and live(host.state.offers) ~= host.state.offers then
      after.hosts[h] = copy(host, { offers = live(host.offers),
        state = copy(host.state, { offers = live(host.state.offers) }) })
    end
  end
  return after
end

-- Returns a value as a text with %s for each random number, and those numbers.
-- Most hosts are shared by many worlds, so the result is kept.
local shapes = setmetatable({}, { __mode = "k" })

local function by_text(one, other)
  return tostring(one) < tostring(other)
end

local function add_shape(value, parts, numbers)
  if type(value) == "table" then
    local keys = {}
    for key in pairs(value) do
      keys[#keys + 1] = key
    end
    table.sort(keys, by_text)
    for _, key in ipairs(keys) do
      parts[#parts + 1] = key
      add_shape(value[key], parts, numbers)
    end
    parts[#parts + 1] = "}"
  elseif type(value) == "number" and math.abs(value) >= DRAWN then
    parts[#parts + 1], numbers[#numbers + 1] = "%s", math.abs(value)
  else
    parts[#parts + 1] = tostring(value)
  end
end

local function shape_of(value)
  if not shapes[value] then
    local parts, numbers = {}, {}
    add_shape(value, parts, numbers)
    numbers.text = table.concat(parts, " ")
    shapes[value] = numbers
  end
  return shapes[value]
end

-- Returns a text that is equal for worlds that differ only in random numbers.
local function key_of(world)
  local parts, names, count = { world.wipes }, {}, 0
  for _, list in ipairs { world.hosts, world.clusters } do
    for _, value in ipairs(list) do
      local shape = shape_of(value)
      parts[#parts + 1] = shape.text
      for _, number in ipairs(shape) do
        if not names[number] then
          count = count + 1
          names[number] = string.char(64 + count)
        end
        parts[#parts + 1] = names[number]
      end
    end
  end
  return table.concat(parts, ";")
end

-- ---- the search ------------------------------------------------------------

function Search:first_world()
  local world = { hosts = {}, clusters = {}, wipes = self.case.wipes }
  for h = 1, 3 do
    self.peers[h] = "host-" .. h
  end
  for h = 1, self.case.greeted and GREETER or self.case.hosts or 3 do
    world.hosts[h] = self:booted {}
    self.fixed[h] = { peers = self.peers, address = "host-" .. h, name = "raft",
      seat = self.peers[h] and h, quiet_us = 0, cluster_of = cluster_of,
      abstains = self.case.abstains, is_permitted = true }
  end
  if self.case.twin then
    world.hosts[TWIN], self.fixed[TWIN] = self:booted {},
      self.fixed[self.case.twin]
  end
  local h = self.case.restored
  if h then
    world.hosts[h] = { log = { offer = DRAWN, id = "new" } }
    world.clusters[1] = { offer = DRAWN, voters = { [h] = "new" }, taken = {} }
  end
  if self.case.greeted then
    self.drawn = self.drawn + 1
    world.hosts[GREETER] = { log = { offer = self.drawn, id = "new" } }
    table.insert(world.clusters,
      { offer = self.drawn, voters = { [GREETER] = "new" }, taken = {} })
  end
  return world
end

function Search:has_two_clusters(world)
  local offer
  for h = 1, self.case.greeted and #self.peers or #world.hosts do
    local host = world.hosts[h]
    if host.log and host.log.offer ~= (offer or host.log.offer) then
      return true
    end
    offer = offer or host.log and host.log.offer
  end
  return false
end

local function trace_of(node)
  local steps = {}
  while node.parent do
    table.insert(steps, 1, node.text)
    node = node.parent
  end
  return table.concat(steps, "; ")
end

-- Returns a node from which no steps without faults lead to a whole cluster.
function Search:find_stuck(nodes)
  local good = {}
  for _, node in ipairs(nodes) do
    node.is_good = true
    for h in ipairs(node.world.hosts) do
      if not (self:is_twin(h) or is_voter(node.world, h)) then
        node.is_good = false
      end
    end
    good[#good + 1] = node.is_good and node or nil
  end
  assert(good[1], "no cluster is ever whole")
  for _, node in ipairs(good) do
    for _, earlier in ipairs(node.sources) do
      if not earlier.is_good then
        earlier.is_good, good[#good + 1] = true, earlier
      end
    end
  end
  for _, node in ipairs(nodes) do
    if not node.is_good then
      return node
    end
  end
end

--- Searches breadth first. Returns the verdict, the number of states, and the
--- shortest way to a bad one.
-- @param bootstrap the module under test
-- @param case 'wipes': their number, which may be math.huge; 'hosts': three
--   peers and further ones; 'restored': a host that begins with a log;
--   'has_stale_names': any host may answer for any peer; 'is_volatile': offers
--   are not stored; 'greeted': the host that a greeter reaches;
--   'is_leaderless': the restored host names no leader; 'never_crashes': a host
--   restarts only when it is wiped; 'abstains': why no host bootstraps;
--   'twin': the peer whose address a further host has too
function model.check(bootstrap, case)
  local self = setmetatable({ bootstrap = bootstrap, case = case, peers = {},
    fixed = {}, drawn = DRAWN }, Search)
  local nodes, seen = { { world = self:first_world(), sources = {} } }, {}
  local verdict, bad
  seen[key_of(nodes[1].world)] = nodes[1]
  for _, node in ipairs(nodes) do
    local statuses = {}
    for h in ipairs(node.world.hosts) do
      statuses[h] = self:status_of(node.world, h)
    end
    for h in ipairs(node.world.hosts) do
      local function add(world, text)
        local new = { parent = node, text = h .. " " .. text, sources = {} }
        if world == "amnesia" or self:has_two_clusters(world) then
          verdict, bad = world == "amnesia" and world or "two", new
          return new
        end
        new.world = tidy(world)
        local key = key_of(new.world)
        if not seen[key] then
          seen[key], nodes[#nodes + 1] = new, new
        end
        return seen[key]
      end
      self:steps(node.world, statuses, h, function (world, text)
        table.insert(add(world, text).sources, node)
      end)
      self:faults(node.world, h, add)
    end
    if verdict then
      return verdict, #nodes, trace_of(bad)
    end
  end
  -- A cluster that grows from one voter cannot afford to lose a disk.
  bad = case.wipes <= (case.greeted and 0 or 1) and not case.restored
    and self:find_stuck(nodes)
  return bad and "stuck" or "ok", #nodes, bad and trace_of(bad)
end

return model
