-- SPDX-License-Identifier: MIT
--
-- The simulator's checks run while members erase their history again and again.

local probe = require "raft.probe"
local raft = require "raft"
local sim = require "raft.sim"

local MS = 1000

describe("sim: erasing the history", function ()
  -- Returns the result, and how many members have compacted their logs. Only an
  -- erasure does that, since retained_entries is above the length of any log.
  local function run(profile, seed, bug)
    local cluster = sim.new(sim.mix(sim.profiles[profile], { seed = seed,
      bug = bug, limits = { retained_entries = 1000000 } }))
    cluster:begin()
    for step = 0, 199 do
      local leader = cluster:leader()
      if leader then
        cluster.handle:erase_history(leader, 1 + math.floor(step / 10))
      end
      cluster:run_for(20 * MS)
    end
    cluster:settle()
    local compacted = 0
    for id = 1, 3 do
      if (cluster:status(id).log_base or 0) > 0 then
        compacted = compacted + 1
      end
    end
    local result = cluster:result()
    cluster:close()
    return result, compacted
  end

  local function run_seeds(profile, count)
    local compacted = 0
    for seed = 1, count do
      local result, members = run(profile, seed)
      assert.is_nil(result.violation, "seed " .. seed)
      compacted = compacted + members
    end
    assert.is_true(compacted >= count)
  end

  for _, profile in ipairs { "crashes", "disks", "full_disks", "everything",
                             "interims", "rolling_update" } do
    it("loses nothing with the profile " .. profile, function ()
      run_seeds(profile, 3)
    end)

    it("loses nothing in many runs of " .. profile .. " #search", function ()
      run_seeds(profile, 60)
    end)
  end

  it("allows for a removal that a failed sync has lost", function ()
    assert.is_nil(run("disks", 26).violation)
  end)

  if probe.bugs then
    it("finds a confirmation that a power loss would undo #bugs", function ()
      assert.equal("erased", run("calm", 1, "erasure_unsynced").violation.name)
    end)
  end

  it("is left out by a follower that knows of a wrong state", function ()
    local opened, bases = spy.on(sim, "open"), nil
    finally(function () opened:revert() end)
    local result = raft.scenario({
      members = 3, machine = "spec/real/machines/memoised.lua",
      sim_options = { checks = 0 },
      run = function (cluster)
        local client = cluster:client()
        client:propose "day"
        cluster:sleep "1s"
        local witness = cluster:leader()
        local wrong, leader = witness % 3 + 1, (witness + 1) % 3 + 1
        cluster:snapshot(wrong)
        cluster:sleep "1s"
        client:propose "day"
        cluster:sleep "2s"
        cluster:kill(wrong)
        cluster:partition({ leader }, { wrong })
        cluster:restart(wrong)
        cluster:sleep "3s"
        cluster:transfer(leader) -- which has not heard of the wrong state
        cluster:sleep "1s"
        local handle = opened.returnvals[1].refs[1] -- scenarios cannot erase
        for _ = 1, 8 do
          handle:erase_history(leader, 7)
          cluster:sleep "200ms"
        end
        bases = { handle:status(leader).log_base,
          handle:status(witness).log_base }
      end,
    }):run { seed = 1 }
    assert.is_nil(result.violation)
    assert.same({ true, 0 }, { bases[1] > 0, bases[2] })
  end)
end)
