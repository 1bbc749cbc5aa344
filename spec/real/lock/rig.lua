-- SPDX-License-Identifier: MIT
--
-- rig.lua - one member of raft.services, and ways to run luaraft against it.
--
-- Shell commands run in the cluster's folder, and find luaraft on their PATH.

local Cluster = require "spec.real.cluster"
local process = require "spec.real.process"
local raft = require "raft"
local shell = require "raft.internal.support.shell"
local user = require "spec.real.supervisor.user"

local Rig = {}
Rig.__index = Rig

-- Gives up the terminal on which the specs may run.
local DETACH = [[
import fcntl, os, signal, sys, termios
try: fcntl.ioctl(os.open("/dev/tty", os.O_RDONLY), termios.TIOCNOTTY)
except OSError: pass
for number in signal.SIGPIPE, signal.SIGXFSZ, signal.SIGQUIT, signal.SIGHUP:
    signal.signal(number, signal.SIG_DFL)
os.execvp("bash", ["bash", "-c", sys.argv[1] ])]]

local TERMINAL = [[
import pty, signal, sys
for number in signal.SIGPIPE, signal.SIGQUIT, signal.SIGHUP:
    signal.signal(number, signal.SIG_DFL)
pty.spawn(sys.argv[1:])]]

function Rig.new()
  local cluster = Cluster.new { count = 1, member = {
    machine = "raft.services", machine_options = { claim = "1h" } } }
  local self = setmetatable({ cluster = cluster, children = {} }, Rig)
  cluster:start(1)
  cluster:leader()
  self.client = cluster:client()
  -- bash keeps ignored and blocked signals as they are; dash does not.
  self:write("luaraft", ([[#!/bin/bash
    export RAFT_BUILD=$(cd %s && cd "${RAFT_BUILD:-build/gcc}" && pwd)
    exec %s %s/scripts/luaraft "$@"]]):format(user.ROOT,
    Cluster.COMMAND:match "^%S+", user.ROOT))
  shell.run("chmod 777 %s %s/luaraft", cluster.dir, cluster.dir)
  return self
end

--- Ends the processes that a spec has started, and removes its files.
function Rig:clear()
  for _, child in ipairs(self.children) do
    child:close()
  end
  self.children = {}
  shell.run("cd %s && rm -f out *.is", self.cluster.dir)
end

function Rig:close()
  self.client:close()
  self.cluster:close()
end

function Rig:write(name, text)
  local file = assert(io.open(self.cluster.dir .. "/" .. name, "w"))
  file:write(text, "\n")
  file:close()
end

--- Returns a file's content, or "".
function Rig:read(name)
  local file = io.open(self.cluster.dir .. "/" .. name)
  local text = file and file:read "*a" or ""
  if file then
    file:close()
  end
  return text
end

function Rig:wait(what, fn)
  return self.cluster:wait(what, fn, self.client)
end

--- Waits for a line in the file NAME.is, and returns it.
function Rig:line(name)
  return self:wait(name .. ".is", function ()
    return self:read(name .. ".is"):match "^(.*)\n$"
  end)
end

--- Waits until the processes have printed a text that matches a pattern.
function Rig:sees(pattern)
  return self:wait(pattern, function ()
    return self:read "out":match(pattern)
  end)
end

local function start(self, words)
  words.dir, words.log = self.cluster.dir, self.cluster.dir .. "/out"
  words.environment = { "PATH=" .. words.dir .. ":" .. os.getenv "PATH",
    "LUARAFT_TO=" .. self.cluster.addresses[1], "TERM=dumb",
    "HISTFILE=/dev/null" }
  local child = assert(raft.core.process_start(words))
  self.children[#self.children + 1] = child
  return child
end

--- Starts a command of bash that has no terminal.
function Rig:spawn(command)
  return start(self, { user.PYTHON, "-c", DETACH, command })
end

--- Starts an interactive shell on a new terminal, and types a line. Further
-- keys are sent with the result's method write.
function Rig:type(line)
  local child = start(self, { user.PYTHON, "-c", TERMINAL, "bash", "--norc",
    "-i", "-b" })
  child:write(line .. "\n")
  return child
end

--- Waits for a process. Returns "exit N" or "signal N".
function Rig:status(child)
  self:wait("a process to end", function () return child:ended() end)
  return ("%s %d"):format(child:ended())
end

function Rig:await_end(pid)
  self:wait("the end of process " .. pid, function ()
    return process.has_ended(pid)
  end)
end

function Rig:holder(name)
  return select(2, assert(self.client:query { "holder", name }))
end

--- Releases a lock behind its holder's back.
function Rig:rob(name)
  assert(self.client:propose { "release", name, self:holder(name).token })
end

--- Returns the words that run a command as process 1, or nil if they may not.
function Rig.as_first()
  local words = "unshare --pid --fork --kill-child --mount-proc"
  return Cluster.sh(words .. " true") == 0 and words or nil
end

--- Returns the pid of a process's only child.
function Rig:child_of(pid)
  return self:wait("a child", function ()
    return process.read(pid, ("task/%d/children"):format(pid)):match "%d+"
  end)
end

return Rig
