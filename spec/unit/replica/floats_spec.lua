-- SPDX-License-Identifier: MIT
--
-- Tests that a client may send a whole float wherever an integer is expected.

local core = require "raft.core"
local harness = require "spec.support.harness"

local FLOAT = 0.5 -- stands for the float in a request

local ADMIN = { transfer = true, set_members = true }

local FLOATS = {
  [1] = "\63\240\0\0\0\0\0\0",
  [1.5] = "\63\248\0\0\0\0\0\0",
  [-1] = "\191\240\0\0\0\0\0\0",
  [2 ^ 53] = "\67\64\0\0\0\0\0\0",
  nan = "\127\248\0\0\0\0\0\0",
}

describe("replica: a float in a request", function ()
  -- Returns the answer of a new member, with FLOAT replaced by 'bytes'.
  local function answer_to(method, params, bytes)
    local cluster = harness.new { members = 1 }
    harness.leader(cluster, 1)
    local _, request = assert(core.encode { 0, 1, method, params })
    local send = ADMIN[method] and cluster.administer or cluster.send
    assert(send(cluster, 1, 1, (request:gsub("\203%?\224......", bytes))))
    cluster:run(1e6)
    return assert(harness.answers(cluster)[1])
  end

  for _, case in ipairs {
    { "propose", { "x", FLOAT, FLOAT, FLOAT } },
    { "query", { "x", "linear", { wait_us = FLOAT } } },
    { "query", { "x", "stale", FLOAT, FLOAT } },
    { "query", { "x", "stale", { index = FLOAT, max_age_us = FLOAT } } },
    { "close_session", { FLOAT } },
    { "transfer", { FLOAT } },
    { "set_members", { { voters = { FLOAT }, expected = FLOAT } } },
    { "backup_read", { FLOAT, FLOAT } },
  } do
    local method, params = case[1], case[2]
    it("of " .. method .. " is an integer only if it is whole", function ()
      local expected = answer_to(method, params, "\1")
      assert.are_not.equal("malformed", expected.code, expected.message)
      for number, bits in pairs(FLOATS) do
        local answer = answer_to(method, params, "\203" .. bits)
        if number == 1 then
          assert.same(expected, answer)
        else
          assert.equal("malformed", answer.code)
        end
      end
    end)
  end
end)
