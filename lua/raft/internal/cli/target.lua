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

--- Takes --to and --tls from the environment, unless they are given. Whoever
--- sets LUARAFT_TLS expects encryption, so it applies to the flag --to too.
---@param args table the options, which are changed
---@return string? mistake
function target.read_variables(args)
  local to, message = variable "LUARAFT_TO", nil
  if to and not args.to then
    args.to, message = address.list(to)
  end
  args.tls = args.tls or args.to and variable "LUARAFT_TLS"
  return message and "LUARAFT_TO: " .. message
end

--- Applies the variables unless --dir is given, and checks that there is
--- exactly one target. A client uses the network also with --dir, so it may
--- need --tls with it.
---@param args table the options
---@return string? mistake
function target.check_client(args)
  local mistake = not args.dir and target.read_variables(args)
  if mistake then
    return mistake
  elseif (not args.dir) == (not args.to) then
    return "expected --dir DIR or --to ADDRESSES, got "
      .. (args.dir and "both" or "neither")
  end
end

--- Like target.check_client, for a command that uses no network with --dir.
---@param args table the options
---@return string? mistake
function target.check_admin(args)
  local mistake = target.check_client(args)
  if not mistake and args.dir and args.tls then
    return "--tls needs --to"
  end
  return mistake
end

--- Like target.check_admin, for a command whose --member chooses the target.
---@param args table the options
---@return string? mistake
function target.check_member(args)
  local mistake = target.check_admin(args)
  if not mistake and args.dir and args.member then
    return "--member needs --to"
  end
  return mistake
end

--- Converts the options to the argument of raft.admin.
---@param args table the options
---@param member integer? the member to ask instead of the leader
---@return string|raft.admin.Options
function target.of(args, member)
  if args.dir then
    return args.cluster and { dir = args.dir, cluster = args.cluster }
      or args.dir
  end
  return { to = args.to, tls = args.tls, member = member,
    cluster = args.cluster }
end

--- Like target.of, for a request that only the leader serves.
---@param args table the options
---@return raft.admin.Options
function target.leader(args)
  return args.dir
    and { dir = args.dir, cluster = args.cluster, forward = true }
    or { to = args.to, tls = args.tls, cluster = args.cluster }
end

--- Returns the options of raft.client. With --dir, the member there supplies
--- the addresses.
---@param args table the options
---@return raft.client.Options?
---@return string? message
---@return string? code
function target.client(args)
  if not args.dir then
    return tables.append({ tls = args.tls }, args.to)
  end
  local ok, status, code = target.status(args)
  if not ok then
    return nil, status, code
  elseif status.certificate_expires and not args.tls then
    return nil, ("the member in %s uses TLS: expected --tls DIR, with the"
      .. " certificate of a client or of that member"):format(args.dir),
      "denied"
  end
  return require("raft.internal.member.node.client").options(status, nil,
    args.tls)
end

--- Asks the member in --dir for its status.
---@param args table the options
---@return true?
---@return any status on failure: the error message
---@return string? code
function target.status(args)
  local timeout_us = quantity.duration(args.timeout or "5s") --[[@as integer]]
  return require("raft.internal.member.admin.request").send(
    require("raft.admin").open(args.dir), "status", {}, timeout_us)
end

return target
