-- SPDX-License-Identifier: MIT
--
-- From the Nth request that needs one, a member finds no free file descriptor,
-- for every N. It must wait, lose nothing, and go on once there are some again.

local harness = require "spec.support.harness"

local SECOND = 1e6
local WORD = ("x"):rep(1500)

local function cluster(members, retained)
  local made = harness.new { members = members, traces = true, limits = {
    snapshot_bytes = 2 ^ 30, retained_entries = retained or 2,
    cached_bytes = 2048, segment_bytes = 8192, batch_bytes = 4096 } }
  return made, harness.leader(made, members)
end

-- 'prepare' returns a cluster, the member that lacks descriptors, and two
-- functions: one to call during the shortage, and one that checks afterwards.
local function each_shortage(prepare)
  for nth = 0, 100 do
    local made, id, during, check = prepare()
    made:fail_disk(id, "open", nth)
    during()
    made:run(SECOND)
    assert.equal("up", (made:state(id)))
    if made:fail_disk(id, "open") == 0 then
      assert.is_true(nth > 0)
      return
    end
    assert.matches("no file descriptor is free", made:traces())
    made:run(5 * SECOND)
    assert.equal("up", (made:state(id)))
    check()
    local applied = harness.applied(made, id)
    made:crash(id)
    made:start(id)
    made:run(3 * SECOND)
    assert.same(applied, harness.applied(made, id))
  end
  error "it goes on"
end

local function lagging(retained)
  local made, leader = cluster(3, retained)
  local away = leader % 3 + 1
  harness.cut_off(made, away, true)
  harness.fill(made, leader, 12, WORD)
  made:snapshot(leader)
  return made, leader, away
end

describe("without descriptors", function ()
  it("the log refuses commands, as on a full disk", function ()
    each_shortage(function ()
      local made = cluster(1)
      local client, accepted = harness.client(made, 1), {}
      return made, 1, function ()
        for i = 1, 12 do
          local code = client:apply(WORD .. i).code
          if code then
            assert.equal("disk_full", code)
          else
            accepted[#accepted + 1] = WORD .. i
          end
        end
      end, function ()
        assert.same(accepted, harness.applied(made, 1))
        assert.is_nil(client:apply("more").code)
      end
    end)
  end)

  it("a snapshot and a backup wait", function ()
    each_shortage(function ()
      local made = cluster(1)
      local client = harness.client(made, 1)
      harness.fill(made, 1, 12, WORD)
      return made, 1, function ()
        client:send("backup", {})
      end, function ()
        local index = harness.answers(made)[1].result.index
        assert.equal(made:status(1).applied, index)
        assert.matches(WORD, client:ask("backup_read", { index, 0 }).result)
        assert.equal(0, harness.status(made, 1).snapshots_failed)
      end
    end)
  end)

  for _, case in ipairs {
    { "a leader waits to send its snapshot", at_leader = true },
    { "a leader waits to read its log", at_leader = true, retained = 100 },
    { "a follower waits to install a snapshot" },
    { "a follower waits to append", retained = 100 },
  } do
    it(case[1], function ()
      each_shortage(function ()
        local made, leader, away = lagging(case.retained)
        return made, case.at_leader and leader or away, function ()
          harness.cut_off(made, away, false)
        end, function ()
          assert.equal(12, #harness.applied(made, away))
          assert.equal(0, harness.status(made, leader).snapshots_failed)
        end
      end)
    end)
  end

  it("members still vote", function ()
    local made, leader = cluster(3)
    for id = 1, 3 do
      made:fail_disk(id, "open", 0)
    end
    harness.fill(made, leader, 12, WORD)
    local term = made:status(leader).term
    made:crash(leader)
    made:run(5 * SECOND)
    assert.is_true(made:status(harness.leader(made, 3)).term > term)
  end)

  it("a member gives up no retained entries", function ()
    local made = cluster(1, 100)
    harness.fill(made, 1, 12, WORD)
    made:snapshot(1)
    made:fail_disk(1, "open", 0)
    harness.fill(made, 1, 12, WORD)
    assert.is_true(harness.status(made, 1).disk_full)
    assert.equal(0, made:status(1).base)
  end)

  it("a member closes while a snapshot waits", function ()
    local made = cluster(1)
    made:fail_disk(1, "open", 0)
    made:snapshot(1)
    made:settle()
    assert.matches("no file descriptor is free", made:traces())
    made:close(1) -- no time passes, so the timer repeats no request
    assert.equal("closed", (made:state(1)))
  end)

  it("a start fails, and takes no snapshot for damaged", function ()
    local made = cluster(1)
    harness.fill(made, 1, 12, WORD)
    made:snapshot(1)
    for nth = 0, 100 do
      made:crash(1)
      made:fail_disk(1, "open", nth)
      made:start(1)
      local state, code, message = made:state(1)
      made:fail_disk(1, "open")
      if state == "up" then
        break
      end
      assert.equal("overloaded", code, message)
    end
    made:run(2 * SECOND)
    assert.equal(12, #harness.applied(made, 1))
  end)
end)
