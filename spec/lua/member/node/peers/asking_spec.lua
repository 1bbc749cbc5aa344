-- SPDX-License-Identifier: MIT

local Asking = require "raft.internal.member.node.peers.asking"

describe("a mismatch of the list a, b, c", function ()
  -- The member is the first of the voters, which have one letter each.
  local function mismatch(advertise, voters, name)
    local members = {}
    for at in voters:gmatch "." do
      table.insert(members, { id = #members + 1, address = at, voter = true })
    end
    return Asking.mismatch({ peers = { "a", "b", "c" }, advertise = advertise,
      name = name or "shop" },
      { id = 1, members = members, cluster_name = "shop" })
  end

  it("is not there while a lost disk would be replaced", function ()
    assert.is_nil(mismatch("a", "abc"))
    assert.is_nil(mismatch("a", "abx"))
    assert.is_nil(mismatch("x", "xyc"))
  end)

  it("is not there in a cluster that still grows", function ()
    assert.is_nil(mismatch("x", "x"))
    assert.is_nil(mismatch("a", "ax"))
    assert.is_nil(mismatch("a", ""))
  end)

  it("is there if the host would not find the cluster", function ()
    assert.matches("no other member", mismatch("a", "axy"))
  end)

  it("is there if the host would look for another cluster", function ()
    assert.matches("the cluster raft, .* %-%-name shop$",
      mismatch("a", "abc", "raft"))
  end)

  it("is there if the host would not find its old member", function ()
    assert.equal("this host is a, but its member has the address x",
      mismatch("a", "xbc"))
  end)
end)
