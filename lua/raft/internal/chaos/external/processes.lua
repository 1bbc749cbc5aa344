-- SPDX-License-Identifier: MIT
--
-- processes.lua - starts, suspends and kills the processes of an external
-- system. They start as its driver says, after a one-time set-up.

local core = require "raft.core"
local process_tree = require "raft.internal.chaos.external.process_tree"
local file_tree = require "raft.internal.support.file_tree"
local log_pipe = require "raft.internal.chaos.external.log_pipe"
local not_applicable = require("raft.internal.chaos.process").not_applicable
local ordered = require "raft.ordered"

---@class ExternalProcess
---@field state "up"|"down"|"stopped" stopped: it has exited by itself
---@field paused boolean?
---@field is_terminated boolean? it has got SIGTERM since its start
---@field process any as from core.process_start; nil: it is not up
---@field mark string? see process_tree.new_mark
---@field suspended Suspended?
---@field pipe LogPipe?

---@class ExternalProcesses
---@field driver table
---@field fault_log ExternalFaultLog
---@field links ExternalLinks
---@field places ExternalPlaces
---@field devices ExternalDevices
---@field members ExternalProcess[]
---@field names table<integer, string> of the processes of an application
---@field sweeper Sweeper?
---@field is_set_up boolean?
local Processes = {}
Processes.__index = Processes

local external_processes = {}

local SETUP_US = 120 * 1000 * 1000 -- longest time for one member's set-up
local POLL_US = 20 * 1000

--- Creates the directories of all members. No process is started.
---@param options ExternalOptions
---@param parts ExternalParts
---@return ExternalProcesses
function external_processes.new(options, parts)
  local members = {}
  for id = options.first_id or 1, options.member_count do
    file_tree.make(parts.places:dir_of(id))
    members[id] = { state = "down" }
  end
  return setmetatable({ driver = options.driver, fault_log = parts.fault_log,
    links = parts.links, places = parts.places, devices = parts.devices,
    members = members, names = options.names or {} }, Processes)
end

-- ---- state -----------------------------------------------------------------

---@param id integer
---@return { id: integer, state: string, paused: boolean?, role: string? }
function Processes:status(id)
  local member = self.members[id]
  return { id = id, state = member.state, paused = member.paused }
end

--- Returns whether a member has a process, which may be paused.
---@param id integer
---@return boolean
function Processes:is_up(id)
  return self.members[id].process ~= nil
end

--- Returns whether a member is up and not paused.
---@param id integer
---@return boolean
function Processes:is_running(id)
  return self:is_up(id) and not self.members[id].paused
end

--- Says how a member that counts as up has ended, if it has.
---@param id integer
---@return string? how such as "exit"
---@return integer? code
function Processes:ended(id)
  local process = self.members[id].process
  if process then
    return process:ended(0)
  end
end

--- Returns the ids of the processes that the driver's command lines have
--- started, for the members that are up.
---@return table<integer, integer>
function Processes:pids()
  local pids = {}
  for id, member in ipairs(self.members) do
    if member.process then
      pids[id] = self.devices:supervised_pid(id) or member.process:pid()
    end
  end
  return pids
end

-- ---- starting --------------------------------------------------------------

-- An external system may start child processes. A watchdog shell in the
-- system's process group kills that group, and all processes with the member's
-- mark, when the test runner exits. The shell is detached, so that the system
-- does not see a child process that it did not start.
local WATCHED = 'exec 3<&0; (trap "" HUP; (read -r line <&3; kill -KILL $('
  .. 'grep -qs "^NSpid:.[0-9]*$" /proc/self/status &&'
  .. ' grep -lszxF "$0" /proc/[0-9]*/environ | cut -d/ -f3) 0) &);'
  .. ' exec 3<&-; export "$0"; %s; exec "$@"'

-- Like a service manager, waits before it restarts a member that has exited.
local DELAY = "; sleep 1"

local function start_process(self, id, command, is_delayed)
  local member = self.members[id]
  member.mark = process_tree.new_mark()
  self.sweeper = self.sweeper or process_tree.new_sweeper()
  local first = self.sweeper.tag .. (is_delayed and DELAY or "")
  local words = { "/bin/sh", "-c", WATCHED:format(first), member.mark,
    log = member.pipe and member.pipe.path or self.places:log_of(id) }
  for _, word in ipairs(command) do
    words[#words + 1] = word
  end
  local process, message = self.links:within(id, function()
    return core.process_start(words)
  end)
  return process or error(("member %d: %s"):format(id, message), 0)
end

local function set_up(self, id)
  local place = self.places:of(id)
  self.places:prepare(place)
  local words = self.driver.setup(place)
  if not words then
    return
  end
  local process = start_process(self, id, place.wrap(words))
  local ends = core.now() + SETUP_US
  local how, code
  repeat
    self.links:run_once() -- the set-up of an application may use the store
    how, code = process:ended(POLL_US)
  until how or core.sim_interrupted() or core.now() > ends
  process_tree.suspend(process, self.members[id].mark):kill()
  process:close()
  if not (how == "exit" and code == 0 or core.sim_interrupted()) then
    error(("%s: its set-up %s; its log ends with: %s"):format(
      self.names[id] or ("member %d"):format(id),
      how and ("has ended with %s %d"):format(how, code)
        or ("takes more than %.0f s"):format(SETUP_US / 1e6),
      self.places:last_words(id)), 0)
  end
end

--- Starts a member that is not up. Before the first, all members are set up.
---@param id integer
---@param is_delayed boolean? it counts as up, but its program starts later
function Processes:start(id, is_delayed)
  if self.driver.setup and not self.is_set_up then
    for other in ordered.pairs(self.members) do
      set_up(self, other)
    end
    self.is_set_up = true
  end
  local member, place = self.members[id], self.places:of(id)
  local words = self.driver.start(place)
  self.places:prepare(place)
  words = self.devices:command(id, place.wrap(words))
  if self.driver.prints_to_pipe then
    member.pipe = log_pipe.open(self.places:log_of(id))
  end
  if self.links.hosts then
    self.links.hosts:boot(id)
  end
  member.process = start_process(self, id, words, is_delayed)
  self.places:expect_start(id, "again")
  member.state, member.paused, member.is_terminated = "up", false, false
  self.fault_log:note("sim.start", id, { life = 1 })
end

--- Makes what the supervised members have written durable. Works once.
function Processes:flush()
  for id, member in pairs(self.members) do
    if member.process then
      self.devices:flush(id, member.process)
    end
  end
end

-- ---- suspending and killing ------------------------------------------------

local function suspend(member)
  member.suspended = member.suspended
    or process_tree.suspend(member.process, member.mark)
  return member.suspended
end

--- Suspends all processes of a member that is up, or ends the run as not
--- applicable.
---@param id integer
---@param method string names the fault in the message
function Processes:suspend(id, method)
  local refused = suspend(self.members[id]).refused
  if refused then
    not_applicable(("cluster:%s: member %d has the process %s, which this user"
      .. " may not signal"):format(method, id, refused))
  end
end

--- Suspends several members at once. Finding the processes that have left a
--- member's group takes milliseconds, so all groups are stopped before that.
---@param ids integer[]
function Processes:freeze(ids)
  for _, id in ipairs(ids) do
    if self:is_running(id) then
      self.members[id].process:signal "STOP"
    end
  end
  for _, id in ipairs(ids) do
    if self:is_up(id) then
      suspend(self.members[id])
    end
  end
end

---@param id integer
function Processes:pause(id)
  local member = self.members[id]
  if self:is_running(id) then
    self:suspend(id, "pause")
    self.devices:pause(id, member.process)
    member.paused = true
    self.fault_log:count "pauses"
    self.fault_log:note("sim.pause", id)
  end
end

---@param id integer
function Processes:resume(id)
  local member = self.members[id]
  if member.paused then
    member.suspended:resume()
    member.process:signal "CONT"
    member.paused, member.suspended = false, nil
    self.fault_log:note("sim.resume", id)
  end
end

--- Sends SIGTERM to a member that is up. As in a container, only its first
--- process gets the signal.
---@param id integer
function Processes:terminate(id)
  local member = self.members[id]
  member.is_terminated = true
  core.posix.kill(self.devices:supervised_pid(id) or member.process:pid(),
    core.posix.TERM)
end

--- Kills all processes of a member that is up.
---@param id integer
---@param state "down"|"stopped" its state from now on
function Processes:kill(id, state)
  local member = self.members[id]
  suspend(member):kill()
  member.suspended = nil
  self.devices:stop(id, member.process)
  member.process:close()
  if member.pipe then
    member.pipe:close()
    member.pipe = nil
  end
  member.process, member.state, member.paused = nil, state, false
end

--- Kills what the members have left behind. All of them must be down.
function Processes:close()
  if self.sweeper then
    self.sweeper:close()
    self.sweeper = nil
  end
end

return external_processes
