-- SPDX-License-Identifier: MIT
--
-- Tests luaraft chaos with folder names that contain shell syntax.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local shell = require "raft.internal.support.shell"

local HOSTILE = "x' y 'z$(touch made)\"`touch made`;touch made"

describe("luaraft chaos #once", function ()
  local runs

  before_each(function ()
    runs = Runs.new()
  end)

  after_each(function ()
    runs:close()
  end)

  it("touches nothing but its own folder, whatever the names are", function ()
    local path = runs:scenario("wipe", [[
return raft.scenario { members = 3, run = function(cluster)
    local leader, client = ready(cluster), client_of(cluster)
    client:propose { "set", "x", 1 }
    local other = cluster:others(leader)[1]
    cluster:kill(other)
    assert(cluster:wipe(other))
  end }
]])
    assert(shell.run("cd %s && mkdir %s && touch x y", runs.dir, HOSTILE))
    local code, said = runs:run(path .. " --keep "
      .. shell.quoted("kept " .. HOSTILE), "env TMPDIR="
      .. shell.quoted(runs.dir .. "/" .. HOSTILE))
    assert.equal(0, code, said)
    assert.matches("faults: kills 1, wipes 1\n", said, 1, true)
    local _, names = Cluster.sh("cd " .. runs.dir .. " && ls -d [!w]*")
    assert.equal(("kept %s\ntmp\nx\n%s\ny\n"):format(HOSTILE, HOSTILE), names)
    assert.is_true(shell.run("cd %s && rmdir %s", runs.dir, HOSTILE))
  end)
end)
