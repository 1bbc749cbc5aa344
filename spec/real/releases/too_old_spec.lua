-- SPDX-License-Identifier: MIT
--
-- A member of this release beside members that it does not talk to.

local Cluster = require "spec.real.cluster"
local earlier = require "spec.support.earlier"

local CASES = {
  { name = "1.9.0", commit = "90845af8" },
  { name = "1.10.0", commit = "976508c54" },
}

for _, case in ipairs(CASES) do
  describe("a member among those of " .. case.name .. " #full #once",
  function ()
    local old, cluster, client

    local function add()
      return (select(2, assert(client:propose { "add", "n", 1 })))
    end

    before_each(function ()
      old = earlier.build(case.commit)
      cluster = Cluster.new { member = { machine = "raft.kv" } }
      client = cluster:client()
      old:init(cluster)
      for id = 1, 3 do
        old:start(cluster, id)
      end
      assert.equal(1, add())
    end)

    after_each(function ()
      client:close()
      cluster:close()
    end)

    it("stops if they are the majority, and can go back", function ()
      cluster:kill(3)
      cluster:start(3)
      assert.equal(1, cluster:exit_code(3))
      assert.matches("start this member with its earlier release",
        cluster:log_of(3), 1, true)
      assert.equal(2, add())
      old:start(cluster, 3)
      cluster:kill(1)
      assert.equal(3, add())
    end)

    it("refuses a minority, which stays a voter until its update", function ()
      for id = 1, 3 do
        cluster:kill(id)
        cluster:wait_end(id)
      end
      cluster:start(1)
      cluster:start(2)
      assert.equal(2, add())
      old:start(cluster, 3)
      cluster:await_log((cluster:leader()), "expected luaraft 2.0 or newer")
      assert.equal(3, add())
      cluster:kill(3)
      cluster:start(3)
      local _, status = cluster:ready()
      assert.is_true(status.members[3].voter)
      local rows = cluster:settle()
      assert.equal(rows[1].state_hash, rows[3].state_hash)
    end)
  end)
end
