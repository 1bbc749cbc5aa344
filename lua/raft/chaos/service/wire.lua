-- SPDX-License-Identifier: MIT
--
-- wire.lua - non-blocking TCP connections and listeners, for testing external
-- services. It uses luasocket and offers descriptors for polling.

-- The kernel accepts or refuses a local connection at once, even if the
-- listening process is paused. This timeout matters only under heavy load.
local CONNECT_SECONDS = 0.5
local CHUNK = 65536

---@class Wire
---@field tcp table a socket of LuaSocket
---@field fd integer
---@field out string bytes that are not sent yet
local Wire = {}
Wire.__index = Wire

local service_wire = {}

local function library()
  local ok, socket = pcall(require, "socket")
  if not ok then
    error("scenarios with a driver need luasocket: apt-get install lua-socket,"
      .. " or luarocks install luasocket", 0)
  end
  return socket
end

---@return Wire
local function new(tcp)
  tcp:settimeout(0)
  tcp:setoption("tcp-nodelay", true)
  return setmetatable({ tcp = tcp, fd = tcp:getfd(), out = "" }, Wire)
end

--- Opens a connection.
---@param host string
---@param port integer
---@return Wire?
---@return string? message
function service_wire.connect(host, port)
  local tcp = library().tcp()
  tcp:settimeout(CONNECT_SECONDS)
  local ok, message = tcp:connect(host, port)
  if not ok then
    tcp:close()
    return nil, message
  end
  return new(tcp), nil
end

--- Sends as many bytes as possible without waiting. The next call sends the
--- rest.
---@param bytes string
---@return boolean ok false: the connection has ended
function Wire:send(bytes)
  self.out = self.out .. bytes
  local last, message, partial = self.tcp:send(self.out)
  self.out = self.out:sub((last or partial or 0) + 1)
  return last ~= nil or message == "timeout"
end

--- Returns the bytes that have arrived.
---@return string? bytes may be empty; nil: the connection has ended
function Wire:receive()
  local bytes, message, partial = self.tcp:receive(CHUNK)
  bytes = bytes or partial or ""
  if bytes == "" and message ~= "timeout" then
    return nil
  end
  return bytes
end

--- Returns the ports of both ends.
---@return integer? own
---@return integer? other
function Wire:ports()
  local _, own = self.tcp:getsockname()
  local _, other = self.tcp:getpeername()
  return tonumber(own), tonumber(other)
end

function Wire:close()
  self.tcp:close()
end

---@class Listener
---@field accept fun(): Wire?
---@field close fun()
---@field port integer
---@field fd integer

--- Listens at a free port.
---@param host string
---@return Listener
function service_wire.listen(host)
  local tcp = assert(library().bind(host, 0))
  tcp:settimeout(0)
  local _, port = tcp:getsockname()
  return { tcp = tcp, fd = tcp:getfd(), port = tonumber(port),
    accept = function()
      local made = tcp:accept()
      return made and new(made)
    end,
    close = function()
      tcp:close()
    end }
end

return service_wire
