-- SPDX-License-Identifier: MIT
--
-- peers.lua - the option 'peers': the same options for every host and start.
-- A host with a log starts as always. For the others, see peers/bootstrap.lua.

local Asking = require "raft.internal.member.node.peers.asking"
local StatusListener = require "raft.internal.member.node.peers.status_listener"
local callbacks = require "raft.internal.member.node.callbacks"
local core = require "raft.core"
local drop = require "raft.internal.member.node.peers.drop"
local files = require "raft.internal.member.node.peers.files"
local join = require "raft.internal.member.node.membership.join"
local opening = require "raft.internal.member.node.opening"
local options = require "raft.internal.member.node.peers.options"
local waiting = require "raft.internal.member.node.peers.waiting"

local peers = {}

local NO_ARGUMENTS = "\144" -- an empty array in MessagePack
local ADMIT_US = 2 * 1000 * 1000

-- Loads the machine once, so that a wrong file starts no cluster. Outside the
-- sandbox, 'new' is not called, because it may have effects.
local function check_machine(o)
  if not o.machine then
    return true
  end
  local machine, message, code = core.machine_open { machine = o.machine,
    options = o.machine_options, sandbox = o.sandbox, memory = o.memory,
    instructions = o.instructions, unversioned = true,
    describes = not o.sandbox }
  if not machine then
    return nil, message, code
  end
  machine:close()
  return true
end

-- A copy on a further host takes the address in its log for its own, so its
-- original may run there. If the directory is locked, it is that original.
local function check_original(o, is_from_log)
  local unlock = is_from_log and files.lock(o.dir)
  if unlock then
    unlock()
    o = { dir = o.dir, limits = o.limits, tls = o.tls }
  end
  return opening.check_original(o)
end

-- Returns whether a log is as restore or recover has left it, with one voter.
-- A leader appends an entry at once, and a later configuration keeps
-- 'recovered' only if it adds a learner.
---@param directory table? from core.directory_look; nil if the log does not
--- list its own member yet, as a joiner's
local function is_new_and_alone(directory)
  if not directory or directory.last ~= directory.configuration_index then
    return false
  end
  local _, latest = assert(core.decode(directory.configuration))
  return latest.recovered ~= nil and #latest.members == 1
end

local function needs_second_voter(o)
  return files.is_alone(o.dir) and o.voters ~= 1
end

local function open(node)
  local o = node.options
  local ok, message, code = files.erase_permit(o.dir)
  if ok then
    ok, message, code = files.erase_offers(o.dir)
  end
  if not ok then
    return nil, message, code
  end
  o.awaits_vote = join.is_marked(o.dir) or needs_second_voter(o)
  ok, message, code = opening.open(node)
  if ok then
    node.asking = Asking.new(node)
  end
  return ok, message, code
end

local function open_existing(node, is_from_log)
  local ok, found, code = check_original(node.options, is_from_log)
  if not ok then
    return nil, found, code
  elseif is_new_and_alone(found) then
    local is_marked, message, failure = files.mark_alone(node.options.dir)
    if not is_marked then
      return nil, message, failure
    end
  end
  return open(node)
end

local function log_address(node)
  local o = node.options
  callbacks.log(node, "info", "member.address", ("this host is %s, and listens"
    .. " at %s%s"):format(o.advertise, o.listen,
    o.tls and " with the certificate " .. o.tls or ""))
end

-- A restored member refuses clients until a write needs a second disk.
local function await_second_voter(job)
  while true do
    local status = job.node.handle:status()
    if status and join.count_voters(status) > 1
       and status.commit >= status.configuration then
      return
    end
    job:sleep()
  end
end

-- A joiner refuses clients until it votes, or has caught up as a spare. So it
-- is not ready either, and an update of the hosts does not go on too early.
local function confirm(job)
  local is_admitted = false
  local function admit()
    while not is_admitted do
      is_admitted = job.node.handle:order("admit", NO_ARGUMENTS, ADMIT_US)
      if is_admitted then
        files.clear(job.node.options.dir)
      else
        job:sleep()
      end
    end
  end
  local ok, message, code
  if join.is_unfinished(job.node) then
    ok, message, code = join.become_voter(job, admit)
  else
    ok, message, code = join.announce(job)
  end
  if not ok then
    return nil, message, code
  elseif needs_second_voter(job.node.options) then
    await_second_voter(job)
  end
  admit()
  if job.node.options.drop_after then
    drop.run(job)
  end
  return true
end

local function wait_for_peers(node)
  local status_listener
  local ok, message, code = check_machine(node.options)
  if ok then
    status_listener, message, code = StatusListener.open(node.options)
  end
  if not status_listener then
    return nil, message, code
  end
  node.handle = status_listener:handle()
  log_address(node)
  if node.options.listen_warning then -- a member warns by itself
    callbacks.warn(node, "member.loopback", node.options.listen_warning)
  end
  return opening.start_job(node, function (job)
    ok, message, code = waiting.run(job, status_listener)
    if ok then
      ok, message, code = open(node)
    end
    if not ok then
      return nil, message, code
    end
    return confirm(job)
  end)
end

--- Gives a node its handle. Returns the results of raft.node.
---@param node raft.Node
---@return raft.Node?
---@return any ...
function peers.start(node)
  local o, is_from_log = node.options, false
  local ok, message, code = options.complete(o, function ()
    is_from_log = true
    return opening.logged_address(o)
  end)
  o.tls = o.tls and opening.absolute(o.tls) -- the member may open much later
  node.tls = o.tls
  files.remove_stale_socket(o.dir)
  if ok and core.file_look(files.path(o.dir, "retiring")) then
    ok, message, code = files.retire(o.dir)
  end
  if ok and not join.is_empty(o.dir) then
    ok, message, code = open_existing(node, is_from_log)
    if ok then
      log_address(node)
      return opening.start_job(node, confirm)
    elseif code == "removed" then
      ok, message, code = files.retire(o.dir)
    end
  end
  if not ok then
    return nil, message, code
  end
  return wait_for_peers(node)
end

return peers
