-- SPDX-License-Identifier: MIT
--
-- Which address a member tries after a connection to another one has failed.

local Cluster = require "spec.real.cluster"
local probe = require "raft.probe"

describe("a member that greeted with another address", function ()
  it("is tried there and at its configured address in turns", function ()
    local cluster = Cluster.new { count = 2, member = { machine = "raft.kv" } }
    finally(function () cluster:close() end)
    cluster:start(1)
    local status = cluster:wait("member 1", function ()
      return cluster:status(1)
    end)
    local hello = probe.greeting_encode { role = "member", protocol = 1,
      features = 0, group = 0, cluster = status.cluster, member = 2,
      incarnation = 77, machine_hash = 0, vm = status.vm, bulk = false }
    -- One more pair at the end of the map in [2, "hello", [map]].
    local other = cluster.host .. ":7103"
    hello = hello:gsub("(hello\145)(.)", function (head, map)
      return head .. string.char(map:byte() + 1)
    end, 1) .. "\167address" .. string.char(160 + #other) .. other
    local code, out = Cluster.sh(("env -u LD_PRELOAD python3 "
      .. "spec/fixture/two_listeners.py %s %s"):format(cluster.host,
        (hello:gsub(".", function (c) return ("%02x"):format(c:byte()) end))))
    assert.same({ 0, "7103 7102 7103\n" }, { code, out })
  end)
end)
