-- SPDX-License-Identifier: MIT
--
-- A lease ends neither early nor never. Each bug in spec/bugs/ticks that
-- concerns ticks changes the outcome of one story.

local story = require "spec.ticks.story"
local workshop = require "spec.support.workshop"

local S, all, check = story.S, story.all, story.check

local function owner(client)
  local ok, answer
  repeat
    ok, answer = client:try("query", { "owner" })
  until ok
  return answer
end

-- Takes a lease of 10 s, and never renews it. Returns when it has ended.
local function dead_holder(fault)
  return function(cluster, leader)
    local client, began = cluster:client(), cluster:now()
    client:propose { "acquire", "a", 10 * S }
    cluster:sleep "200ms"
    local is_on = true
    local faults = cluster:spawn(function()
      repeat until not (fault(cluster, leader) and is_on)
    end)
    while owner(client) and cluster:now() < began + 30 * S do
      cluster:sleep "100ms"
    end
    local took = cluster:now() - began
    is_on = false
    faults:wait()
    return took < 10 * S and "early" or took < 30 * S and "in time" or "never"
  end
end

local function new_leader_every(time)
  return function(cluster)
    cluster:sleep(time)
    local leader = cluster:await_leader()
    cluster:transfer(leader == 1 and 2 or 1)
    return true
  end
end

describe("the lease of a dead holder ends in time", function()
  it("when all wall clocks jump", function()
    check("in time", dead_holder(function(cluster)
      all(cluster, "clock", { jump = "9s" })
    end), { bug = "tick_from_wall_clock", caught = "tick_not_early" })
  end)

  it("when two members lead in turns", function()
    check("in time", dead_holder(new_leader_every "700ms"),
      { bug = "count_across_terms", caught = "tick_not_early" })
  end)

  it("with a new leader every 3 s", function()
    check("in time", dead_holder(new_leader_every "3s"),
      { bug = "no_saving_ticks", caught = "never" })
  end)

  local function restart_from_snapshots(cluster)
    all(cluster, "snapshot")
    cluster:sleep "200ms"
    all(cluster, "kill")
    all(cluster, "restart")
  end

  it("after a restart from snapshots, without commands", function()
    check("in time", dead_holder(restart_from_snapshots))
    check(true, function(cluster, leader)
      cluster:client():propose { "acquire", "a", 8 * S }
      cluster:sleep "3s"
      local last = cluster:status(leader).last
      repeat -- until all have just applied a tick, so the snapshots are later
        cluster:sleep "10ms"
      until cluster:status(cluster:others(leader)[1]).applied > last
      cluster:sleep "100ms"
      restart_from_snapshots(cluster)
      return true
    end, { bug = "no_tick_after_restore", caught = "tick_comes" })
  end)

  it("across an upgrade", function()
    check("in time", dead_holder(function(cluster)
      assert(cluster:upgrade(story.LEASE, { machine_options = 2 }))
    end))
  end)
end)

-- Takes a lease of 10 s. Returns whether it is still held after a fault, when
-- its holder can renew it again.
local function living_holder(fault)
  return function(cluster)
    local client = cluster:client()
    client:propose { "acquire", "a", 10 * S }
    cluster:sleep "3s"
    fault(cluster)
    return owner(client) and "kept" or "lost"
  end
end

describe("a lease survives a time without service:", function()
  it("all members are down for 10 min", function()
    check("kept", living_holder(function(cluster)
      all(cluster, "crash")
      cluster:sleep "10min"
      all(cluster, "restart")
      cluster:sleep "3s"
    end))
  end)

  it("the only member is frozen for 60 s", function()
    check("kept", living_holder(function(cluster)
      cluster:pause(1)
      cluster:sleep "60s"
      cluster:resume(1)
      cluster:sleep "100ms"
    end), { members = 1, bug = "pause_counted", caught = "lost" })
  end)

  it("a sync takes 30 s", function()
    check("kept", living_holder(function(cluster)
      cluster:disk(1, { slow = "30s" })
      cluster:sleep "5s"
      cluster:disk(1, { slow = false })
      cluster:sleep "28s"
    end), { members = 1, bug = "stall_counted", caught = "lost" })
  end)

  it("all disks are full for 60 s", function()
    check("kept", living_holder(function(cluster)
      all(cluster, "disk", { full = true })
      cluster:sleep "60s"
      all(cluster, "disk", { full = false })
      cluster:sleep "2s"
    end), { limits = { segment_bytes = 8192 } })
  end)
end)

local function entries_in(cluster, time)
  local before = cluster:status(cluster:leader()).last
  cluster:sleep(time)
  return cluster:status(cluster:leader()).last - before
end

describe("ticks", function()
  it("are not written without a timer, and rarely for a late one", function()
    check({ 0, 10 }, function(cluster)
      local idle = entries_in(cluster, "10min")
      cluster:client():propose { "acquire", "a", 86400 * S }
      cluster:sleep "150s"
      return { idle, entries_in(cluster, "10min") }
    end, { members = 1 })
  end)

  local function with_machine(on_tick, expected, body)
    local path = workshop.write(workshop.around("end function M:restore() end"
      .. " function M:next_tick() return 0 end function M:on_tick() "
      .. on_tick, 'require "raft.semantics_3" '))
    finally(function() os.remove(path) end)
    check(expected, body, { machine = path })
  end

  it("are 10 ms apart, and let a cluster settle", function()
    with_machine("", true, function(cluster)
      local count = entries_in(cluster, "1s")
      return count > 30 and count <= 100 or count
    end)
  end)

  -- Members discard a new version unless the verdict is the next entry.
  it("wait while the members convert their states", function()
    with_machine("", true, function(cluster)
      for _, id in ipairs(cluster:members()) do
        cluster:disk(id, { slow = "50ms" })
      end
      return (cluster:upgrade(story.LEASE)) and true
    end)
  end)

  it("are 1 s apart while they fail", function()
    with_machine("error 'no'", 5, function(cluster)
      return entries_in(cluster, "5s")
    end)
  end)

  it("begin with a majority of a new cluster", function()
    local result = require "raft".scenario { machine = story.LEASE,
      run = function(cluster)
        cluster:crash(3)
        cluster:await_leader()
        local client = cluster:client()
        client:propose { "acquire", "a", 1000 }
        cluster:sleep "1s"
        assert(owner(client) == false, "the lease has not ended")
      end }:run()
    assert(result.ok, tostring(result))
  end)

  it("begin and end with upgrades from and to semantics 2", function()
    local path = workshop.write(workshop.around "end function M:restore()")
    finally(function() os.remove(path) end)
    check({ false, 0 }, function(cluster)
      local client = cluster:client()
      assert(cluster:upgrade(story.LEASE))
      client:propose { "acquire", "a", 1000 }
      cluster:sleep "1s"
      local ended = owner(client)
      client:propose { "acquire", "a", 5 * S }
      assert(cluster:upgrade(path))
      return { ended, entries_in(cluster, "10s") }
    end, { machine = path })
  end)
end)
