-- SPDX-License-Identifier: MIT
--
-- Tests the compact encoding of entries, and the log record
-- that holds consecutive compact entries.

local harness = require "spec.support.wal_harness"
local members = require "spec.support.harness"
local probe = require "raft.probe"

local function compact(index, term, payload)
  return probe.wal_entry { format = 2, index = index, term = term,
    payload = payload or ("%d.%d "):format(index, term):rep(50) }
end

-- Builds a compact command entry with term 1, index 2, time 3 and no payload.
-- 'fields' is the bit mask of its optional fields, and 'rest' is their bytes.
local function head(fields, rest)
  return "\67" .. string.char(fields) .. ("\0"):rep(16) .. "\0\1\2\3" .. rest
end

describe("an entry in format 2", function ()
  it("has numbers in their shortest form", function ()
    for index, bytes in pairs { [127] = "\127", [128] = "\204\128",
      [256] = "\205\1\0", [65536] = "\206\0\1\0\0",
      [2 ^ 32] = "\207\0\0\0\1\0\0\0\0" } do
      local entry = compact(index, 5, "x")
      assert.equal("\1\5" .. bytes .. "\0x", entry:sub(19))
      assert.equal(index, probe.entry_decode(entry).index)
    end
  end)

  it("has optional fields, and is incomplete if truncated anywhere", function ()
    local bytes = head(7, "\7\9\1\3ann\4")
    local entry = probe.entry_decode(bytes)
    assert.same({ "command", 7, 9, 8, 4 }, { entry.kind, entry.session,
      entry.sequence, entry.first_unacknowledged, entry.group })
    for size = 0, #bytes - 1 do
      assert.is_nil((probe.entry_decode(bytes:sub(1, size))))
    end
  end)

  it("has one encoding only", function ()
    for what, bytes in pairs {
      unknown_field = head(64, ""), empty_name = head(2, "\0"),
      long_number = head(4, "\204\4"), negative = head(4, "\255"),
      first_below_0 = head(1, "\7\1\2"),
      key_in_session = head(9, "\7\1\0\1k\1"),
      configuration = "\66" .. head(0, ""):sub(2),
    } do
      assert.equal("malformed", select(3, probe.entry_decode(bytes)), what)
    end
  end)
end)

describe("wal: entries of both formats in one batch", function ()
  it("are read back from any index, without those truncated", function ()
    local options = { segment_bytes = 65536, batch_bytes = 32768 }
    local log, disk = harness.fresh(options)
    local final = { harness.first_entry(), harness.entry(2, 2), compact(3, 2),
      compact(4, 2), compact(5, 3), harness.entry(6, 3), compact(7, 3),
      compact(8, 3) }
    -- The next three writes wait for this write's sync.
    log:persist { ticket = 1, term = 2 }
    log:persist { ticket = 2, term = 2, first = 2,
      entries = { final[2], final[3], final[4], compact(5, 2) } }
    log:persist { ticket = 3, term = 3, first = 5,
      entries = { final[5], final[6], final[7] } }
    log:persist { ticket = 4, term = 3, first = 8, entries = { final[8] } }
    disk:drain()
    harness.close(log, disk)
    local runs = {}
    local batch = probe.wal_scan(disk:contents(harness.segment(1))).batches[3]
    for _, record in ipairs(batch.records) do
      runs[#runs + 1] = record.kind == 8 and { record.a, record.b } or nil
    end
    assert.same({ { 3, 3 }, { 5, 1 }, { 7, 2 } }, runs)
    log = harness.opened(disk, options)
    assert.same({ "ok", final }, { log:read(1, 8) })
    for index, entry in ipairs(final) do
      assert.same({ "ok", { entry } }, { log:read(index, 1) })
    end
  end)
end)

describe("a command of a session, in a batch of 44", function ()
  it("takes at most 60 more bytes on disk, whatever its size", function ()
    local made = members.new {}
    local client = members.client(made, 1, 1, ("a long name "):rep(5))
    local session, sequence = client:open_session(), 100000
    for size = 32, 44 do -- each size leaves different padding in the batch
      local before = client:ask("status", {}).result.synced_bytes
      for i = 1, 44 do
        client:send("propose", { ("x"):rep(size), session, sequence + i,
          sequence + 1 })
      end
      sequence = sequence + 44
      made:settle()
      local bytes = client:ask("status", {}).result.synced_bytes - before
      local beyond = bytes / 44 - (size + 2)
      assert.is_true(beyond > 22 and beyond <= 60, beyond)
    end
  end)
end)
