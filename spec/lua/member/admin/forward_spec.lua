-- SPDX-License-Identifier: MIT
--
-- Tests what raft.admin makes of the answers of a follower that forwards its
-- requests. spec/real/cli/target_spec.lua does so with real members.

local raft = require "raft"
local request = require "raft.internal.member.admin.request"

local UNKNOWN = { nil, "the leader has not answered", "unknown" }
local BUSY = { nil, "another request is in progress", "busy" }
local DONE = { true, { index = 12 } }

local function configuration(index, ...)
  local now = { id = 2, role = "follower", index = index, committed = true,
    leader = 1, members = {} }
  for i, id in ipairs { ... } do
    now.members[i] = { id = id, voter = true }
  end
  return { true, now }
end

describe("a request through a follower #once", function ()
  local at, admin, forwarded = request.at, nil, nil

  -- The follower has the configurations 'own' in turn, and gives the answers
  -- 'answers' to forwarded requests.
  local function script(own, answers)
    admin, forwarded = raft.admin { dir = ".", forward = true }, {}
    request.at = function (_, _, method, params)
      local answer
      if method == "members" then
        answer = own[2] and table.remove(own, 1) or own[1]
      else
        local change = params[2][1]
        table.insert(forwarded, change and change.expected or params[1])
        answer = answers[#forwarded]
      end
      return answer[1], answer[2], answer[3]
    end
  end

  local function set(given)
    given.await_majority = false
    local ok, _, code = admin:set(given)
    return ok or code
  end

  after_each(function () request.at = at end)

  it("is confirmed by the next leader if it removed the last", function ()
    script({ configuration(9, 1, 2, 3), configuration(12, 2, 3) },
      { UNKNOWN, DONE })
    assert.is_true(set { voters = "2,3" })
    assert.same({ "set_members", 12 }, forwarded)
  end)

  it("stays unknown if it kept the leader", function ()
    script({ configuration(9, 1, 2, 3), configuration(12, 1, 2) },
      { UNKNOWN, DONE })
    assert.equal("unknown", set { voters = "1,2" })
  end)

  it("is not repeated without the guard 'expected'", function ()
    script({ configuration(9, 1, 2, 3), configuration(12, 2, 3) },
      { UNKNOWN, DONE })
    assert.equal("unknown",
      set { voters = "2,3", priorities = "3=0", expected = 7 })
    local electing = configuration(9, 2, 3)
    electing[2].leader = 0
    script({ electing, configuration(12, 2, 3) }, { UNKNOWN, DONE })
    assert.equal("unknown",
      set { voters = "2,3", priorities = "3=0", expected = 9 })
  end)

  it("stays unknown if the confirmation is refused", function ()
    script({ configuration(9, 1, 2, 3), configuration(12, 2, 3) },
      { UNKNOWN, { nil, "another change", "conflict" } })
    assert.equal("unknown", set { voters = "2,3" })
  end)

  it("is repeated at the next leader only if it reads", function ()
    script({}, { UNKNOWN, configuration(9, 1, 2, 3) })
    assert.equal(9, select(2, assert(admin:members())).index)
    script({}, { UNKNOWN, DONE })
    assert.equal("unknown", (select(3, admin:transfer())))
  end)

  it("waits for an election", function ()
    script({}, { { nil, "no leader", "not_leader" }, DONE })
    assert.is_true((admin:transfer()))
  end)

  it("removes several members only after the check", function ()
    script({ configuration(9, 1, 2, 3) }, { BUSY, DONE })
    assert.equal("busy", set { voters = "2", remove_several = false })
  end)
end)
