-- SPDX-License-Identifier: MIT
--
-- bootstrap.lua - the command luaraft bootstrap: gives the first host of
-- --peers the permit for one bootstrap.
--
-- A host that waits stores the permit itself, once it has asked its peers
-- (node/peers/waiting.lua). This command writes the file only if no host runs
-- in --dir, and the host then checks it when it starts.

local core = require "raft.core"
local files = require "raft.internal.member.node.peers.files"
local flags = require "raft.internal.cli.flags"
local join = require "raft.internal.member.node.membership.join"
local json = require "raft.internal.support.json"
local parsers = require "raft.internal.cli.parsers"
local quantity = require "raft.internal.support.quantity"
local request = require "raft.internal.member.admin.request"
local target = require "raft.internal.cli.target"

local ANSWER_US = 3 * 1000 * 1000
local PAUSE_US = 100 * 1000

local IS_TRANSIENT = { timeout = true, unreachable = true, closed = true }

local NOT_STARTED = [[
luaraft bootstrap: the first host of --peers will find the permit when it starts
in %s, which must belong to that host's user.
]]

---@class raft.cli.command.bootstrap: raft.cli.Command
local command = {
  name = "bootstrap", group = "member",
  summary = "Let the empty hosts of --peers make a new cluster, once.",
  usage = [=[
It refuses a cluster that exists, but cannot see one whose disks are all lost.
So run it by hand, never from a unit or a manifest. After a loss, use restore.

Usage: luaraft bootstrap (--dir DIR | --to ADDRESSES --tls DIR) [FLAGS]]=],
  flags = {
    { "--dir DIR", "The directory of the first host of --peers, which may"
      .. " already wait.", parse = parsers.directory, label = "directory" },
    flags.with(flags.ADMIN_TO, { [2] = "Instead of --dir: waiting hosts,"
      .. " `host:port,host:port`. This needs --tls and the role admin." }),
    flags.TLS,
    { "--timeout TIME", "How long to wait for the first host.",
      parse = parsers.duration, default = "30s" },
  },
  exit_codes = {
    [0] = "The first host has the permit. It bootstraps once all hosts run.",
  },
  check = target.check_admin,
}

-- Returns true and the key 'founding' of a host's status.
local function ask_waiting(at, tls)
  local ok, status, code = request.at(at, tls, "status", {}, ANSWER_US)
  if not ok then
    return nil, status, code
  elseif status.role ~= "waiting" then
    return nil, at .. " has a log, so a cluster exists", "exists"
  elseif not status.founding then
    return nil, at .. " is still starting", "timeout"
  end
  return true, status.founding
end

-- Returns true and the result of the command, once the host has its permit.
local function ask_to_permit(at, tls)
  local ok, shown, code = ask_waiting(at, tls)
  if not ok then
    return nil, shown, code
  elseif shown.veto then
    return nil, shown.veto.message, shown.veto.code
  end
  local message
  ok, message, code = request.at(at, tls, "bootstrap", {}, ANSWER_US)
  if code == "no_method" then
    return nil, shown.address .. " runs luaraft 1.10: update it", "unsupported"
  elseif not ok then
    return nil, message, code
  elseif not shown.permitted then
    return nil, shown.address .. " has not confirmed the permit yet", "timeout"
  end
  return true, { address = shown.address }
end

-- The first host may have another address in --to, as behind a tunnel.
local function permit_over_network(args)
  local first, message, code
  for _, at in ipairs(args.to) do
    local ok, shown, failure = ask_waiting(at, args.tls)
    if ok then
      first = shown.peers:match "[^,]*"
      if shown.address == first then
        return ask_to_permit(at, args.tls)
      end
    elseif IS_TRANSIENT[failure] then
      message, code = shown, failure
    else
      return nil, shown, failure
    end
  end
  if first then
    return ask_to_permit(first, args.tls)
  end
  return nil, message, code
end

local function permit_in_directory(args)
  local dir = args.dir
  local name = join.find_file(dir)
  if name then
    return nil, ("%s: expected an empty directory, got one with %q: check"
      .. " --dir, since a cluster that exists needs no bootstrap")
      :format(dir, name), "exists"
  elseif not join.is_empty(dir) then
    return nil, dir .. ": expected a directory that this user can read", "io"
  end
  local ok, result, code = ask_to_permit(files.path(dir, "room"))
  if code ~= "not_found" and code ~= "unreachable" then
    return ok, result, code
  end
  ok, result, code = files.store_permit(dir)
  if not ok then
    return nil, result, code
  end
  return true, { dir = dir }
end

---@type raft.cli.Run
function command.run(console, args, context)
  local permit = args.dir and permit_in_directory or permit_over_network
  local ends = core.now() + assert(quantity.duration(args.timeout))
  local ok, result, code = permit(args)
  while not ok and IS_TRANSIENT[code] and core.now() < ends do
    core.poll({}, {}, PAUSE_US)
    ok, result, code = permit(args)
  end
  if not ok then
    return context:fail(result, code)
  elseif result.dir then
    console.err(NOT_STARTED:format(args.dir))
  end
  console.out(json.encode(result) .. "\n")
  return 0
end

return command
