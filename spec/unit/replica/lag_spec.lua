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
  local cluster = harness.new { members = 3, limits = limits }
  local leader = harness.leader(cluster, 3)
  return cluster, leader, leader % 3 + 1
end

-- Returns the error code of an answer, "ok", or "none" for nil.
local function outcome(answer)
  return answer and (answer.code or "ok") or "none"
end

local function read(cluster, id, kind, bounds)
  local client = harness.client(cluster, id, 7)
  return outcome(client:ask("query", { "q", kind or "follower", bounds }))
end

-- Lets time pass, and returns the outcomes of the reads that end meanwhile.
local function outcomes_within(cluster, time)
  cluster:run(time)
  local list = {}
  for i, answer in ipairs(harness.answers(cluster)) do
    list[i] = outcome(answer)
  end
  return list
end

-- Returns the name of the first trouble that fails /health.
local function ailment(cluster, id)
  local status = harness.client(cluster, id, 9):ask("status", {}).result
  for _, trouble in ipairs(status.troubles) do
    if trouble.code then
      return trouble.name
    end
  end
end

describe("replica: a follower", function ()
  it("with a full disk refuses reads until it has caught up", function ()
    local cluster, leader, full = three(SMALL_LOG)
    cluster:set_capacity(full, 20000)
    harness.fill(cluster, leader, 40, BIG)
    assert.equal("none", read(cluster, full))
    assert.same({}, outcomes_within(cluster, SECOND))
    assert.same({ "not_leader" }, outcomes_within(cluster, 1.5 * SECOND))
    assert.equal("not_leader", read(cluster, full))
    assert.equal("too_stale", read(cluster, full, "stale", { max_age_us = 1 }))
    assert.equal("too_stale",
      read(cluster, full, "stale", { index = 40, wait_us = 30 * SECOND }))
    assert.equal("ok", read(cluster, full, "stale"))
    assert.equal("not_following", ailment(cluster, full))
    cluster:hold_machine(full, true)
    cluster:set_capacity(full, 0)
    cluster:run(3 * SECOND)
    assert.equal(cluster:status(leader).last, cluster:status(full).stable)
    assert.equal("not_leader", read(cluster, full))
    cluster:hold_machine(full, false)
    cluster:settle()
    assert.equal("ok", read(cluster, full))
    assert.is_nil(ailment(cluster, full))
  end)

  it("with a hung disk refuses reads, but only if it lacks entries", function ()
    local cluster, leader, hung = three()
    cluster:hold_disk(hung, true)
    cluster:run(20 * SECOND)
    assert.equal("ok", read(cluster, hung))
    harness.fill(cluster, leader, 1)
    assert.equal("none", read(cluster, hung))
    assert.same({ "not_leader" }, outcomes_within(cluster, 2.5 * SECOND))
  end)

  it("that is always behind, but advances, refuses nothing", function ()
    local cluster, leader, slow = three { inflight_messages = 1,
      append_entries = 1 }
    local codes = {}
    cluster:hold_disk(slow, true)
    harness.fill(cluster, leader, 30)
    while cluster:status(slow).applied < cluster:status(leader).commit do
      codes[#codes + 1] = read(cluster, slow)
      cluster:finish_disk(slow)
      for _, code in ipairs(outcomes_within(cluster, 0.2 * SECOND)) do
        assert.equal("ok", code)
      end
    end
    assert.is_true(#codes > 20, "behind for more than 4 s")
    assert.equal("none", codes[20])
  end)

  it("whose requests do not reach the leader refuses reads", function ()
    local cluster, leader, unheard = three { reads = 4 }
    cluster:cut(unheard, leader, true, true)
    assert.equal("none", read(cluster, unheard))
    assert.same({ "not_leader" }, outcomes_within(cluster, 2.5 * SECOND))
    assert.equal("not_following", ailment(cluster, unheard))
    for _ = 1, 10 do -- they must not pile up in the engine
      assert.equal("not_leader", read(cluster, unheard))
    end
    cluster:cut(unheard, leader, false)
    cluster:run(SECOND)
    assert.equal("ok", read(cluster, unheard))
  end)

  it("that is cut off refuses the reads whose entries it lacks", function ()
    local cluster, leader, late = three { inflight_messages = 1,
      append_entries = 1 }
    cluster:hold_disk(late, true)
    harness.fill(cluster, leader, 5)
    assert.equal("none", read(cluster, late))
    harness.cut_off(cluster, late, true)
    cluster:hold_disk(late, false)
    assert.same({}, outcomes_within(cluster, 1.5 * SECOND))
    assert.same({ "not_leader" }, outcomes_within(cluster, 2 * SECOND))
  end)

  it("whose restore does not end refuses stale reads too", function ()
    local cluster, leader, away = three { retained_entries = 2 }
    harness.cut_off(cluster, away, true)
    harness.fill(cluster, leader, 20)
    cluster:snapshot(leader)
    cluster:hold_machine(away, true)
    harness.cut_off(cluster, away, false)
    cluster:run(SECOND)
    assert.equal("none", read(cluster, away, "stale"))
    assert.same({ "too_stale" }, outcomes_within(cluster, 2 * SECOND))
  end)

  it("whose machine hangs in a command refuses all reads", function ()
    local cluster, leader, hung = three()
    cluster:hold_machine(hung, true)
    harness.fill(cluster, leader, 1)
    assert.equal("none", read(cluster, hung))
    cluster:run(2 * SECOND)
    assert.equal("none", read(cluster, hung, "stale"))
    assert.same({}, outcomes_within(cluster, 7 * SECOND))
    assert.same({ "not_leader" }, outcomes_within(cluster, 2 * SECOND))
    assert.same({ "too_stale" }, outcomes_within(cluster, 2 * SECOND))
    assert.equal("too_stale", read(cluster, hung, "stale"))
    assert.equal("apply_stalled", ailment(cluster, hung))
    cluster:hold_machine(hung, false)
    assert.same({}, outcomes_within(cluster, SECOND), "no second answer")
    assert.equal("ok", read(cluster, hung))
  end)

  it("whose machine hangs in a query keeps only that query", function ()
    local cluster, _, hung = three()
    cluster:hold_machine(hung, true)
    for _ = 1, 40 do
      read(cluster, hung)
    end
    local codes = outcomes_within(cluster, 11 * SECOND)
    assert.same({ 39, "not_leader" }, { #codes, codes[1] })
    assert.equal("query_stalled", ailment(cluster, hung))
    cluster:hold_machine(hung, false)
    assert.same({ "ok" }, outcomes_within(cluster, SECOND))
  end)

  it("keeps that query also while its database is ahead", function ()
    local cluster, leader, hung = three()
    cluster:keep_machine(hung, true)
    harness.fill(cluster, leader, 5)
    cluster:run(SECOND)
    cluster:kill(hung)
    harness.cut_off(cluster, hung, true)
    cluster:start(hung)
    cluster:run(5 * SECOND)
    assert.equal("ok", read(cluster, hung, "stale"))
    cluster:hold_machine(hung, true)
    assert.equal("none", read(cluster, hung, "stale"))
    assert.same({}, outcomes_within(cluster, 15 * SECOND))
    cluster:hold_machine(hung, false)
    assert.same({ "ok" }, outcomes_within(cluster, SECOND))
  end)

  it("whose machine works through many queries is not stalled", function ()
    local cluster, _, busy = three()
    cluster:hold_machine(busy, true)
    for _ = 1, 20 do
      read(cluster, busy)
    end
    for _ = 1, 20 do
      cluster:step_machine(busy)
      assert.same({ "ok" }, outcomes_within(cluster, SECOND))
    end
  end)
end)

describe("replica: a leader whose machine hangs in a query", function ()
  it("transfers leadership, and then refuses its reads", function ()
    local cluster, leader = three()
    cluster:hold_machine(leader, true)
    read(cluster, leader, "linear")
    read(cluster, leader, "linear")
    assert.same({ "not_leader" }, outcomes_within(cluster, 12 * SECOND))
    assert.not_equal(leader, harness.leader(cluster, 3))
  end)

  it("keeps its reads if it has no successor", function ()
    local cluster = harness.new { members = 1 }
    cluster:hold_machine(1, true)
    read(cluster, 1)
    cluster:run(20 * SECOND)
    assert.equal("none", read(cluster, 1))
    cluster:hold_machine(1, false)
    assert.same({ "ok", "ok" }, outcomes_within(cluster, SECOND))
  end)
end)
