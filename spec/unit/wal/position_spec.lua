-- SPDX-License-Identifier: MIT
--
-- Tests that a position (a start number and a batch number)
-- reveals that a directory was replaced by an older copy.

local harness = require "spec.support.wal_harness"
local probe = require "raft.probe"

-- Opens the log with the start number 'start'.
local function started(disk, start, options)
  local all = { start = start }
  for key, value in pairs(options or {}) do all[key] = value end
  local log = harness.opened(disk, all)
  disk:drain()
  return log
end

local function position(log)
  return { log:position() }
end

describe("wal: positions", function ()
  it("begin with the batch that stores the start", function ()
    local disk = harness.made()
    local log = harness.log(disk, { start = 70 })
    log:begin_open()
    while not log:told() do disk:step() end
    assert.same({ 70, 0 }, position(log), "before it is durable")
    disk:drain()
    assert.same({ 70, 2 }, position(log))
    harness.write(log, disk, 1, 1, { 2, 2 })
    assert.same({ 70, 3 }, position(log))
    log:pass(200000)
    assert.same({ 70, 3 }, position(log), "a mark is no position")
  end)

  it("stay in the log through crashes, truncations and segments", function ()
    local disk, told = harness.made(), {}
    local last = 1
    for start = 1, 70 do
      local log = started(disk, start)
      told[start] = position(log)
      harness.write(log, disk, 1, 1, { last + 1, last + 2, 300 })
      harness.write(log, disk, 2, 1, { last + 1, last + 1, 300 })
      last = last + 1
      told[start + 100] = position(log)
      for _, before in pairs(told) do
        assert.is_true(log:has_position(before[1], before[2]))
      end
      if start % 2 == 0 then
        log:free()
        disk:crash(start)
      else
        harness.close(log, disk)
      end
    end
  end)

  it("are missing in an older copy, also after further starts", function ()
    local disk = harness.made()
    local log = started(disk, 1)
    harness.write(log, disk, 1, 1, { 2, 2 })
    harness.close(log, disk)
    local copy = disk:copy()
    log = started(disk, 2)
    harness.write(log, disk, 1, 1, { 3, 3 })
    local lost = position(log)
    harness.close(log, disk)
    for start = 3, 12 do
      log = started(copy, start)
      assert.is_false(log:has_position(lost[1], lost[2]))
      assert.is_true(log:has_position(1, 2))
      assert.is_false(log:has_position(1, 20))
      harness.close(log, copy)
    end
  end)

  it("are refused if the new start cannot follow the stored ones", function ()
    local disk, name = harness.made(), harness.segment(1)
    harness.close(started(disk, 1), disk)
    local refusal = { "corrupt",
      name .. ": a recorded start conflicts with the new one at batch 4" }
    assert.same(refusal, { harness.refused(disk:copy(), { start = 1 }) })

    local bytes = disk:contents(name)
    local batch = probe.wal_scan(bytes).batches[2].offset
    local at = batch + probe.wal_format.batch_head + 8 -- START's first batch
    bytes = bytes:sub(1, at) .. "\4" .. bytes:sub(at + 2)
    disk:put(name, probe.wal_seal_batch(bytes, batch))
    assert.same(refusal, { harness.refused(disk, { start = 2 }) })
  end)

  it("of peers are stored with the next batch", function ()
    local disk = harness.made()
    local log = started(disk, 1)
    log:persist_peer(1, 2, 1002)
    log:persist_peer(2, 3, 1003)
    disk:drain()
    local syncs = log:status().syncs
    log:note(2, 90, 5)
    log:note(2, 90, 4)
    log:note(3, 91, 7)
    log:note(4, 92, 7)
    assert.same({ 90, 5 }, { log:noted(2) })
    assert.same({ 0, 0 }, { log:noted(4) }, "it has no incarnation here")
    harness.write(log, disk, 3, 1, { 2, 2 })
    assert.equal(syncs + 1, log:status().syncs)
    log:free()
    disk:crash(0)
    log = started(disk, 2)
    assert.same({ 90, 5, 91, 7 }, { 90, select(2, log:noted(2)), log:noted(3) })
  end)

  it("of peers are written once when the log is idle", function ()
    local disk = harness.made()
    local log = started(disk, 1)
    log:persist_peer(1, 2, 1002)
    disk:drain()
    log:pass(200000)
    local syncs = log:status().syncs
    log:note(2, 90, 5)
    log:pass(900000)
    assert.equal(syncs, log:status().syncs)
    log:pass(100000)
    assert.equal(syncs + 1, log:status().syncs)
    assert.is_nil(log:deadline())
    log:note(2, 90, 6)
    harness.close(log, disk)
    assert.same({ 90, 6 }, { started(disk, 2):noted(2) })
  end)

  it("of peers are repeated in each segment", function ()
    local disk = harness.made()
    local log = started(disk, 1)
    log:persist_peer(1, 2, 1002)
    disk:drain()
    log:note(2, 90, 5)
    for i = 1, 20 do
      harness.write(log, disk, 1 + i, 1, { 1 + i, 1 + i, 900 })
    end
    assert.truthy(log:status().segments > 3)
    log:compact(20)
    disk:drain()
    harness.close(log, disk)
    log = started(disk, 2, { covered = 20 })
    assert.same({ 90, 5 }, { log:noted(2) })
    assert.is_true(log:has_position(1, 3))
    assert.is_false(log:has_position(3, 3))
  end)

  it("that are missing keep the log from opening again", function ()
    local disk = harness.made()
    local log = started(disk, 1)
    assert.equal("ok", log:retire(3, 7, 812))
    harness.close(log, disk)
    for _ = 1, 2 do
      local status, text = harness.refused(disk, { start = 2 })
      assert.equal("rolled_back", status)
      assert.matches("member 3 knows batch 812", text)
    end
  end)

  it("need no more than the memory that is reserved", function ()
    for nth = 1, 40 do
      local disk = harness.made()
      local log = harness.log(disk, { start = 1 })
      log:fail_allocation(nth)
      local status = log:open()
      assert(status == "ok" or status == "no_memory", status)
      assert.equal(0, log:free())
    end
  end)
end)
