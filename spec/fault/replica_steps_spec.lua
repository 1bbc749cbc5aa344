-- SPDX-License-Identifier: MIT
--
-- Interrupts each job in which a member reads its own files, at every step. The
-- member may stop with a reason, but must lose and repeat no command.

local Trio = require "spec.support.trio"
local harness = require "spec.support.harness"

local SECOND = 1e6

-- Each job prepares a cluster. It returns the member to interrupt, and a
-- function that begins the job.
local JOBS = {
  { "starts", function (trio)
    trio.made:crash(trio.follower)
    return trio.follower, function () trio.made:start(trio.follower) end
  end },
  { "rebuilds its machine", function (trio)
    return trio.follower, function () trio:spoil(trio.follower) end
  end },
  { "sends old entries", function (trio)
    harness.cut_off(trio.made, trio.follower, true)
    trio:fill(4)
    return trio.leader, function () trio:reconnect() end
  end },
  { "sends a snapshot", function (trio)
    trio:leave_behind()
    return trio.leader, function () trio:reconnect() end
  end },
  { "installs a snapshot", function (trio)
    trio:leave_behind()
    return trio.follower, function () trio:reconnect() end
  end },
  { "upgrades", function (trio)
    return trio.follower, function () trio:upgrade { close_first = true } end
  end },
  { "undoes an upgrade", function (trio)
    return trio.follower, function ()
      trio.made:hold_machine(trio.leader, true)
      trio:upgrade { close_first = true, timeout_us = 0.3 * SECOND }
      trio.made:run(SECOND / 2)
      trio.made:hold_machine(trio.leader, false)
    end
  end },
}

-- Lets a job go on for 'count' requests to the disk. Returns false if the job
-- has fewer.
local function step(made, id, begin, count)
  made:hold_disk(id, true)
  begin()
  local done = 0
  for _ = 1, 20 do
    while done < count and made:step_disk(id) do
      done = done + 1
      made:settle()
    end
    if done == count then
      break
    end
    made:run(SECOND / 20)
  end
  return done == count
end

-- Each fault returns whether the job had an nth step. 'codes' has the errors
-- with which the member may stop.
local FAULTS = {
  { "the Nth disk request fails", function (made, id, begin, nth)
    made:fail_disk(id, "any", nth - 1)
    begin()
    made:run(SECOND)
    return made:fail_disk(id, "any") > 0
  end, codes = { io = true, corrupt = true } },
  { "the Nth allocation fails", function (made, id, begin, nth)
    local before = made:memory(id)
    made:fail_memory(id, nth)
    begin()
    made:run(SECOND / 2)
    made:fail_memory(id, 0)
    return made:memory(id) - before >= nth
  end, codes = { no_memory = true } },
  { "it is closed at the Nth disk request", function (made, id, begin, nth)
    local has_step = step(made, id, begin, nth - 1)
    made:close(id)
    made:hold_disk(id, false)
    made:settle()
    assert.equal("closed", (made:state(id)))
    assert.is_nil(made:read(id, "snapshot-new"))
    made:free(id)
    assert.equal(0, (select(2, made:memory(id))))
    return has_step
  end, codes = { closed = true } },
}

local function interrupt(job, fault, nth)
  local trio = Trio.new { cached_bytes = 1 }
  trio:fill(4)
  trio:snapshot(trio.follower)
  trio:fill(4)
  local id, begin = job[2](trio)
  local has_step = fault[2](trio.made, id, begin, nth)
  local state, code, text = trio.made:state(id)
  if state ~= "up" then
    assert(code == "ok" or fault.codes[code], code .. ": " .. text)
    trio:restart(id)
  end
  trio:assert_whole()
  return has_step
end

for _, job in ipairs(JOBS) do
  describe("#long a member that " .. job[1] .. " loses nothing if", function ()
    for _, fault in ipairs(FAULTS) do
      it(fault[1], function ()
        local nth = 1
        while interrupt(job, fault, nth) do
          nth = nth + 1
        end
        assert.is_true(nth > 1)
      end)
    end
  end)
end
