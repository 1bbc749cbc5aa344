-- SPDX-License-Identifier: MIT
--
-- network.lua - decides whether and when each packet arrives. It does no I/O.
--
-- The settings have the names and meanings of core/fault/net.h, but apply to
-- packets instead of messages. A link keeps the order of its packets, except
-- for those that 'reorder' selects. 'bandwidth' is in bytes per second, for
-- each link and direction.

local connections = require "raft.internal.chaos.relay.connections"
local heap = require "raft.internal.support.heap"
local random = require "raft.internal.support.random"
local steps = require "raft.internal.chaos.relay.steps"

---@class RelayLink one direction between two hosts
---@field to integer
---@field is_between_members boolean
---@field is_cut boolean
---@field has_held boolean? its latest cut has stopped a packet
---@field has_called boolean? its receiver has accepted a connection
---@field cut_number integer? of the cut that counts what the link stops
---@field slow_us number
---@field busy_until number when the bandwidth allows the next packet
---@field last_due number when its latest packet arrives

---@class RelayNetwork
---@field links table<integer, table<integer, RelayLink>> by sender and receiver
---@field settings table<string, number>
---@field queue raft.support.Heap the delayed packets: due, link, bytes
---@field connections Connections
---@field steps Steps
---@field generator raft.support.Random
---@field deliver fun(host: integer, packet: string)
---@field on_use fun()? for the first packet between members
---@field tell fun(line: string) gets "calls FROM TO" for the first connection
--- of a link, and "held" for the first packet that a cut of a link stops
---@field stopped integer[] how many packets each numbered cut has stopped
local Network = {}
Network.__index = Network

local network = {}

local CLIENTS, CLIENTS_BYTE, BROADCAST_BYTE = 0, 254, 255
local FIRST_MULTICAST_BYTE = 224
local IP_HEADER_BYTES = 20
local IP_CHECKSUM_AT = 11
local QUEUE_MAX = 50000 -- delayed packets, at most 75 MB; more are lost
-- Like a router, a link loses a packet that would wait longer than this for its
-- bandwidth.
local BACKLOG_US = 500 * 1000

--- Creates a network without faults between the hosts 0 to 'last'.
---@param options { last: integer, seed: integer, on_use: fun()?,
--- deliver: fun(host: integer, packet: string), tell: fun(line: string)? }
---@return RelayNetwork
function network.new(options)
  local links = {}
  for from = 0, options.last do
    links[from] = {}
    for to = 0, options.last do
      links[from][to] = from ~= to and { to = to, is_cut = false, slow_us = 0,
        busy_until = 0, last_due = 0,
        is_between_members = from ~= CLIENTS and to ~= CLIENTS } or nil
    end
  end
  local tell = options.tell or function(_) end
  local function on_accept(from, to)
    local link = links[from][to]
    if link.is_between_members and not link.has_called then
      link.has_called = true
      tell(("calls %d %d"):format(from, to))
    end
  end
  return setmetatable({ links = links, deliver = options.deliver, tell = tell,
    queue = heap.new(),
    connections = connections.new(options.deliver, on_accept),
    generator = random.new(options.seed), on_use = options.on_use, stopped = {},
    steps = steps.new(tell),
    settings = { loss = 0, duplicate = 0, reorder = 0, reorder_us = 0,
      corrupt = 0, delay_min_us = 0, delay_max_us = 0, tail = 0, tail_us = 0,
      bandwidth = 0 } }, Network)
end

--- Carries out one order: "set NAME VALUE", "cut FROM TO [NUMBER]",
--- "mend FROM TO", "slow FROM TO US", "reset FROM TO" or "power HOST 0|1". Cuts
--- are numbered from 1 without gaps, and the links of a partition share a
--- number. "steps ORDER" is for steps.lua.
---@param line string
function Network:order(line)
  if line:find "^steps " then
    return self.steps:order(line:sub(#"steps " + 1))
  end
  local verb, first, second, third = line:match "^(%S+) (%S+) (%S+) ?(%S*)$"
  local from, to = tonumber(first), tonumber(second) ---@type any, any
  if verb == "set" then
    self.settings[first] = to
  elseif verb == "reset" then
    self.connections:reset(from, to)
  elseif verb == "power" then
    self.connections:power(from, to == 1)
  elseif verb == "slow" then
    self.links[from][to].slow_us = tonumber(third) or 0
  else
    local link, number = self.links[from][to], tonumber(third)
    link.is_cut, link.cut_number, link.has_held = verb == "cut", number, false
    if number then
      self.stopped[number] = self.stopped[number] or 0
    end
  end
end

-- ---- random decisions ------------------------------------------------------

local function happens(self, name)
  local permille = self.settings[name]
  return permille > 0 and self.generator:number(1000) <= permille
end

local function up_to(self, us)
  return us > 0 and us * self.generator:number(1000) / 1000 or 0
end

local function is_fragment(packet)
  local flags, offset = packet:byte(7, 8)
  return flags % 64 ~= 0 or offset ~= 0
end

-- Flips a bit so that a checksum of the receiver detects it. The fragments of a
-- datagram share one checksum, in which two flips could cancel out; so a
-- fragment is hit in the checksum of its own IP header.
local function corrupted(self, packet)
  local at = IP_HEADER_BYTES + self.generator:number(#packet - IP_HEADER_BYTES)
  if is_fragment(packet) then
    at = IP_CHECKSUM_AT
  end
  local byte = packet:byte(at)
  return packet:sub(1, at - 1) .. string.char(byte + 1 - byte % 2 * 2)
    .. packet:sub(at + 1)
end

-- Returns when a packet arrives, or nil if the link is overloaded.
local function due_of(self, link, size, now)
  local settings, due = self.settings, now
  if settings.bandwidth > 0 then
    if link.busy_until > now + BACKLOG_US then
      return nil
    end
    due = math.max(link.busy_until, now) + size * 1e6 / settings.bandwidth
    link.busy_until = due
  end
  due = due + link.slow_us + settings.delay_min_us
    + up_to(self, settings.delay_max_us - settings.delay_min_us)
  if happens(self, "tail") then
    due = due + settings.tail_us / self.generator:number(1000)
  end
  link.last_due = math.max(link.last_due, due)
  return link.last_due
    + (happens(self, "reorder") and up_to(self, settings.reorder_us) or 0)
end

-- ---- packets ---------------------------------------------------------------

-- Returns whether a link is cut, and if so counts the packet that it stops.
local function stops(self, link)
  if link.cut_number then
    self.stopped[link.cut_number] = self.stopped[link.cut_number] + 1
  end
  if link.is_cut and not link.has_held then
    link.has_held = true
    self.tell "held"
  end
  return link.is_cut
end

local function pass(self, link, packet, now)
  if self.on_use and link.is_between_members then
    self.on_use()
    self.on_use = nil
  end
  if stops(self, link) or happens(self, "loss") then
    return
  elseif #packet > IP_HEADER_BYTES and happens(self, "corrupt") then
    packet = corrupted(self, packet)
  end
  for _ = 1, happens(self, "duplicate") and 2 or 1 do
    local due = due_of(self, link, #packet, now)
    if due and due <= now and not self.queue[1] then
      self.deliver(link.to, packet)
    elseif due and not self.queue[QUEUE_MAX] then
      self.queue:add { due = due, link = link, bytes = packet }
    end
  end
end

--- Takes an IPv4 packet that a host has sent.
---@param from integer
---@param packet string
---@param now number microseconds
function Network:send(from, packet, now)
  local links, last = self.links[from], packet:byte(IP_HEADER_BYTES)
  if not links or not last then
    return
  elseif last == BROADCAST_BYTE or packet:byte(17) >= FIRST_MULTICAST_BYTE then
    for _, link in pairs(links) do
      pass(self, link, packet, now)
    end
    return
  end
  local link = links[last == CLIENTS_BYTE and CLIENTS or last]
  if link and self.connections:admit(packet, from, link.to)
     and (not self.steps.round or self.steps:admit(from, link.to,
       self.connections:caller_of(packet))) then
    pass(self, link, packet, now)
  end
end

--- Delivers the delayed packets that are due.
---@param now number
---@return number? due when to call again; nil: no packet is under way
function Network:advance(now)
  local packet = self.queue:take(now)
  while packet do
    if not stops(self, packet.link) then
      self.deliver(packet.link.to, packet.bytes)
    end
    packet = self.queue:take(now)
  end
  return self.queue[1] and self.queue[1].due
end

return network
