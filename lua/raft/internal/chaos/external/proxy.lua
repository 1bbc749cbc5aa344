-- SPDX-License-Identifier: MIT
--
-- proxy.lua - passes bytes between the members of an external system, so that
-- the links between them can be cut.
--
--   member 2 ─► 127.1.2.3:40001 ("2>1") ─► member 1
--   any member ─► 127.1.2.3:40001 (a shared port) ─► member 1
--
-- The proxy listens on one port for each ordered pair of members. Some systems
-- require that all peers reach a member at the same address. For those, the
-- proxy has one shared port per member instead. On a shared port it identifies
-- the sender by the process that owns the socket (chaos/external/owner.lua),
-- and closes connections from unknown processes.
--
-- A cut link delays bytes until it is mended and, like TCP, loses none.
-- A reset closes the connections between two members, in both directions.

local wire = require "raft.internal.chaos.external.wire"

---@class ProxyListener: Listener
---@field from integer? the member that connects to this port; nil: any member
---@field to integer

---@class Proxy
---@field port fun(id: integer): integer
---@field cut_of fun(from: integer, to: integer): CutEvidence?
---@field sender function?
---@field listeners table<integer|string, ProxyListener>
---@field links table[]
---@field is_used boolean? a member has connected to another
local Proxy = {}
Proxy.__index = Proxy

local external_proxy = {}

-- The limit of core.poll. Connections pile up behind a cut; those beyond the
-- limit are still served in each iteration of the event loop.
local POLLED_MAX = 512

local function key_of(from, to)
  return ("%d>%d"):format(from, to)
end

local function add_listener(self, from, to)
  local listener = wire.listen(self.host) --[[@as ProxyListener]]
  listener.from, listener.to = from, to
  self.listeners[key_of(from or 0, to)] = listener
  self.listeners[#self.listeners + 1] = listener
end

--- Creates the proxy and opens its listening sockets.
---@param options { host: string, member_count: integer, port: function,
--- cut_of: function, sender: function? } port(id) returns the port of a member,
--- and cut_of(from, to) the cut that blocks a link, in which the proxy counts
--- the connections that it stops. sender(connection) returns the member that
--- has connected to a shared port. Without 'sender', each pair of members gets
--- its own port.
---@return Proxy
function external_proxy.new(options)
  local self = setmetatable({ host = options.host, port = options.port,
    cut_of = options.cut_of, sender = options.sender,
    listeners = {}, links = {} }, Proxy)
  for to = 1, options.member_count do
    if self.sender then
      add_listener(self, nil, to)
    end
    for from = 1, self.sender and 0 or options.member_count do
      if from ~= to then
        add_listener(self, from, to)
      end
    end
  end
  return self
end

--- Returns the proxy port at which member 'from' reaches member 'to'. If ports
--- are shared, 'from' may be nil.
---@param from integer?
---@param to integer
---@return integer
function Proxy:port_of(from, to)
  return self.listeners[key_of(self.sender and 0 or from, to)].port
end

local function close(link)
  link.is_over = true
  link.near:close()
  link.far:close()
end

local function accept(self, way)
  local near = way.accept()
  if not near then
    return
  end
  local from = way.from or self.sender(near)
  local far = from and wire.connect(self.host, self.port(way.to))
  if not far then
    near:close()
    return
  end
  self.is_used = true
  self.links[#self.links + 1] = { from = from, to = way.to, near = near,
    far = far, stopped_by = {} }
end

-- Forwards bytes from 'source' to 'target', unless that direction is cut.
local function pass(self, link, source, target, from, to)
  local cut = self.cut_of(from, to)
  if cut then
    if not link.stopped_by[cut] then
      link.stopped_by[cut], cut.stopped = true, cut.stopped + 1
    end
    return
  end
  local bytes = source:receive()
  if not bytes or (bytes ~= "" or target.out ~= "")
     and not target:send(bytes) then
    close(link)
  end
end

--- Appends to 'list' the descriptors that should be polled for input.
---@param list integer[]
function Proxy:descriptors(list)
  for _, way in ipairs(self.listeners) do
    list[#list + 1] = way.fd
  end
  for _, link in ipairs(self.links) do
    if #list + 2 > POLLED_MAX then
      return
    end
    if not self.cut_of(link.from, link.to) then
      list[#list + 1] = link.near.fd
    end
    if not self.cut_of(link.to, link.from) then
      list[#list + 1] = link.far.fd
    end
  end
end

--- Accepts connections and passes on all bytes that have arrived.
function Proxy:run_once()
  for _, way in ipairs(self.listeners) do
    accept(self, way)
  end
  local alive = {}
  for _, link in ipairs(self.links) do
    pass(self, link, link.near, link.far, link.from, link.to)
    if not link.is_over then
      pass(self, link, link.far, link.near, link.to, link.from)
    end
    alive[#alive + 1] = not link.is_over and link or nil
  end
  self.links = alive
end

--- Closes the connections between two members.
---@param first integer
---@param second integer
function Proxy:reset(first, second)
  for _, link in ipairs(self.links) do
    if link.from == first and link.to == second
       or link.from == second and link.to == first then
      close(link)
    end
  end
end

function Proxy:close()
  for _, link in ipairs(self.links) do
    close(link)
  end
  for _, way in ipairs(self.listeners) do
    way.close()
  end
  self.links, self.listeners = {}, {}
end

return external_proxy
