-- SPDX-License-Identifier: MIT
--
-- request.lua - sends an admin request: to the member in a directory, or over
-- the network to the leader.
--
-- A request is retried only after the error 'not_leader', which guarantees that
-- it had no effect. It uses the connection on which the search has found its
-- member, so it cannot reach another one.

local connection = require "raft.internal.member.admin.connection"
local core = require "raft.core"
local forward = require "raft.internal.member.admin.forward"
local missing_dir = require "raft.internal.support.member.missing_dir"
local search = require "raft.internal.member.admin.search"

local request = {}

local SEARCH_US = 5 * 1000 * 1000 -- how long to wait for an election to end
local PAUSE_US = 50 * 1000

-- Beside forward.METHODS, a follower can serve these in the leader's place.
---@type table<string, raft.admin.Need>
local NEEDS = { status = "relay", upgrade = "relay", version = "state" }

--- The destination of admin requests.
---@class raft.admin.Target
---@field dir string? the member's directory, with a slash in it: that is how
--- core.ask distinguishes a directory from "host:port"
---@field given_dir string? 'dir' as the caller wrote it, for error messages
---@field forward boolean? with 'dir': the member passes requests about members
--- and leadership to the leader
---@field to string[]? instead of 'dir': addresses of members
---@field tls string? with 'to': a directory of certificates
---@field member integer? with 'to': requests go to this member instead of the
--- leader
---@field cluster string? id of the only cluster that may get requests
---@field retries_until number? see request.with_timeout
---@field route { silent: string|false? }? the leader's address, if the last
--- search has used a relay because that address was silent; the next skips it

--- Returns a view of a target, whose requests try silent addresses again until
--- the user's timeout has passed. Without a timeout, returns the target itself.
---@generic T
---@param target T a raft.admin.Target
---@param timeout_us integer?
---@return T
function request.with_timeout(target, timeout_us)
  if not timeout_us then
    return target
  end
  return setmetatable({ retries_until = core.now() + timeout_us },
    { __index = target })
end

--- Sends a request to one member and waits for its answer.
---@param at string a directory with a slash in it, or "host:port"
---@param tls string?
---@param method string a method of the protocol, see docs/reference/protocol.md
---@param params table
---@param timeout_us integer
---@return true?
---@return any answer on failure: the error message
---@return string? code
---@return table? detail
function request.at(at, tls, method, params, timeout_us)
  local conn = connection.new(at, tls)
  local ok, answer, code, detail = conn:ask(method, params, timeout_us)
  conn:close()
  return ok, answer, code, detail
end

--- Returns a function like 'ask' that first checks the member's cluster, if
--- target names one.
---@param target raft.admin.Target
---@param at string where the member is, for the error message
---@param ask raft.admin.Ask
---@return raft.admin.Ask
local function checked(target, at, ask)
  return function (method, params, timeout_us)
    if target.cluster then
      local ok, status, code, detail = ask("status", {}, timeout_us)
      if not ok then
        return nil, status, code, detail
      elseif status.cluster ~= target.cluster:lower() then
        return nil, ("expected cluster %s, got %s at %s; nothing was changed")
          :format(target.cluster, status.cluster, at), "wrong_cluster"
      end
    end
    return ask(method, params, timeout_us)
  end
end

--- Connects to target.member if that is set, and otherwise to the leader or to
--- a follower that has its state. Use this function when several requests must
--- all go to the same member.
---@param target raft.admin.Target
---@return raft.admin.Connection?
---@return string? message
---@return string? code
function request.find(target)
  local result = search.run(target, "state")
  local conn = result.connection or result.relay
  result:close(conn)
  if conn then
    return conn
  end
  return result:failure()
end

---@param target raft.admin.Target with 'dir'
---@param method string
---@param params table
---@param timeout_us integer
local function send_to_directory(target, method, params, timeout_us)
  local ok, answer, code, detail
  local ask = checked(target, target.dir, function (...)
    return request.at(target.dir, nil, ...)
  end)
  if target.forward and forward.METHODS[method] then
    ok, answer, code, detail = forward.send(ask, method, params, timeout_us)
  else
    ok, answer, code, detail = ask(method, params, timeout_us)
  end
  -- See peers/status_listener.lua.
  local listener = target.dir .. "/peers.d/room"
  if code == "unreachable" and core.file_look(listener) then
    local waits, status = request.at(listener, nil, "status", {}, timeout_us)
    if waits and method == "status" then
      return true, status
    elseif waits then
      answer = ("%s has no log yet, and waits for its peers: %s"):format(
        target.dir, status.waiting_for or "starting")
    end
  end
  if ok then
    return true, answer
  end
  local dir = target.given_dir or target.dir --[[@as string]]
  return missing_dir.failure(dir, answer, code, detail)
end

---@param result raft.admin.Search
---@param conn raft.admin.Connection one of its connections
---@param method string
---@param params table
---@param timeout_us integer
local function send_over(result, conn, method, params, timeout_us)
  local ask = checked(result.target, conn.address, function (...)
    return conn:ask(...)
  end)
  if conn == result.relay and forward.METHODS[method] then
    return forward.send(ask, method, params, timeout_us)
  elseif conn == result.relay and method == "upgrade" then
    params[1].forward = true
  end
  return ask(method, params, timeout_us)
end

--- Sends a request to the target. A target with only 'to' stands for the
-- leader. If no leader is found, the requests 'members' and 'status' go to any
-- member that answers.
---@param target raft.admin.Target
---@param method string
---@param params table
---@param timeout_us integer
---@return true?
---@return any answer on failure: the error message
---@return string? code
---@return table? detail
function request.send(target, method, params, timeout_us)
  if target.dir then
    return send_to_directory(target, method, params, timeout_us)
  end
  local ends = core.now() + math.min(SEARCH_US, timeout_us)
  local any_will_do = not target.member
    and (method == "members" or method == "status")
  local need = forward.METHODS[method] and "relay" or NEEDS[method]
  while true do
    local result = search.run(target, need)
    local conn = result.connection or result.relay
      or any_will_do and result.other
    local is_last = target.member or core.now() >= ends
    result:close(conn or nil)
    if conn then
      local ok, answer, code, detail = send_over(result, conn, method, params,
        timeout_us)
      conn:close()
      if code ~= "not_leader" or is_last then
        return ok, answer, code, detail
      end
    elseif result.is_silent and not result.is_denied and target.retries_until
       and core.now() < target.retries_until then
      -- An election may follow the silence.
      ends = math.min(core.now() + SEARCH_US, target.retries_until)
    elseif is_last or not result.other then
      return result:failure()
    end
    core.poll({}, {}, PAUSE_US)
  end
end

return request
