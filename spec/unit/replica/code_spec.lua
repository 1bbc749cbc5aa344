-- SPDX-License-Identifier: MIT
--
-- Tests members that may run different machine code. That is possible as long
-- as the log has not recorded a version of the machine.

local harness = require "spec.support.harness"
local probe = require "raft.probe"

-- Starts one member for each source text in the list 'sources'. Returns the
-- cluster and the id of its leader.
local function new_cluster(sources, limits)
  local cluster = probe.cluster { members = #sources,
    hash_interval = 4, limits = limits }
  assert(cluster:init())
  for id, source in ipairs(sources) do
    cluster:set_source(id, source)
    cluster:start(id)
  end
  cluster:run(3e6)
  return cluster, harness.leader(cluster, #sources)
end

local function restart(cluster, id)
  cluster:kill(id)
  cluster:start(id)
  cluster:run(3e6)
end

local function page(cluster, id)
  return harness.client(cluster, id):ask("status", {}).result
end

describe("replica: version 1", function ()
  it("is not written while the results of the members differ", function ()
    local cluster, leader = new_cluster { "", "" }
    local follower = 3 - leader
    cluster:skew(follower, 1)
    harness.fill(cluster, leader, 12)
    for id = 1, 2 do -- only a cluster that has been used serves without version
      cluster:kill(id)
      cluster:set_source(id, "one")
    end
    cluster:set_source(follower, "two")
    restart(cluster, leader)
    restart(cluster, follower)
    assert.equal(leader, harness.leader(cluster, 2))
    harness.fill(cluster, leader, 12)
    cluster:set_source(follower, "one")
    restart(cluster, follower)
    local status = page(cluster, leader)
    assert.is_true(status.diverged)
    assert.equal(0, status.machine_version)
    assert.equal("results of the members differ",
      status.machine_version_pending)

    cluster:skew(follower, 0) -- 0: the follower stops giving wrong results
    restart(cluster, follower)
    assert.equal(1, page(cluster, leader).machine_version)
  end)
end)

describe("replica: the warning of different machine files", function ()
  local function warnings(cluster)
    return select(2, cluster:traces():gsub("replica%.machine ", ""))
  end

  local function new(...)
    local cluster = probe.cluster { members = 3, traces = true }
    assert(cluster:init())
    for id, source in ipairs { ... } do
      cluster:set_source(id, source)
    end
    return cluster
  end

  it("comes from each member while the log has no version", function ()
    local cluster = new("one", "two", "two")
    cluster:start(1)
    cluster:start(2)
    cluster:run(3e6)
    assert.equal(2, warnings(cluster))
  end)
end)

describe("replica: a state hash that differs from the majority's", function ()
  -- Runs a cluster in which member 3 reports a different state hash from
  -- members 1 and 2. Member 3 has the machine code 'source', and the others
  -- have the code "one". Returns the cluster.
  local function outvoted(source)
    local cluster, leader = new_cluster({ "one", "one", source },
      { snapshot_bytes = 1000 })
    for id, hash in ipairs { 10, 10, 20 } do
      cluster:set_image_hash(id, hash)
    end
    for _ = 1, 100 do
      if cluster:state(3) == "up" then
        harness.fill(cluster, leader, 1)
        cluster:run(1e5)
      end
    end
    return cluster
  end

  it("stops a member that runs the same code", function ()
    local state, code = outvoted("one"):state(3)
    assert.same({ "stopped", "diverged" }, { state, code })
  end)

  it("is only reported if the member runs other code", function ()
    local cluster = outvoted "two"
    assert.equal("up", (cluster:state(3)))
    assert.same({ 1, 2 }, page(cluster, 3).state_differs_from)
    assert.same({ 3 }, page(cluster, 1).state_differs_from)
  end)
end)
