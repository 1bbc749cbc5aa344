-- SPDX-License-Identifier: MIT
--
-- wire.lua - non-blocking TCP connections and listeners, for testing external
-- systems. They offer descriptors for polling.

local core = require "raft.core"

-- The kernel accepts or refuses a local connection at once, even if the
-- listening process is paused. This timeout matters only under heavy load.
local CONNECT_US = 500 * 1000

---@class Wire
---@field socket any see bindings/system/socket.c
---@field fd integer
---@field out string bytes that are not sent yet
local Wire = {}
Wire.__index = Wire

local external_wire = {}

---@return Wire
local function new(socket)
  return setmetatable({ socket = socket, fd = socket:fd(), out = "" }, Wire)
end

--- Begins to open a connection. Wire:is_open tells the outcome.
---@param host string
---@param port integer
---@return Wire?
---@return string? message
function external_wire.open(host, port)
  local socket, message = core.socket_connect(host, port)
  return socket and new(socket), message
end

--- Returns whether the connection has been made.
---@param wait_us integer? longest time to wait; default: 0
---@return boolean? is_open false: not yet; nil: it has failed
---@return string? message
function Wire:is_open(wait_us)
  return self.socket:is_connected(wait_us)
end

--- Opens a connection, and waits for it.
---@param host string
---@param port integer
---@return Wire?
---@return string? message
function external_wire.connect(host, port)
  local wire, message = external_wire.open(host, port)
  if not wire then
    return nil, message
  end
  local is_open, why = wire:is_open(CONNECT_US)
  if not is_open then
    wire:close()
    return nil, why or "timeout"
  end
  return wire, nil
end

--- Sends as many bytes as possible without waiting. The next call sends the
--- rest.
---@param bytes string
---@return boolean ok false: the connection has ended
function Wire:send(bytes)
  self.out = self.out .. bytes
  local count = self.socket:send(self.out)
  self.out = self.out:sub((count or 0) + 1)
  return count ~= nil
end

--- Returns the bytes that have arrived.
---@return string? bytes may be empty; nil: the connection has ended
function Wire:receive()
  return self.socket:receive()
end

--- Returns the ports of both ends.
---@return integer? own
---@return integer? other
function Wire:ports()
  return self.socket:ports()
end

function Wire:close()
  self.socket:close()
end

---@class Listener
---@field accept fun(): Wire?
---@field close fun()
---@field port integer
---@field fd integer

--- Listens at a free port.
---@param host string
---@return Listener
function external_wire.listen(host)
  local socket = assert(core.socket_listen(host))
  return { fd = socket:fd(), port = socket:ports(),
    accept = function()
      local wire = socket:accept()
      return wire and new(wire)
    end,
    close = function()
      socket:close()
    end }
end

return external_wire
