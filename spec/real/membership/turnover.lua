-- SPDX-License-Identifier: MIT
--
-- turnover.lua - replaces hosts under writes and faults, with one client and
-- one mirror throughout. It is a program, because the client needs Hosts.NAME.
--
--   lua turnover.lua DIR COUNT [tls]
--
-- For each replacement it prints the seconds, and the leader's descriptors.

local Cluster = require "spec.real.cluster"
local Hosts = require "spec.real.membership.hosts"
local raft = require "raft"

local KEYS = 50 -- the state must not grow, or later joins would cost more

local hosts = Hosts.new(arg[1], "", arg[3] == "tls")
hosts.machine = "raft.services.store"
hosts:settle()
local client = assert(raft.client { Hosts.NAME, tls = hosts.tls,
  timeout = Cluster.WAIT .. "s" })
local written, mirrored, is_writing = 0, {}, true
hosts.client = client
client:mirror("k/", function (items) mirrored = items end)

local function key_of(n)
  return "k/" .. n % KEYS
end

local function check(n)
  local _, item = assert(client:query { "get", key_of(n) })
  assert(item and item.value == n, "lost write " .. n)
end

-- Each write is checked before the next write of its key hides it.
local function write()
  while is_writing do
    local n = written + 1
    if n > KEYS then
      check(n - KEYS)
    end
    assert(client:propose { "set", key_of(n), n })
    written = n
  end
end

local function await_mirror()
  local n = written + 2
  hosts:wait("a write to reach the mirror", function ()
    return mirrored[key_of(n)] and mirrored[key_of(n)].value >= n
  end)
end

local function await_removal(old)
  hosts:wait("a replacement", function ()
    local _, status = hosts:leader()
    return status and status.id ~= old.id and #status.members == 3
  end)
end

local function set_links(host, format)
  for _, other in ipairs(hosts.list) do
    Hosts.fault(host, format, other.id, other.id)
  end
end

-- Each of these ends one host.
local FAULTS = {
  function (leader) -- the successor comes after the death
    hosts:drop(leader)
  end,
  function (_, oldest) -- a partition, which heals too late
    hosts:add()
    set_links(oldest, "cut %d\ndeafen %d")
    await_removal(oldest)
    set_links(oldest, "mend %d\nhear %d")
  end,
  function (_, oldest) -- all others restart
    hosts:add()
    hosts:drop(oldest)
    for _, host in ipairs(hosts.list) do
      Hosts.kill(host)
      hosts:start(host)
    end
  end,
  function (_, oldest) -- a restart, which comes too late
    hosts:add()
    Hosts.kill(oldest)
    await_removal(oldest)
    hosts:start(oldest)
  end,
  function (leader) -- a restart at a new address, and then a death
    Hosts.kill(leader)
    leader.ip = Cluster.host()
    hosts:start(leader)
    hosts:settle()
    hosts:drop(hosts.list[1])
  end,
}

client:go(write)
local leader = hosts:settle()
for round = 0, tonumber(arg[2]) - 1 do
  local began = Cluster.now()
  FAULTS[round % #FAULTS + 1](leader, hosts.list[1])
  leader = hosts:settle()
  await_mirror()
  print(("%.2f s, %d descriptors"):format(Cluster.now() - began,
    #raft.core.file_list(("/proc/%d/fd"):format(leader.pid))))
  io.flush()
end
is_writing = false
local last = written + 1
hosts:wait("the last write", function ()
  return written == last and (mirrored[key_of(last)] or {}).value == last
end)
for n = math.max(1, last - KEYS + 1), last do
  check(n)
  assert(mirrored[key_of(n)].value == n)
end
print(("%d writes on %d hosts"):format(last, hosts.count))
client:close()
hosts:close()
