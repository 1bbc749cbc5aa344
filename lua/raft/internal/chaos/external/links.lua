-- SPDX-License-Identifier: MIT
--
-- links.lua - the links between members of an external system, and those to
-- its clients: cuts, resets, and faults of packets such as loss and delays.
--
-- There are two ways to cut a link between members. Either the members reach
-- each other through a proxy in this process, which can hold back bytes
-- (chaos/external/proxy.lua), or each member runs in a network namespace
-- (chaos/hosts.lua). The proxy also works where namespaces are forbidden.
--
-- Faults of packets need namespaces. Namespaces hide the rest of the computer
-- from an external system, so a run has them only if the user or the driver
-- asks for them, or the scenario is known to need them.

local chaos_hosts = require "raft.internal.chaos.hosts"
local not_applicable = require("raft.internal.chaos.process").not_applicable
local owner = require "raft.internal.chaos.external.owner"
local proxy = require "raft.internal.chaos.external.proxy"

--- The links between members that were cut at one moment, as by a partition.
---@class CutEvidence
---@field time_us integer
---@field end_us integer? when the first of them was mended
---@field links integer[][] each has a sender and a receiver
---@field stopped integer packets; with the proxy, connections

---@class ExternalLinks
---@field options ExternalOptions
---@field needs ExternalNeeds
---@field fault_log ExternalFaultLog
---@field hosts Hosts?
---@field proxy Proxy?
---@field cuts table<string, integer> how often each link has been cut
---@field slow table<string, integer[]> the ends of each link that has a delay
---@field cut_log CutEvidence[]
---@field blocking table<string, CutEvidence> by link
---@field has_missed boolean? a fault has failed only for lack of namespaces
local Links = {}
Links.__index = Links

local external_links = {}

local CLIENTS = 0
-- These settings are 0 in a network without faults.
local RATES = { "loss", "duplicate", "reorder", "corrupt", "delay_min_us",
  "delay_max_us", "tail", "bandwidth" }
-- These only modify others.
local IS_LENGTH = { reorder_us = true, tail_us = true }

local function link_key(from, to)
  return ("%d>%d"):format(from, to)
end

--- Creates the links. Links:open gives them namespaces or a proxy.
---@param options ExternalOptions
---@param parts ExternalParts
---@param hosts Hosts? namespaces that exist already
---@return ExternalLinks
function external_links.new(options, parts, hosts)
  return setmetatable({ options = options, needs = parts.needs, hosts = hosts,
    fault_log = parts.fault_log, cuts = {}, slow = {}, cut_log = {},
    blocking = {} }, Links)
end

-- ---- namespaces or proxy ---------------------------------------------------

local function peer_port(self, id)
  return self.options.port + id + (self.options.driver.peer_port or 0)
end

local function new_proxy(self, pids)
  local shares_ports = self.options.driver.cuts == "shared_ports"
  local function sender_of(link)
    local own, other = link:ports()
    return own and other and owner.of(own, other, pids())
  end
  return proxy.new { host = self.options.host,
    member_count = self.options.member_count,
    port = function(id)
      return peer_port(self, id)
    end,
    cut_of = function(from, to)
      return self.blocking[link_key(from, to)]
    end,
    sender = shares_ports and sender_of or nil }
end

--- Creates the namespaces, or else the proxy if the driver can use one. Must
--- precede the first start.
---@param is_needed boolean? the scenario is known to need namespaces
---@param pids fun(): table<integer, integer> returns the process ids of the
--- members, by which a shared port of the proxy tells who has connected
function Links:open(is_needed, pids)
  local options = self.options
  local is_wanted = options.driver.faults.network or is_needed
  if options.namespaces or is_wanted and not self.needs:network() then
    self.hosts = chaos_hosts.new {
      member_count = options.last_id or options.member_count,
      dir = options.dir, seed = options.seed }
    return
  elseif is_wanted then
    options.warn(("%s runs without faults of packets, which need %s"):format(
      options.driver.name, self.needs:network()))
  end
  if options.driver.cuts then
    self.proxy = new_proxy(self, pids)
  end
end

-- Returns the namespaces, or ends the run as not applicable.
local function hosts_for(self, method)
  if not self.hosts then
    local need = self.needs:network()
    self.has_missed = not need
    not_applicable(("cluster:%s on %s needs %s"):format(method,
      self.options.driver.name,
      need or "a driver with faults = { network = true }"))
  end
  return self.hosts
end

--- Appends to 'list' the descriptors that should be polled for input. Raises an
--- error if the relay between the namespaces has ended.
---@param list integer[]
function Links:descriptors(list)
  if self.hosts then
    self.hosts:check()
  elseif self.proxy then
    self.proxy:descriptors(list)
  end
end

--- Passes on the bytes that have arrived at the proxy.
function Links:run_once()
  if self.proxy then
    self.proxy:run_once()
  end
end

--- Closes the proxy. The namespaces are closed by chaos.run, in any case.
function Links:close()
  if self.proxy then
    self.proxy:close()
  end
end

-- ---- addresses -------------------------------------------------------------

--- Returns the host at which clients reach a member.
---@param id integer
---@return string
function Links:host_of(id)
  return self.hosts and self.hosts:address(id) or self.options.host
end

--- Returns the port at which one member reaches another.
---@param from integer? nil: any member
---@param to integer
---@return integer
function Links:port_of(from, to)
  if self.proxy and from ~= to then
    return self.proxy:port_of(from, to)
  end
  return peer_port(self, to)
end

--- Calls a function in the network of a member, and returns its results.
---@param id integer
---@param fn function
---@return any ...
function Links:within(id, fn)
  if self.hosts then
    return self.hosts:within(id, fn)
  end
  return fn()
end

-- ---- cuts and resets -------------------------------------------------------

--- Returns whether a link is cut in one direction. The id 0 stands for all
--- clients.
---@param from integer
---@param to integer
---@return boolean
function Links:is_cut(from, to)
  return (self.cuts[link_key(from, to)] or 0) > 0
end

--- Returns whether clients cannot reach a member, or it cannot answer them.
---@param id integer
---@return boolean
function Links:is_cut_off(id)
  return self:is_cut(CLIENTS, id) or self:is_cut(id, CLIENTS)
end

-- Notes that a link between members is blocked. Returns the number of its cut.
local function note_cut(self, from, to, time)
  local cut = self.cut_log[#self.cut_log]
  if not cut or cut.time_us ~= time then
    cut = { time_us = time, links = {}, stopped = 0 }
    self.cut_log[#self.cut_log + 1] = cut
  end
  table.insert(cut.links, { from, to })
  self.blocking[link_key(from, to)] = cut
  return #self.cut_log
end

-- Adds 'by' to a link's cut count. The link is blocked while the count is above
-- 0.
local function change(self, from, to, by, time)
  local was, key = self:is_cut(from, to), link_key(from, to)
  self.cuts[key] = math.max((self.cuts[key] or 0) + by, 0)
  if self:is_cut(from, to) == was then
    return
  end
  local cut, number = self.blocking[key], nil
  if cut then
    cut.end_us, self.blocking[key] = cut.end_us or time, nil
  elseif from ~= CLIENTS and to ~= CLIENTS then
    number = note_cut(self, from, to, time)
  end
  if self.hosts then
    self.hosts:cut(from, to, not was, number)
  end
end

--- Cuts a link in one direction.
---@param from integer
---@param to integer
---@param time integer of its trace record, equal within a partition
function Links:cut(from, to, time)
  if from ~= CLIENTS and to ~= CLIENTS and not self.proxy then
    hosts_for(self, "cut")
  end
  change(self, from, to, 1, time)
  self.fault_log:count "partitions"
  self.fault_log:note("sim.cut", 0, { from = from, to = to }, time)
end

--- Undoes one call of cut. A link that was cut twice stays blocked until it is
--- mended twice.
---@param from integer
---@param to integer
---@param time integer of its trace record
function Links:mend(from, to, time)
  change(self, from, to, -1, time)
  self.fault_log:note("sim.mend", 0, { from = from, to = to }, time)
end

--- Restores all links that were cut or slowed down.
---@param time integer of the trace records
function Links:restore(time)
  local last = self.options.last_id or self.options.member_count
  for from = CLIENTS, last do
    for to = CLIENTS, last do
      change(self, from, to, -math.huge, time)
    end
  end
  for _, link in pairs(self.slow) do
    self:slow_link(link[1], link[2], 0, time)
  end
end

--- Ends the run as not applicable if its partitions had no effect, because the
--- members do not talk through the proxy or the relay.
function Links:check_cuts()
  local driver_name = self.options.driver.name
  if not self.cut_log[1] then
    return
  elseif self.proxy and not self.proxy.is_used then
    not_applicable(("the partitions cut nothing: no member of %s has connected"
      .. " to another at place.port_of or place.shared_port_of")
      :format(driver_name))
  elseif self.hosts and not self.options.namespaces
         and not self.hosts:is_used() then
    not_applicable(("the partitions cut nothing: no member of %s has sent a"
      .. " packet to another at place.host_of"):format(driver_name))
  end
end

--- Returns the cuts of the run, with what they had stopped at the first call.
---@return CutEvidence[]
function Links:count_stopped()
  if self.hosts and self.cut_log[1] then
    for number, packets in ipairs(self.hosts:count_stopped()) do
      self.cut_log[number].stopped = packets
    end
  end
  return self.cut_log
end

--- Closes the connections between two members.
---@param first integer
---@param second integer
function Links:reset(first, second)
  local carrier = self.proxy or hosts_for(self, "reset")
  carrier:reset(first, second)
end

-- ---- faults of packets -----------------------------------------------------

--- Sets a fault rate or a delay for all packets, also those of clients.
---@param name string see chaos/relay/network.lua
---@param value integer 0 switches the fault off
function Links:set(name, value)
  if self.hosts or value > 0 and not IS_LENGTH[name] then
    hosts_for(self, "network"):set(name, value)
  end
end

--- Ends the faults that 'set' has begun.
function Links:calm()
  for _, name in ipairs(RATES) do
    self:set(name, 0)
  end
end

--- Delays packets in one direction.
---@param from integer
---@param to integer
---@param us integer 0 removes the delay
---@param time integer of its trace record
function Links:slow_link(from, to, us, time)
  if self.hosts or us > 0 then
    hosts_for(self, "slow_link"):slow(from, to, us)
    self.slow[link_key(from, to)] = us > 0 and { from, to } or nil
    self.fault_log:count("slow_links", us > 0 and 1 or 0)
    self.fault_log:note("sim.slow_link", 0, { from = from, to = to, by = us },
      time)
  end
end

return external_links
