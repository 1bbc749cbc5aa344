-- SPDX-License-Identifier: MIT
--
-- cluster.lua - adds the processes of an application to the back end of its
-- store, which is chaos/cluster.lua or chaos/external/cluster.lua.
--
-- The methods here take over what concerns the application's ids, and pass the
-- rest on to the store's class. So the store keeps its members, its leader and
-- its checks. The work is done by the parts that run the members of a driver.

local app_plan = require "raft.internal.chaos.apps.plan"
local core = require "raft.core"
local devices = require "raft.internal.chaos.external.devices"
local file_tree = require "raft.internal.support.file_tree"
local fault_log = require "raft.internal.chaos.external.fault_log"
local links = require "raft.internal.chaos.external.links"
local not_applicable = require("raft.internal.chaos.process").not_applicable
local output = require "raft.internal.chaos.external.output"
local places = require "raft.internal.chaos.external.places"
local printable = require "raft.internal.support.printable"
local processes = require "raft.internal.chaos.external.processes"
local requests = require "raft.internal.chaos.apps.requests"
local tables = require "raft.internal.support.tables"

---@class AppCluster: RealClock
---@field store table the class of the store's back end
---@field plan AppPlan
---@field names table<integer, string>
---@field apps ExternalParts has no parts for leaders, membership or clients
---@field requests AppRequests
---@field kept_requests table[] for reports, in the format of chaos/calls.lua
---@field has_started_apps boolean?
---@field has_hit_app boolean? a fault has hit a process or its links
local AppCluster = {}

local app_cluster = {}

-- The longest wait for the first leader, and for each process to be ready.
app_cluster.limits = { ready_us = 60 * 1000 * 1000 }

local POLL_US = 1000 -- while requests are in flight
local PROBE_US = 3 * 1000 * 1000
local RETRY_US = 50 * 1000
local KEPT_REQUESTS, KEPT_BODY_BYTES = 200000, 200 -- bound a report's memory

-- Exit codes of a shell if a program does not exist or cannot be executed.
local NO_PROGRAM = { [126] = true, [127] = true }

-- Whether the store is luaraft. An external store already handles the links and
-- the output of the application.
local function is_luaraft(self)
  return self.kind == "processes"
end

local function violate(self, name, id, text)
  self.violation = self.violation or { name = name, time = self:now(),
    text = ("%s %s; its log ends with: %s"):format(self.names[id], text,
      self.apps.places:last_words(id)) }
end

-- ---- starting --------------------------------------------------------------

-- Runs the event loop until a condition holds. Returns false at the time limit.
local function await(self, holds)
  local ends = self:now() + app_cluster.limits.ready_us
  while not (self.violation or core.sim_interrupted() or holds()) do
    if self:now() >= ends then
      return false
    end
    self:advance(self:now() + RETRY_US)
  end
  return true
end

local function await_ready(self, id, path)
  local due, is_ready = 0, false ---@type number, boolean
  local problem = "no answer"
  local function on_end(status, body)
    due, is_ready = self:now() + RETRY_US, status ~= nil and status < 300
    problem = status and ("HTTP status %d"):format(status) or body
  end
  local is_in_time = await(self, function()
    if not is_ready and self:now() >= due then
      due = math.huge
      self.requests:add({ ids = { id }, at = 1, method = "GET", path = path,
        timeout_us = PROBE_US }, on_end)
    end
    return is_ready
  end)
  if not is_in_time then
    violate(self, "liveness", id, ("is not ready: GET %s at its HOST and PORT"
      .. " does not succeed (%s)"):format(path, printable.line(problem)))
  end
end

local function run_all(self)
  for id = self.plan.first_id, self.plan.last_id do
    self:resume(id)
    self:start(id)
  end
  for id = self.plan.first_id, self.plan.last_id do
    if self.plan.apps[id].ready then
      await_ready(self, id, self.plan.apps[id].ready)
    end
  end
end

--- The first start of the store's last member also starts the application.
function AppCluster:start(id)
  if not self.names[id] then
    self.store.start(self, id)
  elseif not self.apps.processes:is_up(id) then
    self.apps.processes:start(id)
  end
  if id == self.member_count and not self.has_started_apps then
    self.has_started_apps = true
    if is_luaraft(self) then -- an external system has waited by itself
      await(self, function() return self:leader() end)
    end
    if not self.violation then -- a failed set-up would hide the store's error
      run_all(self)
      self.apps.processes:flush()
    end
  end
end

function AppCluster:settle()
  if self.store.settle(self) then
    run_all(self)
  end
  return self.violation == nil
end

-- ---- the event loop --------------------------------------------------------

function AppCluster:request(request, on_end)
  local counts = self.calls.counts
  local kept = { kind = request.is_read and "read" or "write",
    from = self:now(), value = { request.method, request.path,
      request.body and request.body:sub(1, KEPT_BODY_BYTES) } }
  if #self.kept_requests < KEPT_REQUESTS then
    table.insert(self.kept_requests, kept)
  end
  self.requests:add(request, function(status, body, detail)
    local code = detail
    if status then
      code = status < 400 and "ok" or ("http_%d"):format(status)
    end
    counts[code] = (counts[code] or 0) + 1
    kept.to, kept.code, kept.result = self:now(), code, status
    on_end(status, body, detail)
  end)
end

function AppCluster:listen(wait_us)
  if self.requests.open[1] then
    wait_us = math.min(wait_us, POLL_US)
  end
  local any = self.store.listen(self, wait_us)
  return self.requests:run_once() or any
end

local function on_exit(self, id, how, code)
  local parts, may_exit = self.apps, self.plan.apps[id].may_exit
  parts.processes:kill(id, "stopped")
  parts.fault_log:note("sim.stop", id, { code = how })
  if parts.processes.members[id].is_terminated then
    return
  elseif how == "exit" and NO_PROGRAM[code] then
    error(("%s cannot be started: %s"):format(self.names[id],
      parts.places:last_words(id)), 0)
  elseif may_exit or may_exit == nil and self.plan.restarts then
    parts.fault_log:count "exits"
    parts.processes:start(id, true)
  else
    violate(self, "member", id, ("has ended with %s %d, which only may_exit ="
      .. " true allows"):format(how, code))
  end
end

function AppCluster:check_members()
  self.store.check_members(self)
  if is_luaraft(self) then
    self.apps.output:read(self:now())
  end
  for id = self.plan.first_id, self.plan.last_id do
    local how, code = self.apps.processes:ended(id)
    if how then
      on_exit(self, id, how, code)
    end
  end
end

-- ---- processes -------------------------------------------------------------

function AppCluster:pause(id)
  if self.names[id] then
    self.has_hit_app = true
    self.apps.processes:pause(id)
  else
    self.store.pause(self, id)
  end
end

for _, method in ipairs { "resume", "status" } do
  AppCluster[method] = function(self, id)
    if self.names[id] then
      return self.apps.processes[method](self.apps.processes, id)
    end
    return self.store[method](self, id)
  end
end

function AppCluster:process_logs()
  local logs = self.store.process_logs(self)
  if is_luaraft(self) then
    tables.append(logs, self.apps.output:sources())
  end
  return logs
end

--- Returns the end of a message, with the last output of each process.
---@return string
function AppCluster:last_output()
  local text = ""
  for id = self.plan.first_id, self.plan.last_id do
    local words = self.apps.places:last_words(id)
    if words ~= "" then
      text = ("%s; the log of %s ends with: %s"):format(text, self.names[id],
        words)
    end
  end
  return text
end

function AppCluster:app_names()
  return self.names
end

function AppCluster:takes_part(id)
  return self.names[id] ~= nil or self.store.takes_part(self, id)
end

function AppCluster:heal()
  if is_luaraft(self) then
    self.apps.links:restore(self.iteration_time)
  end
  self.store.heal(self)
end

function AppCluster:freeze(ids)
  local own, members = {}, {}
  for _, id in ipairs(ids) do
    table.insert(self.names[id] and own or members, id)
  end
  self.store.freeze(self, members)
  self.apps.processes:freeze(own)
end

local function bring_down(self, id, method, counter)
  local parts = self.apps
  if parts.processes:is_up(id) then
    self.has_hit_app = true
    parts.processes:suspend(id, method)
    parts.processes:kill(id, "down")
    parts.fault_log:count(counter)
    parts.fault_log:note("sim." .. method, id)
  end
end

function AppCluster:kill(id)
  if self.names[id] then
    bring_down(self, id, "kill", "kills")
  else
    self.store.kill(self, id)
  end
end

function AppCluster:crash(id, keeps)
  if not self.names[id] then
    return self.store.crash(self, id, keeps)
  end
  self:freeze { id }
  if self.apps.links.hosts then
    self.apps.links.hosts:vanish(id)
  end
  bring_down(self, id, "crash", "crashes")
  if self.plan.apps[id].disk then
    self.apps.fault_log:lost_power(id, self.apps.devices:lose_power(id))
  end
end

--- Sends SIGTERM to a process of the application. If it ends, it stays down.
---@param id integer
function AppCluster:terminate(id)
  if self.apps.processes:is_up(id) then
    self.has_hit_app = true
    self.apps.processes:terminate(id)
  end
end

-- ---- network ---------------------------------------------------------------

-- Returns whether a link ends at the application. Ends the run as not
-- applicable if such a link cannot have faults.
local function owns_link(self, from, to)
  local name = self.names[from] or self.names[to]
  if name and not self.apps.links.hosts then
    not_applicable(("a fault of a link of %s needs %s"):format(name,
      self.plan.needs:network() or "--namespaces"))
  end
  return name ~= nil
end

for _, method in ipairs { "cut", "mend" } do
  AppCluster[method] = function(self, from, to)
    if owns_link(self, from, to) then
      self.has_hit_app = self.has_hit_app or method == "cut"
      self.apps.links[method](self.apps.links, from, to, self.iteration_time)
    else
      self.store[method](self, from, to)
    end
  end
end

function AppCluster:slow_link(from, to, us)
  if owns_link(self, from, to) then
    self.has_hit_app = self.has_hit_app or (us or 0) > 0
    self.apps.links:slow_link(from, to, us or 0, self.iteration_time)
  else
    self.store.slow_link(self, from, to, us)
  end
end

function AppCluster:reset(from, to)
  if owns_link(self, from, to) then
    self.has_hit_app = true
    self.apps.links:reset(from, to)
    self.apps.fault_log:count "resets"
    self.apps.fault_log:note("sim.reset", 0, { from = from, to = to })
  else
    self.store.reset(self, from, to)
  end
end

--- Members of luaraft disturb only their own messages, so the relay takes over.
function AppCluster:set(name, value)
  if self.apps.links.hosts and name ~= "forge_every" then
    self.apps.links:set(name, value)
  else
    self.store.set(self, name, value)
  end
end

-- ---- the end of a run ------------------------------------------------------

-- The requests share one lane, after those of the store's clients.
function AppCluster:app_operations()
  for _, kept in ipairs(self.kept_requests) do
    kept.client = #self.calls.clients + 1
  end
  return self.kept_requests
end

function AppCluster:with_output(records, span)
  return self.apps.output:merge(records, span)
end

function AppCluster:close()
  self.requests:close()
  for id in pairs(self.names) do
    if self.apps.processes:is_up(id) then
      self.apps.processes:kill(id, "down")
    end
  end
  self.apps.processes:close()
  self.store.close(self)
  self.apps.output:close(self:now())
end

function AppCluster:remove_files()
  self.store.remove_files(self)
  for id in pairs(self.names) do
    local dir = self.apps.places:dir_of(id)
    file_tree.remove(dir)
    file_tree.remove(dir .. ".disk")
    file_tree.remove(self.apps.places:log_of(id))
  end
end

-- ---- creating the parts ----------------------------------------------------

local function new_parts(store, plan, options)
  local shared = store.parts or {}
  local parts = { needs = plan.needs, fault_log = fault_log.of(store) }
  parts.links = shared.links or links.new(options, parts, store.hosts)
  parts.places = places.new(options, parts.links, shared.programs)
  parts.devices = devices.new(options, parts)
  parts.processes = processes.new(options, parts)
  local logs = {}
  for id = plan.first_id, plan.last_id do
    if plan.apps[id].disk then
      parts.devices:expect_disk_faults(id)
    end
    table.insert(logs, { id = id, log = parts.places:log_of(id) })
  end
  parts.output = shared.output or output.new(options.dir, logs, store.records)
  return parts
end

--- Adds an application to a back end that has not started a member yet.
---@param store any a RealCluster or a ExternalCluster
---@param plan AppPlan
---@param at { dir: string, host: string, port: integer } as for the store
function app_cluster.attach(store, plan, at)
  store.apps = new_parts(store, plan, { driver = app_plan.driver(plan, store),
    dir = at.dir, host = at.host, port = at.port, seed = store.seed,
    first_id = plan.first_id, member_count = plan.last_id, names = plan.names })
  store.requests = requests.new(store.apps.places)
  store.kept_requests = {}
  store.plan, store.names = plan, plan.names
  store.store = getmetatable(store).__index
  tables.update(store, AppCluster)
end

return app_cluster
