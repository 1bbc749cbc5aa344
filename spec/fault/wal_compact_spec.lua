-- SPDX-License-Identifier: MIT
--
-- wal_compact_spec - segments covered by a snapshot are removed, and a log that
-- was reset for a snapshot continues after the snapshot's index.
--
-- The log has several segments of 4 KiB. Power fails after each disk request,
-- and the disk keeps either all or none of the unsynced data.

local harness = require "spec.support.wal_harness"

-- Writes entries 2 to 'last', one per batch, across several segments.
local function filled(last, options)
  local log, disk = harness.fresh(options)
  for index = 2, last do
    harness.write(log, disk, index, 3, { index, index, 700 })
  end
  return log, disk
end

local function segments(disk)
  local names = {}
  for _, name in ipairs(disk:names()) do
    if name:match("^log%-%d") then names[#names + 1] = name end
  end
  return names
end

local function read_back(log, first, last)
  local status, entries = log:read(first, last + 1 - first)
  assert(status == "ok", entries)
  for i, bytes in ipairs(entries) do
    assert.equal(harness.entry(first + i - 1, 3, 700), bytes)
  end
  return #entries
end

describe("wal: compact", function()
  it("removes fully covered segments, oldest first", function()
    local log, disk = filled(30)
    local before = segments(disk)
    assert.is_true(#before > 6)
    log:compact(12)
    disk:drain()
    local after = segments(disk)
    assert.is_true(#after < #before)
    assert.not_equal(before[1], after[1])
    assert.equal(before[#before], after[#after])
    assert.is_true(read_back(log, 13, 30) > 0)
    assert.equal(#after, log:status().segments)
    harness.close(log, disk)
  end)

  it("keeps what is not covered, and counts the bytes that are left",
    function()
      local log, disk = filled(30)
      local bytes = log:status().bytes
      log:compact(12)
      disk:drain()
      local left = log:status().bytes
      harness.close(log, disk)
      log = harness.opened(disk, { covered = 12 })
      local told = log:told()
      assert.is_true(left < bytes)
      assert.is_true(told.base > 0 and told.base <= 12)
      assert.equal(30, told.last)
      assert.equal(1, told.configuration)
      assert.equal(3, told.term)
      assert.equal(told.base + 1, told.runs[1].first)
      read_back(log, told.base + 1, 30)
      local status = log:read(told.base, 1)
      assert.equal("invalid", status)
      harness.close(log, disk)
    end)

  it("counts the bytes that are left, of segments of any size", function()
    local log, disk = harness.fresh()
    for index = 2, 40 do
      local size = index % 5 == 0 and 500 * index or 700
      harness.write(log, disk, index, 3, { index, index, size })
      if index % 6 == 0 then
        log:compact(index - 2)
        disk:drain()
        local sum = 0
        for _, name in ipairs(segments(disk)) do
          sum = sum + #disk:contents(name)
        end
        assert.equal(sum, log:status().bytes, index)
      end
    end
    harness.close(log, disk)
  end)

  it("removes a segment that is open for reading", function()
    local log, disk = filled(30)
    local before = segments(disk)
    read_back(log, 2, 2)
    log:compact(12)
    disk:drain()
    assert.not_equal(before[1], segments(disk)[1])
    harness.close(log, disk)
  end)

  -- The reader's segment and the smaller spare must both be closed, but the log
  -- can close only one file at a time.
  it("removes a segment open for reading while the spare is replaced",
    function()
      local steps, ended = 0, false
      while not ended do -- compacts after each disk request of the write
        local log, disk = filled(14)
        local oldest = segments(disk)[1]
        read_back(log, 2, 2)
        assert.equal("ok", log:persist { ticket = 15, term = 3, first = 15,
          entries = { harness.entry(15, 3, 10000) } }) -- exceeds the spare
        for _ = 1, steps do
          ended = not disk:step()
        end
        log:compact(12)
        disk:drain()
        assert.equal(15, log:events().durable)
        assert.not_equal(oldest, segments(disk)[1])
        harness.close(log, disk)
        steps = steps + 1
      end
      assert.is_true(steps > 5)
    end)

  it("never removes the segment that is written to", function()
    local log, disk = filled(30)
    log:compact(30)
    disk:drain()
    assert.is_true(#segments(disk) >= 1)
    for index = 31, 60 do
      harness.write(log, disk, index, 3, { index, index, 700 })
      log:compact(index)
      disk:drain()
    end
    assert.is_true(#segments(disk) <= 3)
    harness.close(log, disk)
    log = harness.opened(disk, { covered = 60 })
    assert.equal(60, log:told().last)
    harness.close(log, disk)
  end)

  it("treats missing segments as damage unless a snapshot covers them",
    function()
      local log, disk = filled(30)
      log:compact(12)
      disk:drain()
      harness.close(log, disk)
      local status, text = harness.refused(disk)
      assert.equal("corrupt", status)
      assert.truthy(text:find("the file is missing", 1, true))
      assert.truthy(text:find(segments(disk)[1], 1, true))
    end)

  it("a segment missing in between is damage, unless all before is covered",
    function()
      local log, disk = filled(30)
      harness.close(log, disk)
      disk:remove(segments(disk)[3])
      for _, covered in ipairs { 0, 4 } do
        local status, text = harness.refused(disk, { covered = covered })
        assert.equal("corrupt", status)
        assert.truthy(text:find("the file is missing", 1, true))
      end
      -- A gap is accepted if a snapshot covers it. Such a gap arises when a
      -- power loss undoes the removal of an older segment.
      log = harness.opened(disk, { covered = 30 })
      assert.equal(30, log:told().last)
      assert.is_true(log:told().base > 4)
      harness.close(log, disk)
    end)

  it("keeps truncations in effect after their segments are removed",
    function()
      local log, disk = filled(30)
      harness.write(log, disk, 31, 4, { 20, 24, 700 })
      log:compact(19)
      disk:drain()
      harness.close(log, disk)
      log = harness.opened(disk, { covered = 19 })
      assert.same({ 19, 24 }, { log:told().base, log:told().last })
      harness.close(log, disk)
      assert.equal("corrupt", (harness.refused(disk, { covered = 18 })))
    end)

  for name, reset in pairs { truncation = false, reset = true } do
    it("keeps uncovered entries until their " .. name .. " is durable",
      function()
        for covered = 10, 13 do -- some of these are within a segment
          for _, code in ipairs { "io", "disk_full" } do
            local log, disk = filled(20)
            log:compact(covered)
            disk:drain()
            disk:fail("write", 0, code)
            log:persist { ticket = 21, term = 4, first = covered + 1,
              reset = reset, entries = {} }
            disk:drain()
            assert.equal(20, log:events().durable)
            local image = disk:copy()
            image:kill()
            local other = harness.opened(image, { covered = covered })
            assert.is_true(other:told().base <= covered)
            harness.close(other, image)
            if code == "disk_full" then -- the log retries the write later
              log:pass(1000000)
              disk:drain()
              assert.same({ 21, 2 }, { log:events().durable, #segments(disk) })
            end
            log:free()
          end
        end
      end)
  end

  it("does not need a truncated configuration, wherever segments end",
    function()
      for at = 8, 14 do
        local log, disk = filled(at)
        assert.equal("ok", log:persist { ticket = at + 1, term = 3,
          first = at + 1, entries = {
            harness.entry(at + 1, 3, 60, harness.CONFIGURATION) } })
        disk:drain()
        for index = at - 1, at + 12 do
          harness.write(log, disk, index + 3, 4, { index, index, 700 })
          log:compact(at - 2)
          disk:drain()
        end
        harness.close(log, disk)
        log = harness.opened(disk, { covered = at - 2 })
        assert.equal(at + 12, log:told().last)
        assert.is_true(log:told().configuration <= 1)
        harness.close(log, disk)
      end
    end)

  it("does not remove a segment during a read", function()
    local log, disk = filled(30)
    assert.equal(1, read_back(log, 5, 5))
    log:compact(12)
    disk:drain()
    assert.is_true(read_back(log, 20, 20) == 1)
    harness.close(log, disk)
  end)
end)

describe("wal: reset", function()
  it("empties the log, which continues after the snapshot", function()
    local log, disk = filled(10)
    assert.equal("ok", log:persist { ticket = 11, term = 5, first = 101,
      reset = true, entries = {} })
    disk:drain()
    assert.equal(11, log:events().durable)
    assert.equal("invalid", (log:read(5, 1)))
    harness.write(log, disk, 12, 5, { 101, 103, 700 })
    harness.close(log, disk)
    log = harness.opened(disk, { covered = 100 })
    local told = log:told()
    assert.same({ 100, 103, 5, 0 },
      { told.base, told.last, told.term, told.configuration })
    harness.close(log, disk)
  end)

  it("removes the earlier segments", function()
    local log, disk = filled(30)
    log:persist { ticket = 31, term = 5, first = 101, reset = true,
      entries = {} }
    disk:drain()
    for index = 101, 120 do
      harness.write(log, disk, index, 5, { index, index, 700 })
    end
    log:compact(100)
    disk:drain()
    harness.close(log, disk)
    log = harness.opened(disk, { covered = 100 })
    assert.same({ 100, 120 }, { log:told().base, log:told().last })
    harness.close(log, disk)
  end)

  it("to an implausibly high index counts as damage", function()
    for _, case in ipairs { { 2 ^ 52, "ok" }, { 2 ^ 52 + 1, "corrupt" } } do
      local log, disk = filled(10)
      log:persist { ticket = 11, term = 5, first = case[1], reset = true,
        entries = {} }
      disk:drain()
      harness.close(log, disk)
      log = harness.log(disk, { covered = 2 ^ 53 - 1 })
      assert.equal(case[2], (log:open()))
      log:free()
    end
  end)
end)

-- Calls story.act(log) and cuts the power after the Nth disk request, for every
-- N. Then reopens the log with a snapshot up to index story.covered, and calls
-- story.judge to check it. Returns the number of crashes.
local function crash_everywhere(story)
  local steps, kept = 0, 0
  while true do
    for _, keep in ipairs { 0, 2 ^ 30 - 1 } do
      local log, disk = filled(14)
      story.act(log)
      local ended = false
      for _ = 1, steps do ended = not disk:step() or ended end
      if ended then return kept end
      disk:crash(keep)
      log:free()
      log = harness.opened(disk, { covered = story.covered })
      story.judge(log:told())
      log:free()
      disk:kill()
      kept = kept + 1
    end
    steps = steps + 1
  end
end

describe("wal: every crash while", function()
  it("segments are removed preserves the remaining entries",
    function()
      local judged = crash_everywhere {
        covered = 9,
        act = function(log) log:compact(9) end,
        judge = function(told)
          assert.equal(14, told.last)
          assert.is_true(told.base <= 9)
        end,
      }
      print(judged .. " crashes")
      assert.is_true(judged > 8)
    end)

  it("the log is emptied leaves it as it was, or empty", function()
    local judged = crash_everywhere {
      covered = 20,
      act = function(log)
        log:persist { ticket = 15, term = 5, first = 21, reset = true,
          entries = {} }
      end,
      judge = function(told)
        if told.term == 5 then
          assert.same({ 20, 20 }, { told.base, told.last })
        else
          assert.same({ 0, 14, 3 }, { told.base, told.last, told.term })
        end
      end,
    }
    assert.is_true(judged > 2)
  end)
end)

describe("wal: compact", function()
  it("stops the log when a segment cannot be removed", function()
    local log, disk = filled(30)
    disk:fail("any", 1)
    log:compact(12)
    disk:drain()
    assert.equal("io", log:events().failed)
    local text = log:events().text
    assert.truthy(text:find("^log%-0000000001: .*remov"), text)
    log:free()
  end)
end)
