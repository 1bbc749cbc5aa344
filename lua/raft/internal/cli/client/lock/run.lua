-- SPDX-License-Identifier: MIT
--
-- run.lua - luaraft lock: runs a command while holding a lock, as flock(1).
--
--   front      the process that the caller has started; see lock/front.lua
--    holder    its fork: acquires and renews the lock, and adopts orphans
--     command
--
-- There are two processes so that each can kill the command if the other dies,
-- and so that a shell can stop the job without stopping the renewals.
--
-- On a terminal the command stays in luaraft's process group, because a
-- terminal serves one group only, and a pipeline or script may be in it too.
-- Elsewhere the command gets a group of its own.

local command = require "raft.internal.cli.client.lock.command"
local process_tree = require "raft.internal.cli.client.lock.process_tree"
local front = require "raft.internal.cli.client.lock.front"
local json = require "raft.internal.support.json"
local wait_queue = require "raft.internal.client.common.wait_queue"
local link = require "raft.internal.cli.client.lock.link"
local period = require "raft.internal.cli.client.lock.period"
local posix = require("raft.core").posix
local signals = require "raft.internal.cli.signals"
local system = require "raft.internal.support.system"

local cli_lock = {}

local SKIPPED = 76
local PASSED_ON = { posix.INT, posix.TERM, posix.HUP, posix.QUIT, posix.USR1,
  posix.USR2 }

--- What both processes know about the way luaraft was started.
---@class raft.cli.lock.Job
---@field pid integer of the front
---@field group integer its process group
---@field shared integer? the same, if the command stays in that group
---@field terminal integer? a descriptor of the controlling terminal
---@field is_listed boolean whether descendants can be found
---@field is_alone boolean whether the front has inherited no children
---@field caught integer[] the signals that are passed on
---@field period integer? the holder's, under --every; in seconds since 1970

---@return raft.cli.lock.Job
local function prepare()
  local job = { pid = posix.getpid(), group = posix.getpgid(0),
    terminal = posix.open_terminal(), is_alone = posix.reap() == nil,
    is_listed = process_tree.has_proc() and posix.adopt_orphans(),
    caught = signals.catch(PASSED_ON) }
  if job.terminal and job.is_listed then
    job.shared = job.group
  end
  return job
end

-- Without "--", the parser takes options from among the command's words.
local function warn_of_taken_words(console, args, words)
  local skipped = #words - #args.words
  for i, word in ipairs(args.words) do
    if words[skipped + i] ~= word then
      console.err(("luaraft lock: warning: options after %s count as"
        .. " luaraft's own; put -- before the command to pass them on\n")
        :format(args.words[1]))
      return
    end
  end
end

-- The wait outlasts an outage, so a wrong address would only be silent.
local function warn_unless_answered(console, client, args)
  client:query({ "holder", args.name },
    { read = "follower", timeout = args.timeout },
    function(ok, message, code, detail)
      if not ok and wait_queue.may_ask_again(code, detail) then
        console.err(("luaraft lock: %s; still trying\n"):format(message))
      end
    end)
end

local function describe_busy(client, args)
  local ok, holder = client:query({ "holder", args.name },
    { timeout = args.timeout })
  local name = json.encode(args.name)
  if ok and type(holder) == "table" and holder.token ~= 0 then
    return ("the lock %s is held by %s%s"):format(name,
      json.encode(holder.owner), holder.count and ", and maybe others" or "")
  end
  return ("the lock %s was busy until the wait ended"):format(name)
end

-- Waits for a call. Returns the signal that has ended the wait, if any.
local function await(client, call, to_front)
  local signal = signals.await(client, call, function()
    local _, number = to_front:receive()
    return to_front.is_closed and posix.KILL or number or posix.take_signal()
  end)
  if signal then
    signals.give_up(client, call)
  end
  return signal
end

-- Returns the lock; or nil and the exit code.
local function acquire(client, args, context, to_front)
  local held
  local call = require("raft.internal.client.common.lock").start(client,
    args.name, { ttl = args.ttl, wait = args.wait, owner = args.owner,
      count = args.count, timeout = args.timeout },
    function(lock) held = lock end)
  local signal = await(client, call, to_front)
  if signal then
    if held then
      held:release()
    end
    return nil, 128 + signal
  end
  local ok, message, code = call:wait()
  if ok then
    return held
  elseif code == "not_ready" then
    local usual = context:fail(describe_busy(client, args), code)
    return nil, args.busy_code or usual
  end
  return nil, context:fail(message, code)
end

-- As acquire, but only for the first caller of a period. The others learn that
-- at once, and so do not wait for the lock into the next period.
local function acquire_once(client, args, context, to_front, job)
  local console = context.console
  local call, id = period.claim(client, args)
  local signal = await(client, call, to_front)
  if signal then
    period.give_back(client, args.name, id)
    return nil, 128 + signal
  end
  local ok, claim, code = call:wait()
  if not ok then
    return nil, context:fail(claim, code)
  elseif not claim.is_yours then
    if console.is_terminal and console.is_terminal() then -- cron would mail it
      console.err(("luaraft lock: %s\n"):format(
        period.describe(args.name, claim)))
    end
    return nil, args.skip_code or SKIPPED
  end
  job.period = math.floor(claim.period / 1e6)
  local lock, refusal = acquire(client, args, context, to_front)
  if not lock then
    period.give_back(client, args.name, id)
  end
  return lock, refusal
end

--- Runs luaraft lock. It returns in both of its processes.
---@param console raft.cli.Console
---@param args table the parsed command line
---@param context raft.cli.Context
---@return integer exit_code
function cli_lock.run(console, args, context)
  if system.obstacle() then
    return context:fail("needs Linux, to stop all of the command's processes"
      .. " when the lock is lost")
  end
  warn_of_taken_words(console, args, context.words)
  local job = prepare()
  args.owner = args.owner or ("%s:%d"):format(posix.gethostname(), job.pid)
  local front_end, holder_end = posix.socketpair()
  if not front_end then
    return context:fail("cannot make a socket: " .. holder_end)
  end
  local holder, message = posix.fork()
  if not holder then
    return context:fail("cannot fork: " .. message)
  elseif holder ~= 0 then
    posix.close(holder_end)
    return front.run(job, link.new(front_end), holder)
  end
  posix.close(front_end)
  local to_front = link.new(holder_end)
  return context:with_client(function(client)
    warn_unless_answered(console, client, args)
    local obtain = args.every and acquire_once or acquire
    local lock, refusal = obtain(client, args, context, to_front, job)
    if not lock then
      return refusal --[[@as integer]]
    end
    local code, has_ended = command.run(console, job, to_front, lock,
      args.words)
    if has_ended then
      lock:release()
    end
    return code
  end)
end

return cli_lock
