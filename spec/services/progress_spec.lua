-- SPDX-License-Identifier: MIT
--
-- The options churn, broken and within of the workloads for services: what
-- excuses a wait, and what does not.

local raft = require "raft"
local story = require "spec.ticks.story"
local workshop = require "spec.support.workshop"

local nemesis = raft.nemesis

local function run(name, options, given)
  given = given or {}
  given.workload = raft.workload[name](options)
  given.machine = given.machine or given.workload.machine
  given.duration = given.duration or "6s"
  given.concurrency = given.concurrency or 3
  return raft.scenario(given):run { seed = 1, keep_traces = 0 }
end

local function verdict_of(...)
  local result = run(...)
  return result.violation and result.violation.text or result.unknown
    or result.not_applicable or "ok"
end

-- Returns the verdict on a ready-made service that 'source' has changed.
local function verdict_on(part, source, name, options, duration)
  local path = workshop.write(('local S = require("raft.service").new(('
    .. 'require "raft.services.%s"))\nlocal Part = require "raft.services.%s"\n'
    .. "%s\nreturn S"):format(part, part, source))
  local verdict = verdict_of(name, options,
    { machine = path, duration = duration })
  os.remove(path)
  return verdict
end

describe("the bound of a workload #once", function()
  for _, name in ipairs { "lock", "jobs", "watch" } do
    it("does not run without a majority: " .. name, function()
      assert.equal("ok", verdict_of(name, { keys = 1, ttl = "300ms",
        pause = "200ms", within = "3s" }, { duration = "11s",
          nemesis = nemesis.limit(1, nemesis.crash_all { lasts = "5s" }) }))
    end)
  end

  it("does not run during the lease of a dead holder", function()
    for _, name in ipairs { "lock", "jobs" } do
      assert.equal("ok", verdict_of(name, { keys = 1, ttl = "4s",
        pause = "1s", within = "2s" }, { duration = "40s", concurrency = 4 }))
    end
  end)

  it("runs after a ready-made fault that has changed nothing", function()
    assert.equal("ok", verdict_of("watch", { within = "2s" }, { nemesis =
      nemesis.limit(1, nemesis.disk { kind = "rot", every = "400ms" }) }))
  end)

  it("gives no verdict if the faults leave no time for it", function()
    assert.matches("^watch: option within: expected more than 2.000 s without",
      verdict_of("watch", { within = "2s", pause = "200ms" },
        { nemesis = nemesis.kill { every = "1s" } }))
  end)

  it("gives no verdict after a fault whose end it cannot know", function()
    local own = { run = function(_, cluster)
      cluster:sleep "1s"
      cluster:partition({ 1 }, { 2 }, { 3 })
    end }
    assert.matches("only faults of raft.nemesis",
      verdict_of("watch", { within = "2s" }, { nemesis = own }))
  end)

  it("finds a lease that lasts too long", function()
    assert.matches("client %d has waited %d%.%d+ s for the lock k1%. Expected"
      .. " it within 1%.000 s", verdict_on("lock", [[
        function S:after(_, ...) return Part.after(self, "9s", ...) end]],
      "lock", { keys = 1, ttl = "100ms", within = "1s" }))
  end)

  it("is not needed to find a lock that never becomes free", function()
    assert.matches("k1 never becomes free", verdict_on("lock",
      "function S:after() end", "lock", { keys = 1 }))
  end)

  it("finds a job that is offered late", function()
    assert.matches("for a job of k1", verdict_on("queue", [[
      function S:after(_, ...) return Part.after(self, "9s", ...) end]],
      "jobs", { keys = 1, ttl = "100ms", pause = "2s", within = "1s" }, "60s"))
  end)
end)

describe("the option broken #once", function()
  it("keeps two of five members broken, whatever the nemesis does", function()
    local workload, paused = raft.workload.watch { broken = "pause" }, {}
    local result = raft.scenario { members = 5, machine = workload.machine,
      workload = workload, duration = "5s", nemesis = { run = function(_, all)
        nemesis.crash_all { lasts = "100ms" }:run(all, nil, 2)
        all:sleep "1s"
        for _, id in ipairs(all:members()) do
          if all:status(id).paused then
            paused[#paused + 1] = id
          end
        end
      end } }:run { seed = 1 }
    assert.is_true(result.ok)
    assert.equal(2, #paused)
  end)

  it("needs a member to spare", function()
    assert.matches("at least 3 members",
      verdict_of("lock", { broken = "any" }, { members = 2 }))
  end)
end)

describe("a stalled machine", function()
  it("applies nothing until the faults end", function()
    story.check({ true, 0 }, function(cluster, leader)
      local id = cluster:others(leader)[1]
      local function lag()
        return cluster:status(leader).applied - cluster:status(id).applied
      end
      cluster:machine(id, { stalls = true })
      cluster:client():propose { "acquire", "a", 3600 * story.S }
      cluster:sleep "1s"
      local during = lag()
      cluster:heal_all()
      cluster:sleep "1s"
      return { during > 0, lag() }
    end)
  end)
end)
