-- SPDX-License-Identifier: MIT
--
-- Tests how a leader sends its snapshot to a member that has fallen too far
-- behind (Paper 7).

local harness = require "spec.support.harness"

local SMALL = { snapshot_bytes = 2 ^ 30, retained_entries = 2,
  segment_bytes = 4096, batch_bytes = 1024 }

local function contains(made, id, text)
  return made:files(id):find(text, 1, true) ~= nil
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
  local made = harness.new { members = 3, limits = limits, hash_interval = 4,
    traces = true }
  local leader = harness.leader(made, 3)
  local away = leader % 3 + 1
  local client = harness.client(made, leader)
  local session = client:open_session()
  client:apply("first", session, 1, 1)
  harness.cut_off(made, away, true)
  for i = 1, count do
    client:apply(("x"):rep(size) .. i, session, i + 1, 1)
  end
  made:snapshot(leader)
  return made, leader, away, session
end

describe("replica: a member that needs compacted entries", function ()
  it("is sent a snapshot, and has state, sessions and result hash",
    function ()
      local made, leader, away, session = lagging(20, 10)
      assert.is_true(made:status(leader).base > made:status(away).last)
      harness.cut_off(made, away, false)
      made:run(3e6)
      assert.equal(made:status(leader).snapshot, made:status(away).base)
      assert.same(harness.applied(made, leader), harness.applied(made, away))
      assert.equal(made:status(leader).result_hash,
        made:status(away).result_hash)
      assert.equal(made:status(leader).session_bytes,
        made:status(away).session_bytes)
      local client = harness.client(made, leader)
      client:apply("more", session, 50, 1)
      made:run(1e6)
      assert.equal(#harness.applied(made, leader), #harness.applied(made, away))
      made:crash(away)
      made:start(away)
      made:run(2e6)
      assert.same(harness.applied(made, leader), harness.applied(made, away))
      assert.equal(0, made:refused())
    end)

  it("resumes a transfer of many blocks after reconnecting",
    function ()
      local made, leader, away = lagging(60, 9000)
      harness.cut_off(made, away, false)
      made:hold_disk(away, true) -- the member now acknowledges no block
      made:run(3e5)
      made:hold_disk(away, false)
      made:cut(leader, away, true)
      made:run(3e5)
      assert.is_true(made:status(away).base < made:status(leader).base)
      made:cut(leader, away, false)
      made:run(5e6)
      assert.equal(made:status(leader).snapshot, made:status(away).base)
      assert.same(harness.applied(made, leader), harness.applied(made, away))
      assert.is_false(contains(made, away, "snapshot-new"))
    end)

  it("restarts and completes the transfer after a power loss",
    function ()
      local made, leader, away = lagging(60, 9000)
      for mask = 0, 3 do
        harness.cut_off(made, away, false)
        made:hold_disk(away, true)
        made:run(2e5)
        made:crash(away, mask)
        made:hold_disk(away, false)
        made:start(away)
      end
      made:run(5e6)
      assert.equal(made:status(leader).snapshot, made:status(away).base)
      assert.same(harness.applied(made, leader), harness.applied(made, away))
    end)

  it("is unchanged by a failed write, and gets the snapshot again",
    function ()
      local made, leader, away = lagging(20, 10)
      local before = harness.applied(made, away)
      made:fail_disk(away, "write", 1)
      harness.cut_off(made, away, false)
      made:settle()
      assert.same(before, harness.applied(made, away))
      made:run(5e6)
      assert.equal("up", (made:state(away)))
      assert.same(harness.applied(made, leader), harness.applied(made, away))
    end)

  for _, more in ipairs { 0, 1 } do
    it(("a leader whose snapshot is damaged takes another one, %d commands"
      .. " later"):format(more), function ()
        local made, leader, away = lagging(20, 10)
        local old = made:status(leader).snapshot
        assert(made:flip(leader, ("snapshot-%016d"):format(old), 530))
        for _ = 1, more do
          harness.client(made, leader):apply "later"
        end
        harness.cut_off(made, away, false)
        made:run(5e6)
        assert.equal(old + more, made:status(away).base)
        assert.same(harness.applied(made, leader), harness.applied(made, away))
        local _, count = made:traces():gsub("is damaged", "")
        assert.equal(1, count)
      end)
  end
end)

describe("replica: the blocks of a snapshot", function ()
  -- Sends a snapshot with at most 'window' blocks in flight, and holds the
  -- follower's disk for a while. Returns the number of blocks that the leader
  -- sent during that time, and the number that it sent in total.
  local function unanswered(window)
    local made, leader, away = lagging(80, 16000, { snapshot_window = window,
      snapshot_rate = 4 * 1024 * 1024 })
    made:run(2e6)
    harness.cut_off(made, away, false)
    local before
    for _ = 1, 1000 do
      made:run(1000)
      before = made:status(leader).blocks_sent
      if before >= 3 then
        break
      end
    end
    made:hold_disk(away, true)
    made:run(1.5e5)
    local sent = made:status(leader).blocks_sent - before
    made:hold_disk(away, false)
    made:run(9e6)
    assert.equal(made:status(leader).snapshot, made:status(away).base)
    assert.same(harness.applied(made, leader), harness.applied(made, away))
    return sent, made:status(leader).blocks_sent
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
    local made, leader, away = lagging(80, 16000, { snapshot_window = 8,
      snapshot_rate = 4 * 1024 * 1024 })
    made:run(2e6)
    harness.cut_off(made, away, false)
    for _ = 1, 1000 do
      made:run(1000)
      if made:status(leader).blocks_sent >= 3 then
        return made, leader, away
      end
    end
    error("no blocks were sent")
  end

  it("are not repeated after late acknowledgements", function ()
    local made, leader, away = sending()
    made:hold_disk(away, true)
    made:run(15e5)
    made:hold_disk(away, false)
    made:run(5e6)
    assert.equal(made:status(leader).snapshot, made:status(away).base)
    assert.equal(20, made:status(leader).blocks_sent)
  end)

  local function take_another(made, leader)
    local before = made:status(leader).snapshot
    harness.client(made, leader):apply "more"
    made:snapshot(leader)
    while made:status(leader).snapshot == before do
      made:run(1e4)
    end
  end

  it("still belong to the same snapshot after a newer one", function ()
    local made, leader, away = sending()
    local first = made:status(leader).snapshot
    made:hold_disk(away, true)
    take_another(made, leader)
    made:hold_disk(away, false)
    made:run(5e6)
    assert.equal(first, made:status(away).base)
  end)

  it("are not lost if the follower's disk blocks for 10 s", function ()
    local made, leader, away = sending()
    local first = made:status(leader).snapshot
    made:hold_disk(away, true)
    take_another(made, leader)
    made:run(10e6)
    made:hold_disk(away, false)
    made:run(5e6)
    assert.equal(first, made:status(away).base)
  end)

  it("are verified if they were read ahead", function ()
    local made, leader, away = lagging(80, 16000)
    made:run(2e6)
    local name = ("snapshot-%016d"):format(made:status(leader).snapshot)
    assert(made:flip(leader, name, 5 * 65536 + 9000))
    harness.cut_off(made, away, false)
    made:run(9e6)
    assert.same(harness.applied(made, leader), harness.applied(made, away))
    assert.matches("block at offset 328232 is damaged", made:traces())
  end)
end)

describe("replica: the rate limit of a snapshot", function ()
  local RATE = 256 * 1024

  it("applies to sending", function ()
    local made, leader, away = lagging(80, 16000, { snapshot_rate = RATE })
    made:run(9e6)
    harness.cut_off(made, away, false)
    local seconds = 0
    while made:status(away).base < made:status(leader).snapshot do
      made:run(1e5)
      seconds = seconds + 0.1
      assert.is_true(seconds < 10)
    end
    -- The time covers sending 1.28 MB at the rate limit, plus the follower's
    -- delays.
    assert.is_true(seconds > 4.5 and seconds < 7, seconds)
    assert.equal(20, made:status(leader).blocks_sent) -- each block is sent once
  end)

  it("applies to writing, while commands continue", function ()
    local made = harness.new { limits = { snapshot_bytes = 2 ^ 30,
      snapshot_rate = RATE } }
    local client = harness.client(made, 1)
    for i = 1, 80 do
      client:apply(("x"):rep(16000) .. i)
    end
    made:snapshot(1)
    local seconds = 0
    while made:status(1).snapshots_taken == 0 do
      assert.equal(81 + math.floor(seconds * 10 + 0.5),
        client:apply("more").result)
      made:run(1e5)
      seconds = seconds + 0.1
      assert.is_true(seconds < 10)
    end
    assert.is_true(seconds > 4.5 and seconds < 5.5, seconds)
  end)
end)
