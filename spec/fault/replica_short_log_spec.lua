-- SPDX-License-Identifier: MIT
--
-- A member whose log has lost applied entries must not start, and no power loss
-- may look like that. The probe keeps the newest record of results across each
-- crash, which is the worst case for a false alarm.

local harness = require "spec.support.harness"
local probe = require "raft.probe"

local LOST = "^the log lacks applied entry %d+, and ends at %d+: replace the"

describe("replica: the end of the log", function ()
  local made, leader, follower

  local function start()
    made = probe.cluster { members = 3, hash_interval = 1000, limits = {
      snapshot_bytes = 2 ^ 30, retained_entries = 2, segment_bytes = 8192,
      batch_bytes = 4096 } }
    assert(made:init())
    for id = 1, 3 do
      made:set_source(id, "one")
      made:start(id)
    end
    made:run(3e6)
    leader = harness.leader(made, 3)
    follower = leader % 3 + 1
    harness.fill(made, leader, 3)
    made:run(1e6)
  end

  local function fill(count)
    harness.fill(made, leader, count)
    made:run(1e6)
  end

  local function segments(id)
    local files = {}
    for name in made:files(id):gmatch "log%-%d+" do
      files[name] = made:read(id, name)
    end
    return files
  end

  -- Ends a member, and puts an earlier result of 'segments' in place of its
  -- log.
  local function set_back(id, files)
    made:kill(id)
    for name in pairs(segments(id)) do
      made:remove(id, name)
    end
    for name, bytes in pairs(files) do
      made:write(id, name, bytes)
    end
  end

  local function assert_refused(id)
    for _ = 1, 2 do -- a refused start must keep the proof
      made:start(id)
      local _, code, text = made:state(id)
      assert.equal("rolled_back", code)
      assert.matches(LOST, text)
      made:kill(id)
    end
  end

  local function assert_opens(id)
    harness.cut_off(made, id, true) -- peers would notice an older log
    made:start(id)
    assert.equal("up", (made:state(id)), select(3, made:state(id)))
  end

  it("is refused untouched, so that lost files can be put back", function ()
    start()
    local older = segments(follower)
    fill(30)
    local whole = segments(follower)
    set_back(follower, older)
    assert_refused(follower)
    assert.same(older, segments(follower))
    set_back(follower, whole)
    assert_opens(follower)
  end)

  it("is refused if replaced entries have returned", function ()
    start()
    local old = leader
    harness.cut_off(made, old, true)
    for i = 1, 10 do
      harness.client(made, old, 5):propose("never committed" .. i)
      made:settle()
    end
    local older, last = segments(old), made:status(old).last
    made:run(5e6)
    harness.cut_off(made, old, false)
    made:run(5e6)
    assert.is_true(made:status(old).applied < last)
    set_back(old, older)
    assert_refused(old)
  end)

  it("may lack what a snapshot has, unless that is damaged", function ()
    for _, is_damaged in ipairs { false, true } do
      start()
      local older = segments(follower)
      fill(3)
      assert(made:snapshot(follower))
      set_back(follower, older)
      if is_damaged then
        assert(made:flip(follower, harness.snapshots(made, follower)[1], 600))
        assert_refused(follower)
      else
        assert_opens(follower)
      end
    end
  end)

  it("may lack the entry of a record that came with a snapshot", function ()
    start()
    made:kill(follower)
    fill(10)
    local third = follower % 3 + 1
    for _, id in ipairs { leader, third } do
      assert(made:snapshot(id))
    end
    fill(10)
    local last = made:status(leader).applied
    for _, id in ipairs { leader, third } do
      made:kill(id)
      made:skew(id, last)
      made:start(id)
    end
    made:run(3e6)
    made:hold_disk(follower, true)
    made:start(follower)
    local function page()
      return made:state(follower) == "up"
        and harness.client(made, follower):ask("status", {}).result or {}
    end
    for _ = 1, 5000 do
      if page().replay_differs_to then
        break
      end
      for _, id in ipairs { leader, third } do -- probes begin with this
        made:round_trip(id, follower, 100)
      end
      made:run(1e4)
      made:step_disk(follower)
    end
    assert.equal(last, page().replay_differs_to)
    assert.is_true(made:status(follower).stable < last)
    made:crash(follower)
    made:hold_disk(follower, false)
    assert_opens(follower)
  end)

  -- 'begin' gives the follower work, while its disk is held.
  local function crash_at_each_step(begin)
    for _, mask in ipairs { 0, 0x55555555, 0xaaaaaaaa, 0xffffffff } do
      local steps = 0
      repeat
        start()
        begin()
        steps = steps + 1
        local is_busy
        for _ = 1, steps do
          made:run(2e4)
          is_busy = made:step_disk(follower)
        end
        made:settle()
        made:crash(follower, mask)
        made:hold_disk(follower, false)
        assert_opens(follower)
      until not is_busy and made:status(follower).last
        == made:status(leader).last
      assert.is_true(steps > 5, steps)
    end
  end

  it("survives a power loss while the others commit", function ()
    crash_at_each_step(function ()
      made:hold_disk(follower, true)
      harness.fill(made, leader, 12, ("x"):rep(1000))
    end)
  end)

  it("survives a power loss while a snapshot replaces it", function ()
    crash_at_each_step(function ()
      harness.cut_off(made, follower, true)
      fill(10)
      assert(made:snapshot(leader))
      fill(2)
      made:hold_disk(follower, true)
      harness.cut_off(made, follower, false)
    end)
  end)
end)
