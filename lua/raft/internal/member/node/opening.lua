-- SPDX-License-Identifier: MIT
--
-- opening.lua - opens the directory of a node's member, however it was made.

local bounds = require "raft.internal.member.node.limits"
local bug = require "raft.internal.support.bug"
local callbacks = require "raft.internal.member.node.callbacks"
local configuration = require "raft.internal.support.member.configuration"
local core = require "raft.core"
local diverged = require "raft.internal.member.node.diverged"
local gitignore = require "raft.internal.support.member.gitignore"
local http = require "raft.internal.member.node.http"
local join = require "raft.internal.member.node.membership.join"
local missing_dir = require "raft.internal.support.member.missing_dir"
local tasks = require "raft.internal.member.node.tasks"
local tls = require "raft.internal.support.member.tls"

local opening = {}

local LEVELS = callbacks.LEVELS
local NO_ARGUMENTS = "\144" -- an empty array in MessagePack
local PROBE_US = 2 * 1000 * 1000

--- The program may change its working directory while the node runs.
---@param path string
---@return string
function opening.absolute(path)
  local here = not path:find "^/" and core.file_resolve "."
  return here and here .. "/" .. path or path
end

--- Starts the member in its directory. Returns the results of raft.node.
---@param node raft.Node
---@return any node
---@return any ...
function opening.open(node)
  local o, limits = node.options, node.options.limits
  local http_options, why = http.options(o)
  o.is_reported = o.on_log and node.levels >= LEVELS.warn
  local list, problem = tasks.list(o)
  if not http_options or not list then
    return nil, why or problem, "invalid"
  end
  local past = diverged.new(opening.absolute(o.dir), o)
  local refusal = past:refusal()
  if refusal then
    return nil, refusal, "diverged"
  end
  local start_options = bounds.copy_timings(o, {
    addresses = o.addresses, dir = o.dir, listen = o.listen, limits = limits,
    hold_unsynced = o.hold_unsynced, insecure = o.insecure,
    tls = o.tls, tls_allow_plain = o.tls_allow_plain,
    accept_any_id = o.accept_any_id,
    is_controlled = o.is_controlled, http = http_options,
    -- A change of role wakes node:step by a record of the level info.
    levels = math.max(node.levels, o.on_leadership and LEVELS.info or 0),
    machine = {
      machine = o.machine, options = o.machine_options, sandbox = o.sandbox,
      interpreted = limits ~= nil and limits.query_time_us ~= nil,
      memory = o.memory, instructions = o.instructions, unversioned = true,
      repairs = o.repair,
    },
  })
  for name in pairs(core.member_options) do
    start_options[name] = o[name]
  end
  start_options.is_repair, start_options.is_joining =
    o.repair ~= nil, o.join ~= nil
  start_options.has_peers = o.peers ~= nil
  bug.set(o.bug)
  local handle, message, code = core.node_start(start_options)
  bug.set(nil)
  if code == "not_initialised" then
    local stray = o.join and join.find_file(o.dir)
    if stray then
      message = ("%s; to join, give an empty directory: this one has %s")
        :format(message, stray)
    end
    return missing_dir.failure(o.dir, message, code)
  elseif not handle then
    return nil, message, code
  end
  refusal = past:refusal(handle)
  if refusal then
    handle:close()
    return nil, refusal, "diverged"
  end
  past:forget()
  gitignore.hide_member(o.dir)
  node.handle, node.tasks, node.diverged = handle, list, past
  if o.admit and (not o.tls or o.tls_allow_plain) then
    callbacks.warn(node, "member.admit", ("without TLS, anyone who reaches %s"
      .. " can add and remove members"):format(handle:address()))
  end
  if o.tls and o.swap_after and not o.replace_after then
    callbacks.warn(node, "member.spares", "without replace_after, dead spares"
      .. " stay until you remove them, and can fill the cluster")
  end
  return node
end

--- Returns the address of the directory's member according to its log.
---@param o table the options of raft.node
---@return string? address
---@return table? found the result of core.directory_look
function opening.logged_address(o)
  local found = core.directory_look { dir = o.dir, limits = o.limits }
  if not found then
    return nil
  end
  local _, latest = assert(core.decode(found.configuration))
  for _, member in ipairs(configuration.members(latest) or {}) do
    if member.id == found.member then
      return member.address, found
    end
  end
end

--- Fails if the directory's member still runs at a former address. A copy must
--- not greet the cluster, which could then stop the original as the older of
--- the two.
---@param o table the options of raft.node
---@return true?
---@return any found as from logged_address; on failure: the error message
---@return string? code
function opening.check_original(o)
  local former, logged_address = opening.logged_address(o)
  if logged_address and former ~= o.advertise then
    local status = core.ask(former, "status", NO_ARGUMENTS, PROBE_US,
      tls.of_member(o.tls, logged_address.member))
    if status and status.incarnation_id == logged_address.incarnation then
      return nil, ("%s is a copy: its member still runs at %s"):format(o.dir,
        former), "exists"
    end
  end
  return true, logged_address
end

--- Starts a job whose failure stops the node.
---@param node raft.Node
---@param body fun(job: raft.node.Job): true?, any, string?
---@return raft.Node
function opening.start_job(node, body)
  local Job = require "raft.internal.member.node.membership.job"
  node.options.dir = opening.absolute(node.options.dir)
  Job.start(node, body, function (ok, message, code)
    if not (ok or node.failure) and code ~= "closed" then
      node.failure = { message = "cannot join: " .. message, code = code }
      node.handle:stop()
    end
  end)
  return node
end

return opening
