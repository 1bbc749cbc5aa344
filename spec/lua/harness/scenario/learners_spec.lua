-- SPDX-License-Identifier: MIT
--
-- The learners of cluster:set_members.

local raft = require "raft"

describe("cluster:set_members", function ()
  it("takes an empty list of learners", function ()
    local is_sent
    raft.scenario { run = function (cluster)
      cluster:await_leader()
      is_sent = cluster:set_members({ 1, 2, 3 }, {})
    end }:run { seed = 1 }
    assert.is_true(is_sent)
  end)
end)
