-- SPDX-License-Identifier: MIT
--
-- A waiting query is answered when the state changes, wherever it waits.

local input = require "raft.internal.support.input"
local story = require "spec.ticks.story"
local workshop = require "spec.support.workshop"

local S, check = story.S, story.check
local ACQUIRE = { "acquire", "a", 3600 * S }

local function watch(client, wait, read)
  return client:start("query", { "owner", false },
    { read = read or "follower", wait = wait })
end

-- Returns the answer to a call, and the whole seconds until it has come.
local function timed(cluster, call)
  local began = cluster:now()
  local ok, answer, code = call:try()
  return { not ok and code or answer, math.floor((cluster:now() - began) / S) }
end

-- Starts a watcher whose query waits at member 'id'.
local function watch_at(cluster, id)
  for _, other in ipairs(cluster:others(id)) do
    cluster:cut("clients", other)
  end
  local call = watch(cluster:client(), "50s")
  cluster:sleep "4s"
  cluster:heal()
  return call
end

describe("a waiting query", function()
  for _, read in ipairs { "linear", "lease", "follower" } do
    it("is answered at a wake, or at the end of its wait: " .. read, function()
      check({ { false, 7 }, { "a", 0 } }, function(cluster)
        local client = cluster:client()
        local ended = timed(cluster, watch(client, "7s", read))
        local call = watch(client, "30s", read)
        cluster:sleep "10s"
        client:propose(ACQUIRE)
        return { ended, timed(cluster, call) }
      end, { lease = read == "lease" and "200ms" or nil })
    end)
  end

  it("is answered at once if it is stale, or has no wait", function()
    check({ { false, 0 }, { false, 0 } }, function(cluster)
      return { timed(cluster, watch(cluster:client(), "9s", "stale")),
               timed(cluster, watch(cluster:client())) }
    end)
  end)

  it("waits only for the rest of its time at a new leader", function()
    check({ false, 4 }, function(cluster, leader)
      local call = watch(cluster:client(), "10s", "linear")
      cluster:sleep "5500ms"
      cluster:kill(leader)
      return timed(cluster, call)
    end)
  end)

  it("obeys the limits wait and waits, and not the limit reads", function()
    check({ "overloaded", false, { false, 2 } }, function(cluster)
      local client = cluster:client()
      local first = watch(client, "1min", "linear")
      cluster:sleep "100ms"
      watch(client, "1min", "linear")
      cluster:sleep "100ms"
      local refused = client:start("query", { "owner", false },
        { wait = "500ms", timeout = "1us" })
      return { select(3, refused:try()), client:query { "owner" },
               timed(cluster, first) }
    end, { limits = { waits = 2, reads = 1, wait = "3s" } })
  end)

  it("leaves a member that is cut off", function()
    check({ "a", true }, function(cluster, leader)
      local id = cluster:others(leader)[1]
      local call = watch_at(cluster, id)
      cluster:partition({ id }, cluster:others(id))
      cluster:client():propose(ACQUIRE)
      local got = timed(cluster, call)
      return { got[1], got[2] < 5 }
    end, { bug = "parked_without_leader", caught = "parked_has_leader" })
  end)

  it("runs again when its member installs a snapshot", function()
    check({ "a", 0 }, function(cluster, leader)
      local id, client = cluster:others(leader)[1], cluster:client()
      local call = watch_at(cluster, id)
      client:try("propose", {}) -- opens the session, and ends the idling
      cluster:cut(leader, id)
      local calls = { client:start("propose", ACQUIRE) }
      for i = 2, 60 do
        calls[i] = client:start("propose", { "acquire", ("x"):rep(900), i })
      end
      for _, one in ipairs(calls) do
        one:wait()
      end
      cluster:snapshot(leader)
      cluster:heal()
      return timed(cluster, call)
    end, { limits = { retained_entries = 1, cached_bytes = 256 },
           bug = "no_wake_after_restore", caught = "no_lost_wake" })
  end)

  it("runs again after an upgrade", function()
    local path = workshop.write((input.read(story.LEASE)
      :gsub("owner or false", 'owner or "nobody"')))
    finally(function() os.remove(path) end)
    check({ "nobody", 0 }, function(cluster)
      local call = watch(cluster:client(), "50s")
      cluster:sleep "1s"
      assert(cluster:upgrade(path))
      return timed(cluster, call)
    end)
  end)

  it("shows a wake that the machine lacks", function()
    local path = workshop.write((input.read(story.LEASE)
      :gsub('entry.wake "owner"', "")))
    finally(function() os.remove(path) end)
    check("no_lost_wake", function(cluster)
      watch(cluster:client(), "50s")
      cluster:sleep "1s"
      cluster:client():propose(ACQUIRE)
    end, { machine = path })
  end)

  it("lets the cluster settle, and is in the recorded schedule", function()
    local _, result = story.run(function(cluster)
      watch(cluster:client(), "50min")
    end, { record = true, limits = { wait = "1h" } })
    assert.is_true(result.ok)
    assert.is_true(result.now < 600 * S)
    local waits = {}
    for _, row in ipairs(result.schedule.schedule) do
      waits[#waits + 1] = row.wait
    end
    assert.same({ 3000 * S }, waits)
  end)
end)
