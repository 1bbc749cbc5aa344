-- SPDX-License-Identifier: MIT
--
-- A machine that restarts after each command agrees with one that never does,
-- whatever graph the commands build in its state and its variables.

local graphs = require "spec.services.links.graphs"
local steps = require "spec.services.links.steps"

local SEED = tonumber(os.getenv "SPEC_SEED") or 1

local function upgrade_to_itself(rig)
  return assert(steps.upgrade(rig, rig.machine:code(), true))
end

-- Each result has the whole graph, and the steps that the command took.
local function compare(kind, seed, commands)
  local steady, restarted = graphs.open(kind), graphs.open(kind)
  local installed = graphs.open(kind) -- gets snapshots while it runs
  for number = 1, commands do
    local where = ("seed %d, command %d"):format(seed, number)
    local call = { "change", (seed * 7919 + number) * 104729 % 2147483647,
      seed % 3 + 1 }
    local expected = { steady:apply { command = call } }
    assert.same(expected, { restarted:apply { command = call } }, where)
    assert.same(expected, { installed:apply { command = call } }, where)
    if number == commands - 2 then
      local hash = upgrade_to_itself(steady)
      assert.equal(hash, upgrade_to_itself(restarted), where)
      assert.equal(hash, upgrade_to_itself(installed), where)
    end
    local image = steps.restart(restarted)
    installed:run("change", number, 3)
    assert(installed.machine:restore { image })
    local hash = assert(steady.machine:digest())
    assert.equal(hash, restarted.machine:digest(), where)
    assert.equal(hash, installed.machine:digest(), where)
  end
  assert.equal(steady:ask "describe", restarted:ask "describe")
  local _, hash, evidence = steps.save(steady, true)
  assert.same({ restarted.machine:digest(), "strong" }, { hash, evidence })
  for _, rig in ipairs { steady, restarted, installed } do
    rig.machine:close()
  end
end

for _, kind in ipairs { "service", "plain machine" } do
  describe("a " .. kind .. " that restarts after each command", function()
    it("agrees with one that never does #long", function()
      for seed = SEED, SEED + 2 do
        compare(kind, seed, 12)
      end
    end)

    it("agrees over many seeds #full", function()
      for seed = SEED + 3, SEED + 20 do
        compare(kind, seed, 30)
      end
    end)
  end)
end
