-- SPDX-License-Identifier: MIT
--
-- A nemesis may destroy the disks of only a minority of the voters, and never
-- the same member's disk twice.

local fake = require("spec.support.fake_cluster")
local nemesis = require("raft.nemesis")

local attack = fake.attack

describe("nemesis: losses", function ()
  it("destroy the disks of only a minority in one run #slow", function ()
    for seed = 1, 50 do
      for member_count = 3, 7 do
        local rot = nemesis.disk { kind = "rot", every = "10ms",
                                   lasts = "1ms" }
        local wipe = nemesis.wipe { every = "15ms", lasts = "2ms" }
        local log = attack(nemesis.all { rot, wipe },
          { seed = seed, member_count = member_count, lasts = "1s" })
        local lost, wiped = {}, 0
        for _, line in ipairs(log) do
          local verb, id = line:match("(%a+) (%d)$")
          if verb ~= "restart" then
            lost[#lost + 1] = id
            wiped = wiped + (verb == "wipe" and 1 or 0)
          end
        end
        assert.equal(math.floor((member_count - 1) / 2), #lost)
        assert.is_true(wiped <= 1)
      end
    end
  end)
end)

describe("nemesis: losses beside spares", function ()
  it("are limited by the number of voters", function ()
    for seed = 1, 20 do
      local log = attack(nemesis.disk { kind = "rot", every = "10ms",
        lasts = "1ms" }, { seed = seed, member_count = 5, spares = 2,
        lasts = "1s" })
      assert.equal(2, #log) -- one disk fault and one restart
    end
  end)

  it("hit no member twice, and exempt that member from other faults",
      function ()
    local log = attack(nemesis.sequence {
      nemesis.limit(1, nemesis.wipe { target = 2, lasts = "10ms" }),
      nemesis.kill { target = 2 }, nemesis.pause { target = 2 },
      nemesis.clock { target = 2 }, nemesis.disk { target = 2 },
    }, { lasts = "9s" })
    assert.same({ "1.001 wipe 2", "1.011 restart 2" }, log)
    log = attack(nemesis.all {
      nemesis.limit(1, nemesis.wipe { target = 2, lasts = "10ms" }),
      nemesis.kill { target = "random", every = "50ms", lasts = "1ms" },
    }, { member_count = 3, lasts = "9s" })
    local wiped
    for _, line in ipairs(log) do
      assert.falsy(wiped and line:find "kill 2$")
      wiped = wiped or line:find "wipe"
    end
    assert.truthy(wiped)
  end)
end)

describe("nemesis: wipes", function ()
  it("happen at most once in a run",
    function ()
      local log = attack(nemesis.wipe { every = "15ms", lasts = "2ms" },
        { member_count = 7, lasts = "1s" })
      assert.equal(2, #log) -- one fault and one restart
    end)

  it("are tried again after a refusal", function ()
    local log = attack(nemesis.wipe { every = "15ms", lasts = "2ms" },
      { member_count = 7, lasts = "100ms", refuses = { wipe = true } })
    assert.matches("wipe.*wipe", table.concat(log))
  end)
end)
