-- SPDX-License-Identifier: MIT
--
-- servers.lua - the members and listeners that the cases of list.lua share.
-- Each starts when a case first names it.

local Cluster = require "spec.real.cluster"
local probe = require "raft.probe"
local raft = require "raft"
local rig = require "spec.real.clients.rig"
local socket = require "socket"

local Servers = {}
Servers.__index = Servers

local CLUSTERS = {
  leader = { count = 2 },
  leaderless = { count = 2 }, -- member 2 never runs
  forgetful = { limits = { session_expire = "200ms", key_expire = "200ms" } },
  single = {},
  trio = { count = 3 },
  guarded = { machine = "spec/real/clients/cases/guarded.lua" },
  hidden = { count = 2 }, -- see hide_leader
  secure = {}, -- see Servers:restart_secure
}

--- The server "front" shows the certificate in DIR/front.
function Servers.new(dir)
  return setmetatable({ dir = dir, clusters = {}, listeners = {}, keys = 0,
    nodes = {}, transient = {} }, Servers)
end

-- Member 1 listens at another address than the one that redirects name.
local function hide_leader(self, cluster)
  self.named_host = cluster.host
  cluster.addresses[1] = Cluster.host() .. ":7101"
  cluster.member.addresses = cluster.addresses
  cluster.watcher:close()
  cluster.watcher = cluster:client { timeout = "1s", session = false }
end

local function cluster_of(self, name)
  if not self.clusters[name] then
    local cluster = Cluster.new { count = CLUSTERS[name].count or 1,
      steady = name ~= "trio", member = {
        machine = CLUSTERS[name].machine or "raft.kv",
        http_hosts = "raft.test", limits = CLUSTERS[name].limits } }
    self.clusters[name] = cluster
    if name == "hidden" then
      hide_leader(self, cluster)
    end
    if name == "leaderless" then
      cluster:start(1)
      cluster:wait("the member", function () return cluster:status(1) end)
    elseif name ~= "secure" then
      cluster:start_all()
      cluster:ready()
    end
  end
  return self.clusters[name]
end

local function front_of(self)
  if not self.front then
    local host = Cluster.host()
    local command = ("%s spec/real/clients/cases/front.mjs %s/front %s %s")
      :format(rig.LANGUAGES[2].command, self.dir, host,
        self:address("single"):match "[^:]+")
    self.front = { host = host, pipe = assert(io.popen(command, "w")) }
  end
  return self.front
end

local function start_balancer(self, host, server)
  local command = ("%s spec/real/clients/cases/balancer.mjs %s %s")
    :format(rig.LANGUAGES[2].command, self:address(server), host)
  table.insert(self.transient, assert(io.popen(command, "w")))
  self.clusters[server]:wait("the balancer", function ()
    local connection = socket.connect(host, 7101)
    return connection and connection:close()
  end)
  return host .. ":7101"
end

-- Runs a member in this process, until it votes. It joins, or founds a cluster.
local function start_node(self, name, listen, join)
  local dir = self.dir .. "/" .. name
  if self.nodes[name] then
    self.nodes[name]:close()
  end
  rig.sh("rm -rf %s", dir)
  local node = assert(raft.node { dir = dir, machine = "raft.kv", admit = true,
    listen = listen or Cluster.host() .. ":7101", join = join,
    create = not join, name = not join and name or nil })
  self.nodes[name] = node
  repeat
    assert(node:step "10ms")
  until not os.rename(dir .. "/joining", dir .. "/joining")
  return node
end

--- Returns HOST:PORT. All servers but the followers, "trio 2" and "trio 3" have
-- the port 7101.
function Servers:address(name)
  if name:find "^trio %d" then
    return cluster_of(self, "trio").addresses[tonumber(name:sub(-1))]
  elseif name == "follower" then
    return cluster_of(self, "leader").addresses[2]
  elseif name == "hidden's follower" then
    return cluster_of(self, "hidden").addresses[2]
  elseif name == "host" then
    return start_node(self, "host"):address()
  elseif name == "front" then
    return front_of(self).host .. ":7101"
  elseif CLUSTERS[name] then
    return cluster_of(self, name).addresses[1]
  end
  local host = Cluster.host()
  if name == "silent" then
    table.insert(self.listeners, (assert(probe.socket_listen(host, 7101))))
  else
    assert(name == "closed", name)
  end
  return host .. ":7101"
end

--- Stops the member "secure", calls fill(), and starts it with the folder.
function Servers:restart_secure(tls, fill)
  local cluster = cluster_of(self, "secure")
  cluster:kill(1)
  cluster:wait_end(1)
  fill()
  cluster:start(1, nil, { tls = tls })
  cluster.watcher:close()
  cluster.watcher = cluster:client { tls = tls }
  cluster:ready()
end

--- Makes the leader and its follower change roles.
function Servers:transfer()
  local cluster = cluster_of(self, "leader")
  cluster:transfer(3 - cluster:ready())
end

--- A member with a new address joins the server "host", and becomes its leader.
function Servers:guest_leads()
  local node = start_node(self, "guest", nil, self.nodes.host:address())
  self.guest_address = node:address()
  for _ = 1, 100 do
    local _, status = assert(node:status())
    if status.role == "leader" then
      return
    end
    raft.admin(self.dir .. "/host"):transfer(status.id)
    node:step "20ms"
  end
  error "the guest does not lead"
end

function Servers:guest_leaves()
  assert(self.nodes.guest:leave { timeout = Cluster.WAIT .. "s" })
  self.nodes.guest:close()
end

--- Founds another cluster at the last guest's address.
function Servers:stranger_moves_in()
  local node = start_node(self, "stranger", self.guest_address)
  local client = assert(node:client { timeout = Cluster.WAIT .. "s" })
  assert(client:propose { "set", "ready", true })
  client:close()
end

--- The next three put something at the address that "hidden" names as its
-- leader's. A listener whose queue is full drops packets.
function Servers:named_drops_packets()
  table.insert(self.transient, assert(socket.bind(self.named_host, 7101, 0)))
  table.insert(self.transient, assert(socket.connect(self.named_host, 7101)))
end

function Servers:named_is_stranger()
  start_balancer(self, self.named_host, "single")
end

function Servers:named_is_leader()
  start_balancer(self, self.named_host, "hidden")
end

--- Sends a command with another client than those under test.
function Servers:propose(name, command)
  self.keys = self.keys + 1
  assert(cluster_of(self, name).watcher:propose(command,
    { timeout = Cluster.WAIT .. "s", key = "other " .. self.keys }))
end

function Servers:kill_leader()
  local cluster = cluster_of(self, "trio")
  self.killed = cluster:ready()
  cluster:kill(self.killed)
  cluster:wait_end(self.killed)
end

function Servers:restart_killed()
  cluster_of(self, "trio"):start(self.killed)
end

function Servers:freeze()
  cluster_of(self, "single"):kill(1, "STOP")
end

--- Stops "trio 1" for most of the time, until the returned pipe is closed.
function Servers:throttle()
  local pid = cluster_of(self, "trio").pids[1]
  return assert(io.popen(("while echo; do kill -STOP %s; sleep 0.2;"
    .. " kill -CONT %s; sleep 0.02; done 2> /dev/null"):format(pid, pid)))
end

function Servers.outlast_expiry()
  rig.sh "sleep 0.3"
end

function Servers:backup()
  local cluster = cluster_of(self, "single")
  os.remove(cluster.dir .. "/backup")
  assert(raft.backup.save { dir = cluster:dir_of(1),
    file = cluster.dir .. "/backup" })
end

function Servers:restore()
  local cluster = cluster_of(self, "single")
  cluster:kill(1)
  cluster:wait_end(1)
  rig.sh("rm -r %s", cluster:dir_of(1))
  assert(raft.backup.restore { file = cluster.dir .. "/backup", id = 1,
    dir = cluster:dir_of(1), members = cluster.addresses })
  cluster:start(1)
  cluster:ready()
end

local function close_transient(self)
  while self.transient[1] do
    table.remove(self.transient):close()
  end
end

--- Undoes 'freeze' and 'transfer', and ends the balancers.
function Servers:reset()
  close_transient(self)
  local single, pair = self.clusters.single, self.clusters.leader
  if single and single.signals[1] == "STOP" then
    single:kill(1, "CONT")
  end
  if pair then
    pair:transfer(1)
  end
end

function Servers:close()
  close_transient(self)
  for _, node in pairs(self.nodes) do
    node:close()
  end
  for _, listener in ipairs(self.listeners) do
    probe.socket_close(listener)
  end
  for _, cluster in pairs(self.clusters) do
    cluster:close()
  end
  if self.front then
    self.front.pipe:close()
  end
end

return Servers
