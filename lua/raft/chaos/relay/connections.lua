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

---@class Connections
---@field ends table<string, ConnectionEnd> by the addresses and ports in the
--- packets of that end
---@field deliver fun(host: integer, packet: string)
local Connections = {}
Connections.__index = Connections

local connections = {}

local TCP = 6
local FIN, SYN, RST, ACK = 1, 2, 4, 16

---@param deliver fun(host: integer, packet: string)
---@return Connections
function connections.new(deliver)
  return setmetatable({ ends = {}, deliver = deliver }, Connections)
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
local function send_reset(self, key, one)
  local addresses = key:sub(5, 8) .. key:sub(1, 4)
  local ip = "\69\0\0\40\0\0\64\0\64\6" -- 40 bytes of TCP, in one fragment
  local tcp = key:sub(11, 12) .. key:sub(9, 10) .. one.expects
    .. "\0\0\0\0\80\4\0\0" -- no options, the flag RST
  self.deliver(one.host, ip .. checksum(ip .. addresses) .. addresses .. tcp
    .. checksum(addresses .. "\0\6\0\20" .. tcp) .. "\0\0")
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
    return true
  end
  local key = packet:sub(13, 20) .. packet:sub(start + 1, start + 4)
  if has(flags, SYN) then
    self.ends[key] = { host = from, peer = to }
  end
  local one = self.ends[key]
  if not one then
    return true
  end
  one.expects = has(flags, ACK) and packet:sub(start + 9, start + 12) or nil
  if one.is_reset and one.expects and not has(flags, RST) then
    send_reset(self, key, one)
    return false
  elseif has(flags, FIN) or has(flags, RST) then
    self.ends[key] = nil
    self.ends[key:sub(5, 8) .. key:sub(1, 4) .. key:sub(11, 12)
      .. key:sub(9, 10)] = nil
  end
  return true
end

--- Resets the open connections between two hosts, at both ends.
---@param host integer
---@param peer integer
function Connections:reset(host, peer)
  for key, one in pairs(self.ends) do
    if one.expects and not one.is_reset
       and (one.host == host and one.peer == peer
            or one.host == peer and one.peer == host) then
      one.is_reset = true
      send_reset(self, key, one)
    end
  end
end

return connections
