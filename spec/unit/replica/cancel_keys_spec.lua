-- SPDX-License-Identifier: MIT
--
-- Tests the method cancel_keys, at a leader whose machine is behind.

local Forwarding = require "spec.support.forwarding"
local harness = require "spec.support.harness"

describe("replica: cancel_keys", function ()
  local cluster, made

  local function direct(name)
    return cluster:direct(cluster.leader, name)
  end

  local function propose(client, key, command)
    client:send("propose", { "work " .. (command or key), { key = key } })
    made:settle()
    return client
  end

  local function cancel(client, keys)
    client:send("cancel_keys", { keys })
    return cluster:outcomes(client, 1000)
  end

  -- Another kind of command has a share of the machine, and need not wait.
  local function pass()
    direct():send("propose", { { "other" } })
    made:settle()
  end

  local function applied()
    made:hold_machine(cluster.leader, false)
    made:run(1e6)
    local found = {}
    for _, command in ipairs(harness.applied(made, cluster.leader)) do
      found[#found + 1] = tostring(command):match "work (%a+)"
    end
    return found
  end

  before_each(function ()
    cluster = Forwarding.new(nil, { tls = true })
    made = cluster.made
    made:set_command_us(cluster.leader, 10000)
    made:hold_machine(cluster.leader, true)
    propose(direct "ann", "logged")
    local bulk = direct()
    for _ = 1, 100 do
      bulk:send("propose", { "work 1" })
    end
    made:settle()
  end)

  it("drops only the named commands of that client", function ()
    local pipeline = propose(propose(direct "ann", "before"), "old")
    propose(direct "bob", "old", "bob")
    made:hang_up(cluster.leader, propose(direct "ann", "old").connection)
    assert.same({ "ok" }, cancel(direct "ann", { "logged", "old", "" }))
    propose(pipeline, "after")
    pass()
    assert.same({ "logged", "before", "bob", "after" }, applied())
  end)

  it("leaves a command its turn if none passes it", function ()
    propose(direct "ann", "old")
    cancel(direct "ann", { "old" })
    propose(direct "ann", "new")
    assert.same({ "logged", "old", "new" }, applied())
  end)

  it("passes a follower that forwards", function ()
    local client = propose(cluster:connect "ann", "old")
    assert.same({ "not_leader" },
      cancel(cluster:direct(cluster.other, "ann"), { "old" }))
    assert.same({ "ok" }, cancel(client, { "old" }))
    pass()
    assert.same({ "logged" }, applied())
  end)

  it("refuses a command that it has overtaken, but no repetition", function ()
    propose(direct "ann", "late", "first")
    cancel(direct "ann", { "late", "late" })
    propose(direct "bob", "late", "bob")
    assert.same({ "unknown" }, cluster:outcomes(propose(direct "ann", "late")))
    propose(direct "ann", "late", "again")
    pass()
    assert.same({ "logged", "bob", "again" }, applied())
  end)

  it("refuses no key that was applied, or cancelled long ago", function ()
    cancel(direct "ann", { "logged", "past" })
    applied()
    local client = direct "ann"
    assert.same({ "ok" }, cluster:outcomes(propose(client, "logged"), 1e5))
    made:run(60e6)
    cancel(client, { "other" })
    assert.same({ "ok" }, cluster:outcomes(propose(client, "past"), 1e5))
  end)

  it("cancels nothing of a malformed list", function ()
    local client, many = propose(direct "ann", "kept"), {}
    for i = 1, 257 do
      many[i] = "kept"
    end
    for _, keys in ipairs { "kept", { "kept", 1 }, many } do
      assert.same({ "malformed" }, cancel(client, keys))
    end
    pass()
    assert.same({ "logged", "kept" }, applied())
  end)
end)
