-- SPDX-License-Identifier: MIT
--
-- fleet.lua - hosts that share a list of peers, and a client that writes to
-- them. Each host is a process with its own loopback address. The first three
-- hosts are the peers. Call close() in finally().
--
-- Every wait runs the writer, and fails if a process exits by itself, if a
-- second cluster has a leader, or if an id appears in a second directory.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"
local raft = require "raft"
local request = require "raft.internal.member.admin.request"
local tables = require "raft.internal.support.tables"
local whole_file = require "spec.support.whole_file"

local Fleet = { LUA = Cluster.COMMAND:match "%S+" }
Fleet.__index = Fleet

local WAIT_US = Cluster.WAIT * 1e6
local STATUS_US = 1000 * 1000
local POLL_US = 40 * 1000

--- Starts no host. 'count' is the number of hosts that may ever run.
function Fleet.new(count)
  local self = setmetatable({ dir = Cluster.folder(), hosts = {}, peers = {},
    incarnations = {}, -- by cluster and id
    outcomes = {}, -- by key: whether the write was acknowledged
    acknowledged = 0, wanted = 0 }, Fleet)
  for number = 1, count do
    local ip, home = Cluster.host(), self.dir .. "/" .. number
    assert(core.file_directory(home))
    self.hosts[number] = { number = number, ip = ip, at = ip .. ":7101",
      home = home, dir = home .. "/data", log = home .. ".log" }
  end
  for number = 1, 3 do
    self.peers[number] = self.hosts[number].at
  end
  return self
end

function Fleet:close()
  for _, host in ipairs(self.hosts) do
    if host.process then
      host.process:close()
    end
  end
  if self.client then
    self.client:close()
  end
  Cluster.sh("rm -rf " .. self.dir)
end

function Fleet.log(host)
  return core.file_look(host.log) and whole_file.read(host.log) or ""
end

--- Raises an error with self.story and the last lines of each host's log.
function Fleet:fail(format, ...)
  local lines = { format:format(...), self.story }
  for number, host in ipairs(self.hosts) do
    lines[#lines + 1] = ("host %d at %s: …%s"):format(number, host.at,
      Fleet.log(host):sub(-2500))
  end
  error(table.concat(lines, "\n"), 0)
end

-- ---- processes ------------------------------------------------------------

--- Returns the words of "luaraft serve" for a host, with further flags.
function Fleet.serve(host, flags)
  return tables.append({ Fleet.LUA, "scripts/luaraft", "serve", "raft.kv",
    "--dir", host.dir }, flags)
end

--- Returns the flags that make a host one of the fleet, and further flags.
function Fleet:with_peers(host, flags)
  return tables.append({ "--peers", table.concat(self.peers, ","),
    "--advertise", host.at }, flags)
end

--- Starts a host. 'words' are as for core.process_start. Set host.may_end if
-- the process is allowed to exit.
function Fleet.start(host, words)
  assert(not host.process)
  host.may_end = false
  host.process = assert(core.process_start(
    tables.copy(words, { log = host.log })))
end

function Fleet:bootstrap()
  local code, out = Cluster.sh(("%s bootstrap --dir %s"):format(Cluster.COMMAND,
    self.hosts[1].dir))
  assert(code == 0, out)
end

--- Ends a host's process with a signal; "KILL" is the default.
function Fleet:stop(host, signal)
  local process = host.process
  host.process = nil
  process:signal(signal or "KILL")
  self:wait("the end of host " .. host.number, function ()
    return process:ended(POLL_US)
  end)
  process:close()
end

function Fleet.wipe(host)
  assert(not host.process)
  assert(Cluster.sh("rm -rf " .. host.dir) == 0)
end

-- ---- members --------------------------------------------------------------

--- Notes that a directory with this incarnation has the id.
function Fleet:note(cluster, id, incarnation)
  local key = ("%.0f of cluster %s"):format(id, cluster)
  self.incarnations[key] = self.incarnations[key] or incarnation
  if self.incarnations[key] ~= incarnation then
    self:fail("two directories have the id %s", key)
  end
end

--- Returns the status of a host, or nil if it does not answer.
function Fleet:status(host)
  local ok, status = request.at(host.dir .. "/", nil, "status", {}, STATUS_US)
  if not ok then
    return nil
  end
  self:note(status.cluster, status.id, status.incarnation_id)
  if status.leader ~= 0 then
    self.cluster = self.cluster or status.cluster
    if status.cluster ~= self.cluster then
      self:fail("host %d is in a second cluster", host.number)
    end
  end
  return status
end

local function has_leftovers(host)
  return core.file_look(host.dir .. "/joining")
    or core.file_look(host.dir .. "/peers.d")
end

--- If the members are the running hosts, and all of them vote, returns their
-- ids by the number of the host.
function Fleet:ids()
  local ids, by_address, count, leader = {}, {}, 0, nil
  for number, host in ipairs(self.hosts) do
    if host.process then
      local status = self:status(host)
      if status and status.leader ~= 0 and not has_leftovers(host) then
        ids[number], by_address[host.at] = status.id, status.id
        leader = status.role == "leader" and status or leader
      end
      count = count + 1
    end
  end
  if not leader or #leader.members ~= count
     or leader.commit_term ~= leader.term
     or leader.commit < leader.configuration then
    return nil
  end
  for _, member in ipairs(leader.members) do
    if not member.voter or member.silent
       or by_address[member.address] ~= member.id then
      return nil
    end
  end
  return ids
end

--- Waits for Fleet:ids, and returns its result.
function Fleet:settle()
  return self:wait("all hosts to vote", function ()
    return self:ids()
  end)
end

-- ---- the writer -----------------------------------------------------------

--- From now on, waits write new keys, until 'count' more are acknowledged.
function Fleet:allow_writes(count)
  self.client = self.client or assert(raft.client(
    tables.copy(self.peers, { tls = self.tls, timeout = "5s" })))
  self.wanted = self.acknowledged + count
end

local function write(self)
  if self.acknowledged < self.wanted and not self.is_writing then
    local key = #self.outcomes + 1
    self.outcomes[key], self.is_writing = false, true
    self.client:propose({ "add", key, 1 }, function (ok)
      self.is_writing = false
      if ok then
        self.outcomes[key], self.acknowledged = true, self.acknowledged + 1
      end
    end)
  end
  if self.client then
    self.client:step()
  end
end

--- Waits until 'count' more writes are acknowledged.
function Fleet:await_writes(count)
  local goal = self.acknowledged + count
  self:allow_writes(math.max(count, self.wanted - self.acknowledged))
  self:wait("acknowledged writes", function ()
    return self.acknowledged >= goal
  end)
end

--- Demands that each acknowledged write was applied once, and no write twice.
function Fleet:check_writes()
  for key, is_acknowledged in ipairs(self.outcomes) do
    local _, value = assert(self.client:query({ "get", key },
      { timeout = Cluster.WAIT .. "s" }))
    if value ~= 1 and (is_acknowledged or value ~= nil) then
      self:fail("write %d was applied %s times", key, tostring(value or 0))
    end
  end
end

-- ---- waiting --------------------------------------------------------------

--- Polls fn until it returns a true value, and returns that value.
function Fleet:wait(what, fn, poll_us)
  local ends = core.now() + WAIT_US
  repeat
    local result = fn()
    if result then
      return result
    end
    for number, host in ipairs(self.hosts) do
      if host.process and not host.may_end and host.process:ended(0) then
        self:fail("host %d has ended: %s %d", number, host.process:ended(0))
      end
    end
    write(self)
    core.poll({}, {}, poll_us or POLL_US)
  until core.now() > ends
  self:fail("waited %d s for %s", Cluster.WAIT, what)
end

return Fleet
