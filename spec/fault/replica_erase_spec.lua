-- SPDX-License-Identifier: MIT
--
-- Erases the history of members, also while the Nth request to a disk fails. A
-- member may confirm an erasure only if no earlier entry is on its disk, even
-- after a power loss. And it must lose nothing.

local Trio = require "spec.support.trio"
local harness = require "spec.support.harness"

local MS, S = 1000, 1000 * 1000
-- A key that is only forgotten, so that no snapshot has it.
local SECRET = "SECRET-4111"

describe("an erasure", function ()
  local trio, made, old_snapshots

  local function ask(id, method)
    local is_up = made:state(id) == "up"
    return is_up and harness.client(made, id, 9):ask(method, {}).result or {}
  end

  local function has_history(id)
    for name in made:files(id):gmatch "[%w-]+" do
      if old_snapshots[name] or made:read(id, name):find(SECRET, 1, true) then
        return true
      end
    end
    return false
  end

  local function append(erasure)
    local leader = harness.leader(made, 3)
    return harness.client(made, leader, 3):order("erase_history", { erasure })
  end

  -- Returns whether the member confirms the erasure within ten entries.
  local function erase(erasure, id)
    for _ = 1, 10 do
      append(erasure)
      made:run(100 * MS)
      if ask(id, "erasure").id == erasure then
        return true
      end
    end
    return false
  end

  -- The first erasure cuts the log, so that members keep a third snapshot.
  local function begin(limits)
    trio = Trio.new(limits or { retained_entries = 1000 })
    made, old_snapshots = trio.made, {}
    trio:restart(trio.follower)
    assert.is_true(erase(1, trio.follower))
    for _ = 1, 3 do
      trio:fill(4)
      trio.client:ask("forget", { SECRET })
      for id = 1, 3 do
        trio:snapshot(id)
        for _, name in ipairs(harness.snapshots(made, id)) do
          old_snapshots[name] = true
        end
      end
    end
  end

  it("leaves two new snapshots, of which the older one suffices", function ()
    begin()
    assert.is_true(has_history(trio.follower))
    assert.is_true(erase(7, trio.follower))
    for id = 1, 3 do
      local done = ask(id, "erasure")
      assert.same({ id, 7, "" }, { done.member, done.id, done.left })
      made:crash(id)
      assert.is_false(has_history(id))
      local snapshots = harness.snapshots(made, id)
      assert.equal(2, #snapshots)
      made:write(id, snapshots[2], "damaged")
      made:start(id)
    end
    trio:assert_whole()
  end)

  it("is not repeated by a replay, nor by late entries", function ()
    begin()
    assert.is_true(erase(7, trio.follower))
    local snapshots = harness.snapshots(made, trio.follower)
    for _ = 1, 6 do
      append(7)
      made:run(100 * MS)
    end
    trio:restart(trio.follower)
    trio:fill(10)
    trio:assert_whole()
    assert.same(snapshots, harness.snapshots(made, trio.follower))
  end)

  it("sends a snapshot to a member that has missed it", function ()
    begin()
    harness.cut_off(made, trio.follower, true)
    trio:fill(2)
    assert.is_true(erase(7, trio.leader))
    trio:reconnect()
    made:run(2 * S)
    assert.equal(1, ask(trio.follower, "status").snapshots_installed)
    assert.is_true(erase(7, trio.follower))
    assert.is_false(has_history(trio.follower))
    trio:assert_whole()
  end)

  it("goes on if a compaction has removed the sealed segments", function ()
    begin { retained_entries = 1 }
    append(7)
    trio:fill(20)
    assert.is_true(erase(7, trio.leader))
    assert.equal("", ask(trio.leader, "erasure").left)
    assert.is_false(has_history(trio.leader))
  end)

  it("waits for space on a full disk", function ()
    begin()
    made:set_capacity(trio.follower, 1)
    assert.is_false(erase(7, trio.follower))
    made:set_capacity(trio.follower, 2 ^ 40)
    made:run(3 * S)
    assert.is_true(erase(7, trio.follower))
    assert.is_false(has_history(trio.follower))
    trio:assert_whole()
  end)

  for _, longer in ipairs { "key_expire_us", "session_expire_us" } do
    it("says until when results are stored, by " .. longer, function ()
      local limits = { key_expire_us = 10 * S, session_expire_us = 10 * S }
      limits[longer] = 20 * S
      begin(limits)
      assert.is_true(erase(7, trio.leader))
      local left_us = ask(trio.leader, "erasure").results_until_us
        - ask(trio.leader, "status").snapshot_time_us
      assert.is_true(left_us > 15 * S and left_us < 20 * S)
      made:run(left_us)
      assert.is_true(erase(8, trio.leader))
      assert.equal(0, ask(trio.leader, "erasure").results_until_us)
    end)
  end

  it("reports the keys that a change of leader has prolonged", function ()
    begin { key_expire_us = 20 * S, session_expire_us = 1 * S }
    local erasing = trio.follower
    made:run(2 * S)
    made:set_capacity(erasing, 1)
    append(7)
    made:run(10 * S) -- the keys' clock will skip this time
    trio:restart(trio.leader)
    made:run(3 * S)
    made:set_capacity(erasing, 2 ^ 40)
    made:run(3 * S)
    assert.is_true(erase(7, erasing))
    local status = ask(erasing, "status")
    assert.is_true(status.keys > 0)
    assert.is_true(ask(erasing, "erasure").results_until_us
      > status.snapshot_time_us)
  end)

  it("is refused by a follower, and with wrong parameters", function ()
    begin()
    local follower = harness.client(made, trio.follower, 3)
    assert.equal("not_leader", follower:order("erase_history", {}).code)
    for _, params in ipairs { { 0 }, { "7" }, { 7, 8 }, { 2 ^ 53 } } do
      assert.equal("malformed", trio.client:order("erase_history", params).code)
    end
  end)

  it("is honest and loses nothing if the Nth disk request fails", function ()
    local nth, named, has_failed = 0, 0, true
    while has_failed do
      begin()
      local id = trio.follower
      made:fail_disk(id, "any", nth)
      local is_confirmed = erase(7, id)
      local left = ask(id, "erasure").left
      has_failed = made:fail_disk(id, "any") > 0
      made:crash(id, nth)
      if is_confirmed then
        assert.equal(left ~= "", has_history(id), nth)
        named = named + (left ~= "" and 1 or 0)
      end
      made:start(id)
      trio:assert_whole()
      assert.is_true(erase(8, id), nth)
      assert.is_false(has_history(id), nth)
      nth = nth + 1
    end
    assert.is_true(nth > 20 and named > 0)
  end)
end)
