-- SPDX-License-Identifier: MIT
--
-- hosts.lua - gives each member a network namespace, so that faults hit packets
-- as on a real network: in a partition, TCP connections stay open at both ends.
--
--   member 1, 10.77.0.1 ─┐
--   member 2, 10.77.0.2 ─┼─ the relay (chaos/relay/)
--   member 3, 10.77.0.3 ─┤
--   host 0, 10.77.0.254 ─┘  this thread and its clients
--
-- The namespaces have no names, so they end with their processes. Nothing
-- changes in the original namespace. An ordinary user's process enters a user
-- namespace first, and can never return: after the run, its network has only a
-- loopback interface.

local core = require "raft.core"
local input = require "raft.internal.support.input"
local process = require "raft.internal.chaos.process"
local relay_main = require "raft.internal.chaos.relay.main"
local system = require "raft.internal.support.system"

---@class Hosts
---@field namespaces any as from core.relay.create
---@field relay any the process of the relay
---@field log string the file with the output of the relay
---@field round integer? see chaos/relay/steps.lua
local Hosts = {}
Hosts.__index = Hosts

local chaos_hosts = {}

local CLIENTS = 0
local POLL_US = 1000

local function read(path)
  return input.read(path) or ""
end

-- ---- what the host allows --------------------------------------------------

-- Settings that forbid namespaces: the name, its value then, and a better one.
local SETTINGS = {
  { "user.max_net_namespaces", 0, "above 0" },
  { "user.max_user_namespaces", 0, "above 0" },
  { "kernel.unprivileged_userns_clone", 0, "= 1" },
  { "kernel.apparmor_restrict_unprivileged_userns", 1, "= 0" },
}

-- What else makes a step of core.relay.create fail.
local CAUSES = {
  proc = "Linux with /proc",
  user = "permission to create a user namespace, which a chroot or the seccomp"
    .. " profile of a container denies",
  network = "permission to create a network namespace: the capability"
    .. " NET_ADMIN, and a user.max_net_namespaces that is not used up",
  socket = "packet sockets: CONFIG_PACKET, and the capability NET_RAW",
  veth = "the kernel module veth",
}

local function need_of(step, message)
  local is_about_namespaces = step == "user" or step == "network"
  for _, row in ipairs(is_about_namespaces and SETTINGS or {}) do
    if tonumber(read("/proc/sys/" .. row[1]:gsub("%.", "/"))) == row[2] then
      return ("the setting %s %s"):format(row[1], row[3])
    end
  end
  return ("%s (%s)"):format(CAUSES[step], message)
end

--- Says what this host lacks for network namespaces.
---@return string? need nil: nothing
---@return boolean? is_final this process could not return to its own network
function chaos_hosts.obstacle()
  if system.obstacle() then
    return system.obstacle()
  end
  local ok, detail, message = core.relay.probe()
  if not ok then
    return need_of(detail, message)
  elseif detail and not read "/proc/self/status":find "\nThreads:%s+1\n" then
    return "root, or a process without other threads"
  end
  return nil, detail
end

-- ---- creating and removing the hosts ---------------------------------------

local CODE = [[
package.path, package.cpath = %q, %q
if jit and jit.version == "LuaJIT 2.1.0-beta3" then jit.off() end
require("raft.internal.chaos.relay.main").run(%d, %d, %.0f)]]

local function fail(text)
  error("network namespaces: " .. text, 0)
end

--- Creates the namespaces, and moves this thread to that of the clients. Raises
--- a one-line error if that is impossible.
---@param options { member_count: integer, dir: string, seed: integer? } dir: an
--- existing directory
---@return Hosts
function chaos_hosts.new(options)
  local need = chaos_hosts.obstacle()
  if need then
    fail("this host lacks " .. need)
  end
  local namespaces, step, message = core.relay.create(options.member_count)
  if not namespaces then
    fail("this host lacks " .. need_of(step, message))
  end
  local log = options.dir .. "/relay.log"
  local relay, problem = core.process_start { process.interpreter(), "-e",
    CODE:format(package.path, package.cpath, namespaces:socket(),
      options.member_count, options.seed or 1), log = log }
  namespaces:close_socket()
  if not relay then
    namespaces:close()
    fail(problem)
  end
  return setmetatable({ namespaces = namespaces, relay = relay, log = log },
    Hosts)
end

--- Ends the relay and releases the namespaces. Further calls do nothing.
function Hosts:close()
  self.relay:close()
  self.namespaces:close()
end

--- Returns the address of a member: "10.77.0.2".
---@param id integer
---@return string
function Hosts:address(id) -- luacheck: no self
  return ("10.77.0.%d"):format(id == CLIENTS and 254 or id)
end

--- Calls a function in the namespace of a member.
---@param id integer 0: the namespace of the clients
---@param fn function
---@return any ... up to three results of fn
function Hosts:within(id, fn)
  self.namespaces:enter(id)
  local ok, one, two, three = pcall(fn)
  self.namespaces:enter(CLIENTS)
  if not ok then
    error(one, 0)
  end
  return one, two, three
end

-- ---- faults ----------------------------------------------------------------

--- Raises an error if the relay has ended, which would look like a partition.
function Hosts:check()
  if self.relay:ended(0) then
    fail("the relay has ended: " .. read(self.log):gsub("\n", " "))
  end
end

--- Returns whether a member has sent a packet to another.
---@return boolean
function Hosts:is_used()
  return read(self.log):find(relay_main.USED, 1, true) ~= nil
end

--- Lists who has connected to whom so far, without the clients.
---@return integer[][] calls each has a caller and a callee
function Hosts:calls()
  local list = {}
  for from, to in read(self.log):gmatch "calls (%d+) (%d+)\n" do
    table.insert(list, { tonumber(from), tonumber(to) })
  end
  return list
end

--- Counts the cuts so far that have stopped a packet, each direction apart.
---@return integer
function Hosts:count_held()
  return (select(2, read(self.log):gsub("held\n", "")))
end

-- An order applies to every packet that is sent after this function returns.
local function order(self, format, ...)
  local line = format:format(...) .. "\n"
  while not self.relay:write(line) do
    self:check()
    core.poll({}, {}, POLL_US)
  end
end

--- Blocks or unblocks a link in one direction. The id 0 stands for all clients.
---@param from integer
---@param to integer
---@param is_cut boolean
---@param number integer? under which Hosts:count_stopped lists the cut
function Hosts:cut(from, to, is_cut, number)
  order(self, "%s %d %d %s", is_cut and "cut" or "mend", from, to, number or "")
end

--- Returns how many packets each numbered cut has stopped. Later calls repeat
--- the first answer.
---@return integer[] counts empty if the relay has ended
function Hosts:count_stopped()
  local is_asked, line, counts = false, nil, {}
  while not (line or self.relay:ended(POLL_US)) do
    is_asked = is_asked or self.relay:write "count\n"
    line = read(self.log):match "stopped ([%d ]*)\n"
  end
  for count in (line or ""):gmatch "%d+" do
    counts[#counts + 1] = tonumber(count)
  end
  return counts
end

--- Delays the packets of a link in one direction.
---@param from integer
---@param to integer
---@param us integer
function Hosts:slow(from, to, us)
  order(self, "slow %d %d %.0f", from, to, us)
end

--- Resets the TCP connections between two hosts.
---@param first integer
---@param second integer
function Hosts:reset(first, second)
  order(self, "reset %d %d", first, second)
end

--- Switches a host off, without a word to its peers. Must precede the kill.
---@param id integer
function Hosts:vanish(id)
  order(self, "power %d 0", id)
end

--- Switches a host on. Must precede the start of its process.
---@param id integer
function Hosts:boot(id)
  order(self, "power %d 1", id)
end

--- Changes a setting of all links (chaos/relay/network.lua).
---@param name string
---@param value integer
function Hosts:set(name, value)
  order(self, "set %s %.0f", name, value)
end

-- ---- the steps of jobs -----------------------------------------------------

--- Gives an order to chaos/relay/steps.lua.
---@param line string
function Hosts:order_steps(line)
  order(self, "steps %s", line)
end

--- Ends all traps, unblocks their link, and watches the links anew.
function Hosts:begin_round()
  self.round = (self.round or 0) + 1
  self:order_steps("round " .. self.round)
end

--- Lets an untested step on one of these links block that link.
---@param callers integer[]
---@param callees integer[]
---@param kinds string such as "request delivery"
function Hosts:trap(callers, callees, kinds)
  for _, caller in ipairs(callers) do
    for _, callee in ipairs(callees) do
      self:order_steps(("trap %d %d %s"):format(caller, callee, kinds))
    end
  end
end

---@class BlockedStep
---@field caller integer
---@field callee integer
---@field kind StepKind
---@field has_job boolean a job is in progress
---@field words string of its request, possibly none

--- Returns the step that has blocked its link in this round.
---@return BlockedStep?
function Hosts:blocked_step()
  local caller, callee, kind, job, words = read(self.log):match(
    "step " .. self.round .. " (%d+) (%d+) (%a+) (%d) ?(.-) ?\n")
  return caller and { caller = tonumber(caller), callee = tonumber(callee),
    kind = kind, has_job = job == "1", words = words }
end

--- Lists the links that have carried any bytes in this round, or those of jobs.
---@param verb "uses"|"works"|"repeats" the last: untested repeats of a step
---@return table<integer, table<integer, true>> callees by caller
function Hosts:links_that(verb)
  local callees = {}
  for from, to in read(self.log):gmatch(
    verb .. " " .. self.round .. " (%d+) (%d+)\n") do
    local caller, callee = tonumber(from), tonumber(to) ---@type any, any
    callees[caller] = callees[caller] or {}
    callees[caller][callee] = true
  end
  return callees
end

return chaos_hosts
