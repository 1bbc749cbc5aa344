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

describe("sim: an invalid option", function ()
  it("is named as the user wrote it", function ()
    for _, name in ipairs { "heartbeat", "heartbeat_us" } do
      for _, value in ipairs { "soon", -1 } do
        assert.error_matches(function ()
          sim.run { [name] = value }
        end, "option " .. name .. ": expected an? ")
      end
    end
  end)
end)

describe("sim: the kind of a read", function ()
  local cluster, client

  before_each(function ()
    cluster = sim.new {}
    cluster:start_all()
    assert(cluster:settle())
    client = cluster:client()
  end)

  after_each(function ()
    cluster:close()
  end)

  it("may be linear, as for a real client", function ()
    assert(client:wait(client:propose { "set", "x", 7 }).ok)
    local done = client:wait(client:query({ "get", "x" }, { read = "linear" }))
    assert.equal(7, done.result[1])
  end)

  it("is refused at the caller's line if it is unknown", function ()
    local ok, message = pcall(function ()
      client:query({ "get", "x" }, { read = "fresh" })
    end)
    assert.is_false(ok)
    assert.matches("options_spec.lua:%d+: client:query: option read:"
      .. ' expected one of linear, .*"fresh"', message)
  end)
end)
