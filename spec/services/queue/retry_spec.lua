-- SPDX-License-Identifier: MIT
--
-- A client that waits as long as a refusal says gets its permit.

local Crowd = require "spec.services.crowd"
local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"
local helper = require "spec.support.helper"
local mistakes = require "spec.services.mistakes"
local raft = require "raft"
local refusal = require "raft.internal.support.refusal"

local MS, S = 1000, 1000 * 1000
local RATE = 'S = service.new((require "raft.services.rate"))'

-- Returns the milliseconds that a refusal names, false if it names none, and
-- nil for a permit.
local function refused(rig, command)
  rig.index = rig.index + 1
  local results = assert(rig.machine:apply { { command = command,
    index = rig.index, time = rig.time } })
  rig.next_tick = results.next_tick
  if results[1].status ~= "ok" then
    local text, code = refusal.of_service(results[1].value, results[1].status)
    -- A member would move the time out of the text (core/wire/retry.h).
    local rest, ms = text:match "^(.*) %[retry_ms=(%d+)%]$"
    assert.same({ "permit would have to wait", "not_ready" },
      { rest or text, code })
    return ms ~= nil and tonumber(ms)
  end
end

-- Others use up the permits at random times, and some wait, also with another
-- count.
local function check_time(random)
  local crowd, count = Crowd.new(RATE), random:pick { 1, 3, 70 }
  local period = random:pick { 300 * MS, 2 * S }
  local permit = { "permit", "a+ 1", count, period .. "us" }
  while crowd.rig:apply { command = permit } do
    if random:one_in(math.ceil(count / 4)) then
      crowd:pass(random:integer(0, period / 80 / MS) * 10 * MS)
    end
  end
  for _ = 1, random:pick { 0, 1, 2, count, 2 * count + 1 } do
    crowd:join { "permit", permit[2], count + random:pick { 0, 0, 0, 1, -1 },
      permit[4] }
  end
  crowd:answer()
  local ms = refused(crowd.rig, permit)
  if ms ~= nil then
    assert.is_true(ms < (5 + 1 / count) * (period / MS + 150))
    crowd:pass(ms * MS)
    assert(refused(crowd.rig, permit) == nil, "too early")
  end
  crowd.rig.machine:close()
end

-- Each client has a name to itself, and sleeps as long as it is told.
local function storm(nemesis, is_steady, seed)
  local workload = { judge = function() return true end, retries = 0 }
  function workload.client(_, cluster, process)
    local client, sent = cluster:client { timeout = "1h" }, {}
    local permit, has_slept = { "permit", "p" .. process, process, "1s" }, false
    while cluster:is_running() do
      local now = cluster:now()
      local number = cluster:history():invoke(process, "permit", nil, nil, now)
      local ok, _, _, detail = client:try("propose", permit)
      cluster:history():ok(number, ok, cluster:now())
      if ok then
        sent[#sent + 1], has_slept = now, false
        local before = sent[#sent - process] or -math.huge
        assert(cluster:now() - before > 0.9 * S, "too many permits")
        cluster:sleep { "1ms", "300ms" }
      else
        assert(not (has_slept and is_steady), "too early")
        has_slept, workload.retries = true, workload.retries + 1
        cluster:sleep(detail.retry_ms .. "ms")
      end
    end
  end
  local result = raft.scenario { machine = "raft.services.rate",
    workload = workload, concurrency = 3, duration = "10s", nemesis = nemesis,
    accept = { "blind_judge" }, -- the clients check their own answers
  }:run { seed = seed, keep_traces = 0 }
  return result.ok and workload.retries > 3
    or result.violation and result.violation.text or result.unknown
end

-- Only about every second seed shows a time that follows the wall clock.
local function storms_of_jumps()
  for seed = 1, 8 do
    local verdict = storm(raft.nemesis.clock { kind = "jump", by = "9s",
      every = { "100ms", "400ms" } }, true, seed)
    if verdict ~= true then
      return verdict
    end
  end
  return true
end

describe("the time in the refusal of a permit", function()
  it("is that of the permit which makes room", function()
    local rig = Rig.new(RATE)
    for _ = 1, 3 do
      rig:run("permit", "a", 3, "10s")
      rig:pass(S)
    end
    assert.near(7050, refused(rig, { "permit", "a", 3, "10s" }), 10)
    assert.near(9050, refused(rig, { "permit", "a", 1, "10s" }), 10)
    assert.is_false(refused(rig, { "permit", "a", 0, "10s" }))
  end)

  it("ignores the permits and waiters of other periods", function()
    local rig = Rig.new(RATE)
    for _, period in ipairs { "1h", "10s", "9s" } do
      rig:run("permit", "a", 1, period)
    end
    rig:run("line.try", { "permit", "a", 1, "1h" })
    assert.near(10050, refused(rig, { "permit", "a", 1, "10s" }), 15)
    assert.near(9050, refused(rig, { "permit", "a", 1, "9s" }), 15)
  end)

  it("has the slice that a waiter's permit may prolong", function()
    local rig, permit = Rig.new(RATE), { "permit", "a", 65, "64s" }
    repeat until not rig:apply { command = permit }
    local alone = refused(rig, permit)
    rig:run("line.try", permit)
    assert.near(alone + 1000, refused(rig, permit), 10)
  end)

  it("cannot be imitated by a handler's own message", function()
    local rig = Rig.new(RATE .. [[
      function S.command:say(text) self:refuse("not_ready", text) end
    ]])
    local text = "permit would have to wait [retry_ms=9]"
    local results = assert(rig.machine:apply { { command = { "say", text },
      index = rig.index + 1, time = rig.time } })
    assert.equal("refused(not_ready): " .. text .. ".", results[1].value)
  end)

  it("is never too early, whoever waits", function()
    helper.check(25, check_time)
  end)

  it("holds while clocks jump; the rate holds under all faults #slow",
  function()
    assert.equal(true, storms_of_jumps())
    assert.equal(true, storm(raft.nemesis.everything {}, false, 1))
  end)

  it("is missing for permits of the first library", function()
    local old = first_library.rig(RATE)
    local permit = { "permit", "a", 1, "1s" }
    old:run("permit", "a", 1, "1h")
    local rig = Rig.new(RATE .. [[
      function S.query:refills() return service.map(self, "rate.refills") end
    ]])
    assert(rig:restore(old))
    assert.same({}, rig:ask "refills")
    assert.is_false(refused(rig, permit))
    rig:pass(3600 * S)
    assert.is_nil(refused(rig, permit))
    assert.near(1050, refused(rig, permit), 10)
  end)
end)

describe("the checks of that time #once", function()
  for _, row in ipairs {
    { "waiters that are overlooked", " + waiters % count", "" },
    { "rounds that are overlooked", "math.floor(waiters / count)", "0" },
  } do
    it("find " .. row[1], function()
      assert.matches("too early", mistakes.in_machine("services/rate.lua",
        row[2], row[3], function()
          return (select(2, pcall(function()
            for seed = 1, 100 do
              check_time(helper.random(seed))
            end
          end)))
        end))
    end)
  end

  it("find a time that follows the wall clock", function()
    assert.matches("too early", mistakes.in_machine("services/rate.lua",
      "math.max(longest, left)", "math.max(longest, left - self:time()"
        .. " + self._service.timers.wall)", storms_of_jumps))
  end)
end)
