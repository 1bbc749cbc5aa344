-- SPDX-License-Identifier: MIT
--
-- A follower without format 2, as under luaraft serve --format 1, cannot read
-- the answer to a request that it would forward.

local sim = require "raft.sim"

describe("sim: a follower without format 2", function()
  it("refuses at once to forward to a leader that has it", function()
    local result = sim.replay { members = 3, seed = 1,
      sim_options = { clients = 0, settings = 2, editions = 1, forwards = 1,
        older = 2, duration = "4001ms", settle_us = 0 },
      schedule = {
        { at = "0s", "partition", { 1 }, { 2, 3 } },
        { at = "2s", "heal" },
        { at = "4s", "upgrade", 1, "second" },
      } }
    assert.is_nil(result.violation)
    assert.equal(1, result.orders_refused)
  end)
end)
