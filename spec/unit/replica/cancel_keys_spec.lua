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

describe("replica: cancel_keys with a mark", function ()
  local cluster, ann

  local function start()
    cluster = Forwarding.new(nil, { tls = true })
    ann = cluster:direct(cluster.leader, "ann")
  end

  local function ask(client, method, params)
    client:send(method, params)
    return cluster:outcomes(client, 20000)[1]
  end

  local function propose(key, mark, client)
    return ask(client or ann, "propose", { key, { key = key }, mark })
  end

  local function cancel(keys, mark, client)
    assert.equal("ok", ask(client or ann, "cancel_keys", { keys, mark }))
  end

  before_each(start)

  it("refuses each earlier attempt, and no repetition", function ()
    cancel({ "own", "other" }, { 7, 5 })
    cancel({ "own" }, { 7, 3 })
    for _, number in ipairs { 1, 4, 4 } do
      assert.equal("unknown", propose("own", { 7, number }))
    end
    assert.equal("ok", propose("own", { 7, 6 }))
    assert.equal("ok", propose("other", { 8, 1 }))
    assert.equal("ok", propose("own", { 7, 2 }))
    assert.same({ "own", "other" }, cluster:applied())
  end)

  it("refuses once if one of the requests has no mark", function ()
    cancel({ "marked" }, { 7, 5 })
    cancel { "unmarked" }
    assert.equal("unknown", propose "marked")
    assert.equal("unknown", propose("marked", { 7, 1 }))
    assert.equal("ok", propose "marked")
    assert.equal("unknown", propose("unmarked", { 7, 1 }))
    assert.equal("ok", propose("unmarked", { 7, 1 }))
  end)

  it("passes a follower", function ()
    local client = cluster:connect "ann"
    cancel({ "first" }, { 7, 5 }, client)
    cancel({ "second" }, { 7, 5 })
    assert.same({ "unknown", "unknown", "unknown", "unknown" }, {
      propose("first", { 7, 1 }), propose("first", { 7, 2 }),
      propose("second", { 7, 1 }, client),
      propose("second", { 7, 2 }, client) })
  end)

  it("keeps 65,536 keys, and evicts from the largest sender", function ()
    cancel({ "few" }, { 7, 5 })
    for round = 0, 255 do
      local keys = {}
      for i = 1, 256 do
        keys[i] = "k" .. round * 256 + i
      end
      cancel(keys, { 8, 5 })
    end
    cancel({ "more" }, { 7, 6 })
    assert.same({ "unknown", "unknown", "ok", "unknown" }, {
      propose("few", { 7, 1 }), propose("more", { 7, 1 }),
      propose("k2", { 8, 1 }), propose("k3", { 8, 1 }) })
  end)

  it("keeps 1,024 senders, and forgets the longest silent one", function ()
    for sender = 1, 1024 do
      cancel({ "k" .. sender }, { sender, 5 })
    end
    cancel({ "again" }, { 1, 6 })
    cancel({ "last" }, { 1025, 5 })
    assert.same({ "unknown", "ok", "unknown", "unknown" }, {
      propose("k1", { 1, 1 }), propose("k2", { 2, 1 }),
      propose("k3", { 3, 1 }), propose("last", { 1025, 1 }) })
  end)

  it("fails if memory runs out, and can be repeated", function ()
    for nth = 1, 3 do
      start()
      ask(ann, "status", {})
      cluster.made:fail_memory(cluster.leader, nth, 1)
      assert.not_equal("ok",
        ask(ann, "cancel_keys", { { "a", "b" }, { 7, 5 } }))
      cancel({ "a", "b" }, { 7, 6 })
      assert.equal("unknown", propose("b", { 7, 1 }))
    end
  end)

  it("is refused if the mark is malformed", function ()
    for _, mark in ipairs { 7, { 7 }, { 7, 0 }, { "7", 1 }, { 7, 1, 1 } } do
      assert.equal("malformed", propose("key", mark))
      assert.equal("malformed", ask(ann, "cancel_keys", { { "key" }, mark }))
    end
    assert.equal("ok", propose "key")
  end)
end)
