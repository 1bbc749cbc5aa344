-- SPDX-License-Identifier: MIT
--
-- node.lua - raft.init and raft.node: make and run a member of a cluster.
--
-- The member runs on threads of its own (core/uv). It queues diagnostic log
-- records; node:step and node:run pass them to on_log, so that the callback
-- runs on the thread of the host program.

local bounds = require "raft.node.limits"
local bug = require "raft.support.bug"
local core = require "raft.core"
local http = require "raft.node.http"
local missing_dir = require "raft.support.missing_dir"
local options = require "raft.support.options"
local tasks = require "raft.node.tasks"

local node = {}

--- A running member.
---@class raft.Node
---@field handle raft.core.Node? nil: the node is closed
---@field on_log fun(record: raft.node.Record)?
---@field tasks raft.node.Task[]
local Node = {}
Node.__index = Node

--- A log record, which describes one event in the member.
---@class raft.node.Record
---@field wall integer wall time, in microseconds since 1970
---@field time integer monotonic time, in microseconds
---@field level string "error", "warn", "info", "debug" or "wire"
---@field member integer
---@field group integer
---@field term integer
---@field kind string such as "raft.role"
---@field fields table such as { from = "follower", to = "candidate" }
---@field text string such as "raft.role from=follower to=candidate"
---@field json string the record as a JSON object

-- Maps each log level to the bit mask of the levels that it includes.
local LEVELS = {
  none = 0, error = 1, warn = 3, info = 7, debug = 15, wire = 31,
}

local NO_ARGUMENTS = "\144" -- an empty array in MessagePack
local TRANSFER_TIMEOUT_US = 1000 * 1000
local SNAPSHOT_TIMEOUT_US = 3600 * 1000 * 1000

---@class raft.node.Options
---@field dir string the directory that raft.init made
---@field machine string? module name or Lua file of the state machine's first
--- version; optional once the log contains the machine's code
---@field upgrade boolean? for development: upgrades the cluster to the code in
--- 'machine' if that differs from the active version
---@field repair integer? number of a machine version that cannot start; the
--- file in 'machine' runs in its place
---@field machine_options any? passed to the machine's new()
---@field listen string? "host:port"; default: the member's own address
---@field http string? "host:port" of an additional port, for HTTP only
---@field http_hosts string? extra allowed Host headers: "a.example,b"
---@field http_token_file string? a file with a token for /metrics and the live
--- page
---@field tls string? a folder of certificates, see docs/secure.md
---@field tls_allow_plain boolean? also accepts members and clients without TLS
---@field insecure boolean? allows an address that other computers can reach,
--- although connections are not authenticated
---@field sandbox boolean? default true; false: the machine gets the plain
--- libraries of Lua
---@field memory string|integer? limit for the machine: "1GiB"
---@field instructions integer? limit for one call of the machine
---@field limits table<string, string|integer>? overrides limits by name, such
--- as { entry_bytes = "64KiB" }; see docs/limits.md
---@field heartbeat string? default "50ms"
---@field election_timeout string? default: at least "250ms", adapted to
--- measured round trips
---@field election_spread string? the longest random time that is added to the
--- election timeout; default "250ms"
---@field check_quorum string? a leader steps down if no majority has answered
--- for this long; default "500ms"
---@field idle_after string? a leader that has no work for this long slows its
--- heartbeats; "0s": never; for the default see docs/timing.md
---@field on_log fun(record: raft.node.Record)?
---@field level string? which records on_log gets: "none", "error", "warn",
--- "info" (default), "debug" or "wire"
---@field format integer? the stored format; 1 stays readable by older builds; 2
--- lets a new cluster use format 2 before all members have connected
---@field replace_state boolean? discards the machine's state, and gets the
--- leader's state
---@field mixed_vm boolean? for tests: accepts members on other Lua versions
---@field hold_unsynced boolean? for tests: a kill loses unsynced writes
---@field bug string? a deliberate bug to switch on, see support/bug.lua
---@field is_controlled boolean? raft.chaos controls the member through stdin
---@field addresses string|table? where members are now, if the addresses in
--- the log are outdated: "2=host:port"

local NODE = {
  addresses = { "members" },
  bug = { "string", inner = true },
  dir = { "path", required = true },
  format = { "whole", min = 1, max = 2 },
  hold_unsynced = { "boolean", inner = true },
  http = { "address" },
  http_hosts = { "string" },
  http_token_file = { "path" },
  insecure = { "boolean" },
  tls = { "path" },
  tls_allow_plain = { "boolean" },
  is_controlled = { "boolean", inner = true },
  instructions = { "whole", min = 1 },
  level = { "one_of", words = { "none", "error", "warn", "info", "debug",
                                "wire" } },
  limits = { "table" },
  listen = { "address" },
  machine = { "string" },
  machine_options = { "any" },
  memory = { "size" },
  mixed_vm = { "boolean", inner = true },
  on_log = { "function" },
  options = { alias = "machine_options" },
  repair = { "whole", min = 1 },
  replace_state = { "boolean" },
  sandbox = { "boolean", default = true },
  upgrade = { "boolean" },
}
for name, rule in pairs(bounds.TIMINGS) do
  NODE[name] = rule
end

---@class raft.init.Options
---@field id integer from 1
---@field dir string a directory that is empty or does not exist
---@field members string|table<integer, string> "1=host:port,2=host:port" or
--- { [1] = "host:port", [2] = "host:port" }; the same for every member
---@field name string? name of the cluster, the same for every member; default
--- "raft"
---@field limits table<string, string|integer>? as for raft.node

local INIT = {
  dir = { "path", required = true },
  id = { "id", required = true },
  limits = { "table" },
  members = { "members", required = true },
  name = { "string", default = "raft" },
  nodes = { alias = "members" },
}

--- raft.node: starts a member and waits until it has read its log and listens.
--
--   local node = assert(raft.node { dir = "data/1", machine = "kv" })
--   node:run()
--
---@param given raft.node.Options
---@return raft.Node?
---@return string? message
---@return string? code
---@return table? detail 'missing_dir' is set if the directory does not exist
function node.start(given)
  local o = options.check("raft.node", given, NODE)
  local limits = bounds.limits("raft.node", o.limits, 2)
  bounds.check_timings(o, 1)
  if o.tls_allow_plain and not o.tls then
    error("raft.node: option tls_allow_plain needs the option tls", 2)
  elseif o.repair and not o.machine then
    error("raft.node: option repair needs the option machine", 2)
  end
  local level = o.level or o.on_log and "info" or "none"
  local http_options, why = http.options(o)
  o.is_reported = o.on_log and LEVELS[level] >= LEVELS.warn
  local list, problem = tasks.list(o)
  if not http_options or not list then
    return nil, why or problem, "invalid"
  end
  bug.set(o.bug, 1)
  local handle, message, code = core.node_start {
    addresses = o.addresses, replace_state = o.replace_state,
    check_quorum = o.check_quorum, idle_after = o.idle_after, dir = o.dir,
    election_spread = o.election_spread, format = o.format,
    election_timeout = o.election_timeout, heartbeat = o.heartbeat,
    hold_unsynced = o.hold_unsynced, insecure = o.insecure,
    tls = o.tls, tls_allow_plain = o.tls_allow_plain,
    is_controlled = o.is_controlled, http = http_options,
    levels = LEVELS[level], limits = limits,
    listen = o.listen, mixed_vm = o.mixed_vm,
    machine = {
      machine = o.machine, options = o.machine_options, sandbox = o.sandbox,
      memory = o.memory, instructions = o.instructions, unversioned = true,
      repairs = o.repair,
    },
  }
  bug.set(nil)
  if code == "not_initialised" then
    return missing_dir.failure(o.dir, message, code)
  elseif not handle then
    return nil, message, code
  end
  local self = { handle = handle, on_log = o.on_log, tasks = list }
  return (setmetatable(self, Node))
end

--- raft.init: makes the directory of a member, once, before its first start.
--
--   assert(raft.init { id = 1, dir = "data/1", name = "orders",
--     members = { "10.0.0.1:7100", "10.0.0.2:7100", "10.0.0.3:7100" } })
--
---@param given raft.init.Options
---@return true?
---@return string? message
---@return string? code
function node.init(given)
  local o = options.check("raft.init", given, INIT)
  local limits = bounds.limits("raft.init", o.limits, 2)
  return core.node_init { dir = o.dir, id = o.id, name = o.name,
    members = o.members, limits = limits }
end

-- ---- the node --------------------------------------------------------------

-- Returns the C handle, or raises an error if the node is closed.
local function open_handle(self, name)
  if not self.handle then
    error(("node:%s: the node is closed"):format(name), 3)
  end
  return self.handle
end

-- Passes all queued log records to on_log.
local function take_records(self, handle)
  local record = handle:take()
  while record do
    if self.on_log then
      self.on_log(record)
      if not self.handle then
        return -- on_log closed the node
      end
    end
    record = handle:take()
  end
end

--- The address at which the member listens, "127.0.0.1:7101".
---@return string
function Node:address()
  return open_handle(self, "address"):address()
end

--- A file descriptor for the event loop of the host program: it is readable
-- when node:step has work. The host may poll it, but not read or close it.
---@return integer
function Node:fd()
  return open_handle(self, "fd"):fd()
end

--- Passes the queued log records to on_log.
---@param timeout string? how long to wait for a record, "100ms"; default: not
--- at all
---@return true? is_running nil: the member has stopped
---@return string? message why it stopped
---@return string? code
function Node:step(timeout)
  local handle = open_handle(self, "step")
  if timeout ~= nil then
    local us = options.check("node:step", { timeout = timeout },
      { timeout = { "duration" } }).timeout
    handle:wait(us)
  end
  take_records(self, handle)
  tasks.step(self.tasks, self.handle)
  if not self.handle then
    return nil, "the node is closed", "closed"
  end
  local phase, message, code = handle:phase()
  if phase == "open" then
    return true
  end
  return nil, message or "the node has stopped", code or "closed"
end

-- Stops the member, passes its last records to on_log and closes the node.
---@return true?
---@return string? message why the member had stopped before, or which operation
--- did not end in time and was abandoned
---@return string? code
local function stop(self, handle)
  handle:stop()
  repeat
    handle:wait()
    take_records(self, handle)
  until not self.handle or handle:phase() == "ended"
  if not self.handle then
    return true -- on_log closed the node
  end
  take_records(self, handle)
  local _, message, code = handle:phase()
  self.handle = nil
  handle:close()
  if message then
    return nil, message, code
  end
  return true
end

-- If the member is the leader, transfers leadership before it stops, so that
-- clients do not wait for an election timeout. A failure is ignored, since the
-- member stops in any case.
local function transfer_leadership(handle)
  handle:order("transfer", NO_ARGUMENTS, TRANSFER_TIMEOUT_US)
end

--- Runs until the process receives SIGINT, SIGTERM or SIGHUP, or until the
-- member stops because of an error; then closes the node. A second signal ends
-- the process at once. The signal handlers are installed only during this call.
-- SIGPIPE is ignored meanwhile, so that the member survives if its log output
-- goes to a closed pipe.
---@return true? ok true if a signal ended the run, or on_log closed the node
---@return string? message why the member stopped
---@return string? code
function Node:run()
  local handle = open_handle(self, "run")
  handle:signals(true)
  local ok
  repeat
    local why = handle:wait(self.tasks[1] and self.tasks[1].pause_us)
    ok = self:step()
  until not ok or why == "signal"
  if not self.handle then
    return true -- on_log closed the node
  end
  if ok then
    transfer_leadership(handle)
  end
  return stop(self, handle)
end

--- The member's status: { id = 1, role = "leader", term = 7, leader = 1,
-- commit = 12, applied = 12, members = { … }, … }; all fields are listed in
-- docs/reference/status.md.
---@param given { state_hash: boolean? }? true: also hashes the machine's state
---@return true?
---@return any status on failure: the error message
---@return string? code
function Node:status(given)
  local handle = open_handle(self, "status")
  local o = options.check("node:status", given,
    { state_hash = { "boolean" } })
  local status, message, code = handle:status(o.state_hash)
  if not status then
    return nil, message, code
  end
  return true, status
end

--- Takes a snapshot of the machine and waits until it is durable.
---@return true?
---@return any snapshot { index = 9 }, the last entry that it covers; or the
--- error message
---@return string? code "no_method": the machine has no method 'snapshot';
--- "busy": a snapshot is being taken; "exists": nothing was applied since the
--- last snapshot
function Node:snapshot()
  local handle = open_handle(self, "snapshot")
  local made, message, code = handle:order("snapshot", NO_ARGUMENTS,
    SNAPSHOT_TIMEOUT_US)
  if not made then
    return nil, message, code
  end
  return true, made
end

--- The member's status as metrics in the text format of Prometheus;
-- docs/monitoring.md lists the main ones.
---@return true?
---@return string text on failure: the error message
---@return string? code
function Node:metrics()
  local ok, status, code = Node.status(self)
  if not ok then
    return nil, status, code
  end
  return true, require("raft.node.metrics").text { status }
end

--- Stops the member: answers waiting clients, flushes the log and joins the
-- threads. on_log gets the last records. On a closed node this does nothing.
---@return true?
---@return string? message why the member had already stopped, or which apply or
--- sync was abandoned because it did not return within limits.close
---@return string? code
function Node:close()
  if not self.handle then
    return true
  end
  return stop(self, self.handle)
end

function Node:__tostring()
  return "raft.node (" .. (self.handle and self.handle:address() or "closed")
    .. ")"
end

return node
