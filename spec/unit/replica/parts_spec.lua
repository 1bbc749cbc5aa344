-- SPDX-License-Identifier: MIT
--
-- Tests that each event loop iteration processes only a bounded part of the
-- client sessions' data, however many results the sessions have cached.

local harness = require "spec.support.harness"
local probe = require "raft.probe"

-- Creates a session with 'count' results of 'size' bytes.
local function filled(count, size)
  local sessions = probe.session_table { bytes = 2 ^ 40, result = 2 ^ 20 }
  sessions:open(1)
  for sequence = 1, count do
    sessions:command(1, sequence, 1, size)
    if sequence % 500 == 0 or sequence == count then
      sessions:batch_end()
    end
  end
  return sessions
end

local function look(sessions)
  local _, bytes, count, records, _, memory = sessions:look()
  return { bytes = bytes, count = count, records = records,
    memory = memory }
end

describe("session table: with very many results", function ()
  it("finds each result, whichever others were discarded", function ()
    local sessions = filled(5000, 8)
    for sequence = 1, 5000 do
      assert.equal("duplicate", (sessions:command(1, sequence, 1)))
    end
    for first = 1001, 1010 do
      sessions:command(1, 5000 + first, first, 8)
      sessions:batch_end()
    end
    assert.equal("lost", (sessions:command(1, 1009, 1)))
    assert.equal("duplicate", (sessions:command(1, 1010, 1)))
    assert.equal("duplicate", (sessions:command(1, 5000, 1)))
  end)

  it("one command discards at most 256 results", function ()
    local sessions = filled(1000, 8)
    sessions:command(1, 1001, 1001, 8)
    assert.equal(745, look(sessions).records)
    assert.equal("lost", (sessions:command(1, 256, 1)))
    assert.equal(489, look(sessions).records)
    assert.equal("duplicate", (sessions:command(1, 1001, 1)))
    sessions:command(1, 1002, 1001, 8)
    assert.equal(2, look(sessions).records)
  end)

  it("a closed session stops counting at once, and is freed gradually",
    function ()
      local sessions = filled(5000, 8)
      assert.is_true(sessions:close(1))
      assert.same({ 0, 0, 0 }, { look(sessions).bytes, look(sessions).count,
        look(sessions).records })
      sessions:open(2)
      assert.equal("expired", (sessions:command(1, 7, 1)))
      assert.equal("fresh", (sessions:command(2, 7, 1, 8)))
      local parts = 0
      while not sessions:is_swept() do
        sessions:batch_end()
        parts = parts + 1
        assert.equal(1, look(sessions).records)
      end
      assert.equal(10, parts)
      assert.equal("duplicate", (sessions:command(2, 7, 1)))
    end)

  it("pages of large results are also freed gradually", function ()
    local sessions = filled(20, 1000000)
    local before = look(sessions).memory
    sessions:close(1)
    sessions:batch_end()
    local given = before - look(sessions).memory
    assert.is_true(given >= 2000000 and given <= 4000000, given)
    assert.is_false(sessions:is_swept())
  end)

  it("a discarded table is freed gradually", function ()
    local sessions = filled(5000, 8)
    for id = 2, 200 do
      sessions:open(id)
    end
    local parts, before = 0, look(sessions).memory
    while not sessions:shed() do
      local memory = look(sessions).memory
      assert.is_true(before - memory <= 64 * 8192)
      before, parts = memory, parts + 1
    end
    assert.is_true(parts >= 10, parts)
    assert.equal(0, look(sessions).memory)
  end)

  -- The sessions discard their cached results while a snapshot that refers to
  -- those results is being written.
  it("results that only a snapshot uses are freed gradually", function ()
    local left, memory = probe.meta_sheds(1000, 1000)
    local before = 1000
    for _, count in ipairs(left) do
      assert.is_true(before - count <= 64, before - count)
      before = count
    end
    assert.same({ 0, 0 }, { left[#left], memory })
  end)
end)

describe("replica: large results", function ()
  local BIG = "big" .. ("x"):rep(997) -- its result has 1,000,000 bytes
  local LIMITS = { snapshot_bytes = 2 ^ 30, retained_entries = 2,
    segment_bytes = 4096, batch_bytes = 1024, snapshot_rate = 2 ^ 30 }

  it("of one batch are stored and sent at 1 MiB per loop iteration", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    local session = client:open_session()
    local before = cluster:status(1).applied
    cluster:hold_machine(1, true)
    client:propose "first"
    cluster:settle()
    for i = 1, 4 do
      client:propose(BIG, session, i, 1)
    end
    cluster:settle()
    cluster:hold_machine(1, false)
    cluster:settle()
    -- Only the small first result and one large result fit in this iteration.
    assert.equal(before + 2, cluster:status(1).applied)
    cluster:run(1)
    assert.equal(before + 5, cluster:status(1).applied)
    assert.equal(5, #harness.answers(cluster))
  end)

  it("are expected until the first result is known", function ()
    local cluster = harness.new {}
    local client, counts = harness.client(cluster, 1), {}
    cluster:hold_machine(1, true)
    cluster:hold_disk(1, true)
    for _ = 1, 20 do
      client:propose "small"
    end
    cluster:settle()
    cluster:hold_disk(1, false)
    cluster:settle()
    while cluster:step_machine(1) do
      counts[#counts + 1] = #harness.applied(cluster, 1)
    end
    assert.same({ 16, 20 }, counts)
  end)

  it("are sent as they are kept, not copied", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    local session = client:open_session()
    local before = select(2, cluster:memory(1))
    local result = client:apply(BIG, session, 1, 1).result
    assert.equal(1000000, #result)
    assert.is_true(select(2, cluster:memory(1)) < before + 1.1e6)
    assert.equal(result, client:apply(BIG, session, 1, 1).result)
    assert.is_true(select(2, cluster:memory(1)) < before + 1.1e6)
  end)

  local function keep_results(cluster, leader, count)
    local client = harness.client(cluster, leader, 5)
    local session = client:open_session()
    for i = 1, count do
      assert.is_nil(client:apply(BIG, session, i, 1).code)
    end
  end

  it("are shared with a snapshot that is written, not copied", function ()
    local cluster = harness.new { limits = LIMITS }
    keep_results(cluster, 1, 12)
    assert.is_true(cluster:status(1).session_bytes > 12e6)
    local before = select(2, cluster:memory(1))
    cluster:hold_disk(1, true)
    assert.is_true(cluster:snapshot(1))
    cluster:run(1e5)
    assert.is_true(select(2, cluster:memory(1)) < before + 1e6)
    cluster:hold_disk(1, false)
    cluster:run(1e6)
    assert.is_true(cluster:status(1).snapshot > 12)
  end)

  it("are decoded on arrival, while old results are freed gradually",
    function ()
      local cluster = harness.new { members = 3, limits = LIMITS }
      local leader = harness.leader(cluster, 3)
      local away = leader % 3 + 1
      keep_results(cluster, leader, 12)
      cluster:run(1e6)
      harness.cut_off(cluster, away, true)
      harness.fill(cluster, leader, 20)
      assert.is_true(cluster:snapshot(leader))
      cluster:run(1e6)
      local before = select(2, cluster:memory(away))
      harness.cut_off(cluster, away, false)
      local most = 0
      for _ = 1, 200 do
        cluster:run(1e4)
        most = math.max(most, (select(2, cluster:memory(away))))
      end
      assert.equal(cluster:status(leader).snapshot,
        cluster:status(away).snapshot)
      assert.is_true(cluster:status(away).session_bytes > 12e6)
      -- Memory holds the old sessions and the received sessions, but no third
      -- copy.
      assert.is_true(most < before + 12e6 + 6e6, most)
      assert.is_true(select(2, cluster:memory(away)) < before + 1e6)
    end)
end)
