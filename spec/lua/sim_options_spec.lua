-- SPDX-License-Identifier: MIT
--
-- Tests how tables of simulator options are merged.

local sim = require "raft.sim"

describe("sim.mix", function ()
  it("skips arguments that are nil", function ()
    assert.same({ seed = 7 }, sim.mix(nil, { seed = 7 }))
    assert.same({ seed = 7, members = 5 },
      sim.mix({ seed = 1, members = 5 }, nil, { seed = 7 }, nil))
  end)
end)

describe("sim: the option disk_bytes", function ()
  it("is refused if a new data directory does not fit", function ()
    local cluster = sim.new { disk_bytes = 1000 }
    finally(function () cluster:close() end)
    cluster:start_all()
    assert.is_false(cluster:settle())
    local violation = cluster:result().violation
    assert.same({ "options", "disk_bytes: expected enough space for a new data"
      .. " directory, got 1000" }, { violation.name, violation.text })
  end)
end)
