-- SPDX-License-Identifier: MIT
--
-- crash_points.lua - a short scenario with three members, in which power can
-- fail after each write, sync, rename, creation and removal. Everything that
-- was acknowledged must survive the restart.
--
-- For each of these disk changes, the scenario runs again with the same seed
-- and stops after that change. Then one member or all lose power, and their
-- disks keep none, some or all of the unsynced data. Log segments are small, so
-- that several are created. The scenario includes the cluster's first start, at
-- which the members switch from stored format 1 to format 2.

local sim = require "raft.sim"

local MS = 1000
local crash_points = {}

local WRITES = 10
local OPTIONS = { members = 3, clients = 0, seed = 2, deadline_us = 9000 * MS,
                  limits = { segment_bytes = 8192, batch_bytes = 1024 } }
local STORY_US = 1200 * MS

local function value_of(i)
  return i .. ("x"):rep(200)
end

-- 'bug' optionally names a known bug to switch on (see scripts/bugs).
local function begin(bug)
  local cluster = sim.new(sim.mix(OPTIONS, { bug = bug }))
  cluster:start_all()
  local client = cluster:client()
  for i = 1, WRITES do
    assert(client:propose { "set", "k" .. i, value_of(i) } == i)
  end
  return cluster, client
end

-- Adds the numbers of the completed writes to the list 'done', and returns the
-- list. Write number i sets the key "k" .. i.
local function take_done(client, done)
  for call in function () return client:take() end do
    assert(call.ok, call.code)
    done[#done + 1] = call.number
  end
  return done
end

local function check_value(reader, i)
  local call = assert(reader:wait(reader:query { "get", "k" .. i }))
  assert(call.ok, call.code)
  assert(call.result[1] == value_of(i), "key k" .. i .. " is lost")
end

-- Checks that a read after the restart sees all writes acknowledged before it,
-- and that all writes are eventually acknowledged and stored.
local function check_values(cluster, client)
  local reader, done = cluster:client(), take_done(client, {})
  for _, i in ipairs(done) do
    check_value(reader, i)
  end
  cluster:run_until(function ()
    return #take_done(client, done) == WRITES
  end)
  for i = 1, WRITES do
    check_value(reader, i)
  end
end

-- Ends the simulation, and raises an error if it failed. A violation found by
-- the simulator replaces 'message', because it is the cause of the failure.
local function finish(cluster, where, ok, message)
  local is_settled = ok and cluster:settle()
  local result = cluster:result()
  cluster:close()
  if result.violation then
    message = result.violation.name .. ": " .. result.violation.text
  end
  if not is_settled then
    error(where .. ": " .. message, 0)
  end
end

--- Lists the simulator events that change a disk. Each item has the id of the
-- disk's member and the number of the event: { id = 2, event = 118 }.
function crash_points.list(bug)
  local cluster = begin(bug)
  local before, points, event = {}, {}, 0
  for id = 1, OPTIONS.members do
    before[id] = cluster:status(id).disk_changes
  end
  local ends = cluster:now() + STORY_US
  while cluster:now() < ends and cluster:step() do
    event = event + 1
    for id = 1, OPTIONS.members do
      local now = cluster:status(id).disk_changes
      if now ~= before[id] then
        assert(now == before[id] + 1, "two changes in one event")
        points[#points + 1] = { id = id, event = event }
      end
      before[id] = now
    end
  end
  cluster:close()
  return points
end

local function lose_power(point, ids, keeps, bug)
  local cluster, client = begin(bug)
  for _ = 1, point.event do
    cluster:step()
  end
  for _, id in ipairs(ids) do
    cluster:crash(id, keeps)
  end
  cluster:run_for(1 * MS)
  for _, id in ipairs(ids) do
    cluster:start(id)
  end
  return cluster, client
end

local function judge(cluster, client, where)
  finish(cluster, where, pcall(function ()
    assert(cluster:await_leader(), "no leader")
    check_values(cluster, client)
  end))
end

--- Runs the scenario up to 'point', an item of crash_points.list, and cuts the
-- power of the members in 'ids'. Of the unsynced data, their disks keep
-- "nothing", "everything" or "some". Raises an error if an acknowledged write
-- is lost.
function crash_points.lose(point, ids, keeps, bug)
  local where = ("member %d, event %d, keeps %s"):format(point.id,
    point.event, keeps)
  local cluster, client = lose_power(point, ids, keeps, bug)
  judge(cluster, client, where)
end

--- Cuts a member's power at 'point' and restarts the member. Cuts the power
--- again once the recovery has changed the disk 'nth' times.
-- @return false if the recovery makes fewer changes
function crash_points.lose_twice(point, nth)
  local cluster, client = lose_power(point, { point.id }, "some")
  local first = cluster:status(point.id).disk_changes
  local ends = cluster:now() + 20 * MS
  while cluster:status(point.id).disk_changes < first + nth
        and cluster:now() < ends and cluster:step() do
    -- Step until the disk has changed 'nth' times.
  end
  local has_happened = cluster:status(point.id).disk_changes == first + nth
  cluster:crash(point.id, nth % 2 == 0 and "everything" or "nothing")
  cluster:run_for(1 * MS)
  cluster:start(point.id)
  judge(cluster, client, ("member %d, event %d, change %d"):format(point.id,
    point.event, nth))
  return has_happened
end

return crash_points
