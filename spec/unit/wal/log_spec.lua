-- SPDX-License-Identifier: MIT
local probe = require "raft.probe"
local harness = require "spec.support.wal_harness"

describe("wal: init", function ()
  it("makes a directory with entry 1, term 1 and no vote", function ()
    local log = harness.opened(harness.made())
    local told = log:told()
    assert.equal(1, told.last)
    assert.equal(1, told.term)
    assert.equal(0, told.vote)
    assert.equal(1, told.configuration)
    assert.equal(1, told.member)
    assert.same({ { first = 1, term = 1 } }, told.runs)
    local status, read = log:read(1, 1)
    assert.equal("ok", status)
    assert.same({ harness.first_entry() }, read)
  end)

  it("refuses a directory with anything in it, and changes nothing",
  function ()
    for _, name in ipairs { "notes.txt", harness.segment(1), "log-1" } do
      local disk = probe.disk {}
      disk:put(name, "x")
      local before = disk:hash()
      local log = harness.log(disk)
      local status, text = log:init(harness.first_entry())
      assert.equal("not_empty", status)
      assert.truthy(text:find(name, 1, true))
      assert.equal(before, disk:hash())
      assert.equal(0, log:free())
    end
  end)

  it("refuses a directory that has a log", function ()
    local disk = harness.made()
    assert.equal("not_empty", (harness.log(disk):init(harness.first_entry())))
  end)

  it("succeeds over the file of an interrupted init", function ()
    local disk = probe.disk {}
    disk:put("log-new", "half")
    harness.made(nil, disk)
    assert.same({ harness.segment(1) }, disk:names())
  end)

  it("says that the disk is full, and leaves nothing", function ()
    local disk = probe.disk {}
    disk:capacity(2048)
    local status, text = harness.log(disk):init(harness.first_entry())
    assert.equal("disk_full", status)
    assert.truthy(text:find("log-0000000001: allocate failed", 1, true), text)
    assert.same({}, disk:names())
  end)
end)

describe("wal: open", function ()
  it("says that there is no log, without directory or without files",
  function ()
    local disk = probe.disk {}
    assert.equal("not_initialised", (harness.refused(disk)))
    disk:put("notes.txt", "x")
    assert.equal("not_initialised", (harness.refused(disk)))
    disk:put("log-new", "half")
    assert.equal("not_initialised", (harness.refused(disk)))
  end)

  it("refuses a directory that another process holds", function ()
    local _, disk = harness.fresh()
    disk:become(2)
    local log = harness.log(disk)
    local status, text = log:open()
    assert.equal("locked", status)
    assert.truthy(text:find "the directory")
    disk:release(1)
    assert.equal("ok", (harness.log(disk):open()))
  end)

  it("deletes what a crash left of a segment being made", function ()
    local disk = harness.made()
    disk:put("log-new", "half")
    harness.close(harness.opened(disk), disk)
    assert.same({ harness.segment(1), harness.segment(2) }, disk:names())
  end)

  it("ignores unrelated files", function ()
    local disk = harness.made()
    disk:put("admin.sock", "")
    disk:put("log-12", "x")
    harness.close(harness.opened(disk), disk)
    assert.equal("x", disk:contents "log-12")
  end)

  it("refuses a gap between segments, naming the file", function ()
    local log, disk = harness.fresh()
    for i = 2, 12 do
      harness.write(log, disk, i, 2, { i, i, 900 })
    end
    harness.close(log, disk)
    disk:remove(harness.segment(3))
    local status, text = harness.refused(disk)
    assert.equal("corrupt", status)
    assert.truthy(text:find(harness.segment(3), 1, true))
  end)

  it("names xxHash for a header's checksum, and changes nothing", function ()
    local log, disk = harness.fresh()
    harness.close(log, disk)
    disk:flip(harness.segment(1), 504, 1) -- the checksum; see record.h
    local before = disk:hash()
    local status, text = harness.refused(disk)
    assert.equal("corrupt", status)
    assert.matches("its checksum (written with xxHash 0.7?)", text, 1, true)
    assert.equal(before, disk:hash())
  end)

  it("refuses a segment from another incarnation of the directory", function ()
    local log, disk = harness.fresh()
    harness.close(log, disk)
    local name = harness.segment(2)
    disk:flip(name, 32, 1) -- the incarnation in the header; see record.h
    disk:put(name, probe.wal_seal_head(disk:contents(name)))
    local status, text = harness.refused(disk)
    assert.equal("corrupt", status)
    assert.equal(name .. ": the head at offset 0 belongs to another directory",
      text)
  end)

  it("refuses a checkpoint that does not match the log before it", function ()
    -- Returns the disk of a new log with entries up to index last + 1, written
    -- in two batches.
    local function life(last)
      local log, disk = harness.fresh()
      harness.write(log, disk, 1, 2, { 2, last, 100 })
      harness.write(log, disk, 2, 2, { last + 1, last + 1, 2400 })
      harness.close(log, disk)
      return disk
    end
    local disk = life(2)
    disk:put(harness.segment(1), life(3):contents(harness.segment(1)))
    local status, text = harness.refused(disk)
    assert.equal("corrupt", status)
    assert.equal(harness.segment(2) .. ": the checkpoint does not match the "
      .. "log before it at offset 512", text)
  end)

  it("refuses a kind of entry below 128 that it does not know", function ()
    local log, disk = harness.fresh()
    log:persist { ticket = 1, term = 2, first = 2,
      -- Kind 200 is unknown, but kinds from 128 on may be skipped.
      entries = { harness.entry(2, 2, 10, 200) } }
    disk:drain()
    harness.close(log, disk)
    log = harness.opened(disk, { seed = 2 })
    assert.equal(2, log:told().last)
    log:persist { ticket = 1, term = 2, first = 3,
      entries = { harness.entry(3, 2, 10, 59) } }
    disk:drain()
    harness.close(log, disk)
    local status, text = harness.refused(disk)
    assert.equal("unsupported", status)
    assert.truthy(text:find "got kind 59", text)
  end)
end)

describe("wal: a batch", function ()
  it("is one write and one sync; what is queued meanwhile joins the next",
  function ()
    local log, disk = harness.fresh { segment_bytes = 65536,
      batch_bytes = 32768 }
    local before = disk:counts()
    log:persist { ticket = 1, term = 2, first = 2,
      entries = { harness.entry(2, 2) } }
    for ticket = 2, 20 do
      log:persist { ticket = ticket, term = 2, first = ticket + 1,
        entries = { harness.entry(ticket + 1, 2) } }
    end
    disk:drain()
    local after = disk:counts()
    assert.equal(20, log:events().durable)
    assert.equal(2, log:events().durable_calls)
    assert.equal(2, after.writes - before.writes)
    assert.equal(2, after.syncs - before.syncs)
    assert.equal(1, log:status().batch_records[0]) -- batches of one record
    -- Batches of 16 to 31 records.
    assert.equal(1, log:status().batch_records[4])
  end)

  it("is written only after the sync of the one before", function ()
    local log, disk = harness.fresh()
    disk:drain()
    log:persist { ticket = 1, term = 2 }
    log:persist { ticket = 2, term = 3 }
    assert.equal(2, disk:pending()) -- the first batch's write and sync
    disk:step()
    assert.equal(1, disk:pending())
    assert.equal(0, log:events().durable)
    disk:step()
    assert.equal(1, log:events().durable)
    assert.equal(2, disk:pending())
  end)

  it("has at most batch_bytes, unless one write has more", function ()
    local log, disk = harness.fresh { segment_bytes = 65536,
      batch_bytes = 2048 }
    log:persist { ticket = 1, term = 2 }
    for ticket = 2, 9 do
      log:persist { ticket = ticket, term = 2, first = ticket,
        entries = { harness.entry(ticket, 2, 800) } }
    end
    log:persist { ticket = 10, term = 2, first = 10,
      entries = { harness.entry(10, 2, 5000) } }
    disk:drain()
    for _, batch in ipairs(probe.wal_scan(
      disk:contents(harness.segment(1))).batches) do
      assert.is_true(batch.size <= 2048 or #batch.records == 1)
    end
    assert.equal(10, log:events().durable)
  end)

  it("allocates nothing per entry once its arrays have grown", function ()
    local log, disk = harness.fresh { segment_bytes = 1024 * 1024,
      batch_bytes = 65536 }
    local index = 2
    local function round(count)
      local entries = {}
      for i = 1, count do
        entries[i] = harness.entry(index + i - 1, 2)
      end
      log:persist { ticket = index, term = 2, first = index,
        entries = entries }
      index = index + count
      disk:drain()
    end
    -- Write 70 batches, so that the log's table of batch offsets grows to 128
    -- slots, enough for the 20 batches that are measured.
    for _ = 1, 70 do
      round(50)
    end
    local before = log:allocations()
    for _ = 1, 20 do
      round(50)
    end
    assert.equal(before, (log:allocations()))
  end)

  it("larger than a segment gets a segment of its own size", function ()
    local log, disk = harness.fresh()
    assert.equal("ok", harness.write(log, disk, 1, 2, { 2, 2, 9000 }))
    assert.equal(1, log:events().durable)
    assert.equal("ok", harness.write(log, disk, 2, 2, { 3, 3, 20 }))
    harness.close(log, disk)
    assert.is_true(#disk:contents(harness.segment(2)) > 9000)
    log = harness.opened(disk, { seed = 2 })
    assert.equal(3, log:told().last)
    local status, read = log:read(2, 2)
    assert.equal("ok", status)
    assert.equal(harness.entry(2, 2, 9000), read[1])
  end)
end)

describe("wal: the next segment", function ()
  it("is not used while a larger one replaces it", function ()
    local log, disk = harness.fresh()
    for id = 1, 8 do
      log:persist_peer(id, id, 7)
    end
    harness.write(log, disk, 9, 2, { 2, 2, 1000 })
    -- The entry fits into the next segment only without the list of peers.
    log:persist { ticket = 10, term = 2, first = 3,
      entries = { harness.entry(3, 2, 2600) } }
    for id = 1, 8 do
      log:forget_peer(id)
    end
    log:persist { ticket = 11, term = 2 }
    disk:drain()
    assert.equal(11, log:events().durable)
    harness.close(log, disk)
    assert.equal(3, harness.opened(disk, { seed = 2 }):told().last)
  end)

  it("is made before it is needed, with its whole length", function ()
    local log, disk = harness.fresh()
    assert.same({ harness.segment(1), harness.segment(2) }, disk:names(true))
    assert.equal(4096, #disk:contents(harness.segment(2), true))
    assert.equal(2, log:status().segments)
    assert.equal(8192, log:status().bytes)
  end)

  it("begins with a checkpoint of all that came before", function ()
    local log, disk = harness.fresh()
    log:persist_peer(1, 2, 1002)
    log:persist_peer(2, 3, 1003)
    log:persist { ticket = 3, term = 5, vote = 3, first = 2,
      entries = { harness.entry(2, 5, 500), harness.entry(3, 5, 500) } }
    disk:drain()
    harness.write(log, disk, 4, 5, { 4, 4, 1500 })
    local first = probe.wal_scan(disk:contents(harness.segment(2))).batches[1]
    local format = probe.wal_format
    assert.same({ kind = format.checkpoint, size = 0, a = 3, b = 0 },
      first.records[1])
    assert.same({ kind = format.peer, size = 0, a = 2, b = 1002 },
      first.records[2])
    assert.same({ kind = format.peer, size = 0, a = 3, b = 1003 },
      first.records[3])
    assert.same({ kind = format.configuration, size = 140, a = 1, b = 1 },
      first.records[4])
    assert.same({ kind = format.entry, size = 1580, a = 4, b = 5 },
      first.records[5])
  end)
end)

describe("wal: a mark", function ()
  it("is written once when the log becomes idle", function ()
    local log, disk = harness.fresh()
    harness.write(log, disk, 1, 2, { 2, 2 })
    local syncs = log:status().syncs
    assert.equal(100000, log:deadline())
    log:pass(99999)
    assert.equal(syncs, log:status().syncs)
    log:pass(1)
    assert.equal(syncs + 1, log:status().syncs)
    assert.is_nil(log:deadline())
    log:pass(1000000)
    assert.equal(syncs + 1, log:status().syncs)
  end)

  it("always fits, so damage to any last batch is detected", function ()
    for size = 1, 3000, 61 do
      local log, disk = harness.fresh()
      harness.write(log, disk, 1, 2, { 2, 2, size })
      harness.close(log, disk)
      local name, scan
      for number = 2, 1, -1 do
        name = harness.segment(number)
        scan = probe.wal_scan(disk:contents(name))
        if #scan.batches > 1 or (number == 2 and #scan.batches > 0) then
          break
        end
      end
      local last = scan.batches[#scan.batches - 1]
      assert.equal(0, #scan.batches[#scan.batches].records, "no mark")
      disk:flip(name, last.offset + last.size - 512 + 3, 0)
      assert.equal("corrupt", (harness.refused(disk)), "size " .. size)
    end
  end)

  it("reserves memory only while writes are queued", function ()
    local log, disk = harness.fresh { segment_bytes = 1048576 }
    local ticket = 0
    local function rounds(count)
      for _ = 1, count do
        for member = 2, 4 do
          ticket = ticket + 2
          log:persist_peer(ticket - 1, member, ticket)
          log:persist { ticket = ticket, term = 2, first = 2,
            entries = { harness.entry(2, 2, 20, harness.CONFIGURATION) } }
        end
        disk:drain()
      end
      return select(2, log:allocations())
    end
    local bytes = rounds(20)
    assert.equal(bytes, rounds(200))
  end)
end)
