-- SPDX-License-Identifier: MIT
--
-- Tests how the engine uses round-trip times and its peers' reports to set
-- timeouts and to choose the next leader.

local round_table = require "spec.paper.round_table"
local MS = round_table.MS

local REPLAYS = { backlog_us = 6000 * MS }

local function led_by_1(options)
  local t = round_table.new(options or { members = 3 })
  t:elect(1)
  t:propose(1, 2)
  t:settle()
  return t
end

-- Tells each running member the round-trip time to each running peer, and the
-- status that the peer reports about itself (reports[peer id]).
local function report(t, reports, round_trip_us)
  for id = 1, 3 do
    for other = 1, 3 do
      if t.members[id].up and t.members[other].up then
        t:step(id, { kind = "measured", member = other,
          round_trip_us = round_trip_us or MS, report = reports[other] or {} })
      end
    end
  end
end

local function run(t, reports, ms)
  for _ = 1, ms / 100 do
    report(t, reports)
    t:run(100 * MS)
  end
end

describe("raft: the election timeout", function ()
  local function timeout_after(...)
    local t = led_by_1()
    for _, ms in ipairs { ... } do
      report(t, {}, ms * MS)
    end
    t:propose(1, 1)
    t:settle()
    return (t.members[2].engine:deadline() - t.now) / MS
  end

  it("is three round trips, within its bounds", function ()
    assert.near(375, timeout_after(1), 125)
    assert.near(750, timeout_after(200), 150)
    assert.near(1000, timeout_after(9000), 200)
  end)

  it("ignores a single late answer", function ()
    assert.near(375, timeout_after(1, 400), 125)
    assert.near(1000, timeout_after(1, 400, 400), 200)
  end)

  it("forgets members that have greeted, but answer no probe", function ()
    local t = led_by_1()
    local function timeout()
      t:step(2, { kind = "measured", member = 2, report = {} })
      t:propose(1, 1)
      t:settle()
      return (t.members[2].engine:deadline() - t.now) / MS
    end
    for _, other in ipairs { 1, 3 } do
      t:step(2, { kind = "measured", member = other, round_trip_us = 300 * MS })
    end
    assert.is_true(timeout() > 600)
    t:run(3000 * MS)
    assert.near(375, timeout(), 125)
  end)
end)

describe("raft: a member that replays its log", function ()
  for slow = 2, 3 do
    it("delays its campaign, as member " .. slow, function ()
      local t = led_by_1()
      t:crash(1)
      run(t, { [slow] = REPLAYS }, 1000)
      assert.equal(5 - slow, t:leader())
    end)

    it("gets no transfer, as member " .. slow, function ()
      local t = led_by_1()
      report(t, { [slow] = REPLAYS })
      t:transfer(1)
      t:settle()
      assert.equal(5 - slow, t:leader())
    end)
  end

  it("leads if it alone has the newest log, then transfers", function ()
    local t = led_by_1()
    local term = t:term(1)
    t:busy(2)
    t:cut(1, 3)
    t:propose(1, 1)
    t:settle()
    t:crash(1)
    run(t, { [2] = REPLAYS }, 2000)
    assert.same({ 3, term + 2 }, { t:leader(), t:term(3) })
  end)

  it("has to finish before its priority counts", function ()
    local t = led_by_1 { members = 3, priorities = { { id = 2, value = 200 } },
      limits = { priority_settle_us = 200 * MS } }
    run(t, { [2] = REPLAYS }, 500)
    assert.equal(1, t:leader())
    run(t, {}, 500)
    assert.equal(2, t:leader())
  end)
end)

describe("raft: a transfer", function ()
  it("prefers the member that is nearer to a majority", function ()
    local t = led_by_1()
    report(t, { [2] = { round_trip_us = 150 * MS } })
    t:transfer(1)
    t:settle()
    assert.equal(3, t:leader())
  end)

  it("is not made to a member with an equally slow disk", function ()
    local t, slow = led_by_1(), { sync_us = 2000 * MS }
    t:step(1, { kind = "stalled", yes = true })
    run(t, { slow, slow, slow }, 600)
    assert.equal(1, t:leader())
    run(t, { slow, slow }, 200)
    assert.equal(3, t:leader())
  end)

  it("is followed by an automatic one only after an interval", function ()
    local t = led_by_1()
    t:transfer(1, 2)
    t:settle()
    t:step(2, { kind = "stalled", yes = true })
    t:run(1900 * MS)
    assert.equal(2, t:leader())
    t:run(300 * MS)
    assert.equal(1, t:leader())
  end)
end)

describe("raft: a follower that has lost acknowledged entries", function ()
  it("is shown as rejecting until it accepts again", function ()
    local t = led_by_1()
    for _ = 1, 3 do
      t:wait(100 * MS)
      t:step(1, { kind = "message", message = { kind = "append_result",
        from = 2, to = 1, term = t:term(1), rejected = true,
        rejected_index = t:status(1).last } })
    end
    assert.equal(200 * MS, t:status(1).members[1].rejecting_us)
    t:propose(1, 1)
    t:settle()
    assert.is_nil(t:status(1).members[1].rejecting_us)
  end)
end)
