-- SPDX-License-Identifier: MIT
--
-- site.lua - the processes of one situation: three members, a balancer, and two
-- programs for each client. One program's calls overlap, so its connections are
-- never idle. The other's calls wait for each other, so a single call meets all
-- dead connections of the pool.
--
-- spec/fixture/divert.c keeps the clients of a balancer from the members' own
-- addresses. Until Site:unpin, it also leads all connections of a balancer for
-- TCP to the victim. So a fault strikes the member of every client.

local Cluster = require "spec.real.cluster"
local History = require "spec.real.situations.history"
local clients = require "spec.real.situations.clients"
local raft = require "raft"
local rig = require "spec.real.clients.rig"
local routes = require "spec.real.situations.routes"
local shell = require "raft.internal.support.shell"
local socket = require "socket"
local whole_file = require "spec.support.whole_file"

local Site = { TTL = 30, PAUSE = 0.25, now = socket.gettime }
Site.__index = Site

local DEAD_PORT = 7109

--- Starts nothing yet. The caller must call close().
---@param route spec.situations.Route
---@param victim integer the id of a member
---@param is_patient boolean for a busy host: a stall causes no election, and
--- the clients start one by one
function Site.new(route, victim, is_patient)
  local cluster = Cluster.new { tls = route.has_tls, member = {
    machine = "raft.services", is_controlled = true,
    forward = route.is_http, http_hosts = routes.NAME,
    limits = { segment_bytes = "256KiB" } } }
  if is_patient then
    cluster.member.election_timeout = "2s"
  end
  return setmetatable({ route = route, victim = victim, cluster = cluster,
    dir = cluster.dir, histories = {}, pids = {}, sockets = {},
    is_patient = is_patient }, Site)
end

function Site:start_member(id)
  local other, environment = os.getenv "SPEC_MEMBERS_OF", ""
  if other then
    environment = ("cd %s; LUA_PATH='lua/?.lua;lua/?/init.lua;;'"
      .. " LUA_CPATH='build/gcc/lua-5.4/?.so;;'"):format(shell.quoted(other))
  end
  self.cluster.environment = ("%s <> %s/%d.faults "):format(environment,
    self.dir, id)
  self.cluster:start(id)
end

--- Sends a command of core/uv/faults.h to a member.
function Site:inject(id, command)
  local pipe = assert(io.open(("%s/%d.faults"):format(self.dir, id), "r+"))
  pipe:write(command, "\n")
  pipe:close()
end

-- Starts a process, and returns the path of its output. 'divert' names the file
-- for divert.c.
local function spawn(self, name, divert, words)
  local path = whole_file.write(("%s/%s.log"):format(self.dir, name), "")
  local pipe = shell.open("timeout 600 env %s %s >> %s 2>&1 & echo $!", {
    "LD_PRELOAD=" .. self.dir .. "/preload.so",
    "SPEC_ADDRESSES=" .. self.dir .. "/addresses",
    "SPEC_DIVERT=" .. self.dir .. "/" .. divert }, words, path)
  self.pids[name] = pipe:read "*l"
  pipe:close()
  return path
end

-- Returns the address that clients get.
local function start_balancer(self)
  local route, host = self.route, self.cluster.host
  whole_file.write(self.dir .. "/addresses", host)
  whole_file.write(self.dir .. "/firewall", tostring(DEAD_PORT))
  if route.drops then -- a listener with a full backlog
    self.sockets[1] = assert(socket.bind(host, DEAD_PORT, 0))
    self.sockets[2] = assert(socket.connect(host, DEAD_PORT))
  end
  if not route.is_http then
    whole_file.write(self.dir .. "/pin",
      self.cluster.addresses[self.victim]:match "%d+$")
  end
  spawn(self, "balancer", "pin", route.balancer(whole_file.write(
    self.dir .. "/balancer.conf", (route.text:gsub("127[%d.]+", host)))))
  self.cluster:wait_slowly("the balancer", function ()
    local connection = socket.connect(host, routes.PORT)
    return connection and connection:close()
  end)
  return (route.has_tls and routes.NAME or host) .. ":" .. routes.PORT
end

local function start_client(self, client, to)
  for _, pace in ipairs { "serial", "overlapping" } do
    local name = client.name .. "-" .. pace
    if name:find(os.getenv "SPEC_CLIENT" or "") then
      local plan = { name = name, to = to, tls = self.cluster.member.tls,
        host = client.host, options = client.options, ttl = Site.TTL,
        pause = Site.PAUSE, burst = 6, overlaps = pace == "overlapping" }
      table.insert(self.histories, History.new(name, plan.overlaps,
        spawn(self, name, "firewall", client.command(plan, self.cluster))))
    end
  end
  if self.is_patient then
    self:await(Cluster.WAIT, function (history)
      return history.connects[1]
    end)
  end
end

--- Starts all processes. Member 1 leads.
function Site:start()
  local cluster = self.cluster
  rig.sh("cc -shared -fPIC spec/fixture/divert.c spec/fixture/one_name.c"
    .. " -o %s/preload.so", self.dir)
  for id = 1, 3 do
    if self.route.has_tls then
      assert(raft.cert.member { tls = cluster.member.tls, id = id, renew = true,
        hosts = { cluster.host, routes.NAME } })
    end
    rig.sh("mkfifo %s/%d.faults", self.dir, id)
    self:start_member(id)
  end
  cluster:ready()
  cluster:transfer(1)
  local to = table.concat(cluster.addresses, ",")
  if self.route.balancer then
    to = start_balancer(self)
  end
  for _, client in ipairs(clients) do
    if client.is_http or not self.route.is_http then
      start_client(self, client, to)
    end
  end
  assert(self.histories[1], "SPEC_CLIENT matches no client of this route")
end

--- Lets the balancer reach all members.
function Site:unpin()
  os.remove(self.dir .. "/pin")
end

--- Waits until is_done(history) is true for each program, or for 'seconds'.
---@return spec.situations.History[] late those for which it is still false
function Site:await(seconds, is_done)
  local ends = Site.now() + seconds
  while true do
    local late = {}
    for _, history in ipairs(self.histories) do
      history:update()
      if not is_done(history) then
        table.insert(late, history)
      end
    end
    if #late == 0 or Site.now() > ends then
      return late
    end
    socket.sleep(0.05)
  end
end

function Site:close()
  for _, pid in pairs(self.pids) do
    if not Cluster.has_ended(pid) then
      Cluster.sh("kill -KILL -" .. pid) -- timeout(1) leads a process group
    end
  end
  for _, open in ipairs(self.sockets) do
    open:close()
  end
  local kept = os.getenv "SPEC_LOGS"
  if kept then
    shell.run("mkdir -p %s && cp %s/*.log %s", kept, self.dir, kept)
  end
  self.cluster:close()
end

return Site
