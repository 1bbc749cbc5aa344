-- SPDX-License-Identifier: MIT
--
-- snapshots.lua [KEYS [BYTES [FORM [SEGMENT]]]] - waits during snapshots.
--
-- Three members get a million keys, with values of BYTES bytes. One member is
-- killed at first, so that it needs a snapshot later. After the keys are
-- written, the client keeps one put under way, and 64 in the last phase. FORM
-- selects the machine (lib/forms.lua).
--
-- A second cluster then gets the same load for the same time, and takes no
-- snapshot. Its waits come from the machine's own code and from the computer.
--
-- To leave out the disk, set TMPDIR=/dev/shm, and give 2 as SEGMENT, the
-- MiB of a log segment. Creating a larger file in memory delays the log.
-- The files of both clusters then stay in memory: over 20 GiB for a state of
-- 1 GiB.

local Cluster = require("cluster")
local arguments = require("lib.arguments")
local forms = require("lib.forms")
local json = require("raft.internal.support.json")
local load = require("lib.load")
local raft = require("raft")
local shell = require("raft.internal.support.shell")

local now = Cluster.now

local KEYS = arguments.count(arg[2] or 1000000, "keys")
local VALUE = ("x"):rep(arguments.count(arg[3] or 20, "bytes"))
local FORM = forms.named(arg[4])
local SEGMENT_BYTES = arg[5] and arguments.count(arg[5], "MiB") * 1024 * 1024
local WRITERS = 64
local IDLE_SECONDS = 3
local LIMIT_SECONDS = 600 -- time limit of one phase

local cluster, client, sent

-- Starts a cluster with the given limits, and kills one of its followers.
---@param dir string
---@param limits table
---@return integer leader, integer follower, integer absent
local function start(dir, limits)
  limits.segment_bytes = SEGMENT_BYTES
  cluster = load.cluster { dir = dir, machine = FORM.machine, flags = {
    "--memory", "4GiB",
    "--limits", json.encode(raft.map(limits)),
    not FORM.sandbox and "--no-sandbox" or nil } }
  client, sent = cluster:client("60s"), 0
  local leader = cluster:wait_leader()
  local follower, absent = leader % 3 + 1, (leader + 1) % 3 + 1
  cluster:settle()
  cluster:kill(absent)
  return leader, follower, absent
end

-- Sends puts until is_done returns true, and prints the longest wait. Returns
-- the seconds that this took.
local function phase(name, outstanding, is_done)
  -- Only the longest wait is kept. Growing a table of all waits would pause
  -- this client and distort the measurement.
  local started, first, longest = now(), sent, 0
  for _ = 1, outstanding do
    local sent_at
    local function put(ok, message)
      assert(ok, message)
      longest = math.max(longest, sent_at and now() - sent_at or 0)
      assert(now() < started + LIMIT_SECONDS, "no end of the phase " .. name)
      if not (sent_at and is_done(now() - started)) then
        sent, sent_at = sent + 1, now()
        client:propose({ "set", ("key-%08d"):format(sent % KEYS), VALUE }, put)
      end
    end
    put(true)
  end
  client:run()
  print(("  %-22s %8.1f %9d %11.1f"):format(name, now() - started,
    sent - first, longest * 1000))
  io.flush()
  return now() - started
end

-- Returns a numeric field from a member's latest status.
local function status(id, key)
  cluster:poll()
  return (cluster.rows[id] or {})[key] or 0
end

-- Prints how long the disk took at worst. Then kills the members and waits
-- until their memory is freed, which would disturb the next measurement.
local function finish()
  print(("  longest sync of each member's log: %.1f, %.1f, %.1f ms"):format(
    status(1, "sync_longest_us") / 1000, status(2, "sync_longest_us") / 1000,
    status(3, "sync_longest_us") / 1000))
  client:close()
  for id, pid in pairs(cluster.pids) do
    cluster:kill(id)
    shell.run("while grep -qs '^State:.[RSD]' /proc/%s/task/*/status;"
      .. " do sleep 0.1; done", pid)
  end
  cluster:stop()
end

local function write_keys()
  phase("written, " .. WRITERS .. " at a time", WRITERS, function()
    return sent >= KEYS
  end)
end

local DIR = arg[1] .. "/with"
local leader, follower, absent = start(DIR, {})

print(("waits of a client of %s with %d keys, 3 members")
  :format(FORM.title, KEYS))
print("  while keys are          seconds      puts  longest ms")
write_keys()
phase("only changed", 1, function(seconds)
  cluster:poll()
  return seconds > IDLE_SECONDS
end)

local last = status(leader, "applied")
for _, id in ipairs { leader, follower } do -- retries if the member is busy
  assert(shell.run("for try in $(seq 60); do lua5.4 scripts/luaraft snapshot"
    .. " --dir %s/%d && break; sleep 1; done > /dev/null 2>&1 &", DIR, id))
end
phase("saved", 1, function()
  return math.min(status(leader, "snapshot_index"),
    status(follower, "snapshot_index")) >= last
end)

cluster:start(absent)
phase("sent and installed", 1, function()
  return status(absent, "applied") >= last
end)

-- The other snapshots were requested, or taken while a member was down. This
-- phase lasts until the first leader has taken two routine snapshots.
local taken = status(leader, "snapshots_taken")
local duration = phase("saved routinely, " .. WRITERS, WRITERS, function()
  return status(leader, "snapshots_taken") >= taken + 2
end)
print(("  snapshot of %.1f MiB; the leader took %d, %d of them forked;"
  .. " %d installed"):format(status(leader, "snapshot_bytes") / 2 ^ 20,
  status(leader, "snapshots_taken"), status(leader, "snapshots_forked"),
  status(absent, "snapshots_installed")))
finish()

print("the same without snapshots")
leader, follower, absent = start(arg[1] .. "/without",
  { snapshot_bytes = "1024GiB" })
write_keys()
cluster:start(absent)
phase("sent as entries", 1, function()
  return status(absent, "applied") >= KEYS
end)
phase("changed, " .. WRITERS .. " at a time", WRITERS, function(seconds)
  cluster:poll()
  return seconds > duration
end)
assert(status(leader, "snapshots_taken") + status(follower, "snapshots_taken")
  + status(absent, "snapshots_taken") == 0, "the control took a snapshot")
finish()
