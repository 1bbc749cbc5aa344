-- SPDX-License-Identifier: MIT
--
-- status_listener.lua - the waiting room, by which a host without a log answers
-- status and /health (core/replica/members/waiting.c).
--
-- Rule: the room holds the lock of the member's directory. So no log can appear
--       there, as by luaraft restore, while the room says that there is none.

local core = require "raft.core"
local durable = require "raft.internal.support.member.durable"
local files = require "raft.internal.member.node.peers.files"
local http = require "raft.internal.member.node.http"
local pending = require "raft.internal.member.node.membership.pending"

local LIMITS = { segment_bytes = 64 * 1024 }
local SHOW_US = 5 * 1000 * 1000

---@class raft.node.peers.StatusListener
---@field options table those of raft.node
---@field unlock fun()? nil: the room is closed for good
---@field pid integer
---@field server raft.core.Node?
---@field drawn integer see StatusListener:fresh
local StatusListener = {}
StatusListener.__index = StatusListener

--- Returns the options of core.node_init for a cluster of the peers.
---@param o table the options of raft.node
---@param dir string
---@param id integer
---@param offer integer?
---@return table
function StatusListener.cluster(o, dir, id, offer)
  local members = {}
  for seat, at in ipairs(o.peers) do
    members[seat] = { id = seat, address = at }
  end
  return { dir = dir, id = id, name = o.name, members = members, offer = offer,
    limits = o.limits }
end

local function stop(self)
  if self.server then
    self.server:close()
    self.server = nil
  end
  files.remove(files.path(self.options.dir, "room"))
end

local function start(self)
  local o = self.options
  local dir = files.path(o.dir, "room")
  local http_options, message = http.options(o)
  if not http_options then
    return nil, message, "invalid"
  end
  stop(self)
  local scratch = StatusListener.cluster(o, dir, 1)
  scratch.limits = LIMITS
  local ok, code
  ok, message, code = core.node_init(scratch)
  if ok then
    self.server, message, code = core.node_start { dir = dir, is_waiting = true,
      witness = true, listen = o.listen, tls = o.tls, accept_any_id = true,
      tls_allow_plain = o.tls_allow_plain, insecure = o.insecure,
      http = http_options, limits = LIMITS, levels = 0,
      machine = { sandbox = true, unversioned = true } }
  end
  if not self.server then
    return nil, message, code
  end
  return true
end

--- Locks the member's directory, and listens.
---@param o table the options of raft.node
---@return raft.node.peers.StatusListener?
---@return string? message
---@return string? code
function StatusListener.open(o)
  local self = setmetatable({ options = o, pid = core.posix.getpid() },
    StatusListener)
  local ok, message, code = durable.directory(o.dir)
  if ok then
    self.unlock, message, code = files.lock(o.dir)
  end
  if not self.unlock then
    return nil, message, code
  end
  local status
  ok, message, code = start(self)
  if ok then
    status, message, code = self.server:status()
  end
  if not status then
    self:close()
    return nil, message, code
  end
  self.drawn = status.incarnation % 2 ^ 52 -- from the kernel's random bytes
  return self
end

--- Returns a number that no other call returns, on any host.
---@return integer
function StatusListener:fresh()
  self.drawn = math.floor(self.drawn + 1)
  return self.drawn
end

--- Changes the status. Once this has succeeded, no new answer has the old one.
--- A room that has failed is started anew.
---@param reason string the key waiting_for
---@param shown table the key founding
---@return true?
---@return string? message
---@return string? code
function StatusListener:show(reason, shown)
  local _, params = assert(core.encode { reason, shown })
  if self.server:phase() == "open"
     and self.server:order("show", params, SHOW_US) then
    return true
  end
  local ok, message, code = start(self)
  if ok then
    ok, message, code = self.server:order("show", params, SHOW_US)
  end
  return ok and true, message, code
end

--- Stops listening, and unlocks the directory.
---@return boolean has_signal one has arrived that node:run has not seen yet
function StatusListener:close()
  if not self.unlock or self.pid ~= core.posix.getpid() then
    return false
  end
  local has_signal = self.server ~= nil and self.server:wait(0) == "signal"
  stop(self)
  self.unlock()
  self.unlock = nil
  return has_signal
end

--- Returns what stands in for the node's handle while the host waits.
---@return raft.core.Node
function StatusListener:handle()
  local handle = pending.new(self.options.listen)
  for _, name in ipairs { "signals", "status", "wait" } do
    local without_server = handle[name]
    handle[name] = function (_, argument)
      if self.server and handle:phase() == "open" then
        return self.server[name](self.server, argument)
      end
      return without_server(handle, argument)
    end
  end
  function handle.close()
    self:close()
  end
  return handle
end

return StatusListener
