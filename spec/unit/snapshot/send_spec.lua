-- SPDX-License-Identifier: MIT
--
-- Tests how a leader sends its snapshot to a member that has fallen too far
-- behind (Paper 7).

local harness = require "spec.support.harness"

local SMALL = { snapshot_bytes = 2 ^ 30, retained_entries = 2,
  segment_bytes = 4096, batch_bytes = 1024 }

local function contains(cluster, id, text)
  return cluster:files(id):find(text, 1, true) ~= nil
end

-- Creates three members. One is cut off while the leader applies 'count'
-- commands of about 'size' bytes and compacts its log. With large commands, the
-- snapshot spans several blocks. 'more' overrides limits of SMALL.
local function lagging(count, size, more)
  local limits = {}
  for _, set in ipairs { SMALL, more or {} } do
    for name, value in pairs(set) do
      limits[name] = value
    end
  end
  local cluster = harness.new { members = 3, limits = limits, hash_interval = 4,
    traces = true }
  local leader = harness.leader(cluster, 3)
  local away = leader % 3 + 1
  local client = harness.client(cluster, leader)
  local session = client:open_session()
  client:apply("first", session, 1, 1)
  harness.cut_off(cluster, away, true)
  for i = 1, count do
    client:apply(("x"):rep(size) .. i, session, i + 1, 1)
  end
  cluster:snapshot(leader)
  return cluster, leader, away, session
end

describe("replica: a member that needs compacted entries", function ()
  it("is sent a snapshot, and has state, sessions and result hash",
    function ()
      local cluster, leader, away, session = lagging(20, 10)
      assert.is_true(cluster:status(leader).base > cluster:status(away).last)
      harness.cut_off(cluster, away, false)
      cluster:run(3e6)
      assert.equal(cluster:status(leader).snapshot, cluster:status(away).base)
      assert.same(harness.applied(cluster, leader),
        harness.applied(cluster, away))
      assert.equal(cluster:status(leader).result_hash,
        cluster:status(away).result_hash)
      assert.equal(cluster:status(leader).session_bytes,
        cluster:status(away).session_bytes)
      local client = harness.client(cluster, leader)
      client:apply("more", session, 50, 1)
      cluster:run(1e6)
      assert.equal(#harness.applied(cluster, leader),
        #harness.applied(cluster, away))
      cluster:crash(away)
      cluster:start(away)
      cluster:run(2e6)
      assert.same(harness.applied(cluster, leader),
        harness.applied(cluster, away))
      assert.equal(0, cluster:refused())
    end)

  it("resumes a transfer of many blocks after reconnecting",
    function ()
      local cluster, leader, away = lagging(60, 9000)
      harness.cut_off(cluster, away, false)
      cluster:hold_disk(away, true) -- the member now acknowledges no block
      cluster:run(3e5)
      cluster:hold_disk(away, false)
      cluster:cut(leader, away, true)
      cluster:run(3e5)
      assert.is_true(cluster:status(away).base < cluster:status(leader).base)
      cluster:cut(leader, away, false)
      cluster:run(5e6)
      assert.equal(cluster:status(leader).snapshot, cluster:status(away).base)
      assert.same(harness.applied(cluster, leader),
        harness.applied(cluster, away))
      assert.is_false(contains(cluster, away, "snapshot-new"))
    end)

  it("restarts and completes the transfer after a power loss",
    function ()
      local cluster, leader, away = lagging(60, 9000)
      for mask = 0, 3 do
        harness.cut_off(cluster, away, false)
        cluster:hold_disk(away, true)
        cluster:run(2e5)
        cluster:crash(away, mask)
        cluster:hold_disk(away, false)
        cluster:start(away)
      end
      cluster:run(5e6)
      assert.equal(cluster:status(leader).snapshot, cluster:status(away).base)
      assert.same(harness.applied(cluster, leader),
        harness.applied(cluster, away))
    end)

  it("is unchanged by a failed write, and gets the snapshot again",
    function ()
      local cluster, leader, away = lagging(20, 10)
      local before = harness.applied(cluster, away)
      cluster:fail_disk(away, "write", 1)
      harness.cut_off(cluster, away, false)
      cluster:settle()
      assert.same(before, harness.applied(cluster, away))
      cluster:run(5e6)
      assert.equal("up", (cluster:state(away)))
      assert.same(harness.applied(cluster, leader),
        harness.applied(cluster, away))
    end)

  for _, more in ipairs { 0, 1 } do
    it(("a leader whose snapshot is damaged takes another one, %d commands"
      .. " later"):format(more), function ()
        local cluster, leader, away = lagging(20, 10)
        local old = cluster:status(leader).snapshot
        assert(cluster:flip(leader, ("snapshot-%016d"):format(old), 530))
        for _ = 1, more do
          harness.client(cluster, leader):apply "later"
        end
        harness.cut_off(cluster, away, false)
        cluster:run(5e6)
        assert.equal(old + more, cluster:status(away).base)
        assert.same(harness.applied(cluster, leader),
          harness.applied(cluster, away))
        local _, count = cluster:traces():gsub("is damaged", "")
        assert.equal(1, count)
      end)
  end
end)

describe("replica: the blocks of a snapshot", function ()
  -- Sends a snapshot with at most 'window' blocks in flight, and holds the
  -- follower's disk for a while. Returns the number of blocks that the leader
  -- sent during that time, and the number that it sent in total.
  local function unanswered(window)
    local cluster, leader, away = lagging(80, 16000, { snapshot_window = window,
      snapshot_rate = 4 * 1024 * 1024 })
    cluster:run(2e6)
    harness.cut_off(cluster, away, false)
    local before
    for _ = 1, 1000 do
      cluster:run(1000)
      before = cluster:status(leader).blocks_sent
      if before >= 3 then
        break
      end
    end
    cluster:hold_disk(away, true)
    cluster:run(1.5e5)
    local sent = cluster:status(leader).blocks_sent - before
    cluster:hold_disk(away, false)
    cluster:run(9e6)
    assert.equal(cluster:status(leader).snapshot, cluster:status(away).base)
    assert.same(harness.applied(cluster, leader),
      harness.applied(cluster, away))
    return sent, cluster:status(leader).blocks_sent
  end

  it("in flight are limited by the window", function ()
    for _, window in ipairs { 1, 3, 8 } do
      local count, all = unanswered(window)
      assert.equal(window, count)
      assert.is_true(all <= 20 + window, all) -- unanswered blocks are resent
    end
  end)

  -- Returns the results of 'lagging' once the first of 20 blocks are sent.
  local function sending()
    local cluster, leader, away = lagging(80, 16000, { snapshot_window = 8,
      snapshot_rate = 4 * 1024 * 1024 })
    cluster:run(2e6)
    harness.cut_off(cluster, away, false)
    for _ = 1, 1000 do
      cluster:run(1000)
      if cluster:status(leader).blocks_sent >= 3 then
        return cluster, leader, away
      end
    end
    error("no blocks were sent")
  end

  it("are not repeated after late acknowledgements", function ()
    local cluster, leader, away = sending()
    cluster:hold_disk(away, true)
    cluster:run(15e5)
    cluster:hold_disk(away, false)
    cluster:run(5e6)
    assert.equal(cluster:status(leader).snapshot, cluster:status(away).base)
    assert.equal(20, cluster:status(leader).blocks_sent)
  end)

  local function take_another(cluster, leader)
    local before = cluster:status(leader).snapshot
    harness.client(cluster, leader):apply "more"
    cluster:snapshot(leader)
    while cluster:status(leader).snapshot == before do
      cluster:run(1e4)
    end
  end

  it("still belong to the same snapshot after a newer one", function ()
    local cluster, leader, away = sending()
    local first = cluster:status(leader).snapshot
    cluster:hold_disk(away, true)
    take_another(cluster, leader)
    cluster:hold_disk(away, false)
    cluster:run(5e6)
    assert.equal(first, cluster:status(away).base)
  end)

  it("are not lost if the follower's disk blocks for 10 s", function ()
    local cluster, leader, away = sending()
    local first = cluster:status(leader).snapshot
    cluster:hold_disk(away, true)
    take_another(cluster, leader)
    cluster:run(10e6)
    cluster:hold_disk(away, false)
    cluster:run(5e6)
    assert.equal(first, cluster:status(away).base)
  end)

  it("are verified if they were read ahead", function ()
    local cluster, leader, away = lagging(80, 16000)
    cluster:run(2e6)
    local name = ("snapshot-%016d"):format(cluster:status(leader).snapshot)
    assert(cluster:flip(leader, name, 5 * 65536 + 9000))
    harness.cut_off(cluster, away, false)
    cluster:run(9e6)
    assert.same(harness.applied(cluster, leader),
      harness.applied(cluster, away))
    assert.matches("block at offset 328232 is damaged", cluster:traces())
  end)
end)

describe("replica: the rate limit of a snapshot", function ()
  local RATE = 256 * 1024

  it("applies to sending", function ()
    local cluster, leader, away = lagging(80, 16000, { snapshot_rate = RATE })
    cluster:run(9e6)
    harness.cut_off(cluster, away, false)
    local seconds = 0
    while cluster:status(away).base < cluster:status(leader).snapshot do
      cluster:run(1e5)
      seconds = seconds + 0.1
      assert.is_true(seconds < 10)
    end
    -- The time covers sending 1.28 MB at the rate limit, plus the follower's
    -- delays.
    assert.is_true(seconds > 4.5 and seconds < 7, seconds)
    assert.equal(20,
      cluster:status(leader).blocks_sent) -- each block is sent once
  end)

  it("applies to writing, while commands continue", function ()
    local cluster = harness.new { limits = { snapshot_bytes = 2 ^ 30,
      snapshot_rate = RATE } }
    local client = harness.client(cluster, 1)
    for i = 1, 80 do
      client:apply(("x"):rep(16000) .. i)
    end
    cluster:snapshot(1)
    local seconds = 0
    while cluster:status(1).snapshots_taken == 0 do
      assert.equal(81 + math.floor(seconds * 10 + 0.5),
        client:apply("more").result)
      cluster:run(1e5)
      seconds = seconds + 0.1
      assert.is_true(seconds < 10)
    end
    assert.is_true(seconds > 4.5 and seconds < 5.5, seconds)
  end)
end)
