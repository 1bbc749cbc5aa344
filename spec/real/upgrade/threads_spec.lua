-- SPDX-License-Identifier: MIT
--
-- Upgrades a member in this process, so that ThreadSanitizer can check its
-- threads.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

describe("the threads of an upgrade #tsan", function ()
  it("cancel one conversion, and complete the next", function ()
    local endless, address = os.tmpname(), Cluster.host() .. ":7101"
    local dir = endless .. ".d"
    local file = assert(io.open(endless, "w"))
    file:write [[
      local M = {}
      M.__index = M
      function M.new() return setmetatable({}, M) end
      function M.apply() end
      function M.migrate() while true do end end
      return M]]
    file:close()
    assert(raft.init { id = 1, dir = dir, members = { address } })
    local node = assert(raft.node { dir = dir,
      machine = "docs/examples/tally.lua" })
    local client = raft.client { address, timeout = "60s" }
    finally(function ()
      client:close()
      node:close()
      os.execute(("rm -r %s %s"):format(endless, dir))
    end)
    assert(client:propose(10))
    local _, message = raft.admin(dir):upgrade { machine = endless,
      timeout = "200ms", force = true } -- the trial would stop it first
    assert.matches("version 1 stays: .* timeout", message)
    assert(raft.admin(dir):upgrade { machine = "docs/examples/tally2.lua" })
    assert.same({ true, { last = 5, sum = 15 } }, { client:propose(5) })
  end)
end)
