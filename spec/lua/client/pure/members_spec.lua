-- SPDX-License-Identifier: MIT
--
-- Tests the order in which raft.plain tries given and learned addresses.

local core = require "raft.core"
local exchange = require "raft.internal.client.pure.exchange"
local plain_members = require "raft.internal.client.pure.members"

-- Returns the members a:1 and b:1, after the leaders x1:1, x2:1, … have served.
local function aged(count)
  local time = 0
  local members = plain_members.new({ "a:1", "b:1" }, function()
    time = time + 1e6
    return time
  end, 1000, true)
  members:meet "ours"
  for i = 1, count do
    assert(members:redirect(members:choose "leader", "x" .. i .. ":1"))
    members:answered(members:choose "leader")
  end
  return members
end

-- Returns the hosts of ten attempts. Those in 'alive' know no leader.
local function attempts(members, alive)
  local hosts = {}
  for i = 1, 10 do
    local at = members:choose "leader"
    hosts[i] = at.host
    if alive[at.host] then
      members:answered(at, "not the leader")
      members:redirect(at, nil)
    else
      members:failed(at, "no response", "silent")
    end
  end
  return table.concat(hosts, " ")
end

describe("raft.plain: learned addresses", function()
  it("come one after each round, the newest first", function()
    local members = aged(99)
    assert.equal("x99 b a x99 b a x98 b a x97", attempts(members, { a = true }))
    assert.equal(34, #members.list)
  end)

  it("come in a row if no given address answers", function()
    assert.equal("x3 b a x3 x2 x1 b a x3 x2", attempts(aged(3), {}))
  end)

  it("get every second attempt once they answer", function()
    assert.equal("x9 b a x9 x8 x7 x8 x6 x8 x5",
      attempts(aged(9), { x8 = true }))
  end)

  it("are forgotten if a given address has another cluster", function()
    local members = aged(3)
    members:meet "restored"
    assert.equal("b a b a b a b a b a", attempts(members, {}))
  end)
end)

describe("raft.plain: a leader's address", function()
  it("gets little time at first, and then the follower is next", function()
    local members = aged(0)
    local follower = members:choose "leader"
    members:redirect(follower, "x:1")
    local leader = members:choose "leader"
    assert.is_true(members:is_doubtful(leader))
    members:failed(leader, "no response", "down")
    assert.equal(follower, members:choose "leader")
    members:redirect(follower, "x:1")
    assert.is_false(members:is_doubtful(members:choose "leader"))
  end)

  it("gets more time if the follower is distant too", function()
    local members, time, patience, id = aged(0), 0, nil, nil
    local sockets = { now = function() return time end, keep = function() end,
      has_other_address = function() end }
    function sockets.connect(_, _, us)
      patience = us
      return { close = function() end }
    end
    function sockets.send(_, _, bytes)
      id = select(2, core.decode(bytes))[2]
      return true
    end
    function sockets.receive()
      time = time + 100000
      return select(2, core.encode { 1, id,
        { math.abs(core.errors.not_leader.number), "not_leader" }, core.null })
    end
    local function ask(at)
      exchange.run({ deadline = 5e6, silence_us = 1e6, unresolved = 0,
        client = { sockets = sockets, members = members, may_forward = true },
        task = { is_over = function() end } }, at, "status",
        function() return "\144" end)
    end
    local follower = members:choose "leader"
    ask(follower)
    members:redirect(follower, "x:1")
    ask(members:choose "leader")
    assert.equal(350000, patience)
  end)
end)
