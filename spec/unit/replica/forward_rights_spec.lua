-- SPDX-License-Identifier: MIT
--
-- Tests what a leader accepts from a member that does not check its own right
-- to forward.

local Forwarding = require "spec.support.forwarding"
local canonical = require "spec.support.canonical"
local forwarded = require "spec.support.forwarded"
local probe = require "raft.probe"

local pack, split = canonical.encode, forwarded.split
local GROUP = 0
local FORWARD = 72 -- WIRE_MESSAGE_FORWARD in core/wire/message.h
local ID_AT_LEADER = 5 -- a position in the body of the message

-- Opens a channel from member 'id', and sends one request in it. Returns the
-- leader's response, as bytes.
local function forward(cluster, id, name, method, params)
  local function exchange(id_at_leader, bytes)
    cluster.made:post(id, cluster.leader, forwarded.message(GROUP, id,
      cluster.leader, { pack(FORWARD), pack(1), pack(0), pack(7), id_at_leader,
        pack(0), pack(0), bytes }))
    local message = cluster:take()[1][3]
    return split(split(probe.message_params(message))[5])
  end
  cluster.made:hold_forwards(true)
  local opened = exchange(pack(0), "")
  local answer = exchange(opened[ID_AT_LEADER], forwarded.record {
    kind = 0, connection = 1, id = 1, time_ms = 0, name = name,
    body = pack { 0, 1, method, params } })
  return answer[#answer]
end

describe("replica: a leader", function ()
  for _, case in ipairs {
    { role = "voter", name = "ann", tls = true, is_served = true },
    { role = "voter", name = "", tls = true, is_served = true },
    { role = "learner", name = "", is_served = true },
    { role = "learner", name = "ann" },
    { role = "learner", name = "", tls = true },
    { role = "witness", name = "ann" },
    { role = "witness", name = "", tls = true },
  } do
    it(("%s the name %q from a %s, %s TLS"):format(
        case.is_served and "accepts" or "refuses", case.name, case.role,
        case.tls and "with" or "without"), function ()
      local witness = case.role == "witness" and 3 or nil
      local cluster = Forwarding.new(nil, { tls = case.tls, witness = witness })
      if witness then
        cluster.made:round_trip(witness, cluster.leader, 1000) -- sends a probe
        cluster.made:settle()
      elseif case.role == "learner" then
        cluster:order("set_members", { { learners = { cluster.follower },
          voters = { cluster.leader, cluster.other } } })
      end
      forward(cluster, witness or cluster.follower, case.name, "propose",
        { "a" })
      assert.same(case.is_served and { "a" } or {}, cluster:applied())
      assert.equal(case.is_served and 0 or 1,
        cluster:status(cluster.leader).denied)
    end)
  end

  it("serves no forwarded query", function ()
    local cluster = Forwarding.new()
    forward(cluster, cluster.follower, "", "query", { "count" })
    assert.equal(0, cluster:status(cluster.leader).reads_linear)
  end)
end)
