-- SPDX-License-Identifier: MIT
--
-- every_verb.lua - scripts that use each fault method of the cluster, with and
-- without an effect. The simulator and real processes must agree on them.
--
-- A line that ends with the name of a doubt must raise that doubt, and no other
-- line may raise one.

local input = require "raft.internal.support.input"
local raft = require "raft"

local every_verb = { SCRIPTS = {} }

local function script(name, options, run)
  options.name = name
  function options.run(cluster)
    local client = cluster:client { timeout = "60s" }
    local function write(count) -- until all running members have it
      for _ = 1, count or 1 do
        client:propose { "add", "x", 1 }
      end
      local commit = cluster:status(cluster:await_leader()).commit
      for _, id in ipairs(cluster:members()) do
        local status = cluster:status(id)
        assert(status.state ~= "up" or status.paused or status.leader == 0
          or cluster:wait_until(function()
            return (cluster:status(id).applied or commit) >= commit
          end))
      end
    end
    cluster:await_leader()
    write()
    cluster:settle()
    local leader = cluster:await_leader()
    run(cluster, write, leader, cluster:others(leader)[1], client)
  end
  table.insert(every_verb.SCRIPTS, { options = options, run = run })
end

script("processes", {}, function(cluster, write, _, follower)
  cluster:resume(follower) -- idle_undo
  cluster:start(follower) -- idle_undo
  cluster:restart(follower) -- idle_step
  cluster:heal_all() -- idle_undo
  cluster:pause(follower)
  cluster:pause(follower) -- idle_step
  cluster:sleep "1ms"
  cluster:resume(follower)
  cluster:kill(follower)
  cluster:kill(follower) -- idle_step
  cluster:crash(follower) -- idle_step
  cluster:lose_names(follower) -- idle_step
  cluster:pause(follower) -- idle_step
  cluster:restart(cluster:members()) -- one of them is enough
  cluster:crash(follower)
  cluster:start(follower)
  cluster:lose_names(follower)
  cluster:heal_all()
  write()
end)

script("links", {}, function(cluster, write, leader, follower, client)
  cluster:heal() -- idle_undo
  cluster:mend(leader, follower) -- idle_undo
  cluster:join(leader, follower) -- idle_undo
  cluster:slow_link(leader, follower, false) -- idle_undo
  cluster:cut(leader, leader) -- idle_step
  cluster:reset("clients", leader)
  cluster:reset(leader, follower)
  write()
  cluster:slow_link(leader, follower, "20ms")
  write(3)
  cluster:slow_link(leader, follower, false)
  cluster:cut(leader, follower)
  cluster:cut(leader, follower)
  cluster:sleep "500ms"
  cluster:mend(leader, follower)
  cluster:mend(leader, follower)
  cluster:mend(leader, follower) -- idle_undo
  cluster:cut("clients", leader)
  cluster:cut("clients", leader)
  cluster:client(leader, { only = true, timeout = "500ms" }):try("query", {})
  cluster:heal()
  cluster:mend("clients", leader) -- idle_undo
  cluster:partition(follower, cluster:others(follower))
  client:propose { "set", "y", 1 }
  cluster:sleep "500ms"
  cluster:join(follower, cluster:others(follower))
  cluster:kill(follower)
  cluster:sleep "100ms"
  cluster:reset(follower, "clients") -- idle_step
  cluster:slow_link(follower, "clients", "1ms") -- idle_step
  cluster:cut(follower, "clients") -- idle_step
  cluster:heal()
end)

script("network", {}, function(cluster, write)
  cluster:network { loss = false } -- idle_undo
  cluster:network { delay = { "1ms", "2ms" }, reorder_by = "2ms" }
  cluster:network { duplicate = "50%", reorder = "50%", tail = "50%" }
  cluster:network { tail_by = "5ms" }
  write(10)
  cluster:network { loss = "100%" }
  cluster:sleep "500ms"
  cluster:network { loss = false, corrupt = "100%" }
  cluster:sleep "1s"
  cluster:heal_all()
  write()
  cluster:kill(cluster:members())
  cluster:network { corrupt = "1%" } -- idle_step
  cluster:network { corrupt = "0%" }
end)

script("devices", {}, function(cluster, write, _, follower)
  cluster:disk(follower, { slow = false }) -- idle_undo
  cluster:disk(follower, {}) -- idle_step
  cluster:clock(follower, { drift = false }) -- idle_undo
  cluster:clock(follower, { drift = "3%", skew = "1s", jump = "-1s" })
  cluster:disk(follower, { slow = "20ms" })
  cluster:disk(follower, { full = "1GiB" }) -- idle_step
  write(3)
  cluster:disk(follower, { slow = false, full = false, lies = true })
  write(3)
  cluster:disk(follower, { lies = false })
  write(3)
  cluster:disk(follower, { fail = 1000 }) -- idle_step
  cluster:disk(follower, { fail = false })
  cluster:disk(follower, { fail = true })
  write(3)
  assert(cluster:wait_until(function()
    return cluster:status(follower).code
  end))
  cluster:disk(follower, { slow = "1ms" }) -- idle_step
  cluster:disk(follower, { lies = true }) -- idle_step
  cluster:heal_all()
  write()
end)

script("requests", { sim_options = { spares = 1 }, members = 3 },
function(cluster, write, leader, follower, client)
  assert(cluster:transfer(leader)) -- idle_undo
  assert(cluster:set_members { 3, 2, 1 }) -- idle_undo
  assert(not cluster:transfer(4)) -- refused_step
  assert(cluster:transfer(follower) and cluster:leader() == follower)
  assert(cluster:set_members({ 1, 2, 3 }, 4)) -- at a new leader
  local status = cluster:status(cluster:leader())
  assert(table.concat(status.voters) == "123" and status.learners[1] == 4)
  assert(#status.outgoing == 0)
  assert(cluster:transfer() and cluster:leader() ~= follower)
  write()
  assert(cluster:snapshot(follower))
  assert(cluster:snapshot(follower)) -- idle_undo
  client:query({ "get", "x" }, { read = "lease" }) -- idle_step
  cluster:kill(follower)
  assert(not cluster:snapshot(follower)) -- refused_step
  assert(not cluster:transfer(follower, { timeout = "1s" })) -- refused_step
  assert(not cluster:undo_set_back(follower)) -- idle_undo
  assert(cluster:set_members(cluster:others(follower)))
  assert(not cluster:set_members { 1, 2, 3, 4 }) -- refused_step
end)

script("losses", { sim_options = { set_back = 1 } },
function(cluster, write, leader, follower, client)
  assert(cluster:wait_until(function() return cluster:wipe(follower) end))
  assert(not cluster:wipe(leader)) -- refused_step
  assert(not cluster:rot(leader)) -- refused_step
  assert(not cluster:set_back(leader)) -- refused_step
  cluster:disk(follower, { full = "0KiB" }) -- idle_step
  cluster:disk(leader, { full = true })
  assert(not cluster:client():try("propose", { "set", "x", 0 }))
  cluster:disk(leader, { full = false })
  assert(cluster:wait_until(function() -- the leader notices that a little later
    return client:try("propose", { "set", "x", 0 })
  end))
  write()
end)

local LINES = {}
for line in assert(input.read "spec/support/every_verb.lua"):gmatch "(.-)\n" do
  table.insert(LINES, line)
end

--- Returns a script's scenario, and its doubts as sorted strings "LINE NAME".
function every_verb.open(one)
  local info, expected = debug.getinfo(one.run, "S"), {}
  for at = info.linedefined, info.lastlinedefined do
    local name = LINES[at]:match "%-%- (%l+_%l+)$"
    if name then
      table.insert(expected, at .. " " .. name)
    end
  end
  table.sort(expected)
  return raft.scenario(one.options), expected
end

--- Returns the doubts of a result in the same form.
function every_verb.doubts_of(result)
  assert(not (result.violation or result.not_applicable),
    result.not_applicable or (result.violation or {}).text)
  local found = {}
  for _, doubt in ipairs(result.doubts or {}) do
    table.insert(found, doubt.text:match ":(%d+): " .. " " .. doubt.name)
  end
  table.sort(found)
  return found
end

return every_verb
