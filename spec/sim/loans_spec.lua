-- SPDX-License-Identifier: MIT
--
-- Leadership returns to a leader that has handed over for its slowness.

local sim = require "raft.sim"
local story = require "spec.sim.slow_story"

local disk, passes = story.disk, story.passes

-- Returns a 'prepare' that puts the members 'far' 15 ms away from all others.
local function distant(far, near)
  return function (cluster)
    for _, side in ipairs { near, "clients" } do
      cluster:slow_link(far, side, "15ms")
      cluster:slow_link(side, far, "15ms")
    end
  end
end

describe("sim: a hand-over is a loan:", function ()
  local WITNESS = { witnesses = { 1 } } -- so the only successor is member 3
  local FAR = distant({ 3 }, { 1, 2 })

  it("it goes to a near member, which keeps it", function ()
    passes({ members = 5 }, function (cluster, t)
      t.glitch()
      assert.is_true(cluster:leader() >= 4)
      assert.equal(1, t.elections_after "40s")
    end, distant({ 1, 3 }, { 2, 4, 5 }))
  end)

  for _, writes in ipairs { true, false } do
    it("a distant member returns it" .. (writes and "" or " while idle"),
    function ()
      passes(WITNESS, function (cluster, t)
        t.glitch()
        assert.equal(1, t.elections_after "2s")
        t.writes = writes
        assert.equal(1, t.elections_after "13s")
        assert.equal(2, t.elections_after "15s")
        assert.equal(2, cluster:leader())
      end, FAR)
    end)
  end

  it("a near member with a slower disk returns it", function ()
    passes(WITNESS, function (cluster, t)
      cluster:disk(3, { slow = "5ms" })
      t.glitch()
      assert.equal(2, t.elections_after "30s")
    end)
  end)

  it("a distant leader lends at once", function ()
    passes({}, function (cluster, t)
      t.glitch()
      assert.equal(1, t.elections_after "1ms")
      assert.equal(2, t.elections_after "30s")
      assert.equal(2, cluster:leader())
    end, distant({ 1, 3 }, { 2 }))
  end)

  for _, part in ipairs { "syncs", "links" } do
    it("it stays away from slow " .. part .. ", also while idle",
    function ()
      passes({ spares = 1 }, function (cluster, t)
        if part == "syncs" then
          cluster:disk(2, { slow = "400ms" })
        else
          cluster:slow_link(2, { 1, 3 }, "200ms")
        end
        assert.equal(1, t.elections_after "8s")
        cluster:set_members({ 1, 2, 3 }, { 4 })
        assert.equal(1, t.elections_after "30s")
        t.writes = false
        assert.equal(1, t.elections_after "60s")
      end, FAR)
    end)
  end

  it("an operator's transfer ends it", function ()
    passes({}, function (cluster, t)
      t.glitch()
      cluster:transfer(4 - cluster:leader()) -- from 1 to 3, or from 3 to 1
      assert.equal(2, t.elections_after "60s")
    end, distant({ 1, 3 }, { 2 }))
  end)

  it("it lasts through an election", function ()
    passes({ members = 5, witnesses = { 4, 5 } }, function (cluster, t)
      cluster:disk(2, { slow = "300ms" })
      assert.equal(1, t.elections_after "6s")
      local borrower = cluster:leader()
      cluster:kill(borrower)
      cluster:sleep "5s"
      assert.equal(4 - borrower, cluster:leader())
      cluster:disk(2, { slow = false })
      cluster:sleep "30s"
      assert.equal(2, cluster:leader())
    end, distant({ 1, 3 }, { 2, 4, 5 }))
  end)

  it("a missed transfer ends it, also after an election", function ()
    local apart = distant({ 1, 3, 4, 5 }, { 2 })
    passes({ members = 5 }, function (cluster, t)
      t.glitch()
      cluster:partition({ 2 }, { 1, 3, 4, 5 })
      cluster:transfer(cluster:leader() == 1 and 3 or 1)
      cluster:heal()
      apart(cluster)
      cluster:disk(2, { slow = "300ms" }) -- so it loses the election
      cluster:sleep "5s"
      cluster:kill(cluster:leader())
      local elections = t.elections_after "5s"
      assert.not_equal(2, cluster:leader())
      cluster:disk(2, { slow = false })
      assert.equal(elections, t.elections_after "40s")
    end, apart)
  end)

  it("a failed hand-over does not undo a later transfer", function ()
    passes(WITNESS, function (cluster, t)
      cluster:disk(2, { slow = "300ms" })
      assert(cluster:wait_until(function ()
        return cluster:status(2).slow
      end, "5s"))
      cluster:pause(3)
      cluster:disk(2, { slow = false })
      assert.equal(0, t.elections_after "5s")
      cluster:kill(3)
      cluster:start(3)
      cluster:sleep "3s"
      cluster:transfer(3)
      assert.equal(1, t.elections_after "30s")
    end, FAR)
  end)

  it("the return waits while a new voter catches up", function ()
    passes(sim.mix(WITNESS, { spares = 1 }), function (cluster, t)
      t.glitch()
      cluster:sleep "15s"
      cluster:start(4)
      cluster:pause(4)
      cluster:set_members({ 1, 2, 3, 4 }, {}, { wait = false })
      assert.equal(1, t.elections_after "9s")
      cluster:resume(4)
      assert.equal(2, t.elections_after "10s")
    end, FAR)
  end)

  it("the return waits for transfer_interval_us", function ()
    passes(sim.mix(WITNESS, { limits = { transfer_interval_us = 40e6 } }),
    function (cluster, t)
      cluster:sleep "40s"
      t.glitch()
      assert.equal(1, t.elections_after "32s")
      assert.equal(2, t.elections_after "15s")
    end, FAR)
  end)

  it("a lender that has become a learner delays no write", function ()
    passes({ spares = 1 }, function (cluster, t)
      t.glitch()
      cluster:start(4)
      cluster:set_members({ 1, 3, 4 }, { 2 })
      cluster:sleep "10s"
      for _ = 1, 400 do
        assert.equal(1, t.elections_after "50ms")
        assert.is_true(t.latency_us < 150000)
      end
    end, distant({ 1, 3, 4 }, { 2 }))
  end)

  it("glitches that recur move it only once #long", function ()
    passes(WITNESS, function (_, t)
      t.cycle(disk, function () return 2 end, "5s", "35s")
      assert.equal(2, t.elections_after "200s")
    end, FAR)
  end)
end)
