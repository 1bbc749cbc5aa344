-- SPDX-License-Identifier: MIT
--
-- hosts.lua - members on hosts that come and go. Each is a process with its own
-- loopback address, and a kill loses what it has not synced. The name raft.test
-- follows the hosts (spec/fixture/one_name.c).

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.tls.site"
local process = require "spec.real.process"
local raft = require "raft"
local request = require "raft.internal.member.admin.request"
local shell = require "raft.internal.support.shell"

local Hosts = { NAME = "raft.test:7100", LUA = Cluster.COMMAND:match "%S+" }
Hosts.__index = Hosts

local REPLACE_AFTER = "2s" -- the leader drops a spare that starts more slowly

--- Returns a new directory, and what to put before a command that needs NAME.
function Hosts.prepare()
  local place = { dir = Cluster.folder() }
  Cluster.preload(place, "one_name", "SPEC_ADDRESSES=" .. place.dir .. "/name")
  return place.dir, place.environment
end

--- 'list' has the present hosts, the oldest first.
function Hosts.new(dir, environment, is_secure)
  local self = setmetatable({ dir = dir, environment = environment, list = {},
    count = 0, machine = "raft.kv",
    tls = is_secure and dir .. "/tls" or nil }, Hosts)
  if is_secure then
    assert(raft.cert.authority { tls = self.tls, name = "spec" })
    assert(raft.cert.client { tls = self.tls, name = "spec", role = "admin" })
  end
  return self
end

local function publish(self)
  local ips = {}
  for i, host in ipairs(self.list) do
    ips[i] = host.ip
  end
  Site.write(self.dir .. "/name", table.concat(ips, "\n"))
end

function Hosts:start(host, is_founder)
  host.at = host.ip .. ":7100"
  publish(self)
  local options = { dir = host.dir, machine = self.machine, name = "spec",
    create = is_founder, join = Hosts.NAME, advertise = host.at, admit = true,
    voters = 3, replace_after = REPLACE_AFTER, tls = self.tls,
    id = self.tls and host.id, is_controlled = true, hold_unsynced = true,
    limits = { segment_bytes = 65536, snapshot_bytes = 65536 } }
  local file = host.dir .. ".pid"
  Site.write(file, "")
  host.pipe = assert(io.popen(("echo $$ > %s; %s exec %s spec/real/member.lua"
    .. " %s >> %s.log 2>&1"):format(file, self.environment, Hosts.LUA,
    shell.quoted(Cluster.source(options)), host.dir), "w"))
  host.pid = self:wait("a process", function ()
    return tonumber(Site.read(file))
  end)
end

--- Starts a new host, and returns it once its log names it.
function Hosts:add()
  self.count = self.count + 1
  local host = { id = self.count, ip = Cluster.host(),
    dir = self.dir .. "/" .. self.count }
  if self.tls then
    assert(raft.cert.member { tls = self.tls, id = host.id })
  end
  table.insert(self.list, host)
  self:start(host, self.count == 1)
  self:wait("a new member", function ()
    local status = Hosts.status(host)
    return status and status.used >= status.id or process.has_ended(host.pid)
  end)
  return host
end

--- Kills these hosts' processes at once.
function Hosts.kill(...)
  for _, host in ipairs { ... } do
    raft.core.posix.kill(host.pid, 9)
  end
  for _, host in ipairs { ... } do
    host.pipe:close()
    host.pid = nil
  end
end

--- Ends a host for good.
function Hosts:drop(host)
  if host.pid then
    Hosts.kill(host)
  end
  for i = #self.list, 1, -1 do
    if self.list[i] == host then
      table.remove(self.list, i)
    end
  end
  publish(self)
end

function Hosts:close()
  while self.list[1] do
    self:drop(self.list[1])
  end
  Cluster.sh("rm -rf " .. self.dir)
end

--- Sends a command of core/uv/faults.h.
function Hosts.fault(host, format, ...)
  if not process.has_ended(host.pid) then
    host.pipe:write(format:format(...), "\n")
    host.pipe:flush()
  end
end

function Hosts.status(host)
  local ok, status = request.at(host.dir .. "/", nil, "status", {},
    Cluster.WAIT * 1e6)
  return ok and status or nil
end

function Hosts.log(host)
  return Site.read(host.dir .. ".log")
end

--- As Cluster:wait. Meanwhile it runs self.client, if there is one.
function Hosts:wait(what, fn)
  local ends = Cluster.now() + Cluster.WAIT
  repeat
    local result = fn()
    if result then
      return result
    elseif self.client then
      self.client:step()
    end
    raft.core.poll({}, {}, 40000)
  until Cluster.now() > ends
  for _, host in ipairs(self.list) do
    what = ("%s\nhost %d: …%s"):format(what, host.id,
      Hosts.log(host):sub(-2500))
  end
  error("waited for " .. what, 2)
end

--- Returns the leader's host and status, if its configuration is committed.
function Hosts:leader()
  for _, host in ipairs(self.list) do
    local status = host.pid and Hosts.status(host)
    if status and status.role == "leader" and status.commit_term == status.term
       and status.commit >= status.configuration then
      return host, status
    end
  end
end

-- Returns the leader if the members are the hosts, and all have joined.
local function settled(self)
  local leader, status = self:leader()
  if not leader or #status.members ~= #self.list then
    return nil
  end
  for i, member in ipairs(status.members) do
    local host = self.list[i]
    if not member.voter or member.silent or member.address ~= host.at
       or raft.core.file_look(host.dir .. "/joining") then
      return nil
    end
  end
  return leader
end

--- Waits for three voters, and returns the leader. As a supervisor does, it
-- replaces each host that was removed. Under load, that may be a sound one.
function Hosts:settle()
  return self:wait("three voters", function ()
    for _, host in ipairs(self.list) do
      if process.has_ended(host.pid) then
        assert(Hosts.log(host):find "can join again", Hosts.log(host))
        self:drop(host)
      end
    end
    while #self.list < 3 do
      self:add()
    end
    return settled(self)
  end)
end

return Hosts
