-- SPDX-License-Identifier: MIT
--
-- How much of the disk's time snapshots take: the interval between them grows
-- with the state (Diss. 5.1.2), and writing pauses while the disk is slow.

local harness = require "spec.harness"

local MS = 1000

describe("replica: the interval between snapshots", function ()
  local WORD = ("x"):rep(200) -- the test machine's state keeps every command

  -- Returns the indexes of each member's snapshots during 400 commands.
  local function indexes(members, percent)
    local made = harness.new({ members = members, limits = {
      snapshot_bytes = 2000, snapshot_percent = percent } }, 2)
    local leader, lists = harness.leader(made, members), {}
    for _ = 1, 400 do
      harness.fill(made, leader, 1, WORD)
      made:run(60 * MS)
      for id = 1, members do
        local list, index = lists[id] or {}, made:status(id).snapshot
        lists[id] = list
        if index > (list[#list] or 0) then
          list[#list + 1] = index
        end
      end
    end
    return lists
  end

  local function last_growth(list)
    return list[#list] / list[#list - 1]
  end

  for _, members in ipairs { 1, 3 } do
    it("grows with the state of " .. members .. " members", function ()
      local lists = indexes(members, 100)
      assert.is_true(#lists[1] >= 5 and #lists[1] <= 9, #lists[1])
      assert.near(1.9, last_growth(lists[1]), 0.2)
      for id = 2, members do
        assert.same(lists[1], lists[id])
      end
    end)
  end

  it("is a percentage of the last snapshot", function ()
    assert.near(1.45, last_growth(indexes(3, 50)[1]), 0.1)
    assert.near(3.5, last_growth(indexes(3, 300)[1]), 0.5)
  end)

  it("is fixed if only snapshot_bytes is set", function ()
    assert.is_true(#indexes(3)[1] >= 44)
  end)

  it("shrinks to snapshot_bytes when the disk is full", function ()
    local made = harness.new { traces = true, limits = { snapshot_bytes = 2000,
      snapshot_percent = 100000, segment_bytes = 8192, batch_bytes = 2048 } }
    harness.fill(made, 1, 100, WORD)
    assert.equal(1, made:status(1).snapshots_taken)
    made:set_capacity(1, 1)
    harness.fill(made, 1, 40, WORD)
    made:run(100 * MS)
    assert.matches("snapshot_failed", made:traces())
  end)
end)

describe("replica: writing a snapshot of 3 MiB", function ()
  local LARGE = ("x"):rep(100000)

  -- Writes the snapshot to a disk that completes its requests every 'delay'
  -- microseconds, while a client sends 'command' at the same pace. Returns how
  -- many such rounds the snapshot takes.
  local function rounds(delay, command)
    local made = harness.new { limits = { segment_bytes = 2 ^ 23,
      sync_stall_us = 3600e6 } }
    local client = harness.client(made, 1)
    harness.fill(made, 1, 33, LARGE)
    made:hold_disk(1, true)
    assert(made:snapshot(1))
    for round = 1, 200 do
      if command then
        client:propose(command)
      end
      made:run(delay)
      made:finish_disk(1)
      if made:status(1).snapshots_taken == 1 then
        return round
      end
    end
    error "the snapshot has not ended"
  end

  local unpaused

  lazy_setup(function () unpaused = rounds(5 * MS) end)

  it("does not pause on a fast disk", function ()
    assert.equal(unpaused, rounds(5 * MS, "a"))
  end)

  it("pauses after each slow sync for 8 times as long", function ()
    assert.near(unpaused + 3 * 8, rounds(40 * MS, "a"), 3)
  end)

  it("pauses for at most a second", function ()
    assert.near(unpaused + 3 * 2, rounds(500 * MS, "a"), 3)
  end)

  it("does not pause if no commands arrive", function ()
    assert.equal(unpaused, rounds(40 * MS))
  end)

  it("does not pause if the log grows faster than the snapshot", function ()
    assert.equal(unpaused, rounds(40 * MS, LARGE))
  end)
end)
