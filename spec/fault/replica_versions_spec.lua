-- SPDX-License-Identifier: MIT
--
-- A member must not go on with a state that other code has made than the log
-- names.

local Trio = require "spec.support.trio"
local harness = require "spec.support.harness"
local probe = require "raft.probe"

local SECOND = 1e6

describe("replica: a machine with its own files", function ()
  local trio, made, follower

  before_each(function ()
    trio = Trio.new()
    made, follower = trio.made, trio.follower
    trio:fill(4)
  end)

  it("stops if a rejected upgrade has converted them for good", function ()
    made:hold_machine(trio.leader, true)
    trio:upgrade { timeout_us = 0.3 * SECOND }
    made:run(SECOND)
    made:set_held(follower, made:status(trio.leader).last - 1, 2)
    trio:restart(follower)
    made:run(SECOND)
    trio:assert_stopped(follower, "machine", "a version that was refused")
  end)

  it("does not get its commands again in a rebuild", function ()
    made:set_held(follower, made:status(follower).applied, 1)
    made:performed(follower)
    trio:spoil(follower)
    trio:assert_stopped(follower, "machine", "has its own files")
    assert.equal("query open", made:performed(follower))
  end)
end)

describe("replica: version 1 of a machine with ticks", function ()
  local made

  before_each(function ()
    made = probe.cluster { members = 3 }
    assert(made:init())
  end)

  local function start(id, source, has_ticks)
    made:kill(id)
    made:set_source(id, source)
    made:set_ticks(id, has_ticks)
    made:start(id)
  end

  local function version(id)
    return harness.client(made, id):ask("status", {}).result.machine_version
  end

  it("stops a member that has applied commands with another file", function ()
    for id = 1, 3 do
      start(id, "", false)
    end
    made:run(3 * SECOND)
    harness.fill(made, harness.leader(made, 3), 1) -- no longer a new cluster
    for id, source in ipairs { "one", "one", "other" } do
      start(id, source, false)
    end
    made:run(3 * SECOND)
    harness.fill(made, harness.leader(made, 3), 2)
    made:run(3 * SECOND)
    assert.same({ 0, 3 }, { version(3), #made:applied(3) })
    harness.cut_off(made, 3, true)
    start(1, "one", true)
    start(2, "one", true)
    made:run(5 * SECOND)
    assert.equal(1, version(1))
    harness.cut_off(made, 3, false)
    made:run(3 * SECOND)
    assert.matches("differs from version 1", (select(3, made:state(3))))
  end)
end)
