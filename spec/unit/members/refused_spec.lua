-- SPDX-License-Identifier: MIT
--
-- Tests membership changes that are refused and must have no effect.

local harness = require "spec.support.harness"
local members_harness = require "spec.support.members_harness"

local members = members_harness.members
local address = members_harness.address
local new = members_harness.new
local configuration = members_harness.configuration
local await = members_harness.await
local set = members_harness.set

describe("replica: set_members refuses", function ()
  local cluster, leader, operator

  before_each(function ()
    cluster, leader, operator = new(5)
  end)

  local function refused(wanted, code, message)
    local before = configuration(cluster, leader)
    local answer = operator:order("set_members", { wanted })
    assert.same({ code, message }, { answer.code, answer.message })
    cluster:run(1e6)
    assert.same(before, (configuration(cluster, leader)))
  end

  it("to remove the last voter", function ()
    refused({ voters = {}, learners = { 1, 2, 3 } }, "invalid",
      "expected at least one voter: the last one cannot be removed")
    refused({ voters = {} }, "invalid",
      "expected at least one voter: the last one cannot be removed")
  end)

  it("an id that was used before", function ()
    assert.is_table(set(cluster, operator,
      { voters = members { 1, 2, 3, 5 } }).result)
    refused({ voters = { 1, 2, 3, { 4, address(4) } } }, "invalid", "ids are "
      .. "never used again: expected one above 5 for a new member, got 4")
    local gone = leader % 3 + 1
    local keep = { 5 }
    for id = 1, 3 do
      keep[#keep + 1] = id ~= gone and id or nil
    end
    assert.is_table(set(cluster, operator, { voters = keep }).result)
    keep[#keep + 1] = { gone, "new:1" }
    refused({ voters = keep }, "invalid", ("ids are never used again: "
      .. "expected one above 5 for a new member, got %d"):format(gone))
  end)

  it("an address that a greeting cannot carry", function ()
    refused({ voters = { 1, 2, 3 }, learners = { { 4, "büro:4" } } }, "invalid",
      'member 4: expected an address "host:port" in ASCII')
  end)

  it("a member or an address twice, and one without an address", function ()
    refused({ voters = { 1, 2, 3 }, learners = { 3 } }, "invalid",
      "member 3 is named twice")
    refused({ voters = { 1, 2, { 3, "host:1" } } }, "invalid",
      "members 1 and 3 have the same address, host:1")
    refused({ voters = { 1, 2, 3, 4 } }, "invalid",
      'member 4 is new: expected [4, "host:port"]')
    refused({ voters = { 1, 2, 3, { 4, "nowhere" } } }, "invalid",
      'configuration: member 4: expected an address "host:port" of less '
        .. "than 128 bytes")
  end)

  it("too many members, counting those that leave", function ()
    local many = {}
    for i = 1, 16 do
      many[i] = { i, "many:" .. i }
    end
    refused({ voters = many }, "invalid", "expected at most 15 members")
    for i = 1, 13 do
      many[i] = { i + 10, "many:" .. i }
    end
    many[14], many[15], many[16] = nil, nil, nil
    refused({ voters = many }, "invalid", "expected at most 15 members, "
      .. "those who leave included, got 16")
  end)

  it("another configuration than the expected one", function ()
    local index = (configuration(cluster, leader)).index
    refused({ voters = { 1, 2 }, expected = index + 1 }, "conflict",
      ("expected configuration %d, got %d"):format(index + 1, index))
    local keep = leader == 1 and { 1, 2 } or { 1, leader }
    assert.is_table(set(cluster, operator, { voters = keep,
      expected = index }).result)
    refused({ voters = { leader }, expected = index }, "conflict",
      ("expected configuration %d, got %d"):format(index,
        (configuration(cluster, leader)).index))
  end)

  it("another change while one is under way", function ()
    cluster:kill(4)
    local request = operator:administer("set_members",
      { { voters = members { 1, 2, 3, 4 } } })
    cluster:run(1e5)
    local second = harness.client(cluster, leader, 101)
    assert.equal("busy", second:order("set_members",
      { { voters = { 1, 2 } } }).code)
    assert.equal("busy", second:order("set_members",
      { { voters = members { 1, 2, 3, 4 } } }).code)
    cluster:start(4)
    assert.is_table(await(cluster, operator, request).result)
  end)

  it("no repeated request after the first caller has disconnected", function ()
    cluster:kill(4)
    operator:administer("set_members",
      { { voters = members { 1, 2, 3, 4 } } })
    cluster:run(1e5)
    cluster:hang_up(leader, operator.connection)
    local second = harness.client(cluster, leader, 101)
    assert.equal("busy", second:order("set_members",
      { { voters = { 1, 2 } } }).code)
    local request = second:administer("set_members",
      { { voters = members { 1, 2, 3, 4 } } })
    cluster:start(4)
    assert.is_table(await(cluster, second, request).result)
  end)

  it("a request to a follower, naming the leader's address", function ()
    local other = harness.client(cluster, leader % 3 + 1, 102)
    other:greet()
    local answer = other:order("set_members", { { voters = { 1 } } })
    assert.equal("not_leader", answer.code)
    assert.same({ leader = leader, address = address(leader) },
      answer.detail)
  end)

  it("clients that did not use the local admin socket", function ()
    local client = harness.client(cluster, leader, 103)
    for _, method in ipairs { "members", "set_members", "transfer",
      "step_down", "erase_history" } do
      assert.equal("denied", client:ask(method, {}).code)
    end
  end)

  it("a malformed request", function ()
    for _, params in ipairs { {}, { 1 }, { { voters = 1 } },
      { { voters = { "1" } } }, { { voters = { 0 } } },
      { { voters = { { 1, 2 } } } }, { { voters = { { 1 } } } },
      { { expected = "x", voters = { 1 } } }, { { voter = { 1 } } } } do
      local answer = operator:order("set_members", params)
      assert.equal("malformed", answer.code)
      assert.matches("^set_members: expected", answer.message)
    end
  end)
end)
