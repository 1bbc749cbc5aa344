-- SPDX-License-Identifier: MIT
--
-- Runs a few seeds of play.lua, and shows that its demands can fail. The method
-- 'lasting' of scripts/seeds runs many more.

local Run = require "spec.sim.lasting.run"
local judge = require "spec.sim.lasting.judge"
local play = require "spec.sim.lasting.play"

-- Between them, these have far and slow members, a witness, a balancer, a large
-- snapshot, transfers and changes of members. In the last, an election in a
-- joint configuration needs the slow vote of an outgoing voter.
local SEEDS = { 7, 19, 23, 43, 71, 109, 122, 201751 }
local PLAIN = 5 -- draws three equal members, without any further feature

describe("while faults last, a healthy majority", function ()
  for _, seed in ipairs(SEEDS) do
    it(("serves in seed %d #long"):format(seed), function ()
      local outcome = play.seed(seed)
      assert.is_nil(outcome.failure, table.concat(outcome.story, "\n"))
    end)
  end
end)

describe("the judge of lasting faults", function ()
  -- Returns the name of the demand that fails once 'harm' has struck three
  -- plain members, without the knowledge of the run.
  local function verdict_after(harm)
    local run = Run.new(PLAIN)
    run.sim:begin()
    run.sim:await_leader()
    harm(run.sim, run.sim:others(run.sim:leader()))
    run:wait(1000000) -- so that a member can fall behind
    local ok, failure = pcall(judge.situation, run)
    run.sim:close()
    return ok and "ok" or failure.name
  end

  it("passes a cluster without faults", function ()
    assert.equal("ok", verdict_after(function () end))
  end)

  it("notices calls that fail", function ()
    assert.equal("calls", verdict_after(function (sim, followers)
      sim:crash(followers[1])
      sim:crash(followers[2])
    end))
  end)

  it("notices a member that stays behind", function ()
    assert.equal("catch_up", verdict_after(function (sim, followers)
      sim:crash(followers[1])
    end))
  end)
end)
