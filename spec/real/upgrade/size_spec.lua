-- SPDX-License-Identifier: MIT
--
-- luaraft's own files do not count against a lowered limit entry_bytes.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local workshop = require "spec.support.workshop"

describe("a service with small limits #once", function ()
  it("serves and is upgraded, while its own file fits", function ()
    local cluster = Cluster.new { steady = true, member = {
      machine = "raft.services", limits = { entry_bytes = "4KiB",
        append_bytes = "4KiB", inflight_bytes = "16KiB", cached_bytes = "16KiB",
        segment_bytes = "64KiB" } } }
    finally(function () cluster:close() end)
    cluster:start(1)
    cluster:start(2)
    local client = cluster:client()
    assert(client:propose { "set", "a", 1 })
    assert.equal("too_large",
      (select(3, client:propose { "set", "a", ("x"):rep(4096) })))
    client:close()
    cluster:start(3)
    cluster:ready()
    local function upgrade(padding, dry_run)
      local path = workshop.write((" "):rep(padding)
        .. 'return require "raft.services"', cluster.dir .. "/own.lua")
      return raft.admin(cluster:dir_of(2))
        :upgrade { machine = path, dry_run = dry_run }
    end
    for _, dry_run in ipairs { true, false } do
      assert.equal("too_large", (select(3, upgrade(4096, dry_run))))
      assert(upgrade(3000, dry_run))
    end
    cluster:kill(3)
    cluster:start(3)
    cluster:ready()
    assert.equal(2, cluster:status(3).machine_version)
  end)
end)
