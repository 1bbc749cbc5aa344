-- SPDX-License-Identifier: MIT
--
-- A member whose only snapshot is damaged must obtain the leader's snapshot and
-- keep all entries that it acknowledged, no matter when it loses power.
--
-- One of three members is down, so only the leader and the damaged member store
-- the last seven commands. The damaged member loses power after the Nth change
-- to its disk, in one run for each N. Then the leader stops, and the member
-- that was down must get the seven commands from the damaged member.

local helper = require "spec.support.helper"
local sim = require "raft.sim"

local MS = 1000
local LIMITS = { segment_bytes = 8192, batch_bytes = 1024,
  retained_entries = 2, snapshot_bytes = 2 ^ 30 }
local FIRST, LAST = 64, 70
-- The snapshot's position among the member's files, counted from 0. Two log
-- segments precede it.
local SNAPSHOT = 2
local KEEPS = { "nothing", "everything", "some" }

local function fill(client, from, to)
  for i = from, to do
    local call = client:wait(client:propose { "set", "k" .. i,
      i .. ("x"):rep(200) })
    assert.is_true(call.ok)
  end
end

local function begin(seed)
  local cluster = sim.new { members = 3, clients = 0, seed = seed or 5,
    limits = LIMITS }
  cluster:start_all()
  local leader = cluster:await_leader()
  local broken, away = leader % 3 + 1, (leader + 1) % 3 + 1
  local client = cluster:client()
  fill(client, 1, 60)
  cluster:run_for(500 * MS)
  cluster:snapshot(broken)
  cluster:run_for(500 * MS)
  cluster:crash(away, "everything")
  fill(client, FIRST, LAST)
  cluster:run_for(100 * MS)
  cluster:crash(broken, "nothing")
  cluster:run_for(1 * MS)
  assert.is_true(cluster:rot(broken, "flip", { file = SNAPSHOT, place = 5000 }))
  cluster:start(broken)
  return cluster, leader, broken, away
end

local function check_values(cluster)
  local reader = cluster:client()
  for i = FIRST, LAST do
    local call = assert(reader:wait(reader:query { "get", "k" .. i }))
    assert.equal(i .. ("x"):rep(200), call.result and call.result[1])
  end
end

-- Lets the running members settle, and checks the stored values.
local function check(cluster)
  assert.is_true(cluster:settle(), (cluster:result().violation or {}).text)
  check_values(cluster)
  assert.is_nil(cluster:result().violation)
  cluster:close()
end

local function has_state(cluster, id)
  local status = cluster:status(id)
  return status.state == "up" and status.snapshot_index > 0
end

-- Runs until the member's counter disk_changes reaches 'changes'. Returns true
-- if the member still lacks its machine's state at that point. Returns false if
-- it has the state, or if the counter is not reached within 2 s.
local function run_to(cluster, id, changes)
  local ends = cluster:now() + 2000 * MS
  while cluster:status(id).disk_changes < changes do
    if cluster:now() >= ends or not cluster:step() then
      return false
    end
  end
  return not has_state(cluster, id)
end

local function lose(nth, keeps)
  local cluster, leader, broken, away = begin()
  local before = cluster:status(broken).disk_changes
  local goes_on = run_to(cluster, broken, before + nth)
  cluster:crash(broken, keeps)
  cluster:run_for(1 * MS)
  cluster:start(broken)
  assert.is_true(cluster:run_until(function ()
    return has_state(cluster, broken)
  end, 5000 * MS), "it has no state")
  cluster:crash(leader, "nothing")
  cluster:start(away)
  check_values(cluster)
  cluster:start(leader)
  check(cluster)
  return goes_on
end

describe("sim: a member awaits a snapshot, and power is lost", function ()
  it("after each change of its disk, without losing data #slow", function ()
    local runs = 0
    for _, keeps in ipairs(KEEPS) do
      local nth = 1
      while lose(nth, keeps) do
        nth, runs = nth + 1, runs + 1
      end
    end
    print(("awaited: %d runs"):format(runs))
    assert.is_true(runs > 30)
  end)

  -- Random members crash and restart, including the only two that store the
  -- commands FIRST to LAST. At times only the member with the damaged snapshot
  -- can win an election.
  it("repeatedly, on random members #slow", function ()
    local led = 0
    for seed in helper.seeds(helper.full and 3000 or 200) do
      local cluster, _, broken, away = begin(seed)
      local random, down = helper.random(seed), { [away] = true }
      for _ = 1, 12 do
        local id = random:integer(1, 3)
        if down[id] then
          cluster:start(id)
        else
          cluster:crash(id, random:pick(KEEPS))
        end
        down[id] = not down[id]
        for _ = 1, random:integer(1, 20) do
          cluster:run_for(100 * MS)
          local status = cluster:status(broken)
          led = led + (status.role == "leader"
            and status.snapshot_index == 0 and 1 or 0)
        end
      end
      for id = 1, 3 do
        if down[id] then cluster:start(id) end
      end
      check(cluster)
      if not helper.full and seed >= helper.first_seed + 59 and led > 0 then
        break
      end
    end
    assert.is_true(led > 0, "it never led without a state")
  end)
end)
