-- SPDX-License-Identifier: MIT
--
-- A blank snapshot is one from before version 1 and the first command.

local Cluster = require "spec.real.cluster"
local old_logs = require "spec.real.old_logs"

describe("a blank snapshot #once", function ()
  local cluster, dir

  before_each(function ()
    cluster = Cluster.new { count = 1, member = { machine = old_logs.TANK } }
    dir = cluster:dir_of(1)
  end)

  after_each(function ()
    cluster:close()
  end)

  local function halve()
    local client = cluster:client()
    local _, text = assert(client:propose "halve")
    client:close()
    return tonumber(text:match "^was (.*)")
  end

  for writer, name in pairs { ["other options"] = "blank_tank",
      ["another machine"] = "blank_kv" } do
    it("is ignored by version 1 if it was taken with " .. writer, function ()
      old_logs.install(cluster, name)
      local saved = cluster.dir .. "/saved"
      assert.equal(0, (Cluster.sh(("mkdir %s; cp %s/*snap* %s")
        :format(saved, dir, saved))))
      cluster:start(1, nil, { machine_options = { level = 12 } })
      assert.equal(12, halve())
      -- Version 1.0.0 did not always replace the blank snapshot.
      cluster:kill(1)
      cluster:wait_end(1)
      assert.equal(0, (Cluster.sh(("rm %s/*snap*; cp %s/* %s")
        :format(dir, saved, dir))))
      local _, out, err = cluster:luaraft("state --dir %s", dir)
      assert.matches("level%D+6%D", out .. err)
      cluster:start(1)
      assert.equal(6, halve())
    end)
  end

  it("is restored if commands follow it before version 1", function ()
    old_logs.install(cluster, "halved_tank")
    cluster:start(1, nil, { machine_options = { level = 12 } })
    cluster:ready()
    assert.equal(500, halve())
  end)
end)
