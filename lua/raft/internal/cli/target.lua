-- SPDX-License-Identifier: MIT
--
-- target.lua - the options with which subcommands name a member or a cluster:
-- --dir, or --to and --tls, or else the variables LUARAFT_TO and LUARAFT_TLS.

local address = require "raft.internal.support.address"
local quantity = require "raft.internal.support.quantity"
local tables = require "raft.internal.support.tables"

local target = {}

---@param name string
---@return string? value nil also if the variable is empty
local function variable(name)
  local value = os.getenv(name)
  return value ~= "" and value or nil
end

--- Takes --to, and --tls unless that is given, from the environment.
---@param given table the options, which are changed
---@return string? mistake
function target.read_variables(given)
  local to, message = variable "LUARAFT_TO", nil
  if to then
    given.to, message = address.list(to)
    given.tls = given.tls or variable "LUARAFT_TLS"
  end
  return message and "LUARAFT_TO: " .. message
end

--- Applies the variables if neither --dir nor --to is given, and checks that
--- there is exactly one target. A client uses the network also with --dir, so
--- it may need --tls with it.
---@param given table the options
---@return string? mistake
function target.check_client(given)
  local mistake = not (given.dir or given.to) and target.read_variables(given)
  if mistake then
    return mistake
  elseif (not given.dir) == (not given.to) then
    return "expected --dir DIR or --to ADDRESSES, got "
      .. (given.dir and "both" or "neither")
  end
end

--- Like target.check_client, for a command that uses no network with --dir.
---@param given table the options
---@return string? mistake
function target.check_admin(given)
  local mistake = target.check_client(given)
  if not mistake and given.dir and given.tls then
    return "--tls needs --to"
  end
  return mistake
end

--- Like target.check_admin, for a command whose --member chooses the target.
---@param given table the options
---@return string? mistake
function target.check_member(given)
  local mistake = target.check_admin(given)
  if not mistake and given.dir and given.member then
    return "--member needs --to"
  end
  return mistake
end

--- Converts the options to the argument of raft.admin.
---@param given table the options
---@param member integer? the member to ask instead of the leader
---@return string|raft.admin.Options
function target.of(given, member)
  if given.dir then
    return given.cluster and { dir = given.dir, cluster = given.cluster }
      or given.dir
  end
  return { to = given.to, tls = given.tls, member = member,
    cluster = given.cluster }
end

--- Like target.of, for a request that only the leader serves.
---@param given table the options
---@return raft.admin.Options
function target.leader(given)
  return given.dir
    and { dir = given.dir, cluster = given.cluster, forward = true }
    or { to = given.to, tls = given.tls, cluster = given.cluster }
end

--- Returns the options of raft.client. With --dir, the member there supplies
--- the addresses.
---@param given table the options
---@return raft.client.Options?
---@return string? message
---@return string? code
function target.client(given)
  if not given.dir then
    return tables.append({ tls = given.tls }, given.to)
  end
  local ok, status, code = target.status(given)
  if not ok then
    return nil, status, code
  elseif status.certificate_expires and not given.tls then
    return nil, ("the member in %s uses TLS: expected --tls DIR, with the"
      .. " certificate of a client or of that member"):format(given.dir),
      "denied"
  end
  return require("raft.internal.member.node.client").options(status, nil,
    given.tls)
end

--- Asks the member in --dir for its status.
---@param given table the options
---@return true?
---@return any status on failure: the error message
---@return string? code
function target.status(given)
  local timeout_us = quantity.duration(given.timeout or "5s") --[[@as integer]]
  return require("raft.internal.member.admin.request").send(
    require("raft.admin").open(given.dir), "status", {}, timeout_us)
end

return target
