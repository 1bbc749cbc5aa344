-- SPDX-License-Identifier: MIT
--
-- Today's clients work with the services of commit c24d013f, and those of the
-- previous release work with a new member until its library is upgraded.

local Cluster = require "spec.real.cluster"
local earlier = require "spec.support.earlier"

local LUA = Cluster.COMMAND:match "^%S+"
local SERVICES = { machine = "raft.services" }

describe("services across versions #full", function()
  local cluster, old

  before_each(function()
    old, cluster = earlier.build "c24d013f", Cluster.new { count = 1 }
  end)

  after_each(function()
    cluster:close()
  end)

  -- 'environment' chooses the build of the clients.
  local function use(environment)
    local at = cluster.addresses[1]
    cluster:ready()
    assert.same({ 0, "served\n" }, { Cluster.sh(("here=$PWD; %s timeout 120 %s"
      .. ' "$here/spec/real/crossings/service_user.lua" %s'):format(environment,
      LUA, at)) })
    assert.same({ 7, "locked\n" }, { Cluster.sh(("%s timeout 120 %s lock --to"
      .. " %s job -- sh -c 'echo locked; exit 7'"):format(environment,
      Cluster.COMMAND, at)) })
  end

  it("serve the previous release's clients until the upgrade", function()
    local previous = earlier.build(earlier.PREVIOUS)
    previous:store_version(cluster, SERVICES)
    cluster:start(1)
    use(previous.environment)
  end)

  it("serve new clients with the old library in the previous release",
  function()
    old:store_version(cluster, SERVICES)
    earlier.build(earlier.PREVIOUS):start(cluster, 1)
    use ""
  end)

  it("serve new clients with the old library in a new member", function()
    old:store_version(cluster, SERVICES)
    cluster:start(1)
    use ""
  end)
end)
