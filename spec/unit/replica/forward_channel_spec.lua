-- SPDX-License-Identifier: MIT
--
-- Tests the channel between a follower and a leader: lost and copied messages,
-- flow control, and its end.

local Forwarding = require "spec.support.forwarding"
local harness = require "spec.support.harness"

local SECOND = 1e6
local WINDOW = 256 * 1024 -- CHANNEL_WINDOW in core/replica/forward/channel.h

local function size_of(messages)
  local size = 0
  for _, message in ipairs(messages) do
    size = size + #message[3]
  end
  return size
end

describe("replica: a channel for forwarded requests", function ()
  local cluster, made, leader, follower, client

  local function open(limits)
    cluster = Forwarding.new(limits)
    made, leader, follower = cluster.made, cluster.leader, cluster.follower
    client = cluster:connect()
    assert.is_number(client:apply "first".result)
    made:run(SECOND)
  end

  before_each(function () open() end)

  it("waits for a slow command", function ()
    made:hold_machine(leader, true)
    client:propose "slow"
    assert.same({}, cluster:outcomes(client, 5 * SECOND))
    made:hold_machine(leader, false)
    assert.same({ "ok" }, cluster:outcomes(client))
  end)

  for lost, what in ipairs { "request", "response" } do
    it("repairs the loss of a " .. what, function ()
      made:hold_forwards(true)
      client:propose "a"
      for _ = 2, lost do
        cluster:post(cluster:take())
      end
      assert.equal(1, #cluster:take())
      made:hold_forwards(false)
      assert.same({ "ok" }, cluster:outcomes(client, SECOND / 2))
      assert.same({ "first", "a" }, cluster:applied())
    end)
  end

  it("ignores copies of all its messages, also once it has ended", function ()
    local seen = {}
    made:link_down(follower, leader, "ended")
    made:hold_forwards(true)
    made:settle()
    client:propose "a"
    for _ = 1, 6 do
      for _, message in ipairs(cluster:take()) do
        seen[#seen + 1] = message
        cluster:post { message, message }
      end
    end
    made:hold_forwards(false)
    assert.same({ "ok" }, cluster:outcomes(client, SECOND))
    made:link_down(follower, leader, "ended")
    made:settle()
    cluster:post(seen)
    assert.same({}, cluster:outcomes(client, SECOND))
    assert.same({ "first", "a" }, cluster:applied())
  end)

  it("says 'unknown' of a sent request, and repeats it nowhere", function ()
    made:hold_forwards(true)
    client:propose "a"
    local request = cluster:take()
    assert.same({ "unknown" }, cluster:outcomes(client, 2 * SECOND))
    made:hold_forwards(false)
    cluster:post(request)
    made:run(2 * SECOND)
    assert.same({ "first", "a" }, cluster:applied())
    assert.equal(1, cluster:status(follower).forwarded_unanswered)
  end)

  it("says 'unknown' of a request that waits to be sent again", function ()
    made:hold_forwards(true)
    client:propose "a"
    local first = cluster:take()
    client:propose "b"
    cluster:post(cluster:take())
    local gap = cluster:take()[1]
    cluster:post(first)
    assert.same({ "first", "a" }, cluster:applied())
    made:close(leader)
    local reset = table.remove(cluster:take())
    made:hold_flushes(true)
    cluster:post { gap, reset }
    made:hold_flushes(false)
    assert.same({ "unknown", "unknown" }, cluster:outcomes(client))
  end)

  it("refuses a request that has never left", function ()
    made:link_down(follower, leader, "ended")
    made:hold_forwards(true)
    made:settle()
    client:propose "a"
    assert.same({ "not_leader" }, cluster:outcomes(client, 2 * SECOND))
    made:hold_forwards(false)
    cluster:post(cluster:take())
    assert.same({ "first" }, cluster:applied())
  end)

  it("answers its clients when the follower closes", function ()
    made:hold_machine(leader, true)
    client:apply "a"
    made:close(follower)
    assert.same({ "unknown" }, cluster:outcomes(client))
    assert.equal(0, cluster:status(leader).forwarded_connections)
  end)

  it("ends soon after the leader's process", function ()
    made:hold_machine(leader, true)
    client:apply "a"
    made:kill(leader)
    assert.same({ "unknown" }, cluster:outcomes(client, SECOND / 5))
  end)

  it("brings the results of a former leader", function ()
    made:hold_machine(leader, true)
    client:apply "old"
    cluster:order("transfer", { cluster.other })
    assert.equal(cluster.other, cluster:status(follower).leader)
    assert.is_number(client:apply "new".result)
    made:run(3 * SECOND)
    made:hold_machine(leader, false)
    assert.same({ "ok" }, cluster:outcomes(client))
  end)

  it("sends nothing that has waited through a pause", function ()
    client:propose "a"
    made:report_pause(follower)
    assert.same({ "overloaded" }, cluster:outcomes(client, SECOND))
    assert.same({ "first" }, cluster:applied())
  end)

  it("applies nothing that has waited through the leader's pause", function ()
    made:hold_forwards(true)
    client:propose "a"
    local request = cluster:take()
    made:report_pause(leader)
    cluster:take() -- the news of the end is lost
    made:hold_forwards(false)
    cluster:post(request)
    assert.same({ "unknown" }, cluster:outcomes(client))
    assert.same({ "first" }, cluster:applied())
  end)

  it("sends nothing again whose idempotency key may have expired", function ()
    open { key_expire_us = SECOND }
    made:hold_forwards(true)
    client:send("propose", { "a", { key = "k" } })
    made:run(SECOND / 2)
    cluster:take()
    made:hold_forwards(false)
    assert.same({ "unknown" }, cluster:outcomes(client, SECOND))
    assert.same({ "first" }, cluster:applied())
  end)

  it("has at most one window on the link, in each direction", function ()
    local rounds = 0
    made:hold_forwards(true)
    for _ = 1, 4 do
      client:propose(("x"):rep(500000))
      client:propose("big" .. ("x"):rep(900))
    end
    for messages in function () return cluster:take() end do
      local from = { [leader] = {}, [follower] = {} }
      if #messages == 0 then
        break
      end
      for _, message in ipairs(messages) do
        table.insert(from[message[1]], message)
      end
      assert.is_true(size_of(from[leader]) < WINDOW + 2000)
      assert.is_true(size_of(from[follower]) < WINDOW + 2000)
      cluster:post(messages)
      rounds = rounds + 1
    end
    assert.is_true(rounds > 20)
    assert.equal(("ok"):rep(8), table.concat(cluster:outcomes(client)))
  end)

  it("lets a small result pass large ones", function ()
    made:hold_forwards(true)
    for _ = 1, 5 do
      client:propose("big" .. ("x"):rep(500))
    end
    cluster:post(cluster:take())
    made:run(1000) -- large results take several loop iterations
    local window = cluster:take()
    local small = client:propose "small"
    cluster:post(cluster:take())
    made:hold_forwards(false)
    cluster:post(window)
    local answers = cluster:answers(client)
    assert.same({ 6, small }, { #answers, answers[2].id })
  end)

  it("limits the results that wait, and keeps one for each client", function ()
    open { unapplied_bytes = 600000 }
    local other, big = cluster:connect(), "big" .. ("x"):rep(500)
    made:hold_forwards(true)
    for _ = 1, 5 do
      client:propose(big)
    end
    other:propose(big)
    cluster:post(cluster:take())
    made:run(1000)
    made:hold_forwards(false)
    cluster:post(cluster:take())
    local codes = { [client.connection] = {}, [other.connection] = {} }
    for _, answer in ipairs(harness.answers(made)) do
      table.insert(codes[answer.connection], answer.code or "ok")
    end
    assert.same({ "ok", "unknown", "unknown", "ok", "ok" },
      codes[client.connection])
    assert.same({ "ok" }, codes[other.connection])
    client:propose(big)
    client:propose(big)
    client:propose(big)
    assert.same({ "ok", "ok", "ok" }, cluster:outcomes(client, SECOND))
  end)

  it("sends no more results to a client that has left", function ()
    made:hold_forwards(true)
    for _ = 1, 5 do
      client:propose(("big"):rep(200))
    end
    cluster:post(cluster:take())
    made:run(1000)
    made:hang_up(follower, client.connection)
    local size = 0
    repeat
      local messages = cluster:take()
      size = size + size_of(messages)
      cluster:post(messages)
    until #messages == 0
    assert.is_true(size < 2 * 600000)
  end)

  it("gives no client the result of one that has left", function ()
    local next_client = cluster:connect "bob"
    made:hold_forwards(true)
    client:propose "fail"
    cluster:post(cluster:take())
    local response = cluster:take()
    made:hang_up(follower, client.connection)
    next_client:send("propose", { "who" })
    made:hold_forwards(false)
    cluster:post(response)
    cluster:post(cluster:take())
    assert.equal("bob", cluster:answers(next_client)[1].result)
  end)

  for name, leave in pairs {
    ["client leaves"] = function ()
      made:hang_up(follower, client.connection)
    end,
    ["follower dies"] = function () made:kill(follower) end,
    ["follower falls silent"] = function ()
      made:cut(leader, follower, true)
    end,
    ["follower is removed"] = function ()
      cluster:order("set_members", { { voters = { leader, cluster.other } } })
    end,
  } do
    it("frees the leader's connection if the " .. name, function ()
      made:hold_machine(leader, true)
      client:apply "a"
      assert.equal(1, cluster:status(leader).forwarded_connections)
      leave()
      made:run(3 * SECOND)
      assert.equal(0, cluster:status(leader).forwarded_connections)
    end)
  end
end)
