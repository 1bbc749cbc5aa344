-- SPDX-License-Identifier: MIT
--
-- Members must write, send, install and restore a snapshot without stalling the
-- event loop, even if the state is large and the sessions hold large results.
-- If the environment variable RAFT_FULL is 1, the state has 1 GiB.

local Cluster = require "spec.real.cluster"
local helper = require "spec.support.helper"
local raft = require "raft"

local MIB = helper.full and 1024 or 32
local RESULT = 1000000 -- size in bytes of the result that each session keeps
local SESSIONS = 60

-- Waits longer than usual, because installing 1 GiB is slow.
local function await_installed(cluster, id)
  local function is_there()
    local status = cluster:status(id)
    return status and status.snapshots_installed == 1
  end
  for _ = 1, helper.full and 4 or 0 do
    pcall(cluster.wait, cluster, "the snapshot to be installed", is_there)
  end
  cluster:wait("the snapshot to be installed", is_there)
end

-- Returns the CPU time limit for one event loop iteration: the time needed,
-- under the current load, to copy half of the results that the sessions hold. A
-- correct iteration takes less than a tenth of that.
local function much_ms()
  local longest = 0
  for _ = 1, 3 do
    local from = os.clock()
    assert(("v"):rep(SESSIONS * RESULT / 4)) -- string.rep copies the data twice
    longest = math.max(longest, (os.clock() - from) * 1000)
  end
  return longest
end

-- Prints a member's longest event loop iteration, and adds it to the list
-- 'long' if it reaches the limit much_ms(). The limit applies to CPU time and
-- depends on the load, because other processes slow down every iteration.
local function reported(cluster, long, what, id)
  local status = cluster:wait("a status", function ()
    return cluster:status(id)
  end)
  local cpu, much = status.turn_longest_cpu_us / 1000, much_ms()
  print(("%s: longest turn %.2f ms, of the processor %.2f ms, of %.2f"):format(
    what, status.turn_longest_us / 1000, cpu, much))
  if cpu >= much then
    long[#long + 1] = ("%s: %.2f ms of %.2f"):format(what, cpu, much)
  end
  return status
end

-- Builds a large state, and opens sessions that each keep a large result.
-- Returns the clients of these sessions.
local function fill(cluster, client)
  local clients = {}
  for i = 1, MIB / 4 do
    local ok, message = client:propose { "fill", 64 }
    assert(ok, ("%d: %s\n%s"):format(i, message, cluster:logs()))
  end
  for i = 1, SESSIONS do
    clients[i] = cluster:client { timeout = "60s" }
    assert(clients[i]:propose { "give", RESULT })
  end
  return clients
end

-- Restarts a member, which resets its event loop statistics for the next phase.
local function restart(cluster, id)
  cluster:kill(id)
  cluster:wait_end(id)
  cluster:start(id)
end

local function await_applied(cluster, id)
  cluster:wait("the log to be applied", function ()
    local status = cluster:status(id)
    return status and status.session_bytes > SESSIONS * RESULT
  end)
end

-- Fills an empty cluster, and makes every member restore the state.
-- @return the event loop iterations that took too long
local function run(cluster)
  local long = {}
  cluster:start_all()
  local leader = cluster:ready()
  local away = leader % 3 + 1
  local client = cluster:client { timeout = "60s" }
  cluster:kill(away)
  cluster:wait_end(away)
  local clients = fill(cluster, client)
  local ids = {}
  for id = 1, 3 do
    ids[#ids + 1] = id ~= away and id or nil
  end
  local function report(what, id)
    return reported(cluster, long, what, id)
  end

  await_applied(cluster, leader)
  assert.is_true(report("filled", leader).session_bytes > SESSIONS * RESULT)
  for _, id in ipairs(ids) do
    restart(cluster, id)
  end
  assert.equal(16 * MIB, (select(2, client:query "count")))
  for _, id in ipairs(ids) do
    await_applied(cluster, id)
    report("applied again by " .. id, id)
    assert(raft.admin(cluster:dir_of(id)):snapshot())
    report("written by " .. id, id)
  end
  cluster:start(away)
  await_installed(cluster, away)
  -- The member that sent the snapshot learns of its installation a little
  -- later.
  cluster:wait("one to have sent it", function ()
    local sent = 0
    for _, id in ipairs(ids) do
      local status = cluster:status(id)
      sent = sent + (status and status.snapshots_sent or 0)
    end
    return sent > 0
  end)
  for _, id in ipairs(ids) do
    report("sent by " .. id, id)
  end
  report("installed", away)
  -- Each member restores the snapshot when it restarts.
  assert.equal(16 * MIB, (select(2, client:query "count")))
  for _, id in ipairs(ids) do
    restart(cluster, id)
    report("restored by " .. id, id)
  end
  local rows = cluster:settle()
  assert.equal(rows[1].state_hash, rows[2].state_hash)
  assert.equal(rows[1].state_hash, rows[3].state_hash)
  assert.equal(16 * MIB, (select(2, client:query "count")))
  client:close()
  for _, one in ipairs(clients) do
    one:close()
  end
  return long
end

describe("a snapshot of " .. MIB .. " MiB #once", function ()
  -- If a hypervisor pauses this computer, the pause (often 100 ms) counts as
  -- CPU time. The spec therefore repeats a run in which an iteration of a
  -- member's event loop exceeded the limit on CPU time. Repeating can hide rare
  -- stalls, so every measurement is printed.
  it("stalls no engine's loop", function ()
    local cluster, long
    finally(function () cluster:close() end)
    for _ = 1, 3 do
      if cluster then
        cluster:close()
      end
      cluster = Cluster.new { count = 3, member = {
        machine = "scripts/machines/pieces.lua", memory = "4GiB",
        limits = { retained_entries = 2, snapshot_rate = "256MiB" } } }
      long = run(cluster)
      if #long == 0 then
        break
      end
    end
    assert.same({}, long)
  end)
end)
