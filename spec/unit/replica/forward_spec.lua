-- SPDX-License-Identifier: MIT
--
-- Tests whom a follower serves in the leader's place, and with which rights.

local Forwarding = require "spec.support.forwarding"
local harness = require "spec.support.harness"
local metrics = require "raft.internal.member.node.metrics"

local SECOND = 1e6

describe("replica: a follower that forwards", function ()
  local cluster, made, leader, follower

  local function open(limits)
    cluster = Forwarding.new(limits)
    made, leader, follower = cluster.made, cluster.leader, cluster.follower
  end

  local function demote()
    cluster:order("set_members",
      { { voters = { leader, cluster.other }, learners = { follower } } })
  end

  before_each(function () open() end)

  it("serves only a client that has asked for this leader", function ()
    local client = cluster:direct(follower)
    client:greet()
    assert.equal(leader, client:apply "a".detail.leader)
    for _, id in ipairs { cluster.other, 0 } do
      Forwarding.notify(client, "forward", { leader })
      assert.is_number(client:apply "b".result)
      Forwarding.notify(client, "forward", { id })
      assert.equal(leader, client:apply "c".detail.leader)
    end
    assert.same({ "b", "b" }, cluster:applied())
  end)

  it("passes on names, sessions, keys and errors", function ()
    local ann = cluster:connect "ann"
    assert.equal("ann", ann:ask("propose", { "who" }).result)
    local session = ann:open_session()
    for _, params in ipairs { { "a", session, 1, 1 },
      { "b", { key = "k" } } } do
      assert.equal(assert(ann:ask("propose", params).result),
        ann:ask("propose", params).result)
    end
    local failed = ann:ask("propose", { "fail here" })
    assert.same({ "apply_failed", "fail here" },
      { failed.code, failed.message })
    local denied = cluster:connect "bob":ask("propose", { "c", session, 2, 1 })
    assert.equal("denied", denied.code)
    assert.matches(("forwarded by member %d"):format(follower), denied.message)
  end)

  it("answers a linear query only with all earlier commands", function ()
    local client = cluster:connect()
    made:hold_machine(follower, true)
    local count = client:apply "a".result
    assert.is_nil(client:query "count")
    made:hold_machine(follower, false)
    assert.equal(count, cluster:answers(client)[1].result)
  end)

  it("refuses a command that is too large, and disturbs no other", function ()
    open { entry_bytes = 4096 }
    local client = cluster:connect()
    client:propose "a"
    client:propose(("x"):rep(2000000))
    assert.same({ "too_large", "ok" }, cluster:outcomes(client))
  end)

  it("states no name as a learner", function ()
    demote()
    local ann = cluster:connect "ann"
    assert.equal(leader, ann:ask("propose", { "who" }).detail.leader)
    assert.is_number(ann:query "count".result)
    assert.is_number(cluster:connect():apply "a".result)
  end)

  it("is denied a name by the leader once it has lost its vote", function ()
    local ann = cluster:connect "ann"
    ann:ask("propose", { "a" })
    made:hold_forwards(true)
    ann:send("propose", { "who" })
    local request = cluster:take()
    made:hold_forwards(false)
    made:cut(leader, follower, true)
    demote()
    made:cut(leader, follower, false)
    cluster:post(request)
    assert.same({ "not_leader" }, cluster:outcomes(ann))
    assert.same({ "a" }, cluster:applied())
    assert.equal(1, cluster:status(leader).denied)
  end)

  it("leaves the count of outcomes to the leader", function ()
    cluster:connect():apply "a"
    local status = cluster:status(follower)
    assert.same({ 0, 1 },
      { status.commands.ok, cluster:status(leader).commands.ok })
    assert.matches("\nraft_forwarded_total{[^}]*} 1\n", metrics.text { status })
  end)

  it("takes no connection from the leader's own clients", function ()
    open { connections = 3 }
    made:hold_machine(leader, true)
    for _ = 1, 3 do
      cluster:connect():apply "a"
    end
    local status = cluster:status(leader)
    assert.same({ 1, 3 }, { status.connections, status.forwarded_connections })
    made:hold_machine(leader, false)
    made:settle()
    assert.equal(0, cluster:status(leader).forwarded_connections)
  end)

  it("sends the keep-alives itself", function ()
    local client = cluster:connect(nil, { keep_alive_ms = 50 })
    made:hold_machine(leader, true)
    client:propose "a"
    made:run(SECOND / 5)
    local receivers = {}
    for _, answer in ipairs(harness.answers(made)) do
      receivers[answer.connection] = answer.method
    end
    assert.same({ [client.connection] = "alive" }, receivers)
  end)

  it("passes on when a refused command may be tried again", function ()
    local text = "refused(not_ready): permit would have to wait"
    local refused = cluster:connect():apply(text .. " [retry_ms=3000]")
    assert.equal(text, refused.message)
    assert.same({ retry_ms = 3000 }, refused.detail)
  end)

  it("takes no time from a text that a handler has written", function ()
    for _, text in ipairs { "soon [retry_ms=3000]",
        "user bob would have to wait [retry_ms=3000]" } do
      local refused = cluster:connect():apply("refused(not_ready): " .. text)
      assert.equal("refused(not_ready): " .. text, refused.message)
      assert.is_nil((refused.detail or {}).retry_ms)
    end
  end)

  it("sends a client on if the leader resigns with its command", function ()
    local client = cluster:connect(nil, { keep_alive_ms = 50 })
    made:hold_machine(leader, true)
    client:send("propose", { "a", { key = "k" } })
    made:run(SECOND / 5)
    cluster:order("transfer", { cluster.other })
    assert.same({ "unknown" }, cluster:outcomes(client, SECOND / 5))
  end)

  it("gives each client its own share and lane", function ()
    open { connection_requests = 200 }
    local bulk, client = cluster:connect(), cluster:connect()
    made:set_command_us(leader, 10000)
    made:hold_machine(leader, true)
    for _ = 1, 201 do
      bulk:propose "bulk"
    end
    client:propose "single"
    assert.same({ "overloaded" }, cluster:outcomes(bulk))
    made:hold_machine(leader, false)
    assert.same({ "ok" }, cluster:outcomes(client))
    assert.equal("bulk", cluster:applied()[201])
  end)

  it("lets a command pass those of its connection", function ()
    local client = cluster:connect()
    made:hold_machine(leader, true)
    for _ = 1, 100 do
      client:propose "bulk"
    end
    Forwarding.notify(client, "pass", { 101 })
    client:propose "renewal"
    made:settle()
    made:hold_machine(leader, false)
    made:settle()
    assert.equal("bulk", cluster:applied()[101])
  end)

  it("keeps room in a backlog for clients that have no part in it", function ()
    open { unapplied_bytes = 100000 }
    local bulk, client = cluster:connect(), cluster:connect()
    for _ = 1, 3 do
      bulk:propose(("x"):rep(30000))
    end
    client:propose "single"
    local codes = {}
    made:settle()
    for _, answer in ipairs(harness.answers(made)) do
      codes[#codes + 1] = answer.code or "ok"
    end
    assert.same({ "overloaded", "ok", "ok", "ok" }, codes)
  end)

  it("drains: it ends what it has begun, and begins nothing", function ()
    local client, operator = cluster:connect(), cluster:direct(follower)
    made:hold_machine(leader, true)
    client:apply "a"
    assert.is_nil(operator:order("drain", {}))
    local refused = client:apply "b"
    assert.same({ "not_leader" }, { refused.code, refused.detail.leader })
    made:hold_machine(leader, false)
    assert.same({ "ok" }, cluster:outcomes(operator))
    assert.same({ "a" }, cluster:applied())
    made:run(5 * SECOND)
    assert.is_number(client:apply "c".result)
  end)
end)
