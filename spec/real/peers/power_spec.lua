-- SPDX-License-Identifier: MIT
--
-- Cuts the power of one host with the option 'peers' before each call that
-- changes its disk, and starts it again with the same options. The cluster must
-- then complete by itself. fleet.lua has the checks.
--
-- A cut loses all unsynced data. A cut before a sync also loses the unsynced
-- names. The other cuts keep them, since losing them would leave the same disk
-- as at the next sync. As on ext4, any sync makes all names durable.

local Cluster = require "spec.real.cluster"
local Fleet = require "spec.real.peers.fleet"
local core = require "raft.core"
local handle = require "raft.internal.chaos.supervisor.handle"
local input = require "raft.internal.support.input"
local raft = require "raft"

local LIMITS = { segment_bytes = 65536 }
local REMOVED = 5 -- the exit code
local LOSE, UNDO = 1, 2 -- see Handle:lose_power

local function words_of(fleet, host)
  return { Fleet.LUA, "spec/real/member.lua", Cluster.source { dir = host.dir,
    machine = "raft.kv", peers = fleet.peers, advertise = host.at,
    quiet = "1ms", limits = LIMITS } }
end

local function start(fleet, host)
  Fleet.start(host, words_of(fleet, host))
end

-- Starts a host under the supervisor. 'from' and 'count' are as for cutter.arm.
local function start_armed(fleet, host, from, count)
  local shared = host.home .. ".shared"
  Cluster.sh("rm -rf " .. shared)
  host.disk = handle.new { dir = host.home, shared = shared, with_clock = false,
    is_strict = true }
  host.report = shared .. "/cut"
  fleet.story = ("a cut at call %d from %q"):format(count, from)
  local words = host.disk:command(words_of(fleet, host))
  table.insert(words, #words - 1, "-e")
  table.insert(words, #words - 1, ("require(%q).arm(%q, %q, %d)"):format(
    "spec.real.peers.cutter", host.report, from, count))
  Fleet.start(host, words)
end

local function cut_call(host)
  return (input.read(host.report) or ""):match "(.*)\n"
end

local function lose_power(fleet, host, way)
  host.disk:stop(host.process)
  host.process:close()
  host.process = nil
  assert.is_nil(host.disk:report "disk")
  host.disk:lose_power(function (bound)
    local drawn = way or bound -- first the way, and then all changes of names
    way = nil
    return drawn
  end)
  local found = core.directory_look { dir = host.dir, limits = LIMITS }
  if found then
    fleet:note(found.cluster, found.member, found.incarnation)
  end
end

-- Waits for the cut, or else cuts once is_through() holds. Returns the name of
-- the call, or nil if the victim got through.
local function await_cut(fleet, victim, is_through)
  fleet:allow_writes(2)
  fleet:wait("the cut", function ()
    return cut_call(victim) or is_through()
  end)
  local call = cut_call(victim)
  fleet.story = ("%s, which is %s"):format(fleet.story, call or "the end")
  lose_power(fleet, victim, (call or "sync"):find "^sync" and UNDO or LOSE)
  return call
end

local function recover(fleet, victim)
  if not victim.process then
    start(fleet, victim)
  end
  local ids = fleet:settle()
  fleet:await_writes(1)
  fleet:check_writes()
  return ids
end

local function is_complete(fleet)
  return function ()
    return fleet:ids()
  end
end

describe("a power cut of a host with peers", function ()
  if handle.obstacle() then
    return pending("needs " .. handle.obstacle())
  end

  local fleet

  local function close()
    if fleet then
      fleet:close()
      fleet = nil
    end
  end

  after_each(close)

  local function cut_founding(number, from, count)
    close()
    fleet = Fleet.new(3)
    fleet:bootstrap()
    for _, host in ipairs(fleet.hosts) do
      if host.number == number then
        start_armed(fleet, host, from, count)
      else
        start(fleet, host)
      end
    end
    return await_cut(fleet, fleet.hosts[number], is_complete(fleet))
  end

  local function founding(number)
    return function (from, count)
      local call = cut_founding(number, from, count)
      -- A host that has shown an offer, and then lost it, would get a new id.
      local ids = recover(fleet, fleet.hosts[number])
      assert.same({ 1, 2, 3 }, ids, fleet.story)
      return call
    end
  end

  -- Stops host 3 of a complete cluster, and returns it and its id. The cluster
  -- serves many cuts. Its log is compacted, so a joiner needs a snapshot.
  local function stop_third()
    if not fleet then
      fleet = Fleet.new(3)
      fleet:bootstrap()
      for _, host in ipairs(fleet.hosts) do
        start(fleet, host)
      end
      fleet:await_writes(1)
      fleet:settle()
      fleet:wait("the log to be compacted", function ()
        for _, host in ipairs(fleet.hosts) do
          if raft.admin(host.dir):erase_history() then -- only at the leader
            return true
          end
        end
      end)
    end
    local id = fleet:settle()[3]
    fleet:stop(fleet.hosts[3], "TERM")
    return fleet.hosts[3], id
  end

  local function replacement(from, count)
    local victim, id = stop_third()
    Fleet.wipe(victim)
    start_armed(fleet, victim, from, count)
    local call = await_cut(fleet, victim, is_complete(fleet))
    assert.is_true(recover(fleet, victim)[3] > id)
    return call
  end

  -- Removes the running host 3. Returns a function: has its process ended?
  local function remove_third()
    local ids, victim = fleet:settle(), fleet.hosts[3]
    victim.may_end = true
    fleet:wait("the removal", function ()
      local admin = raft.admin { dir = fleet.hosts[1].dir, forward = true }
      return admin:set { voters = { ids[1], ids[2] } }
    end)
    return function ()
      return victim.process:ended(0)
    end
  end

  local function removal(from, count)
    local victim, id = stop_third()
    start_armed(fleet, victim, from, count)
    local call = await_cut(fleet, victim, remove_third())
    -- If no file has moved yet, the member learns of its removal once more.
    start(fleet, victim)
    victim.may_end = true
    fleet:wait("a second end, or a join", function ()
      return victim.process:ended(0) or fleet:ids()
    end)
    if victim.process:ended(0) then
      assert.same({ "exit", REMOVED }, { victim.process:ended(0) })
      fleet:stop(victim)
    end
    assert.is_true(recover(fleet, victim)[3] > id)
    return call
  end

  local function comeback(from, count)
    local victim, id = stop_third()
    start(fleet, victim)
    fleet:wait("the removed member to end", remove_third())
    fleet:stop(victim)
    start_armed(fleet, victim, from, count)
    local call = await_cut(fleet, victim, is_complete(fleet))
    assert.is_true(recover(fleet, victim)[3] > id)
    return call
  end

  -- The enumeration begins at the call 'from', and must find 'least' calls. A
  -- sample has the arguments of cutter.arm.
  local STORIES = {
    { "the founding, at the first peer", founding(1), from = "", least = 50,
      samples = { { "^rename /data/log%-new", 1 },
        { "^rename /data/log%-new", 2 }, { "^write /data/log%-0", 1 },
        { "^rename /data/peers.d/permit", 2 } } },
    { "the founding, at another peer", founding(2), from = "", least = 60,
      samples = { { "^rename .*/offers", 2 }, { "^remove .*/room/log", 1 },
        { "^rename /data/log%-new", 2 }, { "^rename /data/log%-new", 5 } } },
    { "the replacement of a lost disk", replacement, from = "", least = 60,
      samples = { { "^sync /data/joining", 1 }, { "^sync /data/log%-new", 1 },
        { "^sync /data/snapshot", 1 }, { "^remove /data/joining", 1 } } },
    { "a removal", removal, from = "^mkdir /data/peers.d", least = 12,
      samples = { { "^rename /data/log%-0", 3 },
        { "^rename /data/peers.d/retiring", 2 } } },
    { "the deletion of a removed member's files", comeback, least = 4,
      from = "^remove /data/peers.d/retired",
      samples = { { "^remove /data/peers.d/retired/", 2 } } },
  }

  for _, story in ipairs(STORIES) do
    local name, cut = story[1], story[2]

    it("at chosen calls of " .. name .. " #all", function ()
      for _, sample in ipairs(story.samples) do
        assert.truthy(cut(sample[1], sample[2]), "no call " .. sample[1])
      end
    end)

    it("at each call of " .. name .. " #full", function ()
      local calls = {}
      repeat
        local call = cut(story.from, #calls + 1)
        calls[#calls + 1] = call
      until not call
      assert.is_true(#calls >= story.least, table.concat(calls, "\n"))
    end)
  end

  it("gives no seat again to a host that then loses its log #all", function ()
    -- The member has run, but the leader's confirmation has not yet removed
    -- the file of the offers.
    assert.truthy(cut_founding(2, "^remove /data/peers.d/offers$", 1))
    local victim = fleet.hosts[2]
    for _, name in ipairs(core.file_list(victim.dir)) do
      if name:find "^log%-" or name == "admin.sock" then
        assert(os.remove(victim.dir .. "/" .. name))
      end
    end
    assert.truthy(core.file_look(victim.dir .. "/peers.d/offers"))
    local ids = recover(fleet, victim)
    assert.is_true(ids[2] > 3)
  end)
end)
