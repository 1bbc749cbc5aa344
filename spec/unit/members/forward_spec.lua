-- SPDX-License-Identifier: MIT
--
-- Tests how a follower forwards an operator's request to the leader, and which
-- requests and answers of other members count.

local core = require "raft.core"
local harness = require "spec.support.harness"
local members = require "spec.support.members_harness"
local probe = require "raft.probe"

local REQUEST, ANSWER = 5, 6 -- subjects of core/wire/upgrade.h
local S = 1e6

local function encode(value)
  return select(2, assert(core.encode(value)))
end

-- Members 1 to 3 are voters. Member 4 runs, but belongs to no configuration.
-- Member 5 never starts.
local cluster, leader, follower, third

local function start()
  cluster = probe.cluster { members = 5, voters = 3, traces = true }
  assert(cluster:init())
  for id = 1, 4 do
    cluster:set_source(id, "code")
    cluster:start(id)
  end
  cluster:run(3 * S)
  leader = harness.leader(cluster, 3)
  follower = leader % 3 + 1
  third = follower % 3 + 1
end

local function report(from, to, subject, number, text)
  cluster:report(from, to, cluster:status(to).term, subject, number, 0, text)
  cluster:run(0.1 * S)
end

-- Sends an admin request to the follower. Returns a function that runs the
-- cluster for at most some seconds, and returns the answer if there is one.
local function order(connection, method, params)
  local operator = harness.client(cluster, follower, connection)
  local request = operator:administer(method, params)
  cluster:settle()
  return function (seconds)
    return members.await(cluster, operator, request, (seconds or 0.5) * S)
  end
end

-- The leader answers this only when member 5 has caught up, which is never.
local function endless(connection)
  return order(connection, "forward", { "set_members",
    { { voters = members.members { 1, 2, 3, 5 } } } })
end

local UPGRADE = { code = encode { name = "next.lua" }, forward = true,
  timeout_us = 0.1 * S }

-- Like order, but the network loses the forwarded request.
local function lost(method, params)
  cluster:cut(follower, leader, true, true)
  local answer = order(1, method, params)
  cluster:cut(follower, leader, false, true)
  return answer
end

local function lost_upgrade()
  return lost("upgrade", { UPGRADE })
end

describe("a leader", function ()
  before_each(start)

  it("serves the forwarded requests of members only", function ()
    local transfer = encode { "transfer", { third } }
    report(4, leader, REQUEST, 1, transfer)
    assert.equal(leader, harness.leader(cluster, 3))
    local last = cluster:status(leader).last
    report(4, leader, REQUEST, 2, encode { UPGRADE })
    assert.equal(last, cluster:status(leader).last)
    report(follower, leader, REQUEST, 3, transfer)
    assert.equal(third, harness.leader(cluster, 3))
  end)

  it("serves a duplicated request once", function ()
    local transfer = encode { "transfer", { third } }
    report(follower, leader, REQUEST, 1, transfer)
    report(follower, third, REQUEST, 2, encode { "transfer", { leader } })
    report(follower, leader, REQUEST, 3, encode { "members", {} })
    report(follower, leader, REQUEST, 1, transfer)
    assert.equal(leader, harness.leader(cluster, 3))
  end)

  it("does not go back to the code of a duplicated upgrade", function ()
    local later = { code = encode { name = "later.lua" } }
    report(follower, leader, REQUEST, 1, encode { UPGRADE })
    report(follower, leader, REQUEST, 2, encode { later })
    report(follower, leader, REQUEST, 1, encode { UPGRADE })
    local status = harness.client(cluster, leader):ask("status", {}).result
    assert.same({ 3, "later.lua" },
      { status.machine_version, status.machine_name })
  end)
end)

describe("a forwarded request", function ()
  before_each(start)

  it("gets the leader's result or refusal", function ()
    assert.equal(leader, order(1, "forward", { "members", {} })().result.id)
    local answer = order(1, "forward", { "transfer", { 9 } })()
    assert.same({ "invalid",
      "expected another voter, got 9, which is no member" },
      { answer.code, answer.message })
  end)

  it("is refused by a member that does not lead any more", function ()
    cluster:cut(third, follower, true)
    cluster:cut(leader, follower, true, true)
    harness.client(cluster, leader, 2):order("step_down", {})
    cluster:cut(leader, follower, false, true)
    assert.equal("not_leader", order(1, "forward", { "members", {} })().code)
  end)

  it("is refused if it is too large, or has no leader to go to", function ()
    local large = { "members", { ("x"):rep(20000) } }
    assert.matches("^forward: ", order(1, "forward", large)().message)
    cluster:kill(leader)
    cluster:link_down(follower, leader, "silent")
    assert.equal("not_leader", order(1, "forward", { "members", {} })().code)
  end)

  it("ignores the answer to another request", function ()
    local answer = endless(1)
    report(leader, follower, ANSWER, 1, encode(true))
    assert.is_nil(answer())
  end)

  it("ignores the answer to another upgrade", function ()
    local answer = lost_upgrade()
    report(leader, follower, ANSWER, 1, encode(true))
    assert.is_nil(answer())
  end)

  it("keeps others out only while its operator is there", function ()
    assert.is_nil(endless(1)())
    assert.equal("busy", order(2, "forward", { "members", {} })().code)
    cluster:hang_up(follower, 1)
    assert.equal(leader, order(2, "forward", { "members", {} })().result.id)
  end)

  it("ends as unknown if the leader never comes back", function ()
    local answer = endless(1)
    cluster:kill(leader)
    assert.equal("unknown", answer(10).code)
  end)

  it("ends as unknown if an upgrade is lost on its way", function ()
    assert.equal("unknown", lost_upgrade()(10).code)
  end)

  it("ends at once if the leader of its upgrade is replaced", function ()
    local answer = lost_upgrade()
    harness.client(cluster, leader, 2):administer("transfer", { third })
    assert.equal("unknown", answer(1).code)
  end)

  it("ends at once if the link to the leader of its upgrade ends", function ()
    local answer = lost_upgrade()
    cluster:cut(follower, leader, true, true)
    cluster:link_down(follower, leader, "silent")
    assert.equal("unknown", answer(0.1).code)
  end)

  it("ends as unknown if it was lost, and another member leads", function ()
    local answer = lost("forward", { "members", {} })
    harness.client(cluster, leader, 2):administer("transfer", { third })
    assert.equal("unknown", answer(10).code)
  end)

  it("ends at once if the leader has removed itself", function ()
    local answer = lost("forward", { "members", {} })
    harness.client(cluster, leader, 2):administer("set_members",
      { { voters = { follower, third } } })
    assert.equal("unknown", answer(3).code)
  end)

  it("reports an upgrade once this member has applied it", function ()
    cluster:hold_machine(follower, true)
    local answer = order(1, "upgrade", { UPGRADE })
    assert.is_nil(answer(1))
    cluster:hold_machine(follower, false)
    assert.equal(2, answer(1).result.number)
  end)

  it("gets the answer to a transfer in the next term", function ()
    local answer = order(1, "forward", { "transfer", { third } })(1)
    assert.same({ leader = third }, answer.result)
  end)
end)
