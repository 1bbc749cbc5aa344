-- SPDX-License-Identifier: MIT
--
-- connections.lua - follows the TCP connections that pass the relay, so that it
-- can reset them as a firewall does that has lost its state.
--
-- An end accepts a reset only with the sequence number that it expects next,
-- which is the acknowledgement number of its latest packet. If that number is
-- outdated, the end answers with the right one (RFC 5961, 3.2). So every later
-- packet of a connection that was reset gets a reset too.

---@class ConnectionEnd
---@field host integer
---@field peer integer
---@field expects string? four bytes
---@field is_reset boolean?
---@field is_gone boolean? its host has lost power since
---@field closed "first"|"second"|nil it has sent a FIN
---@field is_caller boolean? it has opened the connection
---@field request string? the words of its latest request, for steps.lua
---@field step string|false|nil the name of that step
---@field full_from integer|false|nil who sent the latest packet, if it was full
---@field is_working boolean? only jobs send that request

---@class Connections
---@field ends table<string, ConnectionEnd> by the addresses and ports in the
--- packets of that end
---@field deliver fun(host: integer, packet: string)
---@field on_accept fun(caller: integer, callee: integer)?
---@field is_off table<integer, boolean> the hosts without power
local Connections = {}
Connections.__index = Connections

local connections = {}

local CLIENTS, TCP = 0, 6
local FIN, SYN, RST, ACK = 1, 2, 4, 16

---@param deliver fun(host: integer, packet: string)
---@param on_accept fun(caller: integer, callee: integer)?
---@return Connections
function connections.new(deliver, on_accept)
  return setmetatable({ ends = {}, is_off = {}, deliver = deliver,
    on_accept = on_accept }, Connections)
end

local function has(flags, flag)
  return flags % (2 * flag) >= flag
end

-- The checksum of RFC 1071, for an even number of bytes.
local function checksum(bytes)
  local sum = 0
  for at = 1, #bytes, 2 do
    sum = sum + bytes:byte(at) * 256 + bytes:byte(at + 1)
  end
  sum = 65535 - ((sum - 1) % 65535 + 1)
  return string.char(math.floor(sum / 256), sum % 256)
end

-- Sends an end a reset in the name of its peer.
local function send_reset(self, key, endpoint)
  local addresses = key:sub(5, 8) .. key:sub(1, 4)
  local ip = "\69\0\0\40\0\0\64\0\64\6" -- 40 bytes of TCP, in one fragment
  local tcp = key:sub(11, 12) .. key:sub(9, 10) .. endpoint.expects
    .. "\0\0\0\0\80\4\0\0" -- no options, the flag RST
  self.deliver(endpoint.host,
    ip .. checksum(ip .. addresses) .. addresses .. tcp
    .. checksum(addresses .. "\0\6\0\20" .. tcp) .. "\0\0")
end

local function other_key(key)
  return key:sub(5, 8) .. key:sub(1, 4) .. key:sub(11, 12) .. key:sub(9, 10)
end

-- Forgets a connection that has ended. A cut may drop a FIN, so that is only
-- when the second FIN is acknowledged.
local function follow_close(self, key, flags)
  local back = other_key(key)
  local endpoint, other = self.ends[key], self.ends[back] or {}
  if has(flags, FIN) then
    endpoint.closed = endpoint.closed or other.closed and "second" or "first"
  elseif has(flags, RST) or other.closed == "second" then
    self.ends[key], self.ends[back] = nil, nil
  end
end

--- Looks at an IPv4 packet, and returns whether it may go on.
---@param packet string
---@param from integer
---@param to integer
---@return boolean
function Connections:admit(packet, from, to)
  local start = packet:byte(1) % 16 * 4
  local flags = packet:byte(start + 14)
  local is_fragment = packet:byte(7) % 32 + packet:byte(8) > 0
  if packet:byte(10) ~= TCP or not flags or is_fragment then
    return not self.is_off[to]
  elseif self.is_off[to] and from ~= CLIENTS then
    return false -- the test's own clients are refused, and try another host
  end
  local key = packet:sub(13, 20) .. packet:sub(start + 1, start + 4)
  if has(flags, SYN) then
    self.ends[key] = { host = from, peer = to, is_caller = not has(flags, ACK) }
    if has(flags, ACK) and self.on_accept then
      self.on_accept(to, from)
    end
  end
  local endpoint = self.ends[key]
  if not endpoint then
    return true
  end
  endpoint.expects = has(flags, ACK) and packet:sub(start + 9, start + 12)
    or nil
  if endpoint.is_gone then
    if endpoint.expects and has(flags, FIN) then
      send_reset(self, key, endpoint) -- frees the port, as a reboot does
    end
    return false
  elseif endpoint.is_reset and endpoint.expects and not has(flags, RST) then
    send_reset(self, key, endpoint)
    return false
  elseif has(flags, FIN) or has(flags, RST) or endpoint.closed then
    follow_close(self, key, flags)
  end
  return true
end

--- Returns the end that has opened the connection of a packet, and its payload.
---@param packet string
---@return ConnectionEnd?
---@return string payload
function Connections:caller_of(packet)
  local start = packet:byte(1) % 16 * 4
  local key = packet:sub(13, 20) .. packet:sub(start + 1, start + 4)
  local endpoint, offset = self.ends[key], packet:byte(start + 13)
  if not (endpoint and offset) or packet:byte(10) ~= TCP then
    return nil, ""
  end
  return endpoint.is_caller and endpoint or self.ends[other_key(key)],
    packet:sub(start + math.floor(offset / 16) * 4 + 1)
end

--- Resets the open connections between two hosts, at both ends.
---@param host integer
---@param peer integer
function Connections:reset(host, peer)
  for key, endpoint in pairs(self.ends) do
    if endpoint.expects and not endpoint.is_reset
       and (endpoint.host == host and endpoint.peer == peer
            or endpoint.host == peer and endpoint.peer == host) then
      endpoint.is_reset = true
      send_reset(self, key, endpoint)
    end
  end
end

--- Switches a host off or on. Its connections end in silence: a peer gets a
--- reset only if it sends something once the host is on again.
---@param host integer
---@param is_on boolean
function Connections:power(host, is_on)
  self.is_off[host] = not is_on
  if not is_on then
    for _, endpoint in pairs(self.ends) do
      endpoint.is_gone = endpoint.is_gone or endpoint.host == host
      endpoint.is_reset = endpoint.is_reset or endpoint.peer == host
    end
  end
end

return connections
