-- SPDX-License-Identifier: MIT
--
-- A member that cannot keep up sends its readers to another member.

local harness = require "spec.support.harness"

local SECOND = 1e6
local BIG = ("x"):rep(900)
local SMALL_LOG = { segment_bytes = 8192, batch_bytes = 2048,
  entry_bytes = 1500 }

-- Returns a cluster of three, its leader and a follower.
local function three(limits)
  local made = harness.new { members = 3, limits = limits }
  local leader = harness.leader(made, 3)
  return made, leader, leader % 3 + 1
end

-- Returns the error code of an answer, "ok", or "none" for nil.
local function outcome(answer)
  return answer and (answer.code or "ok") or "none"
end

local function read(made, id, kind, bounds)
  local client = harness.client(made, id, 7)
  return outcome(client:ask("query", { "q", kind or "follower", bounds }))
end

-- Lets time pass, and returns the outcomes of the reads that end meanwhile.
local function outcomes_within(made, time)
  made:run(time)
  local list = {}
  for i, answer in ipairs(harness.answers(made)) do
    list[i] = outcome(answer)
  end
  return list
end

-- Returns the name of the first trouble that fails /health.
local function ailment(made, id)
  local status = harness.client(made, id, 9):ask("status", {}).result
  for _, trouble in ipairs(status.troubles) do
    if trouble.code then
      return trouble.name
    end
  end
end

describe("replica: a follower", function ()
  it("with a full disk refuses reads until it has caught up", function ()
    local made, leader, full = three(SMALL_LOG)
    made:set_capacity(full, 20000)
    harness.fill(made, leader, 40, BIG)
    assert.equal("none", read(made, full))
    assert.same({}, outcomes_within(made, SECOND))
    assert.same({ "not_leader" }, outcomes_within(made, 1.5 * SECOND))
    assert.equal("not_leader", read(made, full))
    assert.equal("too_stale", read(made, full, "stale", { max_age_us = 1 }))
    assert.equal("too_stale",
      read(made, full, "stale", { index = 40, wait_us = 30 * SECOND }))
    assert.equal("ok", read(made, full, "stale"))
    assert.equal("not_following", ailment(made, full))
    made:hold_machine(full, true)
    made:set_capacity(full, 0)
    made:run(3 * SECOND)
    assert.equal(made:status(leader).last, made:status(full).stable)
    assert.equal("not_leader", read(made, full))
    made:hold_machine(full, false)
    made:settle()
    assert.equal("ok", read(made, full))
    assert.is_nil(ailment(made, full))
  end)

  it("with a hung disk refuses reads, but only if it lacks entries", function ()
    local made, leader, hung = three()
    made:hold_disk(hung, true)
    made:run(20 * SECOND)
    assert.equal("ok", read(made, hung))
    harness.fill(made, leader, 1)
    assert.equal("none", read(made, hung))
    assert.same({ "not_leader" }, outcomes_within(made, 2.5 * SECOND))
  end)

  it("that is always behind, but advances, refuses nothing", function ()
    local made, leader, slow = three { inflight_messages = 1,
      append_entries = 1 }
    local codes = {}
    made:hold_disk(slow, true)
    harness.fill(made, leader, 30)
    while made:status(slow).applied < made:status(leader).commit do
      codes[#codes + 1] = read(made, slow)
      made:finish_disk(slow)
      for _, code in ipairs(outcomes_within(made, 0.2 * SECOND)) do
        assert.equal("ok", code)
      end
    end
    assert.is_true(#codes > 20, "behind for more than 4 s")
    assert.equal("none", codes[20])
  end)

  it("whose requests do not reach the leader refuses reads", function ()
    local made, leader, unheard = three { reads = 4 }
    made:cut(unheard, leader, true, true)
    assert.equal("none", read(made, unheard))
    assert.same({ "not_leader" }, outcomes_within(made, 2.5 * SECOND))
    assert.equal("not_following", ailment(made, unheard))
    for _ = 1, 10 do -- they must not pile up in the engine
      assert.equal("not_leader", read(made, unheard))
    end
    made:cut(unheard, leader, false)
    made:run(SECOND)
    assert.equal("ok", read(made, unheard))
  end)

  it("that is cut off refuses the reads whose entries it lacks", function ()
    local made, leader, late = three { inflight_messages = 1,
      append_entries = 1 }
    made:hold_disk(late, true)
    harness.fill(made, leader, 5)
    assert.equal("none", read(made, late))
    harness.cut_off(made, late, true)
    made:hold_disk(late, false)
    assert.same({}, outcomes_within(made, 1.5 * SECOND))
    assert.same({ "not_leader" }, outcomes_within(made, 2 * SECOND))
  end)

  it("whose restore does not end refuses stale reads too", function ()
    local made, leader, away = three { retained_entries = 2 }
    harness.cut_off(made, away, true)
    harness.fill(made, leader, 20)
    made:snapshot(leader)
    made:hold_machine(away, true)
    harness.cut_off(made, away, false)
    made:run(SECOND)
    assert.equal("none", read(made, away, "stale"))
    assert.same({ "too_stale" }, outcomes_within(made, 2 * SECOND))
  end)

  it("whose machine hangs in a command refuses all reads", function ()
    local made, leader, hung = three()
    made:hold_machine(hung, true)
    harness.fill(made, leader, 1)
    assert.equal("none", read(made, hung))
    made:run(2 * SECOND)
    assert.equal("none", read(made, hung, "stale"))
    assert.same({}, outcomes_within(made, 7 * SECOND))
    assert.same({ "not_leader" }, outcomes_within(made, 2 * SECOND))
    assert.same({ "too_stale" }, outcomes_within(made, 2 * SECOND))
    assert.equal("too_stale", read(made, hung, "stale"))
    assert.equal("apply_stalled", ailment(made, hung))
    made:hold_machine(hung, false)
    assert.same({}, outcomes_within(made, SECOND), "no second answer")
    assert.equal("ok", read(made, hung))
  end)

  it("whose machine hangs in a query keeps only that query", function ()
    local made, _, hung = three()
    made:hold_machine(hung, true)
    for _ = 1, 40 do
      read(made, hung)
    end
    local codes = outcomes_within(made, 11 * SECOND)
    assert.same({ 39, "not_leader" }, { #codes, codes[1] })
    assert.equal("query_stalled", ailment(made, hung))
    made:hold_machine(hung, false)
    assert.same({ "ok" }, outcomes_within(made, SECOND))
  end)

  it("keeps that query also while its database is ahead", function ()
    local made, leader, hung = three()
    made:keep_machine(hung, true)
    harness.fill(made, leader, 5)
    made:run(SECOND)
    made:kill(hung)
    harness.cut_off(made, hung, true)
    made:start(hung)
    made:run(5 * SECOND)
    assert.equal("ok", read(made, hung, "stale"))
    made:hold_machine(hung, true)
    assert.equal("none", read(made, hung, "stale"))
    assert.same({}, outcomes_within(made, 15 * SECOND))
    made:hold_machine(hung, false)
    assert.same({ "ok" }, outcomes_within(made, SECOND))
  end)

  it("whose machine works through many queries is not stalled", function ()
    local made, _, busy = three()
    made:hold_machine(busy, true)
    for _ = 1, 20 do
      read(made, busy)
    end
    for _ = 1, 20 do
      made:step_machine(busy)
      assert.same({ "ok" }, outcomes_within(made, SECOND))
    end
  end)
end)

describe("replica: a leader whose machine hangs in a query", function ()
  it("transfers leadership, and then refuses its reads", function ()
    local made, leader = three()
    made:hold_machine(leader, true)
    read(made, leader, "linear")
    read(made, leader, "linear")
    assert.same({ "not_leader" }, outcomes_within(made, 12 * SECOND))
    assert.not_equal(leader, harness.leader(made, 3))
  end)

  it("keeps its reads if it has no successor", function ()
    local made = harness.new { members = 1 }
    made:hold_machine(1, true)
    read(made, 1)
    made:run(20 * SECOND)
    assert.equal("none", read(made, 1))
    made:hold_machine(1, false)
    assert.same({ "ok", "ok" }, outcomes_within(made, SECOND))
  end)
end)
