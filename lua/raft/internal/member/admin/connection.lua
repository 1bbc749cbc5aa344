-- SPDX-License-Identifier: MIT
--
-- connection.lua - a connection that carries several admin requests.
--
-- Behind a balancer, each new connection may reach another member.
--
-- Rule: once 'id' is set, every request goes to that member, or fails.

local core = require "raft.core"

local connection = {}

-- How often connection.seek connects. A balancer that chooses at random among
-- five members misses one of them in fewer than 1 of 1,000 searches.
local TRIES = 32
-- If one member answers this often in a row, the address is no balancer.
local REPEATS = 8

---@class raft.admin.Connection
---@field address string "host:port", or a directory with a slash in it
---@field tls string?
---@field handle raft.core.Connection
---@field id integer? the member at the other end, once it is known
local Connection = {}
Connection.__index = Connection

--- The first request connects.
---@param address string
---@param tls string?
---@return raft.admin.Connection
function connection.new(address, tls)
  return setmetatable({ address = address, tls = tls,
    handle = core.connection() }, Connection)
end

--- Connects to an address again and again, until member 'id' answers.
---@param address string
---@param tls string?
---@param id integer
---@param timeout_us integer for each answer
---@return raft.admin.Connection?
---@return string? message
---@return string? code
function connection.seek(address, tls, id, timeout_us)
  local last, repeats = nil, 0
  for _ = 1, TRIES do
    local made = connection.new(address, tls)
    local ok, status, code = made:ask("status", {}, timeout_us)
    if ok and status.id == id then
      made.id = id
      return made
    end
    made:close()
    if not ok then
      return nil, status, code
    end
    last, repeats = status.id, status.id == last and repeats + 1 or 1
    if repeats == REPEATS then
      break
    end
  end
  return nil, ("%s: expected member %.0f, got member %.0f"):format(address, id,
    last), "unreachable"
end

--- Sends a request and waits for its answer. The request is never repeated.
---@param method string a method of the protocol, see docs/reference/protocol.md
---@param params table
---@param timeout_us integer
---@return true?
---@return any answer on failure: the error message
---@return string? code
---@return table? detail
function Connection:ask(method, params, timeout_us)
  if self.id and self.handle:is_lost() then
    local again, message, code = connection.seek(self.address, self.tls,
      self.id, timeout_us)
    if not again then
      return nil, message, code
    end
    self.handle = again.handle
  end
  local value, message, code, detail = core.ask(self.address, method,
    select(2, assert(core.encode(params))), timeout_us, self.tls, nil,
    self.handle)
  if value == nil and message then
    return nil, message, code, detail
  end
  return true, value
end

function Connection:close()
  self.handle:close()
end

return connection
