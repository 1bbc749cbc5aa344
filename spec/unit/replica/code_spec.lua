-- SPDX-License-Identifier: MIT
--
-- Tests members that may run different machine code. That is possible as long
-- as the log has not recorded a version of the machine.

local harness = require "spec.support.harness"
local probe = require "raft.probe"

-- Starts one member for each source text in the list 'sources'. Returns the
-- cluster and the id of its leader.
local function cluster(sources, limits)
  local made = probe.cluster { members = #sources,
    hash_interval = 4, limits = limits }
  assert(made:init())
  for id, source in ipairs(sources) do
    made:set_source(id, source)
    made:start(id)
  end
  made:run(3e6)
  return made, harness.leader(made, #sources)
end

local function restart(made, id)
  made:kill(id)
  made:start(id)
  made:run(3e6)
end

local function page(made, id)
  return harness.client(made, id):ask("status", {}).result
end

describe("replica: version 1", function ()
  it("is not written while the results of the members differ", function ()
    local made, leader = cluster { "", "" }
    local follower = 3 - leader
    made:skew(follower, 1)
    harness.fill(made, leader, 12)
    for id = 1, 2 do -- only a cluster that has been used serves without version
      made:kill(id)
      made:set_source(id, "one")
    end
    made:set_source(follower, "two")
    restart(made, leader)
    restart(made, follower)
    assert.equal(leader, harness.leader(made, 2))
    harness.fill(made, leader, 12)
    made:set_source(follower, "one")
    restart(made, follower)
    local status = page(made, leader)
    assert.is_true(status.diverged)
    assert.equal(0, status.machine_version)
    assert.equal("results of the members differ",
      status.machine_version_pending)

    made:skew(follower, 0) -- 0: the follower stops giving wrong results
    restart(made, follower)
    assert.equal(1, page(made, leader).machine_version)
  end)
end)

describe("replica: the warning of different machine files", function ()
  local function warnings(made)
    return select(2, made:traces():gsub("replica%.machine ", ""))
  end

  local function new(...)
    local made = probe.cluster { members = 3, traces = true }
    assert(made:init())
    for id, source in ipairs { ... } do
      made:set_source(id, source)
    end
    return made
  end

  it("comes from each member while the log has no version", function ()
    local made = new("one", "two", "two")
    made:start(1)
    made:start(2)
    made:run(3e6)
    assert.equal(2, warnings(made))
  end)
end)

describe("replica: a state hash that differs from the majority's", function ()
  -- Runs a cluster in which member 3 reports a different state hash from
  -- members 1 and 2. Member 3 has the machine code 'source', and the others
  -- have the code "one". Returns the cluster.
  local function outvoted(source)
    local made, leader = cluster({ "one", "one", source },
      { snapshot_bytes = 1000 })
    for id, hash in ipairs { 10, 10, 20 } do
      made:set_image_hash(id, hash)
    end
    for _ = 1, 100 do
      if made:state(3) == "up" then
        harness.fill(made, leader, 1)
        made:run(1e5)
      end
    end
    return made
  end

  it("stops a member that runs the same code", function ()
    local state, code = outvoted("one"):state(3)
    assert.same({ "stopped", "diverged" }, { state, code })
  end)

  it("is only reported if the member runs other code", function ()
    local made = outvoted "two"
    assert.equal("up", (made:state(3)))
    assert.same({ 1, 2 }, page(made, 3).state_differs_from)
    assert.same({ 3 }, page(made, 1).state_differs_from)
  end)
end)
