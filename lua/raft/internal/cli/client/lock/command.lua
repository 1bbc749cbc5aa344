-- SPDX-License-Identifier: MIT
--
-- command.lua - runs the command of luaraft lock for as long as the lock is
-- held. This code runs in the holder.

local Relay = require "raft.internal.cli.client.lock.relay"
local core = require "raft.core"
local process_tree = require "raft.internal.cli.client.lock.process_tree"
local signals = require "raft.internal.cli.signals"

local posix = core.posix

local command = {}

local LOST = 75 -- EX_TEMPFAIL of sysexits.h
local NOT_STARTED = 127 -- as in a shell
local STEP = "10ms" -- how often signals and the command's end are noticed
local LOOK_US = 100 * 1000 -- how often /proc is read at most
local RESUME_US = 2 * 1000 * 1000 -- a stop so soon after Ctrl-Z is undone

-- These would keep the holder from renewing the lock.
local SHUT_OUT = { posix.TSTP, posix.TTIN, posix.TTOU, posix.PIPE }

---@class raft.cli.lock.Run
---@field job raft.cli.lock.Job
---@field link raft.cli.lock.Link
---@field lock raft.Lock
---@field tree raft.cli.lock.ProcessTree
---@field relay raft.cli.lock.Relay
---@field has_term boolean? whether another sender has given TERM to all of them
---@field scope raft.cli.lock.Scope which processes must end before the release
---@field ends number? when the wait for them ends; nil: the command still runs
---@field jobs table<integer, boolean> the groups that have yet to get TERM
---@field is_lost boolean? whether they got TERM because renewals fail
---@field is_interrupted boolean? whether INT has arrived
---@field resumes number? until when stopped processes are continued
---@field is_hung_up boolean? whether the terminal is gone

-- ---- starting --------------------------------------------------------------

-- Turns the forked holder into the command. Never returns.
local function execute(run, console, words, holder, restored)
  posix.end_with(holder)
  if not run.job.shared then
    posix.setpgid(0, 0)
  end
  run.link:send("started", posix.getpid())
  for _, number in ipairs(restored) do
    posix.handle(number, "default")
  end
  for number in posix.take_signal do
    signals.raise(number)
  end
  posix.setenv("LUARAFT_LOCK", run.lock.name)
  posix.setenv("LUARAFT_LOCK_TOKEN", ("%.0f"):format(run.lock.token))
  if run.job.period then
    posix.setenv("LUARAFT_LOCK_PERIOD", ("%.0f"):format(run.job.period))
  end
  local _, message = posix.exec(words)
  console.err(("luaraft lock: cannot start %s: %s\n"):format(words[1], message))
  posix.exit(NOT_STARTED)
end

-- Returns the command's pid, or nil and a message. The holder then leaves
-- luaraft's process group, so that it outlasts a KILL for that group.
local function start(run, console, words)
  local holder, restored = posix.getpid(), {}
  for _, number in ipairs(run.job.caught) do
    restored[#restored + 1] = number
  end
  for _, number in ipairs(SHUT_OUT) do
    local is_ctrl_z = number == posix.TSTP and run.job.terminal
    if not posix.is_ignored(number) and not is_ctrl_z then
      restored[#restored + 1] = number
    end
    posix.handle(number, "ignore")
  end
  posix.adopt_orphans()
  local pid, message = posix.fork()
  if pid == 0 then
    execute(run, console, words, holder, restored)
  elseif pid and not run.job.shared then
    posix.setpgid(pid, pid) -- either process may run first
  end
  posix.setpgid(0, 0)
  return pid, message
end

-- ---- the terminal ----------------------------------------------------------

---@param members raft.cli.lock.ProcessTree
local function is_stopped(members)
  for _, process in ipairs(members:list "group") do
    if process.state == "T" then
      return true
    end
  end
  return false
end

-- Returns whether the command leads a process group that needs the terminal, as
-- under timeout(1). Without /proc there is no telling, so it always does.
---@param members raft.cli.lock.ProcessTree
local function needs_terminal(members)
  return not members.code and posix.getpgid(members.pid) == members.pid
    and (not members.is_listed or is_stopped(members))
end

---@param run raft.cli.lock.Run
local function tend_terminal(run)
  local members, foreground = run.tree, posix.tcgetpgrp(run.job.terminal)
  if not foreground then
    -- The system does this for a stopped job whose shell has ended, but here
    -- it takes the holder for another shell.
    if is_stopped(members) then
      members:signal("group", posix.HUP)
    end
    members:signal("group", posix.CONT)
    run.is_hung_up = true
  elseif foreground == run.job.group and needs_terminal(members) then
    posix.tcsetpgrp(run.job.terminal, members.pid)
    members:signal("group", posix.CONT)
  elseif core.now() < (run.resumes or 0) and is_stopped(members) then
    members:signal("group", posix.CONT) -- less, for one, handles Ctrl-Z itself
  end
end

---@param run raft.cli.lock.Run
local function take_terminal_back(run)
  local terminal = run.job.terminal
  if terminal and run.tree.groups[posix.tcgetpgrp(terminal)] then
    posix.tcsetpgrp(terminal, run.job.group)
  end
end

-- ---- supervising -----------------------------------------------------------

-- A signal that reaches both processes of luaraft, as from pkill, counts once.
---@param run raft.cli.lock.Run
local function pass_signals(run)
  for word, number in run.link.receive, run.link do
    if word == "resume" then
      run.resumes = core.now() + RESUME_US
    else
      run.relay:arrival(number).front = word
    end
  end
  for number, word in pairs(run.relay:take(run.tree)) do
    run.tree:signal(run.scope, number, function(group)
      return word == "all" or word == "shared" and group == run.job.shared
    end)
    if word == "all" and number == posix.TERM then
      run.has_term = true
    end
    -- A script's background processes ignore INT. A second one ends the wait.
    if number == posix.INT then
      if run.is_interrupted and run.ends then
        run.ends = 0
      end
      run.is_interrupted = true
    end
  end
end

-- A script that a signal has ended cannot end its jobs in other process groups.
---@param run raft.cli.lock.Run
local function on_command_ended(run)
  local members = run.tree
  run.relay:end_probe(members)
  run.ends = core.now() + run.lock.ttl
  if members.is_signalled and not run.is_lost then
    run.scope = "session"
    for _, process in ipairs(members:list "session") do
      run.jobs[process.group] = true
    end
    run.jobs[members.pid], run.jobs[members.shared or members.pid] = nil, nil
  end
end

-- Sends TERM to each such job once its parent has ended, or half of the time is
-- over. A parent such as an inner luaraft lock passes the signal on itself, and
-- a second one would interrupt the cleanup after the first.
---@param run raft.cli.lock.Run
local function end_jobs(run)
  local is_late = core.now() >= run.ends - run.lock.ttl / 2
  local due = {}
  for _, process in ipairs(run.tree:list "session") do
    if run.jobs[process.group]
       and (is_late or process.parent == posix.getpid()) then
      due[process.group], run.jobs[process.group] = true, nil
    end
  end
  run.tree:signal("session", posix.TERM, function(group)
    return not due[group]
  end)
end

-- Returns why the supervision has ended: "done", "late", "lost" or "orphaned".
-- The processes get TERM when a sixth of the lease is left, so that they can be
-- gone before its end.
---@param run raft.cli.lock.Run
local function supervise(run, client)
  local ttl, next_look = run.lock.ttl / 1e6, 0
  while run.lock:left() > ttl / 20 do
    run.tree:reap()
    pass_signals(run) -- also the one that has just ended the command
    if run.link.is_closed then
      return "orphaned"
    elseif run.tree.code and not run.ends and not next(run.relay.arrivals)
    then
      on_command_ended(run)
      next_look = 0
    end
    if core.now() >= next_look then
      next_look = core.now() + LOOK_US
      if next(run.jobs) and not run.has_term then
        end_jobs(run)
      end
      if run.tree:has_ended(run.scope) and run.ends then
        return run.is_lost and "lost" or "done"
      elseif run.ends and core.now() >= run.ends then
        return run.is_lost and "lost" or "late"
      elseif run.job.terminal and not run.is_hung_up then
        tend_terminal(run)
      end
    end
    if not run.is_lost and run.lock:left() < ttl / 6 then
      run.is_lost, run.scope = true, "all"
      run.tree:signal("all", posix.TERM)
    end
    client:step(STEP)
  end
  return "lost"
end

--- Runs a command, and ends what it leaves behind.
---@param console raft.cli.Console
---@param job raft.cli.lock.Job
---@param link raft.cli.lock.Link
---@param lock raft.Lock
---@param words string[]
---@return integer exit_code
---@return boolean has_ended false: a process could not be killed
function command.run(console, job, link, lock, words)
  local function say(text)
    console.err("luaraft lock: " .. text .. "\n")
  end
  if not lock:held() then
    say "the lock was lost before the command could start"
    return LOST, true
  end
  local run = { job = job, link = link, lock = lock, scope = "group",
    jobs = {} }
  local pid, message = start(run, console, words)
  if not pid then
    say(("cannot start %s: %s"):format(words[1], message))
    return NOT_STARTED, true
  end
  run.tree = process_tree.new(pid, job.is_listed, job.shared)
  run.relay = Relay.new(job)
  local outcome = supervise(run, lock.client)
  run.relay:end_probe(run.tree)
  if outcome == "lost" or outcome == "orphaned" then
    run.scope = "all"
  end
  local has_ended = run.tree:kill(run.scope)
  take_terminal_back(run)
  link:send("ended", 0)
  if outcome == "lost" then
    say("the lock was lost, so the command was ended")
  elseif outcome == "late" then
    say("killed the processes that the command had left running")
  end
  if not has_ended then
    say("a process of the command cannot be killed, and still runs")
  end
  if outcome == "lost" then
    return LOST, has_ended
  end
  return run.tree.code or LOST, has_ended
end

return command
