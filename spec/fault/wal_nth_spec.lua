-- SPDX-License-Identifier: MIT
--
-- wal_nth_spec - fails the Nth allocation, write, sync or disk request of a
-- short sequence of log operations, for every N.

local harness = require "spec.support.wal_harness"
local probe = require "raft.probe"

-- Retries a write that fails for lack of memory, up to three times. Returns the
-- number of failed attempts.
local function persist(log, write)
  local tries = 0
  local status
  repeat
    status = log:persist(write)
    tries = tries + 1
  until status ~= "no_memory" or tries > 3
  assert.equal("ok", status)
  return tries - 1
end

local function compare(log, entries)
  local status, read = log:read(1, #entries)
  if status == "no_memory" then
    status, read = log:read(1, #entries)
  end
  assert.equal("ok", status)
  assert.same(entries, read)
end

-- Writes entries 2 to 14 and reads the log back. Returns the number of writes
-- that failed for lack of memory, and all entries.
local function tell(log, disk)
  local entries = { harness.first_entry() }
  local refused = 0
  for i = 2, 14 do
    local kind = i == 5 and harness.CONFIGURATION or 3
    entries[i] = harness.entry(i, 2, 300, kind)
    refused = refused + persist(log, { ticket = i - 1, term = 2, first = i,
      entries = { entries[i] } })
    if i % 3 == 0 then
      disk:drain()
    end
  end
  disk:drain()
  assert.equal(13, log:events().durable)
  assert.is_nil(log:events().failed)
  compare(log, entries)
  return refused, entries
end

describe("wal: the Nth allocation that fails", function ()
  it("is reported only by init, open and persist", function ()
    local nth, refused, ended = 0, 0, false
    while not ended do
      nth = nth + 1
      local disk = harness.made()
      local log = harness.log(disk)
      local before = log:allocations()
      log:fail_allocation(nth)
      local status = log:open()
      if status == "no_memory" then
        refused = refused + 1
        assert.equal(0, log:free())
        disk:kill()
        log = harness.log(disk)
        assert.equal("ok", (log:open()))
        tell(log, disk)
      else
        assert.equal("ok", status)
        local told, entries = tell(log, disk)
        refused = refused + told
        ended = log:allocations() - before < nth
        harness.close(log, disk)
        log = harness.opened(disk, { seed = 9 })
        compare(log, entries)
      end
      assert.equal(0, log:free())
    end
    assert.is_true(refused > 10, "refused only " .. refused)
  end)

  it("delays the next segment only until the log's deadline", function ()
    local log, disk = harness.fresh()
    for i = 2, 20 do -- each entry needs a segment of its own
      assert.equal("ok", log:persist { ticket = i, term = 2, first = i,
        entries = { harness.entry(i, 2, 2000) } })
    end
    -- All writes are queued, so the next allocation is the one that grows the
    -- list of older segments. No mark is due while writes wait, which leaves
    -- the retry as the only event that can wake the log.
    log:fail_allocation(1)
    disk:drain()
    assert.is_true(log:events().durable < 20)
    assert.is_false(log:events().full)
    assert.equal(1000000, log:deadline())
    log:pass(1000000)
    assert.equal(20, log:events().durable)
    harness.close(log, disk)
  end)

  it("leaves init without a trace", function ()
    for nth = 1, 20 do
      local disk = probe.disk {}
      local log = harness.log(disk)
      log:fail_allocation(nth)
      local status = log:init(harness.first_entry())
      assert.is_true(status == "no_memory" or status == "ok")
      if status == "no_memory" then
        assert.same({}, disk:names())
      else
        assert.is_true(nth > 3)
      end
      assert.equal(0, log:free())
    end
  end)
end)

-- Opens and writes a log while a disk request may fail. Returns the log and the
-- status of log:open.
local function tell_until_failure(disk)
  local log = harness.log(disk)
  local status = log:open()
  if status ~= "ok" then
    return log, status
  end
  for i = 2, 9 do
    log:persist { ticket = i - 1, term = 2, first = i,
      entries = { harness.entry(i, 2, 700) } }
    if i % 2 == 0 then
      disk:drain()
    end
  end
  disk:drain()
  return log, status
end

for _, kind in ipairs { "write", "sync", "any" } do
  describe("wal: the Nth request that fails, of kind " .. kind, function ()
    it("is reported once, and nothing becomes durable afterwards", function ()
      local nth, failures = 0, 0
      while true do
        local disk = harness.made()
        disk:fail(kind, nth, "io")
        local log, status = tell_until_failure(disk)
        if disk:counts().failed == 0 then
          assert.equal(8, log:events().durable)
          break
        end
        local events = log:events()
        failures = failures + 1
        if status ~= "ok" then
          assert.equal("io", status)
        elseif kind ~= "any" or events.failed then
          assert.equal("io", events.failed)
          assert.truthy(events.text:find("^log%-"), events.text)
          log:persist { ticket = 99, term = 9 } -- accepted, but ignored
          disk:drain()
          assert.equal(events.durable, log:events().durable)
          log:close()
          assert.is_true(log:events().closed)
        end
        assert.equal(0, log:free())
        disk:kill()
        -- Reopening the log finds every entry that was durable.
        log = harness.opened(disk, { seed = 5 })
        assert.is_true(log:told().last >= events.durable + 1)
        assert.equal(0, log:free())
        nth = nth + 1
      end
      assert.is_true(failures > 10)
    end)
  end)
end
