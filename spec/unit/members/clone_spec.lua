-- SPDX-License-Identifier: MIT
--
-- Tests what member 1 concludes when two processes greet it as member 2, with
-- the option 'peers'. Only the original answers at the address of member 2.

local harness = require "spec.support.harness"
local probe = require "raft.probe"

local OWN, LATER = harness.FEATURES, harness.LATER
local ORIGINAL, CLONE = 7, 8 -- start numbers

describe("replica: a clone", function ()
  local cluster, second

  local function status(id)
    return harness.client(cluster, id):ask("status", {}).result
  end

  -- Member 2 runs an older build than the others.
  local function start(has_peers)
    cluster = probe.cluster { members = 3, peers = has_peers }
    assert(cluster:init())
    for id = 1, 3 do
      cluster:set_version(id, 1, 1, OWN + (id == 2 and 0 or LATER))
      cluster:start(id)
    end
    cluster:run(3e6)
    harness.fill(cluster, harness.leader(cluster, 3), 1)
    cluster:run(1e6)
    second = status(2)
  end

  local function greet(id, number, dialled)
    assert(cluster:hear(id, probe.greeting_encode { role = "member", member = 2,
      protocol = 1, features = OWN + LATER, start = number,
      cluster = second.cluster, incarnation = second.incarnation_id,
      group = 0, machine_hash = 0, vm = "C" }, dialled))
  end

  -- CLONE connects between two greetings of ORIGINAL. Our link has sent its own
  -- greeting 'ago_us' before the last one.
  local function judge(ago_us)
    greet(1, ORIGINAL, 2)
    greet(1, CLONE)
    assert.equal("unknown", cluster:judge_rival(1, 2, 0), "of the original")
    cluster:run(10)
    greet(1, ORIGINAL)
    return cluster:judge_rival(1, 2, ago_us)
  end

  it("is named once the original has answered after it appeared", function ()
    start(true)
    assert.equal("clone", judge(5))
    cluster:link_down(1, 2, "ended")
    assert.equal("unknown", cluster:judge_rival(1, 2, 5))
  end)

  it("is not named for a late greeting of a dead process", function ()
    start(true)
    assert.equal("suspect", judge(20))
    greet(1, CLONE, 2) -- the new link leads to the restarted process
    greet(1, ORIGINAL)
    assert.equal("unknown", cluster:judge_rival(1, 2, 0))
  end)

  it("is not named without the option peers", function ()
    start(false)
    assert.equal("unknown", judge(5))
  end)

  -- Each argument is a greeting: on our link to member 2, or else incoming.
  local function agreed_after(...)
    start(true)
    cluster:kill(2)
    for _, way in ipairs { ... } do
      greet(1, CLONE, way == "link" and 2 or nil)
      greet(3, CLONE, way == "link" and 2 or nil)
    end
    cluster:run(5e6)
    return status(1).features_agreed - harness.AGREED
  end

  it("brings no features until the address leads to it", function ()
    assert.equal(0, agreed_after "incoming")
    assert.equal(LATER, agreed_after("incoming", "link"))
    assert.equal(LATER, agreed_after("link", "incoming"))
  end)
end)
