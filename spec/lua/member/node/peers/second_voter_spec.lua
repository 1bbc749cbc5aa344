-- SPDX-License-Identifier: MIT
--
-- Tests when a restored host admits clients. Its member is a stub, since a real
-- one commits a second voter too soon for a spec to look in between.

local files = require "raft.internal.member.node.peers.files"
local join = require "raft.internal.member.node.membership.join"
local opening = require "raft.internal.member.node.opening"
local options = require "raft.internal.member.node.peers.options"
local peers = require "raft.internal.member.node.peers"

describe("a host that is marked as alone", function ()
  local snapshot, status, orders, node, clear

  before_each(function ()
    snapshot, orders = assert:snapshot(), {}
    stub(options, "complete", true)
    stub(opening, "check_original", true)
    stub(opening, "open", true)
    stub(join, "is_empty", false)
    stub(join, "announce", true)
    stub(files, "is_alone", true)
    clear = stub(files, "clear")
    node = { jobs = {}, warnings = {}, handle = {},
      options = { dir = "/absent", advertise = "a", listen = "a" } }
    function node.handle.status()
      return status
    end
    function node.handle.order(_, method)
      table.insert(orders, method)
      return true
    end
  end)

  after_each(function () snapshot:revert() end)

  local function step()
    node.jobs[1].due = 0
    node.jobs[1]:step()
  end

  it("refuses clients until its second voter is committed", function ()
    status = { id = 1, term = 2, configuration = 7, commit = 7,
      members = { { voter = true }, { voter = false } } }
    assert(peers.start(node))
    step()
    assert.same({}, orders)

    status.members[2].voter, status.configuration = true, 8
    step()
    assert.same({}, orders)
    assert.stub(clear).called(0) -- the mark must survive a restart

    status.commit = 8
    step()
    assert.same({ "admit" }, orders)
    assert.stub(clear).called(1)
  end)
end)
