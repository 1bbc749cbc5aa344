-- SPDX-License-Identifier: MIT
--
-- device_stories.lua - scenarios with broken disks and clocks, which must end
-- alike in the simulator and on real processes.

local FRAME = [[
return require("raft").scenario {
  accept = { "refused_step" }, %s
run = function(cluster)
  local client = cluster:client { timeout = "60s" }
  client:propose { "set", "x", 0 }
  cluster:settle()
  local leader = cluster:await_leader()
  local one, two = cluster:others(leader)[1], cluster:others(leader)[2]
  local function await(id, field, value)
    assert(cluster:wait_until(function()
      return cluster:status(id)[field] == value
    end, "60s"), field)
  end
  local function refuses(pattern, ok, message)
    assert(not ok and message:find(pattern), message)
  end
  local function await_faults() -- a real member reads them before it answers
    for id = 1, 3 do cluster:status(id) end
  end
%s
end }
]]

local stories = {}

-- 'failure' is a pattern for the output; without one, the scenario passes.
local function add(name, body, more)
  more = more or {}
  table.insert(stories, { name = name, failure = more.failure,
    source = FRAME:format(more.fields or "", body) })
end

add("a follower loses its disk", [[
  assert(cluster:wipe(one))
  cluster:start(one)
  await(one, "code", "wiped")
  refuses("already lost", cluster:rot(one))
  refuses("^a quorum might not recover$", cluster:wipe(two))
  assert(client:query { "get", "x" } == 0)]])

add("a follower is set back", [[
  assert(cluster:set_back(one))
  cluster:start(one)
  await(one, "code", "rolled_back")
  assert(client:query { "get", "x" } == 0)]],
  { fields = "sim_options = { set_back = 1 }," })

add("a follower's log rots", [[
  for n = 1, 5 do client:propose { "set", "x", n } end
  cluster:settle()
  assert(cluster:rot(one))
  cluster:start(one)
  assert(client:query { "get", "x" } == 5)]])

add("no disk is lost after a change of the members", [[
  cluster:set_members({ leader, one }, { two })
  refuses("members have changed", cluster:wipe(one))]])

add("a follower's disk lies", [[
  cluster:disk(one, { lies = true })
  await_faults()
  for n = 1, 20 do client:propose { "set", "x", n } end
  await(one, "commit", cluster:status(leader).commit)
  refuses("^a quorum might not recover$", cluster:wipe(two))
  cluster:crash(one)
  cluster:start(one)
  await(one, "state", "stopped")
  assert(client:query { "get", "x" } == 20)]])

add("a lying disk loses nothing in a kill", [[
  cluster:disk(one, { lies = true })
  await_faults()
  for n = 1, 5 do client:propose { "set", "x", n } end
  await(one, "commit", cluster:status(leader).commit)
  cluster:kill(one)
  cluster:start(one)
  client:propose { "set", "x", 6 }
  await(one, "commit", cluster:status(leader).commit)]])

add("a lying disk loses a write while the leader is down", [[
  cluster:kill(two)
  cluster:disk(one, { lies = true })
  await_faults()
  client:propose { "set", "x", 1 }
  cluster:kill(leader)
  cluster:pause(one) -- a real process then saves nothing in its crash
  cluster:crash(one)
  cluster:start(one)
  cluster:start(two)
  assert(client:query { "get", "x" } == 1)]],
  { failure = "amnesia: member %d took part before" })

add("all disks lie", [[
  for id = 1, 3 do cluster:disk(id, { lies = true }) end
  await_faults()
  for n = 1, 20 do client:propose { "set", "x", n } end
  for id = 1, 3 do cluster:crash(id) end
  for id = 1, 3 do cluster:start(id) end
  assert(cluster:client():query { "get", "x" } == 20)]],
  { failure = "lost_majority: half or more of the members" })

add("clocks run at half and at twice the speed", [[
  cluster:clock(leader, { drift = "-50%" })
  cluster:clock(one, { drift = "100%" })
  cluster:clock(two, { drift = "100%" })
  await_faults()
  client:propose { "set", "x", 1 }
  cluster:partition(leader, { one, two })
  client:propose { "set", "x", 2 }
  cluster:heal()
  assert(client:query { "get", "x" } == 2)]])

add("full disks refuse the next write, until they have room", [[
  for id = 1, 3 do cluster:disk(id, { full = true }) end
  await_faults()
  local hasty = cluster:client { timeout = "500ms" }
  assert(not hasty:try("propose", { "set", "y", 1 }))
  cluster:kill(one)
  cluster:start(one)
  cluster:sleep "100ms"
  for id = 1, 3 do cluster:disk(id, { full = false }) end
  while not client:try("propose", { "set", "x", 1 }) do
    cluster:sleep "100ms"
  end]])

return stories
