-- SPDX-License-Identifier: MIT
--
-- A new log fails to open twice, at each pair of requests. Meanwhile its disk
-- becomes full. What it writes afterwards must survive a power loss.

local harness = require "spec.support.wal_harness"

local NEVER = 1000000 -- more requests than any start makes

-- Returns a copy of the disk after a start whose nth request has failed, or nil
-- if a start makes fewer requests. 'mask' says which changes the failure keeps.
local function after_failed_start(original, nth, mask)
  local disk = original:copy()
  disk:choose(mask)
  disk:fail("any", nth, "io")
  local failed, log = disk:counts().failed, harness.log(disk)
  log:open()
  disk:drain()
  log:free()
  disk:kill()
  if disk:counts().failed == failed then
    return nil
  end
  return disk
end

local function check_durable(disk, story)
  local log = harness.opened(disk)
  assert.equal("ok", log:persist { ticket = 2, term = 7 })
  disk:drain()
  assert.equal(2, log:events().durable, story)
  log:free()
  disk:crash(0)
  log = harness.opened(disk)
  assert.equal(7, log:told().term, story)
  harness.close(log, disk)
  assert.is_nil(table.concat(disk:names(), " "):find "moved", story)
end

describe("wal: first starts that fail, and a full disk #slow", function ()
  for mask = 0, 3 do
    it("lose no later term, with mask " .. mask, function ()
      local made, moved = harness.made(), 0
      for first = 0, NEVER do
        local once = after_failed_start(made, first, 0)
        if not once then
          break
        end
        once:capacity(1)
        for second = 0, NEVER do
          local twice = after_failed_start(once, second, mask)
          if not twice then
            break
          elseif twice:names()[1] == "log-moved" then
            moved = moved + 1
          end
          local story = ("requests %d and %d"):format(first, second)
          check_durable(twice:copy(), story)
          twice:crash(mask)
          check_durable(twice, story .. ", then a power loss")
        end
      end
      assert.is_true(moved > 0)
    end)
  end
end)

describe("wal: an old log-moved beside the first segment", function ()
  it("is removed, and does not replace the segment", function ()
    local disk = harness.made()
    local old = disk:contents "log-0000000001"
    check_durable(disk, "no fault")
    disk:put("log-moved", old)
    local log = harness.opened(disk)
    assert.equal(7, log:told().term)
    harness.close(log, disk)
    assert.not_matches("moved", table.concat(disk:names(), " "))
  end)
end)

describe("wal: a first start on a full disk, with a spare segment", function ()
  -- As if the first start had ended before it wrote a second batch.
  local function with_spare()
    local disk = harness.made()
    local first = disk:contents "log-0000000001"
    local log = harness.opened(disk)
    harness.close(log, disk)
    disk:put("log-0000000001", first)
    assert.truthy(disk:contents "log-0000000002")
    disk:capacity(1)
    return disk
  end

  -- Calls check(disk, spare) after each power loss that leaves log-moved.
  local function each_loss(check)
    local disk, count = with_spare(), 0
    local spare = disk:contents "log-0000000002"
    for nth = 0, NEVER do
      local stopped = after_failed_start(disk, nth, 0)
      if not stopped then
        break
      end
      for mask = 0, 63 do
        local lost = stopped:copy()
        lost:crash(mask)
        if table.concat(lost:names(), " "):find "moved" then
          count = count + 1
          check(lost, spare)
        end
      end
    end
    assert.is_true(count > 0)
  end

  it("has removed the spare for good before it moves the log", function ()
    each_loss(function (disk)
      assert.not_matches("0002", table.concat(disk:names(), " "))
    end)
  end)

  it("keeps the log if a failed sync brings the spare back", function ()
    each_loss(function (disk, spare)
      disk:capacity(0)
      disk:put("log-0000000002", spare)
      check_durable(disk, "the spare is back")
    end)
  end)
end)
